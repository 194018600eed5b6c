namespace Membership.Cli.Tests;

/// <summary>Tests the import of keepalived's <c>virtual_server</c> and of ldirectord.cf.</summary>
public sealed class BalancerImportTests : IDisposable
{
    private const string Instance = "vrrp_instance V {\nvirtual_ipaddress { 10.0.0.100/24 }\n}\n";
    private const string Ldirectord = "checkinterval=2\nvirtual=10.0.0.100:www # web\n\treal=10.0.0.11:80 gate\n";

    private readonly RouterImportHarness _harness = new();

    public void Dispose() => _harness.Dispose();

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Virtual_server_becomes_a_valid_balancer_on_the_address_of_its_instance()
    {
        var text = await _harness.ImportAndCheckAsync(Keepalived(
            "lb_algo wrr\ndelay_loop 6\npersistence_timeout 50\nsorry_server 127.0.0.1 81\nvirtualhost www.example.com",
            "weight 3\nSSL_GET {\nurl {\npath /up\nstatus_code 200-301\nregex ready\n}\nconnect_timeout 2.5\nretry 2\n}"));

        Assert.Contains(
            "{ name: 'V-lb80', type: balancer, with: 'V', ports: [80], protocol: tcp, method: nat, scheduler: source, "
            + "persistence: 50s, health: { https: '/up', verify: false, port: 8080, host: 'www.example.com', status: [2xx, 300, 301], "
            + "expect: 'ready', every: 6s, timeout: 2500ms, fall: 3 }, servers: [{ address: '10.0.0.11', port: 8080, weight: 3 }], "
            + "fallback: { address: '127.0.0.1', port: 81 }, split: serve-both }",
            text, StringComparison.Ordinal);
        Assert.DoesNotContain("not imported", text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", "", "health: none")]
    [InlineData("", "", "the scheduler wlc becomes hash")]
    [InlineData("lb_kind DR\nlb_algo rr", "", "method: direct, scheduler: hash")]
    [InlineData("lb_kind DR\npersistence_timeout 9", "", "method: direct, scheduler: source, persistence: 9s")]
    [InlineData("lb_kind dr", "", "lb_kind dr: not imported; keepalived 2.2 knows only DR, NAT and TUN")]
    [InlineData("lb_kind DR\nreal_server 10.0.0.2 80", "", "remove 10.0.0.100 from its lo")]
    [InlineData("real_server 10.0.0.2 80", "", "method: nat, source_nat: true, scheduler: round-robin")]
    [InlineData("real_server 10.0.0.11 8080", "", "an earlier line sends to the same server")]
    [InlineData("", "notify_down \"/bin/d 11\"", "weight: 1, notify: { server_down: ['/bin/d', '11'] } }")]
    [InlineData("quorum_up /bin/u\nquorum_down /bin/d", "", "notify: { available: ['/bin/u'], unavailable: ['/bin/d'] }")]
    [InlineData("quorum 3\nweight 2\nreal_server 10.0.0.12 80\nsorry_server 10.0.0.20 80", "", "min_servers: 2, fallback")]
    [InlineData("quorum 3\nreal_server 10.0.0.12 80\nsorry_server 10.0.0.20 80", "weight 3", "so any 1 suffice")]
    [InlineData("", "TCP_CHECK { nb_get_retry 5 }", "nb_get_retry 5: not imported; keepalived 2 ignores it")]
    [InlineData("lb_algo sh", "", "scheduler: source")]
    [InlineData("lvs_sched mh\nmh-port", "", "scheduler: hash")]
    [InlineData("lb_algo rr\nreal_server 10.0.0.12 80", "weight 2", "the weights now count")]
    [InlineData("persistence_timeout", "", "persistence: 360s")]
    [InlineData("lb_kind DR", "TCP_CHECK", "tcp: 8080, every: 60s, timeout: 5s, fall: 2 }, servers: [{ address: '10.0.0.11', weight")]
    [InlineData(
        "real_server 10.0.0.12 80", "inhibit_on_failure",
        "'10.0.0.12', weight: 1 }, { address: '10.0.0.11', port: 8080, weight: 1, on_")]
    [InlineData("", "TCP_CHECK {\nconnect_ip 10.0.1.11\nconnect_port 22\n}", "tcp: 22, address: '10.0.1.11'")]
    [InlineData("", "MISC_CHECK {\nmisc_path \"/bin/c a\"\nmisc_timeout 4\n}", "['/bin/c', 'a'], every: 60s, timeout: 4s, fall: 1")]
    [InlineData("", "SMTP_CHECK", "health: { smtp: true, port: 8080, every")]
    [InlineData("", "SMTP_CHECK {\nhelo_name lb.example\nhost { connect_port 25 }\n}", "{ smtp: 'lb.example', port: 25,")]
    [InlineData("protocol UDP", "DNS_CHECK", "{ dns: '.', record: SOA, port: 8080, every: 60s, timeout: 5s, fall: 4 }")]
    [InlineData("", "DNS_CHECK {\nname a.example\ntype mx\n}", "{ dns: 'a.example', record: MX,")]
    [InlineData("", "DNS_CHECK { type ANY }", "DNS_CHECK: this check is not imported, so only the TCP port is checked")]
    [InlineData("protocol UDP", "UDP_CHECK", "the server is not checked")]
    [InlineData("", "TCP_CHECK\nPING_CHECK", "PING_CHECK: not imported; a server has only one check")]
    [InlineData("", "HTTP_GET { url { digest ab } }", "digest ab: not imported")]
    [InlineData("", "HTTP_GET { url { regex a|b } }", "a|b: regular expressions are not imported")]
    [InlineData("", "HTTP_GET { url { regex down\nregex_no_match } }", "regex down: not imported")]
    [InlineData("quorum 2\nreal_server 10.0.0.12 80", "", "quorum 2: not imported, because without a sorry_server")]
    [InlineData("sorry_server 10.0.0.11 8080", "", "is also one of the servers")]
    public async Task Each_line_of_a_virtual_server_is_imported_or_reported(string service, string server, string expected) =>
        Assert.Contains(expected, await _harness.ImportAsync(Keepalived(service, server)), StringComparison.Ordinal);

    [Theory]
    [InlineData("lb_kind TUN", "neither direct routing nor NAT")]
    [InlineData("protocol SCTP", "neither TCP nor UDP")]
    [InlineData("ops", "it uses ops")]
    [InlineData("lb_algo fo", "prefers one server")]
    [InlineData("real_server 127.0.0.1 80", "a loopback address")]
    [InlineData("real_server 10.0.0.12 80 { lvs_method DR }", "a different forwarding method")]
    public async Task Service_that_needs_IPVS_is_left_out_and_fails_the_import(string line, string reason)
    {
        var text = await _harness.ImportPartlyAsync(Keepalived(line, ""));

        Assert.DoesNotContain("type: balancer", text, StringComparison.Ordinal);
        Assert.Matches($"{reason}.*docs/recipes/load-balancing.md#ipvs", text);
        await _harness.AssertRefusedAsync(Keepalived(line, ""), reason, "--strict");
    }

    [Fact]
    public async Task Group_gives_a_balancer_for_each_address_and_adds_the_missing_virtual_IPs()
    {
        var text = await _harness.ImportPartlyAsync(
            Instance + "virtual_server_group G {\n10.0.0.100-101 80\nfwmark 1\n}\nvirtual_server group G { real_server 10.0.0.11 80 }");

        Assert.Matches("(?s)'10.0.0.101', same_node_as: 'V'.*'V-lb80'.*'10.0.0.101-lb80'.*fwmark 1: not imported", text);
    }

    [Theory]
    [InlineData("DR", "80", "ports: [80-82, 443], protocol: tcp")]
    [InlineData("NAT", "0", "ports: [80-82, 443], protocol: tcp")]
    [InlineData("NAT", "80", "ports: [443], protocol: tcp")]
    public async Task Ports_of_a_group_are_one_service_unless_the_servers_have_another_port(string method, string port, string expected)
    {
        var text = await _harness.ImportAsync(
            Instance + "virtual_server_group G {\n10.0.0.100 443\n10.0.0.100 80\n10.0.0.100 81\n10.0.0.100/31 82\n}\n"
            + $"virtual_server group G {{\nprotocol TCP\nlb_kind {method}\nreal_server 10.0.0.11 {port}\n}}");

        Assert.Contains(expected, text, StringComparison.Ordinal);
        Assert.Contains("with: '10.0.0.101', ports: [82]", text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Port_0_is_persistent_and_gets_the_ports_that_no_other_service_has()
    {
        var text = await _harness.ImportAsync(
            "virtual_server 10.0.0.100 0 {\nprotocol TCP\nreal_server 10.0.0.12 0 { TCP_CHECK }\n}\n" + Keepalived("", ""));

        Assert.Contains(
            "ports: [1-79, 81-65535], protocol: tcp, method: nat, scheduler: source, persistence: 360s, health: none", text,
            StringComparison.Ordinal);
        Assert.Contains("the check has no port", text, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Ldirectord_service_becomes_a_valid_address_and_balancer() =>
        Assert.Contains(
            "type: balancer, with: '10.0.0.100', ports: [80], protocol: tcp, method: direct, scheduler: hash, "
            + "health: { http: '/up.html', port: 80, expect: 'no #1', every: 2s, timeout: 30s, fall: 1 }, servers: "
            + "[{ address: '10.0.0.11', weight: 1 }, { address: '10.0.0.12', weight: 5 }, { address: '10.0.0.13', weight: 5 }], "
            + "fallback: { address: '127.0.0.1' }",
            await _harness.ImportAndCheckAsync(
                Ldirectord + "\treal=10.0.0.12->web3:80 gate 5\n\trequest=\"up.html\"\n\treceive = \"no #1\"\nfallback=127.0.0.1:80",
                "--address", "web3=10.0.0.13"),
            StringComparison.Ordinal);

    [Theory]
    [InlineData("\tchecktype=connect\n\tcheckport=81\n\tquiescent=no", "{ tcp: 81, every: 2s, timeout: 5s, fall: 1 }, servers")]
    [InlineData("\tchecktype=external\n\tcheckcommand=\"/bin/c\"", "['/bin/c', '10.0.0.100', '80', '10.0.0.11', '80']")]
    [InlineData("\tchecktype=on", "health: none")]
    [InlineData("\tservice=mysql\n\tpasswd=\"geheim\"", "service mysql: this check is not imported")]
    [InlineData("\treal=10.0.0.12 gate 2 \"a\", \"b\"", "weight: 2, health: { http: '/a', expect: 'b'")]
    [InlineData("virtual6=[fd00::100]:53\n\treal6=[fd00::11]:53 masq", "ports: [53], protocol: udp, method: nat")]
    [InlineData("virtual=10.0.0.100:21\n\treal=10.0.0.11 gate\n\tpersistent=60", "ports: [20-21, 1024-65535]")]
    [InlineData("\treal=10.0.1.1->10.0.4.200 gate", "{ address: '10.0.4.200', weight: 1")]
    [InlineData("quiescent=yes", "on_failure: drain")]
    [InlineData("checktimeout=4s", "timeout: 4s")]
    [InlineData("\tscheduler=sh\n\tschedflags=sh-port", "scheduler: hash")]
    [InlineData("\tservice=submission", "health: { smtp: true, port: 80,")]
    [InlineData("\tservice=dns\n\trequest=\"a.example\"\n\treceive=\"10.0.0.9\"", "dns: 'a.example', record: A, expect: '10.0.0.9'")]
    [InlineData("\tservice=dns\n\trequest=\"10.0.0.9\"\n\treceive=\"a.example\"", "dns: '9.0.0.10.in-addr.arpa', record: PTR")]
    [InlineData("fallbackcommand=/bin/f", "unavailable: ['/bin/f', 'start', '10.0.0.100:80', 'tcp']")]
    [InlineData("fallback=10.0.0.20:80\nfallback6=[::1]:80", "fallback: { address: '10.0.0.20' }")]
    [InlineData("emailalert=root", "emailalert=root: not imported; no email is sent until you add alerts")]
    [InlineData("emailalertfreq=60", "emailalertfreq=60: not imported; alerts go through")]
    public async Task Each_line_of_ldirectord_is_imported_or_reported(string lines, string expected) =>
        Assert.Contains(expected, await _harness.ImportAsync(Ldirectord + lines), StringComparison.Ordinal);

    [Theory]
    [InlineData("virtual=7\n\treal=10.0.0.11 gate", "virtual=7: not imported, because a firewall mark does not tell the address")]
    [InlineData("virtual=10.0.0.100:21\n\treal=10.0.0.11 masq", "FTP")]
    [InlineData("virtual=7\n\treal=10.0.0.11 gate", "real=10.0.0.11 gate: not imported, because its virtual service is left out")]
    public async Task Service_of_ldirectord_that_is_left_out_fails_the_import(string lines, string expected) =>
        Assert.Contains(expected, await _harness.ImportPartlyAsync(Ldirectord + lines), StringComparison.Ordinal);

    [Fact]
    public Task Import_that_leaves_out_every_service_fails() =>
        _harness.AssertRefusedAsync("virtual=1\n\treal=10.0.0.11 gate", "nothing to import, because every virtual service is left out");

    [Theory]
    [InlineData("\treal=web2:80 gate", "--address web2=ADDRESS")]
    [InlineData("\treal=10.0.0.12:nothing gate", "neither a port number")]
    [InlineData("real=10.0.0.12:80 gate", "indent this line")]
    [InlineData("checktimeout=soon", "must be a whole number")]
    public Task Invalid_ldirectord_line_is_an_error(string line, string expected) =>
        _harness.AssertRefusedAsync(Ldirectord + line, expected);

    private static string Keepalived(string service, string server) =>
        $"{Instance}virtual_server 10.0.0.100 80 {{\nprotocol TCP\n{service}\nreal_server 10.0.0.11 8080 {{\n{server}\n}}\n}}\n";
}
