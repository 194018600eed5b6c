using Membership.Virtual;
using Xunit;

namespace Membership.Fuzz;

/// <summary>Checks that the fuzzer rejects an invalid command line with a usage error and runs nothing.</summary>
public sealed class CommandLineTests
{
    [Theory]
    [InlineData("--executions", "many")]
    [InlineData("--executions", "-1")]
    [InlineData("--jobs", "0")]
    [InlineData("--seed", "18446744073709551616")]
    [InlineData("--seconds", "1.5")]
    [InlineData("--block", "x")]
    [InlineData("--target", "no/such")]
    [InlineData("--seed")]
    [InlineData("--no-such-option")]
    [InlineData("all")]
    public void Invalid_argument_exits_with_the_usage_error_code(params string[] arguments) =>
        Assert.Equal(CommandOptions.UsageExitCode, CommandLine.Main(arguments));
}
