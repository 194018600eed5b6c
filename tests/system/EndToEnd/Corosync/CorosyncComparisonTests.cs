using System.Text.RegularExpressions;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Corosync;

/// <summary>Runs each scenario on Debian's corosync and on the bridge. The output must be the same, ids and times aside.</summary>
[Trait("Depth", "system")]
public sealed partial class CorosyncComparisonTests(ITestOutputHelper output)
{
    /// <summary>Prints the keys that Pacemaker, dlm_controld, sbd and the tools read. A missing key must be missing on both.</summary>
    private const string PrintKeys = """
        for key in totem.{cluster_name,rrp_mode,transport} nodelist.node.{0,1,2,3}.{nodeid,name,ring0_addr,ring1_addr} \
            nodelist.local_node_pos quorum.{provider,two_node,device.model,device.sync_timeout} runtime.votequorum.this_node_id \
            logging.debug
        do corosync-cmapctl -g $key 2>&1 || echo "exit $?"; done
        """;

    private const string PrintQuorum = "corosync-quorumtool -s 2>&1 || echo \"exit $?\"";

    private static readonly string[] Watchers = ["cpg", "quorum", "votequorum"];

    [LabFact]
    public async Task Test_client_uses_every_function_that_real_clients_import()
    {
        using var cluster = new CorosyncCluster(1, output.WriteLine);
        await cluster.InstallAsync();

        var imported = await ListImportsAsync(
            "/usr/sbin/{pacemakerd,dlm_controld,sbd,corosync-{quorumtool,cpgtool,cmapctl,cfgtool}} /usr/lib/*/libcrmcluster.so.*");

        Assert.Contains("corosync_cfg_kill_node", imported);
        Assert.Empty(imported.Except(await ListImportsAsync("/usr/local/sbin/client")));

        async Task<string[]> ListImportsAsync(string files) =>
            (await cluster.RunAsync("n1", $@"nm -Du {files} | grep -oE '\b(cpg|quorum|votequorum|cmap|corosync_cfg)_\w+'")).Split('\n');
    }

    [LabFact]
    public Task Calls_and_tools_give_the_same_results() => CompareAsync(3, static async cluster =>
    [
        await cluster.RunAsync("n1", "for mode in cpg odd-names quorum votequorum cmap; do client $mode; done"),
        await cluster.RunAsync("n1", "corosync-cmapctl -b test.; corosync-cfgtool -s; corosync-cfgtool -a 2"),
        await cluster.RunAsync("n2", $"{PrintKeys}\n{PrintQuorum}; corosync-quorumtool -l"),
        await cluster.RunAsync("n1", "client cfg; client change-votes own"),
        await cluster.WaitAsync("n2", $"corosync-quorumtool -s | grep 'Total votes: *4'; {PrintQuorum}"),
    ]);

    [LabFact]
    public Task Pair_reports_the_same_settings_and_keeps_quorum_alone() => CompareAsync(2, static async cluster =>
    {
        var together = await cluster.RunAsync("n1", $"{PrintKeys}\n{PrintQuorum}");
        cluster.Hosts.Lab.PowerOff("n2");
        return [together, await cluster.WaitAsync("n1", $"corosync-quorumtool -s | grep 'Total votes: *1'; {PrintQuorum}")];
    });

    [LabFact]
    public Task Node_whose_server_is_stopped_or_frozen_is_no_member_and_has_no_vote() => CompareAsync(3, static async cluster =>
    {
        await cluster.StopServerAsync("n3");
        var stopped = await cluster.WaitAsync("n1", $"corosync-quorumtool -s | grep 'Total votes: *2'; {PrintQuorum}");
        await cluster.SignalAsync("n2", CorosyncCluster.Server, "STOP");
        return [stopped, await cluster.WaitAsync("n1", $"({PrintQuorum}) | grep 'Total votes: *1'; {PrintQuorum}")];
    });

    [LabFact]
    public Task Node_of_a_pair_that_starts_alone_waits_until_it_is_unblocked() => CompareAsync(2, static async cluster =>
    {
        const string PrintWait = "corosync-cmapctl -g runtime.votequorum.wait_for_all_status";
        var together = await cluster.RunAsync("n2", PrintWait);
        await cluster.StopServerAsync("n2");
        cluster.Hosts.Lab.PullCable("n2");
        await cluster.StartServerAsync("n2");
        var alone = await cluster.WaitAsync("n2", $"({PrintQuorum}) | grep 'Quorate: *No'; {PrintWait}");
        await cluster.RunAsync("n2", "corosync-cmapctl -s quorum.cancel_wait_for_all u8 1");
        return [together, alone, await cluster.WaitAsync("n2", $"corosync-quorumtool -s | grep 'Quorate: *Yes'; {PrintWait}")];
    });

