namespace Membership.Cli.Tests;

/// <summary>Tests the import of virtual MACs, routes, conditional lines and macros, and the option <c>--coexist</c>.</summary>
public sealed class GatewayImportTests : IDisposable
{
    private const string Password = "authentication {\nauth_type PASS\nauth_pass geheim\n}\n";
    private const string Ucarp = "ucarp -i eth0 -s 10.0.0.1 -v 7 -a 10.0.0.100 ";

    private readonly RouterImportHarness _harness = new();

    public void Dispose() => _harness.Dispose();

    [Theory]
    [InlineData("use_vmac", "interface: 'eth0', mac: '00:00:5e:00:01:33'")]
    [InlineData("use_vmac gw 02:00:00:00:07", "mac: '02:00:00:00:07:33'")]
    [InlineData("use_vmac\nvirtual_ipaddress { 10.1.0.100 dev eth1 }", "interface: 'eth1', same_node_as")]
    [InlineData("use_vmac\nvirtual_router_id 0", "use_vmac: not imported")]
    [InlineData(
        "virtual_routes { default via fe80::9 dev eth1 }",
        "type: route, to: '::/0', via: 'fe80::9', interface: 'eth1', metric: 1023, same_node_as: 'V'")]
    [InlineData(
        "virtual_routes { src 10.0.0.100 10.2.0.9 gw 10.0.0.9 table 7 }",
        "source: '10.0.0.100', to: '10.2.0.9/32', via: '10.0.0.9', table: 7")]
    [InlineData("use_vmac\nvirtual_routes { 10.2.0.0/16 via 10.0.0.9 dev vrrp.51 }", "to: '10.2.0.0/16', via: '10.0.0.9', same_node_as")]
    [InlineData("use_vmac gw\nvirtual_routes { default via fe80::9 dev gw }", "via: 'fe80::9', interface: 'eth0', metric: 1023")]
    [InlineData("use_vmac gw\ntrack_interface { gw }", "mac: '00:00:5e:00:01:33', split")]
    [InlineData(
        "virtual_rules { from 10.2.0.0/16 table 7 no_track }",
        "'V-rule', type: hook, started: ['/sbin/ip', '-4', 'rule', 'add', 'from', '10.2.0.0/16', 'table', '7'], stopped")]
    [InlineData("@lb1 priority 50\n@^lb1 priority 60", "prefer: ['lb2', 'lb1']")]
    [InlineData("$A=10.0.${B}.7\n$B=4\nvirtual_ipaddress { $A }", "'10.0.4.7/32'")]
    [InlineData("$M= \\\n$P=20 \\\n@lb2 $P=30 \\\npriority $P\n$M", "prefer: ['lb2', 'lb1']")]
    [InlineData("~SEQ(N, 2, 3, 6) virtual_ipaddress { 10.0.${N}.7 }", "'V-3', type: ip, address: '10.0.5.7/32'")]
    [InlineData(
        "~LST({A, B}, {1,2}, {3,4}) ~SEQx(C, 0xa, 11) virtual_ipaddress { fd00::$A:$B:$C }",
        "'V-5', type: ip, address: 'fd00::3:4:b/128'")]
    public async Task Line_is_imported_or_reported(string lines, string expected) =>
        Assert.Contains(expected, await _harness.ImportAsync(Instance(lines)), StringComparison.Ordinal);

    [Theory]
    [InlineData("virtual_routes { blackhole 10.2.0.0/16 }", "because blackhole has no equivalent")]
    [InlineData("virtual_routes { 10.2.0.1/16 dev eth1 }", "10.2.0.1/16 is not a network")]
    [InlineData("@lb2 virtual_routes { default dev eth1 }", "for lb1 takes precedence")]
    public async Task Route_that_is_left_out_fails_the_import(string lines, string expected) =>
        Assert.Contains(expected, await _harness.ImportPartlyAsync(Instance(lines)), StringComparison.Ordinal);

    [Theory]
    [InlineData("$A=$A\n$A", "the expansion is too large")]
    [InlineData("$A=$A $A $A\nauth_pass geheim $A", "the expansion is too large")]
    [InlineData("~SEQ(N, 2000000000)", "the expansion is too large")]
    [InlineData("~SEQ(N, 1, 0, 2) debug", "a step")]
    [InlineData("priority ${_RANDOM 1 9}", "no fixed value")]
    [InlineData("$M=\\\ninclude x \\\ndebug\n$M", "an include inside a macro")]
    public Task Expansion_without_a_definite_result_is_an_error(string lines, string expected) =>
        _harness.AssertRefusedAsync(Instance(lines), expected);

