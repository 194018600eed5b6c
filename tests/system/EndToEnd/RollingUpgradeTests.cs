using System.Globalization;
using Membership.EndToEnd.Diagnosis;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Upgrades the daemons and keepers of an earlier release under systemd, one host at a time, while their resources run.</summary>
[Trait("Depth", "system")]
public sealed class RollingUpgradeTests(ITestOutputHelper output)
{
    private const string Release = "96492a37";
    private const int EarlierVersion = 7, CurrentVersion = 8;
    private const string AddressLog = "/run/address-changes";

    private static readonly ClusterTopology ThreeNodes = FencedCluster.ThreeNodes with
    {
        ExtraResources = FencedCluster.ThreeNodes.ExtraResources + """
              - { name: moved, type: process, command: [/usr/sbin/run-once, moved], prefer: n2, failback: always }
              - { name: stopped, type: process, command: [/usr/sbin/run-once, stopped] }

            """,
    };

    private static readonly ClusterTopology Pair =
        ThreeNodes with { HostNames = ClusterTopology.PairWithWitness.HostNames, Quorum = ClusterTopology.PairWithWitness.Quorum };

    private static readonly string[] Services = ["db", "disk", "moved", "stopped"];

    [EarlierReleaseFact(Release)]
    public Task Three_nodes_upgrade_from_0_3_without_restarting_a_resource_or_losing_a_setting() => TestUpgradeAsync(ThreeNodes);

    [EarlierReleaseFact(Release)]
    public Task Pair_with_a_witness_upgrades_from_0_3_without_restarting_a_resource_or_losing_a_setting() => TestUpgradeAsync(Pair);

    [EarlierReleaseFact(Release)]
    public async Task Ordinary_web_server_of_a_fenced_cluster_becomes_exclusive_without_a_restart_or_a_failed_request()
    {
        const string ShowProcess = "systemctl show --property=MainPID --property=InvocationID nginx";
        using var lab = new DebianLab(output.WriteLine, ["n1", "n2", "n3"], "--release", Release);
        lab.StartCluster("""
            timing: wan
            resources:
              - { name: web-ip, type: ip, address: 10.0.0.100/24, prefer: n1 }
              - { name: web, type: systemd, unit: nginx, with: web-ip }
            """);
        await lab.WaitUntilRunningAsync("web", "n1");
        lab.Run("n3", "systemctl start nginx");
        var before = lab.Run("n1", ShowProcess);
        var requests = Path.Join(lab.SharedDirectory, "requests");
        var client = lab.Start(
            DebianLab.Client, "sh", "-c", $"while sleep 0.1; do curl -sfm 5 10.0.0.100 || echo failed; done >{requests}");

        lab.InstallCurrentBuild();
        foreach (var node in lab.Names)
        {
            lab.Run(node, "systemctl restart membershipd && systemctl restart membership-keeper");
            await lab.WaitUntilAsync(node, "mbr check quorum");
            await lab.WaitUntilRunningAsync("web", "n1");
        }

        await lab.WaitUntilAsync("n2", "mbr resource show web | grep 'it becomes exclusive once'");
        lab.Run("n3", "systemctl stop nginx");
        await lab.WaitUntilAsync("n2", "mbr resource show web | grep 'exclusive, because'");
        await client.KillAsync();

        Assert.Equal(before, lab.Run("n1", ShowProcess));
        Assert.Equal(["n1"], File.ReadAllLines(requests).Distinct());
        Assert.Empty(lab.ReadFencings());
    }

