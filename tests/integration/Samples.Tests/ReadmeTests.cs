using System.Globalization;
using System.Text.RegularExpressions;
using Xunit;

namespace Membership.Samples.Tests;

/// <summary>Runs the README's example programs and their shell commands in the documented order.</summary>
public sealed class ReadmeTests(SampleCluster cluster, ReadmeFolder folder) : IClassFixture<SampleCluster>, IClassFixture<ReadmeFolder>
{
    /// <summary>The README heading above the example that joins a group.</summary>
    public const string FirstProgram = "## From C#";

    private const string SecondProgram = "## A lock for the whole cluster";

    [Fact]
    public async Task Program_of_the_readme_has_ten_lines_at_most_joins_a_group_and_prints_messages()
    {
        var program = ReadmeFolder.ProgramOf("README.md", FirstProgram);
        Assert.True(program.Split('\n').Length <= 10, program);
        var commands = ReadmeFolder.CommandsOf("README.md", FirstProgram);
        Assert.Equal(2, commands.Length);   // one block before the program and one after it

        await using var first = folder.Start("hello.cs", program, commands[1], cluster.Socket(1));
        await first.PrintsAsync("its own message", line => OwnMessage(1).IsMatch(line));
        await using var second = folder.Start("hello.cs", program, commands[1], cluster.Socket(2));
        await first.PrintsAsync("the other's message", line => OwnMessage(2).IsMatch(line));
        await second.PrintsAsync("its own message", line => OwnMessage(2).IsMatch(line));
    }

    [Fact]
    public async Task Program_of_the_readme_waits_for_its_lock_until_the_other_one_has_done_its_work()
    {
        var (program, command) = (ReadmeFolder.ProgramOf("README.md", SecondProgram), ReadmeFolder.CommandsOf("README.md", SecondProgram)[0]);

        await using var first = folder.Start("orders.cs", program, command, cluster.Socket(1));
        await first.PrintsAsync("its token", static line => TokenOf(line) > 0);
        await using var second = folder.Start("orders.cs", program, command, cluster.Socket(2));
        await cluster.WaitsForLockAsync("orders");
        Assert.Empty(second.Lines);
        await first.TypeAsync("");
        await second.PrintsAsync("its token", static line => TokenOf(line) > 0);

        Assert.True(TokenOf(second.Lines[^1]) > TokenOf(first.Lines[^1]), second.Lines[^1]);
    }

    [Fact]
    public void Program_of_the_package_is_that_of_the_readme()
    {
        var withoutDirectives = string.Join('\n', ReadmeFolder.ProgramOf("README.md", FirstProgram).Split('\n').Where(static line => !line.StartsWith("#:", StringComparison.Ordinal)));

        Assert.Equal(withoutDirectives, ReadmeFolder.ProgramOf("src/Client/PACKAGE.md", ""));
    }

    private static Regex OwnMessage(int node) => new($"^n{node}/[0-9]+\\.[0-9]+: hello$");

    private static ulong TokenOf(string line) => line.StartsWith("mine, with token ", StringComparison.Ordinal) ? ulong.Parse(line.Split(' ')[^1], CultureInfo.InvariantCulture) : 0;
}
