using System.Globalization;
using Membership.Manual;
using Membership.Namespaces;
using Xunit;

namespace Membership.Samples.Tests;

/// <summary>
/// Runs the fencing rehearsal from docs/reference/fence-agents.md as written, with the sample agent and three real daemons.
/// </summary>
public sealed class FenceRehearsalTests : IDisposable
{
    /// <summary>Shell traps that kill the daemons however the script exits. Only jobs of this shell are signalled.</summary>
    private const string Cleanup =
        "trap 'for job in $(jobs -p); do kill -KILL $job 2>/dev/null || true; done; wait' EXIT; trap 'exit 1' TERM\n";

    private const int LimitSeconds = 180;

    private readonly string _folder = Directory.CreateTempSubdirectory("rehearsal-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Trait("Depth", "system")]
    [Fact]
    public void A_frozen_node_is_fenced_by_the_sample_agent_and_stays_off()
    {
        var root = ExecutablesUnderTest.RepositoryRoot;
        File.Copy(Path.Combine(root, "samples/FenceAgent/fence_rehearsal"), Path.Combine(_folder, "fence_rehearsal"));
        var blocks = ManualPage.ReadUnlabelled("reference/fence-agents.md", "sh");
        // A random subnet avoids conflicts with concurrent test runs.
        var network = string.Create(CultureInfo.InvariantCulture, $"127.77.{Random.Shared.Next(256)}.");
        var commands = string.Concat(blocks).Replace("127.0.77.", network, StringComparison.Ordinal);
        var path = $"{Path.GetDirectoryName(ExecutablesUnderTest.CliPath)}:{Path.GetDirectoryName(ExecutablesUnderTest.DaemonPath)}:"
            + Environment.GetEnvironmentVariable("PATH");

        var (code, output, error) = ExternalCommand.Execute(
            "env", TimeSpan.FromSeconds(2 * LimitSeconds), "-C", _folder, $"PATH={path}", $"DOTNET_ROOT={ExecutablesUnderTest.DotnetRoot}",
            "timeout", $"{LimitSeconds}", "bash", "-euc", $"{Cleanup}{commands}wait");

        Assert.True(code == 0, $"{output}{error}{string.Concat(Directory.GetFiles(_folder, "*.log").Select(File.ReadAllText))}");
        Assert.Equal(3, blocks.Length);
        Assert.DoesNotContain("(warning)", error, StringComparison.Ordinal);
        Assert.Contains("fence_rehearsal (plug n1) reports power on\n", output, StringComparison.Ordinal);
        Assert.Matches("n1 by n[23]: ", output);
        Assert.Equal(["n1.off"], Directory.GetFiles(_folder, "*.off").Select(Path.GetFileName));
    }
}
