using System.Text.RegularExpressions;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>
/// Runs each command under "Common commands" in docs/guide/services.md, in order. TutorialTests types the tutorial of that page.
/// </summary>
public sealed partial class FailoverDocumentTests(ITestOutputHelper output) : ClusterTest(output)
{
    private const string Resources = """
        resources:
          - { name: web-ip, type: ip, address: 10.98.0.100/24 }
          - { name: web, type: process, command: [/bin/sleep, "1000"], with: web-ip }

        """;

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [RootFact]
    [Trait("Depth", "system")]
    public async Task Common_commands_in_the_failover_manual_work_as_written()
    {
        var document = await File.ReadAllTextAsync(Path.Combine(ExecutablesUnderTest.RepositoryRoot, "docs/guide/services.md"));
        await StartAsync(new NamespaceClusterOptions { ExtraConfiguration = Resources });
        await Eventually.HoldsAsync(
            "web running", WaitTimeout, () => RunMbr("mbr resource show web").Contains("running", StringComparison.Ordinal));

        string[] commands =
            [.. InlineCommand().Matches(CommonCommandsSection().Match(document).Value).Select(match => match.Groups["command"].Value)];
        foreach (var command in commands) Output.WriteLine($"$ {command}\n{RunMbr(command)}");

        Assert.Equal(13, commands.Length);
        Assert.Contains("running", RunMbr("mbr resource show web"), StringComparison.Ordinal);
        // The commands moved it to n2, and it stays there.
        Assert.Contains("n2", RunMbr("mbr resource show web-ip"), StringComparison.Ordinal);
    }

    /// <summary>Runs an <c>mbr</c> command and returns its output. The test fails if the exit code is not 0.</summary>
    private string RunMbr(string command) =>
        ExternalCommand.Run(ExecutablesUnderTest.CliPath, [.. command.Split(' ').Skip(1), "--socket", Node(3).SocketPath]);

    [GeneratedRegex("## Common commands.*?## ", RegexOptions.Singleline)]
    private static partial Regex CommonCommandsSection();

    [GeneratedRegex("`(?<command>mbr [^`]+)`")]
    private static partial Regex InlineCommand();
}
