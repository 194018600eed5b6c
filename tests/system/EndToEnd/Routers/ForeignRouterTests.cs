using System.Net;
using System.Net.Sockets;
using Membership.Namespaces;
using Membership.V1;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Routers;

/// <summary>Tests a cluster that shares its virtual router with keepalived permanently.</summary>
[Trait("Depth", "system")]
public sealed class ForeignRouterTests(ITestOutputHelper output) : RouterTest(output)
{
    private const string Resources = $$"""
        resources:
          - { name: gw, type: ip, address: {{Address}}/24, prefer: [n1, n2], restarts: 0, vrrp: { id: 51, priority: 200 } }
          - { name: web, type: process, command: [/bin/sleep, "1000"], with: gw }
        """;

    [LegacyProductFact(Keepalived)]
    public async Task Backup_router_serves_only_while_the_cluster_has_no_quorum()
    {
        PrepareNetwork(Resources, nodes: 3);
        await StartNodesAsync();
        await WaitForStateAsync("gw", ResourceState.Running);
        var keepalived = StartKeepalived(CreateInstance(51, $"{Address}/24"));
        await Eventually.HoldsAsync("a backup", WaitTimeout, () => keepalived.Log.Contains("BACKUP STATE", StringComparison.Ordinal));

        await ActAsync(ResourceAction.Move, node: 3);
        await WaitForStateAsync("gw", ResourceState.Running, owner => owner == 3);
        SignalNode(3, LinuxSystemCalls.SignalStop);
        await WaitForStateAsync("gw", ResourceState.Running, owner => owner == 1);
        SignalNode(3, LinuxSystemCalls.SignalContinue);
        await Cluster.WaitForViewAsync(WaitTimeout);
        await WaitForOwnerAsync(1, other: 3);
        Cluster.Network.PowerOff(1);
        await WaitForStateAsync("gw", ResourceState.Running, owner => owner == 2, via: 2);
        Assert.DoesNotContain("MASTER STATE", keepalived.Log, StringComparison.Ordinal);

        Cluster.Network.BlockTraffic(2, 3);
        await WaitForOwnerAsync(Foreign, other: 2);
        Cluster.Network.RemoveFaultRules(2);
        Cluster.Network.RemoveFaultRules(3);
        await WaitForOwnerAsync(2, other: Foreign);
    }

    /// <summary>With the long interval, the returning node hears no advertisement for some seconds.</summary>
    [LegacyProductFact(Keepalived)]
    public async Task Old_owner_serves_until_the_returning_node_has_listened()
    {
        PrepareNetwork(
            $$"""
            resources:
              - { name: gw, type: ip, address: {{Address}}/24, prefer: [n1, n2], failback: always, vrrp: { id: 51, interval: 15s } }
            """, nodes: 3);
        await StartNodesAsync();   // A new cluster gets quorum only with all its nodes.
        Node(1).Daemon.Terminate();
        Assert.Equal(0, await Node(1).Daemon.WaitForExitAsync(WaitTimeout));
        await WaitForStateAsync("gw", ResourceState.Running, owner => owner == 2, via: 2);

        Node(1).Start();

        await Eventually.HoldsAsync("n1 to listen while n2 serves", WaitTimeout, () =>
            ExternalCommand.Run(ExecutablesUnderTest.CliPath, "resource", "show", "gw", "--json", "--socket", Node(2).SocketPath)
                .Contains("router-listening", StringComparison.Ordinal) && HasAddress(2));
        await WaitForOwnerAsync(1, other: 2);
    }

    [LegacyProductFact(Keepalived)]
    public async Task Better_router_makes_the_group_a_backup_without_a_failure_until_it_disappears()
    {
        PrepareNetwork(Resources, nodes: 2);
        await StartNodesAsync();
        await WaitForStateAsync("web", ResourceState.Running);

        StartKeepalived(CreateInstance(51, $"{Address}/24", priority: 250));
        await WaitForOwnerAsync(Foreign, other: 1);
        await WaitForStateAsync("web", ResourceState.Backup);
        Assert.Equal(0, FindProcessId(1, "sleep"));
        Assert.Contains("10.98.0.202 is the master with priority 250", RunMbr("mbr why gw"), StringComparison.Ordinal);
        Output.WriteLine(RunMbr("mbr resource list") + RunMbr("mbr check resources") + RunMbr("mbr history"));

        Cluster.Network.PowerOff(Foreign);
        await WaitForStateAsync("web", ResourceState.Running);
        Assert.Empty((await WaitForStateAsync("gw", ResourceState.Running)).Failures);
    }

