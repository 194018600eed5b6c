using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd;

/// <summary>
/// Causes ten incidents in a cluster and checks that the event history reports the cause of each, even after all daemons have restarted.
/// </summary>
[Trait("Depth", "system")]
public sealed class IncidentTests
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);

    [Fact]
    public async Task History_records_the_cause_of_each_incident_and_survives_a_restart_of_all_nodes()
    {
        const string Web =
            "  - { name: web, type: process, command: [/usr/bin/sh, -c, \"echo $$ >/tmp/PID; exec sleep 100000\"], prefer: [n1] }\n";
        var pid = $"membership-incidents-{Environment.ProcessId}";
        await using var cluster = new LoopbackCluster(3, $"resources:\n{Web.Replace("PID", pid, StringComparison.Ordinal)}");
        await cluster.StartAllAsync();
        await WaitForEventAsync(cluster, "web is running on n1", "node n1 was the first preferred node");

        using (var web = Process.GetProcessById(int.Parse(await File.ReadAllTextAsync($"/tmp/{pid}"), CultureInfo.InvariantCulture)))
            web.Kill();
        await WaitForEventAsync(cluster, "web is running on n1", "it failed on n1: ");

        RunMbr(cluster, "node", "standby", "n1");
        await WaitForEventAsync(cluster, "web is running on n", "n1 was put in standby");
        RunMbr(cluster, "node", "online", "n1");
        RunMbr(cluster, "resource", "move", "web", "n1");
        await WaitForEventAsync(cluster, "web is running on n1, moved from n", "an operator moved it to node n1");
        RunMbr(cluster, "resource", "stop", "web");
        await WaitForEventAsync(cluster, "web is stopped", "an operator stopped it");
        RunMbr(cluster, "resource", "start", "web");

        cluster.RewriteConfiguration([1, 2, 3], firstNodeVotes: 2);
        RunMbr(cluster, "config", "reload");
        await WaitForEventAsync(cluster, "configuration changed: ", "nodes.n1.votes: 1 -> 2");
        cluster.RewriteConfiguration(1, 2, 3);
        RunMbr(cluster, "config", "reload");

        using (var holder = Process.Start(
            ExecutablesUnderTest.CliPath, ["lock", "run", "orders", "--socket", cluster.GetSocketPath(1), "--", "sleep", "100000"]))
        {
            await Eventually.HoldsAsync("a held lock", WaitTimeout, () =>
                RunMbr(cluster, "lock", "list", "--json").Contains("\"orders\"", StringComparison.Ordinal));
            cluster.Kill(1);
            await holder.WaitForExitAsync().WaitAsync(WaitTimeout);
        }

        var lost = DateTimeOffset.Now;
        await WaitForEventAsync(cluster, "web is running on n", "n1 is lost");
        await WaitForEventAsync(cluster, "locks held by clients on n1 were released: orders", "n1 is lost");
        cluster.Start(1);
        await cluster.WaitForQuorateViewAsync();
        await WaitForEventAsync(cluster, "n1 has joined the cluster", "");

        cluster.Kill(1);
        cluster.Kill(3);
        await WaitForEventAsync(cluster, "n2 has no quorum and cannot run resources", "1 of 3 votes, need 2");

        var before = ReadHistory(cluster);
        cluster.Kill(2);
        await cluster.StartAllAsync();
        await WaitForEventAsync(cluster, "the daemon on n2 started", "this node has recorded no events since");
        Assert.Subset(ReadHistory(cluster).ToHashSet(), before.ToHashSet());
        var why = RunMbr(
            cluster, "why", "web", "--at", (lost + TimeSpan.FromSeconds(2)).ToString("yyyy-MM-dd HH:mm:ss", CultureInfo.InvariantCulture));
        Assert.Contains("n1 is lost", why, StringComparison.Ordinal);
        File.Delete($"/tmp/{pid}");
    }

    private static Task WaitForEventAsync(LoopbackCluster cluster, string text, string reason) => Eventually.HoldsAsync(
        $"\"{text}\" because of \"{reason}\"", WaitTimeout,
        () => ReadHistory(cluster).Any(historyEvent =>
            historyEvent.Text.StartsWith(text, StringComparison.Ordinal) && historyEvent.Reason.Contains(reason, StringComparison.Ordinal)),
        () => string.Join('\n', ReadHistory(cluster)));

    private static List<(string At, string Text, string Reason)> ReadHistory(LoopbackCluster cluster)
    {
        using var history = JsonDocument.Parse(RunMbr(cluster, "history", "--last", "1000", "--json"));
        // Every event has these properties.
        return
        [
            .. history.RootElement.GetProperty("events")
                .EnumerateArray()
                .Select(static historyEvent =>
                    (historyEvent.GetProperty("at").GetString()!, historyEvent.GetProperty("text").GetString()!,
                        historyEvent.GetProperty("reason").GetString()!)),
        ];
    }

    /// <summary>Runs <c>mbr</c> against n2 and returns its output.</summary>
    private static string RunMbr(LoopbackCluster cluster, params string[] arguments) =>
        ExternalCommand.Run(ExecutablesUnderTest.CliPath, [.. arguments, "--socket", cluster.GetSocketPath(2)]);
}