    [Fact]
    public async Task Config_ids_select_the_conditional_lines_and_includes_of_each_node()
    {
        await File.WriteAllTextAsync(_harness.Scratch["high.conf"], "priority 200");

        var text = await _harness.ImportAsync(Instance("@high include high.conf"), "--config-ids", "low,high");

        Assert.Contains("prefer: ['lb2', 'lb1']", text, StringComparison.Ordinal);
        Assert.Equal(64, (await _harness.TryImportAsync(Instance(""), "--config-ids", "low")).ExitCode);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Coexisting_gateway_advertises_the_same_addresses_with_the_same_password()
    {
        var text = await _harness.ImportAndCheckAsync(
            Instance(Password + "use_vmac\nvirtual_ipaddress_excluded { fe80::1/64 }\nvirtual_ipaddress { 10.0.0.101 }\n"
                + "unicast_src_ip 10.0.0.1\nunicast_peer { 10.0.0.2 }\nvirtual_routes { default via 10.0.0.9 metric 5 }"),
            "--coexist");

        Assert.Contains(
            "vrrp: { id: 51, version: 2, interval: 1s, priority: 254, peers: ['10.0.0.2', '10.0.0.1'], secret_file: 'vrrp-V.secret' }",
            text, StringComparison.Ordinal);
        Assert.Contains("'10.0.0.101/32', interface: 'eth0', vrrp: 'V', with: 'V'", text, StringComparison.Ordinal);
        Assert.Contains("'fe80::1/64', interface: 'eth0', mac: '00:00:5e:00:01:33', with", text, StringComparison.Ordinal);
        Assert.Contains("token: 1000ms", text, StringComparison.Ordinal);
        Assert.Equal(["geheim"], await File.ReadAllLinesAsync(_harness.Scratch["vrrp-V.secret"]));
    }

    [Theory]
    [InlineData("version 3\nadvert_int 0.5\n" + Password, "version: 3, interval: 500ms, checksum: pseudo-header, priority: 254 }")]
    [InlineData("}\nglobal_defs {\nvrrp_version 3\nv3_checksum_as_v2", "checksum: plain")]
    [InlineData("strict_mode\n" + Password, "version: 2, interval: 1s, priority: 254 }")]
    [InlineData("state MASTER", "V (priority 255): the cluster cannot preempt this router")]
    public async Task Coexisting_router_follows_the_version_of_keepalived(string lines, string expected) =>
        Assert.Contains(expected, await _harness.ImportAsync(Instance(lines), "--coexist"), StringComparison.Ordinal);

    [Theory]
    [InlineData("authentication {\nauth_type AH\nauth_pass geheim\n}", "auth_type PASS")]
    [InlineData("old_unicast_checksum", "no old_unicast_checksum")]
    [InlineData("advert_int 1.5", "whole seconds")]
    [InlineData("mcast_dst_ip 224.0.0.99", "the standard multicast group")]
    [InlineData("unicast_peer { 10.0.0.2 }", "the other node's file")]
    [InlineData("}\nvrrp_instance W {\ninterface eth0\nvirtual_router_id 51\nvirtual_ipaddress { 10.0.0.101 }", "the same router id")]
    public Task Setting_that_would_leave_two_masters_is_an_error(string lines, string expected) =>
        _harness.AssertRefusedAsync(Instance(lines), expected, "--coexist");

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Coexisting_CARP_router_advertises_faster_than_ucarp()
    {
        var text = await _harness.ImportAndCheckAsync(Ucarp + "-p geheim -k 100", "--coexist");

        Assert.Contains("carp: { id: 7, base: 0, skew: 253, secret_file: 'carp-10.0.0.100.secret' }", text, StringComparison.Ordinal);
        await _harness.AssertRefusedAsync(Ucarp + "--passfile /etc/none", "a readable --passfile", "--coexist");
    }

    [Fact]
    public async Task Addresses_of_a_later_instance_in_a_sync_group_share_a_MAC_address()
    {
        var text = await _harness.ImportAsync(
            "vrrp_sync_group G { group { V W } }\n" + Instance("use_vmac")
            + "vrrp_instance W {\ninterface eth0\nuse_vmac\nvirtual_router_id 51\nvirtual_ipaddress {\nfe80::1/64\nfd00::1/64\n}\n}\n");

        Assert.Contains("'fd00::1/64', interface: 'eth0', mac: '00:00:5e:00:02:33', same_node_as: 'V'", text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Unicast_peers_only_mention_the_conflict_check()
    {
        var lines = (await _harness.ImportAsync(Instance("unicast_peer { 10.0.0.2 }"))).Split('\n');

        Assert.StartsWith(
            "# ", Assert.Single(lines, static line => line.Contains("conflict_check", StringComparison.Ordinal)), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Startup_delay_prolongs_the_wait_for_the_other_node() => Assert.Contains(
        "start_wait: 33609ms", await _harness.ImportAsync("global_defs { vrrp_startup_delay 30 }\n" + Instance("")),
        StringComparison.Ordinal);

    [Fact]
    public async Task Startup_delay_also_delays_the_failback() => Assert.Contains(
        "failback: after 30s",
        await _harness.ImportAsync(
            "global_defs { vrrp_startup_delay 30 }\n" + Instance("state MASTER\nunicast_src_ip 10.0.0.1")),
        StringComparison.Ordinal);

    private static string Instance(string lines) =>
        $"vrrp_instance V {{\ninterface eth0\nvirtual_router_id 51\nvirtual_ipaddress {{ 10.0.0.100/24 }}\n{lines}\n}}\n";
}
