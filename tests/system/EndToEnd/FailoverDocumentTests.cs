using System.Text.RegularExpressions;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Runs docs/operating/failover.md as written: its configuration example, then each command under "Common commands" in order.</summary>
public sealed partial class FailoverDocumentTests(ITestOutputHelper output) : ClusterTest(output)
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(20);

    [RootFact]
    public async Task The_section_and_every_command_of_the_document_work_as_written()
    {
        var document = await File.ReadAllTextAsync(Path.Combine(DaemonProgram.RepositoryRoot, "docs", "operating", "failover.md"));
        var section = Section().Match(document).Groups["text"].Value
            .Replace("   ", "", StringComparison.Ordinal)
            .Replace("10.0.0.", "10.98.0.", StringComparison.Ordinal)
            .Replace("[/usr/sbin/nginx, -g, \"daemon off;\"]", "[/bin/sleep, \"1000\"]", StringComparison.Ordinal);
        Assert.Contains("/bin/sleep", section, StringComparison.Ordinal);
        await StartAsync(new ClusterPlan { MoreConfiguration = section });
        await Eventually.HoldsAsync("web running", Limit, () => Type("mbr resource show web").Contains("running", StringComparison.Ordinal));

        string[] commands = [.. Typed().Matches(EveryDay().Match(document).Value).Select(typed => typed.Groups["command"].Value)];
        foreach (var command in commands) Output.WriteLine($"$ {command}\n{Type(command)}");

        Assert.Equal(12, commands.Length);
        Assert.Contains("running", Type("mbr resource show web"), StringComparison.Ordinal);
        Assert.Contains("n2", Type("mbr resource show web-ip"), StringComparison.Ordinal);   // The commands moved it to n2, and it stays there.
    }

    /// <summary>Runs an <c>mbr</c> command and returns its output. The test fails if the exit code is not 0.</summary>
    private string Type(string command) => Command.Run(DaemonProgram.Cli, [.. command.Split(' ').Skip(1), "--socket", Node(3).SocketPath]);

    [GeneratedRegex("```yaml\n(?<text>.*?)```", RegexOptions.Singleline)]
    private static partial Regex Section();

    [GeneratedRegex("## Common commands.*?## ", RegexOptions.Singleline)]
    private static partial Regex EveryDay();

    [GeneratedRegex("`(?<command>mbr [^`]+)`")]
    private static partial Regex Typed();
}
