using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd;

/// <content>
/// Tests the migration from a running heartbeat cluster, including the state that heartbeat leaves behind, and the rollback.
/// </content>
public sealed partial class MovingTests
{
    /// <summary>
    /// The timeout for heartbeat to start its services. It is long because heartbeat first spawns several hundred shells.
    /// </summary>
    private static readonly TimeSpan HeartbeatStartTimeout = TimeSpan.FromSeconds(60);

    [LabFact]
    [Trait("Depth", "system")]
    public async Task Migration_from_running_heartbeat_and_rollback_work_as_documented()
    {
        using var pair = new ManualHosts(["clustnode1", "clustnode2"], output.WriteLine);
        var blocks = ManualHosts.ReadCodeBlocks("migration/from-heartbeat.md")
            .Select(static block =>
                block with
                {
                    Text = block.Text.Replace("keepalive 2", "keepalive 500ms", StringComparison.Ordinal)
                        .Replace("deadtime 10", "deadtime 4", StringComparison.Ordinal)
                        .Replace("initdead 60", "initdead 5", StringComparison.Ordinal),
                })
            .ToList();
        foreach (var machine in (string[])["clustnode1", "clustnode2"])
        {
            pair.Lab.WriteFile(machine, "/etc/init.d/httpd", InitScript);
            pair.Lab.WriteFile(machine, "/etc/ha.d/authkeys", "auth 1\n1 sha1 secret\n", isSecret: true);
        }

        foreach (var block in blocks.Where(static block => block.File is not null)) await pair.RunBlockAsync(block);
        foreach (var machine in (string[])["clustnode1", "clustnode2"]) await pair.RunAsync(machine, "systemctl enable --now heartbeat");
        Task WaitUntilHeartbeatServesAsync() =>
            Eventually.HoldsAsync(
                "heartbeat runs the service", HeartbeatStartTimeout,
                () => pair.Lab.HasAddress("clustnode1", VirtualIp) && !pair.Lab.HasAddress("clustnode2", VirtualIp)
                    && RunsOnlyOn(pair, "httpd", "clustnode1", "clustnode2"));
        await WaitUntilHeartbeatServesAsync();

        foreach (var block in blocks.Where(static block => block.File is null && block.Section != RollbackSection))
            await pair.RunBlockAsync(block);
        await WaitForSoleOwnerAsync(pair, "clustnode1", "clustnode2");
        foreach (var block in blocks.Where(static block => block.Section == RollbackSection)) await pair.RunBlockAsync(block);
        await WaitUntilHeartbeatServesAsync();
        AssertSingleOwner(pair, "httpd", "clustnode1", "clustnode2");
    }
}
