namespace Membership.Cli.Tests;

/// <summary>Tests that the keepalived and ucarp importers report every setting that they do not import.</summary>
public sealed class ImportSkippedSettingsTests : IDisposable
{
    private const string Nodes = "n1=10.0.0.1,n2=10.0.0.2";

    private const string DirectService = "virtual_server 10.0.0.100 514 {\nlb_kind DR\nreal_server 10.0.0.11 514 {\n}\n}";

    private readonly ScratchDirectory _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [InlineData("", "priority 50\npriority 60", "priority 50: not imported")]
    [InlineData("", "virtual_ipaddress {\n10.0.0.101/24 brd 10.0.0.127 dev eth1 scope link\n}",
        "options that are not imported: brd 10.0.0.127 scope link")]
    [InlineData("vrrp_script unused {\nscript /bin/true\n}", "", "vrrp_script unused: not imported")]
    [InlineData("vrrp_script s {\nscript /bin/true\ninterval 6000\nweight 2\n}", "track_script {\ns\n}", "interval 6000: not imported")]
    [InlineData("vrrp_script s {\nscript /bin/true\n}", "track_script {\ns weight 20\n}", "s weight 20: weight 20 becomes a probe")]
    [InlineData("vrrp_track_process p {\nprocess nginx\nquorum 3\n}", "track_process {\np\n}", "quorum 3: not imported")]
    [InlineData("", "track_interface {\neth1 weight 5 reverse\n}", "eth1 weight 5 reverse: weight 5 becomes a probe")]
    [InlineData("", "track_interface {\neth1\n}\ntrack_interface {\neth2\n}", "/sys/class/net/eth1/carrier")]
    [InlineData("vrrp_sync_group G {\ngroup {\nA\nB\n}\n}", "", "already belongs to an earlier group: B")]
    [InlineData("vrrp_instance B {\n}", "", "vrrp_instance B: not imported")]
    [InlineData("", "authentication auth_type PASS auth_pass geheim", "auth_pass: all cluster traffic")]
    [InlineData("global_defs {\nrouter_id a\nstartup_script /bin/a\n}", "", "startup_script /bin/a: it no longer runs")]
    [InlineData("global_defs {\nsmtp_server a\nnew_keyword 1\n}", "", "new_keyword 1: not imported")]
    [InlineData("", "notify_master \"/bin/a \\\"b # c\\\" d\"", "started: [\"/bin/a\", \"b # c\", \"d\"]")]
    [InlineData("vrrp_script s {\nscript \"/bin/sh -c \\\"test -d /\\\"\"\n}", "track_script {\ns\n}",
        "[\"/bin/sh\", \"-c\", \"test -d /\"]")]
    [InlineData("", "state BACKUP priority 7", "state BACKUP priority 7: words that are not imported: priority 7")]
    [InlineData("", "authentication {\nauth_pas geheim\ngeheim\n}", "a line of authentication")]
    [InlineData("SSL {\npassword geheim\n}", "", "password: not imported")]
    [InlineData(DirectService, "", "protocol: udp")]
    [InlineData("global_defs {\nlvs_timeouts tcp 900 udp 7200\n}\n" + DirectService, "", "idle_timeout: 7200s")]
    public async Task Keepalived_settings_are_imported_or_reported_as_skipped(string sections, string settings, string expected)
    {
        await File.WriteAllTextAsync(_scratch["keepalived.conf"],
            $"{sections}\nvrrp_instance A {{\nvirtual_ipaddress {{\n10.0.0.100\n}}\n{settings}\n}}\n");

        var run = await ImportAsync(_scratch["keepalived.conf"]);

        Assert.True(run.ExitCode == 0, run.Error);
        Assert.Contains(expected, run.Output, StringComparison.Ordinal);
        Assert.DoesNotContain("geheim", run.Output + run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Ucarp_directory_import_covers_every_virtual_IP_and_reports_unknown_variables()
    {
        await File.WriteAllTextAsync(_scratch["vip-001.conf"], "BIND_INTERFACE=eth1\nVIP_ADDRESS=10.0.0.100\nMY_KEY=geheim\n");
        await File.WriteAllTextAsync(_scratch["vip-002.conf"], "VIP_ADDRESS=10.0.0.101\n");
        await File.WriteAllTextAsync(_scratch["vip-common.conf"], "BIND_INTERFACE=eth0\n");

        var run = await ImportAsync(_scratch.Folder);

        Assert.Contains("address: \"10.0.0.100\", interface: \"eth1\"", run.Output, StringComparison.Ordinal);
        Assert.Contains("address: \"10.0.0.101\", interface: \"eth0\"", run.Output, StringComparison.Ordinal);
        Assert.Contains("MY_KEY: not imported", run.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("geheim", run.Output + run.Error, StringComparison.Ordinal);
    }

    private static Task<MbrRun> ImportAsync(string source) =>
        MbrRun.RunWithSetupAsync(
            new MbrSetup(new FakeConnector()) { Time = TimeProvider.System }, "config", "import", source, "--nodes", Nodes);
}
