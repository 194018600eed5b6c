using System.Globalization;
using System.Text.RegularExpressions;
using Xunit;

namespace Membership.Samples.Tests;

/// <summary>Runs the SDK page's example programs and their shell commands in the documented order.</summary>
public sealed class WalkthroughTests(SampleCluster cluster, WalkthroughProjectFixture folder)
    : IClassFixture<SampleCluster>, IClassFixture<WalkthroughProjectFixture>
{
    /// <summary>The page with the examples for C# and the shell.</summary>
    public const string SdkPage = "docs/reference/dotnet.md";

    /// <summary>The heading above the example that joins a group.</summary>
    public const string GroupExampleHeading = "## A first program";

    /// <summary>The heading above the lock examples.</summary>
    public const string LockExampleHeading = "## A first lock";

    [Fact]
    public async Task Group_example_has_at_most_ten_lines_joins_a_group_and_prints_messages()
    {
        var program = WalkthroughProjectFixture.ReadProgram(SdkPage, GroupExampleHeading);
        Assert.Equal(program, WalkthroughProjectFixture.ReadProgram("README.md", "## Use it from an application"));
        Assert.True(program.Split('\n').Length <= 10, program);
        var commands = WalkthroughProjectFixture.ReadCommands(SdkPage, GroupExampleHeading);
        Assert.Equal(2, commands.Length);   // one block before the program and one after it

        await using var first = folder.Start("hello.cs", program, commands[1], cluster.Socket(1));
        await first.WaitForLineAsync("its own message", line => HelloFromNode(1).IsMatch(line));
        await using var second = folder.Start("hello.cs", program, commands[1], cluster.Socket(2));
        await first.WaitForLineAsync("the other's message", line => HelloFromNode(2).IsMatch(line));
        await second.WaitForLineAsync("its own message", line => HelloFromNode(2).IsMatch(line));
    }

    [Fact]
    public async Task Lock_example_waits_until_the_other_instance_releases_the_lock()
    {
        var (program, command) = (WalkthroughProjectFixture.ReadProgram(SdkPage, LockExampleHeading),
            WalkthroughProjectFixture.ReadCommands(SdkPage, LockExampleHeading)[0]);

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
    public void Package_readme_shows_the_same_example_as_the_sdk_page()
    {
        var withoutDirectives = string.Join(
            '\n',
            WalkthroughProjectFixture.ReadProgram(SdkPage, LockExampleHeading)
                .Split('\n')
                .Where(static line => !line.StartsWith("#:", StringComparison.Ordinal)));

        Assert.Equal(withoutDirectives, WalkthroughProjectFixture.ReadProgram("src/Client/PACKAGE.md", ""));
    }

    private static Regex HelloFromNode(int node) => new($"^n{node}/[0-9]+\\.[0-9]+: hello$");

    internal static ulong ParseFencingToken(string line) =>
        line.StartsWith("mine, with token ", StringComparison.Ordinal) ? ulong.Parse(line.Split(' ')[^1], CultureInfo.InvariantCulture) : 0;
}