    [LabFact]
    public Task Callbacks_are_the_same_when_processes_and_nodes_come_and_go() => CompareAsync(3, static async cluster =>
    {
        foreach (var watcher in Watchers) await cluster.SpawnAsync("n1", watcher, $"client watch-{watcher} shop");
        await cluster.WaitForLineAsync("n1", "cpg", "from 1/self");
        await JoinAsync(cluster, 3);
        await JoinAsync(cluster, 2);
        List<string> results = [await cluster.RunAsync("n1", "corosync-cpgtool; corosync-cpgtool -n")];

        await cluster.SignalAsync("n2", "cpg", "KILL");
        await cluster.WaitForLineAsync("n1", "cpg", "left=[2/");
        cluster.Hosts.Lab.PowerOff("n3");
        await WaitForViewAsync(cluster, quorate: 1, "1 2");
        results.Add(await cluster.RunAsync("n1", $"{PrintQuorum}; client votequorum"));

        await cluster.StartNodesAsync("n3");
        await JoinAsync(cluster, 3);
        results.Add(await cluster.RunAsync("n1", "client kill-node 3"));
        await cluster.WaitForLineAsync("n3", "cpg", "CS_ERR_LIBRARY");
        await WaitForViewAsync(cluster, quorate: 1, "1 2");

        cluster.Hosts.Lab.PowerOff("n2");
        await WaitForViewAsync(cluster, quorate: 0, "1");
        results.Add(await cluster.RunAsync("n1", $"{PrintQuorum}; client change-votes expected"));
        await WaitForViewAsync(cluster, quorate: 1, "1");
        results.Add(await cluster.RunAsync("n1", PrintQuorum));

        await cluster.SignalAsync("n1", CorosyncCluster.Server, "KILL");
        foreach (var watcher in Watchers) await cluster.WaitForExitAsync("n1", watcher);
        return [.. Watchers.SelectMany(watcher => cluster.ReadOutput("n1", watcher)), .. results];
    });

    [LabFact]
    public Task Shutdown_needs_the_consent_of_every_tracking_client() => CompareAsync(1, static async cluster =>
    {
        foreach (var answer in (string[])["yes", "no"])
        {
            await cluster.SpawnAsync("n1", answer, $"client answer-shutdown {answer}");
            await cluster.WaitForLineAsync("n1", answer, "success");
        }

        var refused = await cluster.RunAsync("n1", "client request-shutdown; client quorum");
        await cluster.SignalAsync("n1", "no", "KILL");
        await cluster.WaitForExitAsync("n1", "no");
        var accepted = await cluster.RunAsync("n1", "client request-shutdown");
        await cluster.WaitForExitAsync("n1", CorosyncCluster.Server);
        return [refused, accepted, await cluster.RunAsync("n1", "grep asked /var/log/{yes,no}.out")];
    });

    [LabFact]
    public Task Other_users_are_refused_until_they_are_admitted() => CompareAsync(1, static async cluster =>
    {
        var stopped = await cluster.StopServerAsync("n1");
        cluster.Hosts.Lab.WriteFile("n1", "/etc/corosync/uidgid.d/test", "uidgid {\n    uid: daemon\n}\n");
        await cluster.StartServerAsync("n1");
        await cluster.WaitAsync("n1", "corosync-quorumtool -s");

        var results = await cluster.RunAsync("n1", """
            as() { echo "$*"; setpriv --reuid $1 --regid $2 --clear-groups client $3 || echo "exit $?"; }
            for mode in cpg quorum votequorum cmap cfg; do as 700 800 $mode; done
            as daemon 800 quorum
            corosync-cmapctl -s uidgid.gid.800 u8 1; as 700 800 quorum; as 800 700 quorum
            corosync-cmapctl -s uidgid.gid.800 u8 0; as 700 800 quorum
            corosync-cmapctl -s uidgid.uid.700 u8 1; as 700 800 quorum
            """);
        Assert.Equal((7, 3), (Regex.Count(results, "CS_ERR_ACCESS"), Regex.Count(results, "type=1 quorate=1")));
        return [stopped, results];
    });

    private static async Task JoinAsync(CorosyncCluster cluster, int node)
    {
        await cluster.SpawnAsync($"n{node}", "cpg", "client watch-cpg shop");
        await cluster.WaitForLineAsync("n1", "cpg", $"from {node}/other");
    }

    private static Task<string> WaitForViewAsync(CorosyncCluster cluster, int quorate, string nodes) =>
        cluster.WaitAsync("n1", $@"tail -n 1 /var/log/quorum.out | grep 'quorate={quorate} .*\[{nodes}]'");

    private async Task CompareAsync(int nodes, Func<CorosyncCluster, Task<string[]>> scenario)
    {
        Assert.Equal(await RecordAsync(isRealCorosync: true), await RecordAsync(isRealCorosync: false));

        async Task<string[]> RecordAsync(bool isRealCorosync)
        {
            using var cluster = new CorosyncCluster(nodes, output.WriteLine, isRealCorosync) { IsListReversed = true };
            await cluster.StartAsync();
            var lines = Normalize(string.Join('\n', await scenario(cluster))).Split('\n');
            foreach (var line in lines) output.WriteLine($"{(isRealCorosync ? "corosync" : "bridge")}> {line}");
            return lines;
        }
    }

    /// <summary>Replaces each ring sequence number by its rank, so that its order and its equality across services still count.</summary>
    private static string Normalize(string text)
    {
        var sequences = RingSequence().Matches(text).Select(static match => Convert.ToInt64(match.Value, 16)).Distinct().Order().ToList();
        Assert.All(sequences, static sequence => Assert.InRange(sequence, 1, uint.MaxValue));   // dlm_controld compares only 32 bits.
        return RingSequence().Replace(
            DateOrProcessId().Replace(text, ""), match => $"#{sequences.IndexOf(Convert.ToInt64(match.Value, 16))}");
    }

    [GeneratedRegex(@"(?<=(ring=|Ring ID: +)\d+\.)[0-9a-f]+")]
    private static partial Regex RingSequence();

    [GeneratedRegex(@"(?<=^Date:).*|(?<=^\t\t) *\d+(?=\t)", RegexOptions.Multiline)]
    private static partial Regex DateOrProcessId();
}
