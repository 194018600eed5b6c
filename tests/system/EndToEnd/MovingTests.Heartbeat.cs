using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd;

/// <content>Tests the migration from a running heartbeat cluster, including the state that heartbeat leaves behind, and the rollback.</content>
public sealed partial class MovingTests
{
    /// <summary>The timeout for heartbeat to start its services. It is long because heartbeat first spawns several hundred shells.</summary>
    private static readonly TimeSpan OldLimit = TimeSpan.FromSeconds(60);

    [OldProgramFact("usr/libexec/heartbeat/heartbeat")]
    [Trait("Depth", "system")]
    public async Task A_heartbeat_that_serves_hands_over_and_takes_back_as_written()
    {
        using var pair = new DocumentMachines(["clustnode1", "clustnode2"], output.WriteLine, hasOldPrograms: true);
        var blocks = DocumentMachines.Read("from-heartbeat.md").Select(static block => block with { Text = block.Text.Replace("keepalive 2", "keepalive 500ms", StringComparison.Ordinal).Replace("deadtime 10", "deadtime 4", StringComparison.Ordinal).Replace("initdead 60", "initdead 5", StringComparison.Ordinal) }).ToList();
        foreach (var machine in (string[])["clustnode1", "clustnode2"])
        {
            pair.Write(machine, "/etc/init.d/httpd", Script, Executable);
            pair.Write(machine, "/etc/ha.d/authkeys", "auth 1\n1 sha1 secret\n");
        }

        foreach (var block in blocks.Where(static block => block.File is not null)) await pair.DoAsync(block);
        foreach (var machine in (string[])["clustnode1", "clustnode2"]) await pair.TypeAsync(machine, "systemctl enable --now heartbeat");
        Task HeartbeatServesAsync() => Eventually.HoldsAsync("heartbeat runs the service", OldLimit, () => pair.Has("clustnode1", Address) && !pair.Has("clustnode2", Address) && RunsAlone(pair, "httpd", "clustnode1", "clustnode2"));
        await HeartbeatServesAsync();

        foreach (var block in blocks.Where(static block => block.File is null && block.Section != Back)) await pair.DoAsync(block);
        await ServesAsync(pair, "clustnode1", "clustnode2");
        foreach (var block in blocks.Where(static block => block.Section == Back)) await pair.DoAsync(block);
        await HeartbeatServesAsync();
        OneOwner(pair, "httpd", "clustnode1", "clustnode2");
    }
}
