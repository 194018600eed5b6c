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
            "{ name: 'V-lb80', type: balancer, with: 'V', ports: [80], protocol: tcp, method: nat, scheduler: round-robin, "
            + "persistence: 50s, health: { https: '/up', verify: false, port: 8080, host: 'www.example.com', status: [2xx, 300, 301], "
            + "expect: 'ready', every: 6s, timeout: 2500ms, fall: 3 }, servers: [{ address: '10.0.0.11', port: 8080, weight: 3 }], "
            + "fallback: { address: '127.0.0.1', port: 81 }, split: serve-both }",
            text, StringComparison.Ordinal);
        Assert.DoesNotContain("not imported", text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", "", "health: none")]
    [InlineData("", "", "the scheduler wlc becomes round-robin")]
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
    [InlineData("", "SMTP_CHECK", "SMTP_CHECK: this check is not imported, so only the TCP port is checked")]
    [InlineData("protocol UDP", "DNS_CHECK", "the server is not checked")]
    [InlineData("", "TCP_CHECK\nPING_CHECK", "PING_CHECK: not imported; a server has only one check")]
    [InlineData("", "HTTP_GET { url { digest ab } }", "digest ab: not imported")]
    [InlineData("", "HTTP_GET { url { regex a|b } }", "a|b: regular expressions are not imported")]
    [InlineData("", "HTTP_GET { url { regex down\nregex_no_match } }", "regex down: not imported")]
    [InlineData("quorum 2", "", "quorum 2: not imported")]
    [InlineData("sorry_server 10.0.0.11 8080", "", "is also one of the servers")]
    public async Task Each_line_of_a_virtual_server_is_imported_or_reported(string service, string server, string expected) =>
        Assert.Contains(expected, await _harness.ImportAsync(Keepalived(service, server)), StringComparison.Ordinal);

    [Theory]
    [InlineData("lb_kind TUN", "neither direct routing nor NAT")]
    [InlineData("protocol SCTP", "neither TCP nor UDP")]
    [InlineData("ops", "it uses ops")]
    [InlineData("lb_algo fo", "prefers one server")]
    [InlineData("real_server 10.0.0.2 80", "the address of a director")]
    [InlineData("real_server 10.0.0.12 80 { lvs_method DR }", "a different forwarding method")]
    public async Task Service_that_needs_IPVS_is_left_out_or_fails_a_strict_import(string line, string reason)
    {
        var text = await _harness.ImportAsync(Keepalived(line, ""));

        Assert.DoesNotContain("type: balancer", text, StringComparison.Ordinal);
        Assert.Matches($"{reason}.*docs/operating/ipvs.md", text);
        await _harness.AssertRefusedAsync(Keepalived(line, ""), reason, "--strict");
    }

    [Fact]
    public async Task Group_gives_a_balancer_for_each_address_and_adds_the_missing_virtual_IPs()
    {
        var text = await _harness.ImportAsync(
            Instance + "virtual_server_group G {\n10.0.0.100-101 80\nfwmark 1\n}\nvirtual_server group G { real_server 10.0.0.11 80 }");

        Assert.Matches("(?s)'10.0.0.101', with: 'V'.*'V-lb80'.*'10.0.0.101-lb80'.*fwmark 1: not imported", text);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Ldirectord_service_becomes_a_valid_address_and_balancer() =>
        Assert.Contains(
            "type: balancer, with: '10.0.0.100', ports: [80], protocol: tcp, method: direct, scheduler: round-robin, "
            + "health: { http: '/up.html', port: 80, expect: 'no #1', every: 2s, timeout: 30s, fall: 1 }, on_failure: drain, servers: "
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
    [InlineData("virtual=7\n\treal=10.0.0.11 gate", "virtual=7: not imported")]
    [InlineData("virtual=10.0.0.100:21\n\treal=10.0.0.11 masq", "FTP")]
    [InlineData("emailalert=root", "emailalert=root: not imported")]
    public async Task Each_line_of_ldirectord_is_imported_or_reported(string lines, string expected) =>
        Assert.Contains(expected, await _harness.ImportAsync(Ldirectord + lines), StringComparison.Ordinal);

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