    [LegacyProductFact(Keepalived)]
    public async Task Master_with_the_same_priority_stays_the_master_until_it_disappears()
    {
        PrepareNetwork(Resources, nodes: 2);
        StartKeepalived(CreateInstance(51, $"{Address}/24", priority: 200));
        await WaitForOwnerAsync(Foreign, other: 1);

        await StartNodesAsync();
        await WaitForStateAsync("gw", ResourceState.Backup);
        Cluster.Network.PowerOff(Foreign);

        Assert.Empty((await WaitForStateAsync("gw", ResourceState.Running)).Failures);
    }

    [LegacyProductFact(Keepalived)]
    public async Task Tie_between_two_masters_goes_to_the_greater_address()
    {
        PrepareNetwork(Resources, nodes: 2);
        await StartNodesAsync();
        await WaitForStateAsync("web", ResourceState.Running);

        // A backup accepts a master with its own priority, so that router has to miss the advertisements.
        Run(Foreign, "nft 'add table ip t; add chain t in { type filter hook input priority 0; }; add rule t in ip protocol 112 drop'");
        StartKeepalived(CreateInstance(51, $"{Address}/24", priority: 200));

        await WaitForOwnerAsync(Foreign, other: 1);
        Assert.Empty((await WaitForStateAsync("gw", ResourceState.Backup)).Failures);
    }

    [LegacyProductFact(Keepalived)]
    public async Task Each_mismatch_that_leaves_two_masters_is_a_problem_with_both_values()
    {
        (string Own, string Other, string Text)[] cases =
        [
            ("version: 3", "", "uses VRRP version 2, but the cluster uses VRRP version 3"),
            ("secret_file: router.secret", "authentication {;auth_type PASS;auth_pass other;}", "another password than .*router.secret"),
            ("version: 2", "authentication {;auth_type PASS;auth_pass other;}", "uses a password, but the cluster uses none"),
            ("interval: 2s", "", "uses the interval 1s, but the cluster uses 2s"),
            ("version: 2", "virtual_ipaddress {;10.98.0.99/24;}", "addresses .10.98.0.99, 10.98.0.104., but the cluster uses .10.98.0.104"),
            ("version: 2", "unicast_peer {;10.98.0.1;}", "uses unicast, but the cluster uses multicast"),
            ("version: 3, checksum: plain", "version 3", "uses the checksum pseudo-header, but the cluster uses plain"),
        ];
        PrepareNetwork("resources:" + string.Concat(cases.Select(static (each, index) =>
            $"\n  - {{ name: r{index}, type: ip, address: 10.98.0.{100 + index}/24, vrrp: {{ id: {index + 1}, {each.Own} }} }}")));
        await StartNodesAsync();
        for (var index = 0; index < cases.Length; index++) await WaitForStateAsync($"r{index}", ResourceState.Running);

        StartKeepalived(string.Concat(cases.Select(static (each, index) =>
            CreateInstance(index + 1, $"10.98.0.{100 + index}/24", each.Other, priority: 50))));

        foreach (var (index, each) in cases.Index()) await WaitForProblemAsync($"router-mismatch:r{index}", each.Text);
    }

    [RootFact]
    public async Task Million_malformed_advertisements_are_counted_and_interrupt_nothing()
    {
        PrepareNetwork(Resources, nodes: 2);
        await StartNodesAsync();
        var before = await WaitForStateAsync("web", ResourceState.Running);
        using var socket = Cluster.Network.OpenSocket(Foreign, SocketType.Raw, ProtocolType.Raw);
        byte[] body = [0x21, 51, 254, 1, 0, 1, 0, 0, 10, 98, 0, 100, 0, 0, 0, 0, 0, 0, 0, 0];
        byte[][] packets = [CreatePacket(255, body[..4]), CreatePacket(64, body), CreatePacket(255, body)];
        var target = new IPEndPoint(VirtualNetwork.Address(1), 0);

        for (var count = 0; count < 1_000_000; count++) socket.SendTo(packets[count % packets.Length], target);

        await WaitForProblemAsync("router-packets:gw:n1", @"\d+ truncated, \d+ with a wrong TTL, \d+ with a wrong checksum");
        Assert.Equal(before.Hold, (await WaitForStateAsync("web", ResourceState.Running)).Hold);

        static byte[] CreatePacket(byte ttl, byte[] payload) =>
            [0x45, 0, 0, 0, 0, 0, 0, 0, ttl, 112, 0, 0, 10, 98, 0, Foreign, 10, 98, 0, 1, .. payload];
    }
}
