using Membership.Cli.Run;

namespace Membership.Cli.Tests;

/// <summary>Tests the behavior that all commands share: usage errors, the error format and the error catalogue.</summary>
public sealed class CommandLineTests
{
    [Theory]
    [InlineData("nonsense")]
    [InlineData("version --nonsense")]
    public async Task Invalid_command_line_exits_64_and_refers_to_the_help(string line)
    {
        var run = await MbrRun.RunWithDaemonsAsync(new FakeConnector(), line.Split(' '));

        Assert.Equal(64, run.ExitCode);
        Assert.StartsWith("MB1001 invalid command line: ", run.Error, StringComparison.Ordinal);
        Assert.Contains("--help", run.Error, StringComparison.Ordinal);
        Assert.Empty(run.Output);
    }

    [Theory]
    [InlineData("staus", "mbr has no command staus. Did you mean status?")]
    [InlineData("quorum", "mbr quorum requires a subcommand: status, watch, ")]
    [InlineData("node --json", "mbr node requires a subcommand: list, ")]
    [InlineData("config chek m.yaml", "mbr config has no command chek. Did you mean check?")]
    [InlineData("check everything", "mbr check has no command everything. Valid choices: problems, quorum, links, resources")]
    [InlineData("status --jsn", "mbr status has no option --jsn. Did you mean --json?")]
    [InlineData("version now", "mbr version does not accept the argument now")]
    [InlineData("demo --script tuor", "--script is tuor. Did you mean tour?")]
    [InlineData("check quorum --format xml", "--format is xml. Valid choices: ")]
    [InlineData("demo --nodes x", "--nodes is x, not a number")]
    [InlineData("check quorum --warn x", "--warn is x, not a number")]
    [InlineData("completion tcsh", "SHELL is tcsh. ")]
    [InlineData("--json version", "--json must follow the command")]
    public async Task Usage_error_names_the_invalid_argument_and_suggests_a_correction(string line, string problem)
    {
        var run = await MbrRun.RunWithDaemonsAsync(new FakeConnector(), line.Split(' '));

        Assert.Equal(64, run.ExitCode);
        Assert.Contains($"invalid command line: {problem}", run.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("System.", run.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("\\x", run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("run", 0)]
    [InlineData("run", 256)]
    [InlineData("list", 0)]
    [InlineData("show", 0)]
    [InlineData("release", 0)]
    public async Task Empty_or_overlong_lock_name_is_a_usage_error(string verb, int length)
    {
        string[] command = verb == "run" ? ["--", "/bin/true"] : [];
        var run = await MbrRun.RunWithDaemonsAsync(new FakeConnector(), ["lock", verb, new string('x', length), .. command]);

        Assert.Equal(64, run.ExitCode);
        Assert.Contains(
            $"invalid command line: a lock name must be 1 to 255 bytes long, but this one is {length} bytes", run.Error,
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task Help_subcommand_prints_the_same_as_the_help_option()
    {
        var subcommand = await MbrRun.RunWithDaemonsAsync(new FakeConnector(), "help", "quorum", "watch");
        var option = await MbrRun.RunWithDaemonsAsync(new FakeConnector(), "quorum", "watch", "--help");

        Assert.Equal((0, option.Output), (subcommand.ExitCode, subcommand.Output));
        Assert.Contains("Show the current quorum state", subcommand.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Version_json_has_name_and_version()
    {
        var run = await MbrRun.RunWithDaemonsAsync(new FakeConnector(), "version", "--json");

        Assert.Equal(0, run.ExitCode);
        Assert.Equal("mbr", run.Json.GetProperty("name").GetString());
        Assert.Matches(@"^\d+\.\d+\.\d+", run.Json.GetProperty("version").GetString());
    }

    [Fact]
    public void Every_code_of_the_catalogue_is_unique_and_every_entry_complete()
    {
        Assert.Equal(ErrorCatalogue.All.Count, ErrorCatalogue.All.Select(static entry => entry.Code).Distinct().Count());
        Assert.All(ErrorCatalogue.All, static entry =>
        {
            Assert.Matches("^MB1[0-9]{3}$", entry.Code);
            Assert.NotEqual(0, entry.ExitCode);
            Assert.NotEmpty(entry.Cause);
            Assert.NotEmpty(entry.Fix);
        });
    }
}
