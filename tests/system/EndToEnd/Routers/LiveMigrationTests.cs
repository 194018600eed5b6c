using Membership.V1;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Routers;

/// <summary>Takes an address from a live router and hands it back five times, while a client pings it.</summary>
[Trait("Depth", "system")]
public sealed class LiveMigrationTests(ITestOutputHelper output) : RouterTest(output)
{
    private const int Rounds = 5;

    [LegacyProductFact(Keepalived)]
    public Task Version_2_with_a_password_and_a_second_address() => MigrateAsync(
        "10.98.0.101",
        () => StartKeepalived(CreateInstance(51, $"10.98.0.101/24;{Address}/24", "authentication {;auth_type PASS;auth_pass sesame;}")),
        $"name: gw, address: {Address}/24, vrrp: {{ id: 51, priority: 200, secret_file: router.secret }}",
        "name: second, address: 10.98.0.101/24, with: gw, vrrp: gw");

    [LegacyProductFact(Keepalived)]
    public Task Version_3_by_unicast() => MigrateAsync(
        Address,
        () => StartKeepalived(CreateInstance(51, $"{Address}/24", "version 3;unicast_peer {;10.98.0.1;}")),
        $"name: gw, address: {Address}/24, vrrp: {{ id: 51, version: 3, priority: 200, peers: [10.98.0.202] }}");

    [LegacyProductFact(Keepalived)]
    public Task Version_3_with_a_virtual_MAC_address() => MigrateAsync(
        Address,
        () => StartKeepalived(CreateInstance(51, $"{Address}/24", "version 3;use_vmac")),
        $"name: gw, address: {Address}/24, mac: virtual, vrrp: {{ id: 51, version: 3, priority: 200 }}");

    [LegacyProductFact(Keepalived)]
    public Task Version_3_over_IPv6_with_a_link_local_address() => MigrateAsync(
        "fd98::100",
        () => StartKeepalived(CreateInstance(51, "fe80::1/64;fd98::100/64")),
        "name: gw, address: \"fe80::1/64\", interface: l0, vrrp: { id: 51, priority: 200 }",
        "name: global, address: \"fd98::100/64\", with: gw, vrrp: gw");

    [LegacyProductFact(Keepalived)]
    public Task Version_3_over_IPv6_by_unicast() => MigrateAsync(
        "fd98::100",
        () => StartKeepalived(CreateInstance(51, "fd98::100/64", "unicast_src_ip fd98::202;unicast_peer {;fd98::1;}")),
        "name: gw, address: \"fd98::100/64\", vrrp: { id: 51, priority: 200, peers: [\"fd98::202\"] }");

    [LegacyProductFact("usr/sbin/ucarp")]
    public Task Carp() => MigrateAsync(
        Address, () => StartUcarp(),
        $"name: gw, address: {Address}/24, carp: {{ id: 51, base: 0, skew: 253, secret_file: router.secret }}");

    private async Task MigrateAsync(string address, Action startRouter, params string[] resources)
    {
        PrepareNetwork($"resources:{string.Concat(resources.Select(static each => $"\n  - {{ type: ip, {each} }}"))}");
        startRouter();
        using var pinger = new Pinger(Cluster.Network, Client, address);
        var mark = await pinger.WaitForRepliesAsync();
        List<int> there = [], back = [];

        for (var round = 0; round < Rounds; round++)
        {
            await (round == 0 ? StartNodesAsync() : ActAsync(ResourceAction.Start));
            await WaitForOwnerAsync(1, other: Foreign, address);
            there.Add(pinger.CountLost(mark, mark = await pinger.WaitForRepliesAsync()));
            await ActAsync(ResourceAction.Stop);
            await WaitForOwnerAsync(Foreign, other: 1, address);
            back.Add(pinger.CountLost(mark, mark = await pinger.WaitForRepliesAsync()));
        }

        Output.WriteLine($"pings lost: there {string.Join(' ', there)}, back {string.Join(' ', back)}");
        Assert.Equal((0, 0), (there.Order().ElementAt(Rounds / 2), back.Order().ElementAt(Rounds / 2)));
        Assert.Empty((await WaitForStateAsync("gw", ResourceState.Stopped)).Failures);
    }
}
