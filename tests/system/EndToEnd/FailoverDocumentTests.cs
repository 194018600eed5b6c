using System.Text.RegularExpressions;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>
/// Runs docs/operating/failover.md as written: its configuration example, then each command under "Common commands" in order.
/// </summary>
public sealed partial class FailoverDocumentTests(ITestOutputHelper output) : ClusterTest(output)
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [RootFact]
    [Trait("Depth", "system")]
    public async Task Configuration_and_commands_in_the_failover_manual_work_as_written()
    {
        var document = await File.ReadAllTextAsync(Path.Combine(ExecutablesUnderTest.RepositoryRoot, "docs", "operating", "failover.md"));
        var section = YamlBlock().Match(document).Groups["text"].Value
            .Replace("   ", "", StringComparison.Ordinal)
            .Replace("10.0.0.", "10.98.0.", StringComparison.Ordinal)
            .Replace("[/usr/sbin/nginx, -g, \"daemon off;\"]", "[/bin/sleep, \"1000\"]", StringComparison.Ordinal);
        Assert.Contains("/bin/sleep", section, StringComparison.Ordinal);
        await StartAsync(new NamespaceClusterOptions { ExtraConfiguration = section });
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

    [GeneratedRegex("```yaml\n(?<text>.*?)```", RegexOptions.Singleline)]
    private static partial Regex YamlBlock();

    [GeneratedRegex("## Common commands.*?## ", RegexOptions.Singleline)]
    private static partial Regex CommonCommandsSection();

    [GeneratedRegex("`(?<command>mbr [^`]+)`")]
    private static partial Regex InlineCommand();
}