    private async Task TestUpgradeAsync(ClusterTopology topology)
    {
        await using var cluster = await FencedCluster.StartAsync(topology, output.WriteLine, prepare: null, "--release", Release);
        var (hosts, nodes, last) = (cluster.Hosts, topology.Nodes.ToList(), topology.Nodes.Last());
        hosts.Run(
            "n1",
            "mbr resource move db n1; mbr resource move disk n2; mbr resource move moved n1; mbr resource stop stopped; "
            + $"mbr resource hold disk; mbr node standby {last} --wait 0");
        await WaitUntilSettledAsync(cluster, nodes, "n1", EarlierVersion);
        var startCounts = Array.ConvertAll(Services, cluster.CountStarts);
        var token = AcquireFencingToken(hosts, "n1");
        foreach (var node in nodes) hosts.Run(node, $"setsid ip -oneline monitor address </dev/null >{AddressLog} 2>&1 &");

        hosts.InstallCurrentBuild();
        foreach (var witness in hosts.Names.Except(nodes))
        {
            hosts.Run(witness, "systemctl restart membership-witness");
            await cluster.WaitForJsonAsync(
                nodes[^1], "mbr quorum status", "the first decision of the restarted witness",
                static quorum => quorum.GetProperty("witness") is var state && state.GetProperty("connected").GetBoolean()
                    && $"{state.GetProperty("reason")}".Contains("no other partition competes", StringComparison.Ordinal));
        }

        foreach (var node in nodes)
        {
            await WaitUntilSettledAsync(cluster, nodes, node, EarlierVersion);
            // The order of the package's postinst script. In between, the new daemon works with the old keeper.
            hosts.Run(node, "systemctl restart membershipd");
            if (node == last) await WaitUntilSettledAsync(cluster, nodes, node, CurrentVersion);
            hosts.Run(node, "systemctl restart membership-keeper");
            await WaitUntilSettledAsync(cluster, nodes, node, node == last ? CurrentVersion : EarlierVersion);
            var earlierToken = token;
            token = AcquireFencingToken(hosts, node);
            Assert.True(token > earlierToken, $"{node} got the fencing token {token} after {earlierToken}");
        }

        foreach (var node in nodes) await WaitUntilSettledAsync(cluster, nodes, node, CurrentVersion);

        // The current daemon waits for a keeper that is just restarting, so the other order is safe too.
        hosts.Run("n1", "systemctl restart membership-keeper && systemctl restart membershipd");
        await WaitUntilSettledAsync(cluster, nodes, "n1", CurrentVersion);

        Assert.Equal(startCounts, Array.ConvertAll(Services, cluster.CountStarts));
        Assert.Equal("", hosts.Execute("n1", $"grep 'Deleted.* 10.0.0.100/' {AddressLog}").Output);
        Assert.All(nodes.Skip(1), node => Assert.Equal("", hosts.Execute(node, $"grep ' 10.0.0.100/' {AddressLog}").Output));

        // The new programs can stop what the old ones started, and grant it again.
        hosts.Run("n1", $"mbr node online {last}; mbr resource release disk; mbr resource move disk n1");
        await cluster.WaitForFieldsAsync("n2", "disk", "state:running", "owner:n1");
        cluster.AssertNoSecondOwner();
        cluster.AssertNobodyFenced();
    }

    private static ulong AcquireFencingToken(DebianLab hosts, string node) =>
        ulong.Parse(hosts.Run(node, "mbr lock run upgrade --wait 30s -- printenv MBR_LOCK_TOKEN"), CultureInfo.InvariantCulture);

    /// <summary>Waits until a node sees all nodes, the protocol version, the operator's settings and each resource on its node.</summary>
    private static async Task WaitUntilSettledAsync(FencedCluster cluster, List<string> nodes, string observer, int version)
    {
        foreach (var node in nodes)
            await cluster.WaitForFieldsAsync(
                observer, node, "present:true", "keeper_missing:false", node == nodes[^1] ? "standby:true" : "standby:false");
        await cluster.WaitForFieldsAsync(observer, "web-ip", "state:running", "owner:n1");
        await cluster.WaitForFieldsAsync(observer, "db", "state:running", "owner:n1");
        await cluster.WaitForFieldsAsync(observer, "disk", "state:running", "owner:n2", "held:true");
        await cluster.WaitForFieldsAsync(observer, "moved", "state:running", "owner:n1", "moved_to:n1");
        await cluster.WaitForFieldsAsync(observer, "stopped", "state:stopped", "stopped:true");
        await cluster.WaitForJsonAsync(
            observer, "mbr quorum status", $"all votes under protocol version {version}",
            quorum => quorum.GetProperty("rules").GetInt32() == version
                && quorum.GetProperty("votes").GetInt32() == cluster.Hosts.Names.Count);
    }
}
