using System.Globalization;
using System.Text.RegularExpressions;
using Xunit;

namespace Membership.Samples.Tests;

/// <summary>Runs the README's example programs and their shell commands in the documented order.</summary>
public sealed class ReadmeTests(SampleCluster cluster, ReadmeProjectFixture folder)
    : IClassFixture<SampleCluster>, IClassFixture<ReadmeProjectFixture>
{
    /// <summary>The README heading above the example that joins a group.</summary>
    public const string GroupExampleHeading = "## From C#";

    /// <summary>The README heading above the lock examples.</summary>
    public const string LockExampleHeading = "## A lock for the whole cluster";

    [Fact]
    public async Task Readme_group_example_has_at_most_ten_lines_joins_a_group_and_prints_messages()
    {
        var program = ReadmeProjectFixture.ReadProgram("README.md", GroupExampleHeading);
        Assert.True(program.Split('\n').Length <= 10, program);
        var commands = ReadmeProjectFixture.ReadCommands("README.md", GroupExampleHeading);
        Assert.Equal(2, commands.Length);   // one block before the program and one after it

        await using var first = folder.Start("hello.cs", program, commands[1], cluster.Socket(1));
        await first.WaitForLineAsync("its own message", line => HelloFromNode(1).IsMatch(line));
        await using var second = folder.Start("hello.cs", program, commands[1], cluster.Socket(2));
        await first.WaitForLineAsync("the other's message", line => HelloFromNode(2).IsMatch(line));
        await second.WaitForLineAsync("its own message", line => HelloFromNode(2).IsMatch(line));
    }

    [Fact]
    public async Task Readme_lock_example_waits_until_the_other_instance_releases_the_lock()
    {
        var (program, command) = (ReadmeProjectFixture.ReadProgram("README.md", LockExampleHeading),
            ReadmeProjectFixture.ReadCommands("README.md", LockExampleHeading)[0]);

        await using var first = folder.Start("orders.cs", program, command, cluster.Socket(1));
        await first.WaitForLineAsync("its token", static line => ParseFencingToken(line) > 0);
        await using var second = folder.Start("orders.cs", program, command, cluster.Socket(2));
        await cluster.WaitForLockWaiterAsync("orders");
        Assert.Empty(second.Lines);
        await first.WriteLineAsync("");
        await second.WaitForLineAsync("its token", static line => ParseFencingToken(line) > 0);

        Assert.True(ParseFencingToken(second.Lines[^1]) > ParseFencingToken(first.Lines[^1]), second.Lines[^1]);
    }

    [Fact]
    public void Package_readme_shows_the_same_example_as_the_main_readme()
    {
        var withoutDirectives = string.Join(
            '\n',
            ReadmeProjectFixture.ReadProgram("README.md", LockExampleHeading)
                .Split('\n')
                .Where(static line => !line.StartsWith("#:", StringComparison.Ordinal)));

        Assert.Equal(withoutDirectives, ReadmeProjectFixture.ReadProgram("src/Client/PACKAGE.md", ""));
    }

    private static Regex HelloFromNode(int node) => new($"^n{node}/[0-9]+\\.[0-9]+: hello$");

    internal static ulong ParseFencingToken(string line) =>
        line.StartsWith("mine, with token ", StringComparison.Ordinal) ? ulong.Parse(line.Split(' ')[^1], CultureInfo.InvariantCulture) : 0;
}
