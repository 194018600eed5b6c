using System.Text.RegularExpressions;
using Membership.Import;

namespace Membership.Cli.Tests;

/// <summary>Tests how keepalived's tracked scripts become probes, and that the daemon accepts the result.</summary>
public sealed class TrackScriptImportTests : IDisposable
{
    private static readonly LocalHostFacts Host = new("lb1", [], static _ => false);

    private readonly ScratchDirectory _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [Trait("Depth", "daemons")]
    [InlineData("killall -0 haproxy", "", """["/usr/bin/killall", "-0", "haproxy"], every: 1s, timeout: 1s, fall: 1, rise: 1""")]
    [InlineData("ss -l | grep -q 80", "", """["/bin/bash", "-c", "ss -l | grep -q 80"], every: 1s, timeout: 1s, fall: 1, rise: 1""")]
    [InlineData("/bin/ping gateway", "", """["/bin/ping", "gateway"], every: 1s, timeout: 1s, fall: 1, rise: 1""")]
    [InlineData("/etc/a", "interval 2\ntimeout 3\nfall 2\nrise 4", """["/etc/a"], every: 2s, timeout: 3s, fall: 2, rise: 4""")]
    [InlineData("/etc/a", "interval 0.5\nweight 0\ninit_fail", """["/etc/a"], every: 500ms, timeout: 500ms, fall: 1, rise: 1""")]
    public async Task Script_without_a_weight_becomes_one_required_probe(string script, string options, string probe)
    {
        var text = await ImportAsync(FormatScript("chk", script, options) + FormatInstance("V", 100, "chk"));

        Assert.Contains($"probes: [{{ command: {probe}, required: true }}]", text, StringComparison.Ordinal);
        Assert.DoesNotMatch("health:|restarts:|not imported", text);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task First_address_of_a_sync_group_has_the_scripts_of_all_instances()
    {
        var text = await ImportAsync(
            FormatScript("a", "/etc/a") + FormatScript("b", "/etc/b") + FormatScript("c", "/etc/c")
            + "vrrp_sync_group G {\ngroup { V W }\ntrack_script {\nb\n}\n}\n"
            + FormatInstance("V", 100, "a") + FormatInstance("W", 101, "c"));

        Assert.Matches("""name: "V".*/etc/b.*required.*/etc/a.*required.*/etc/c.*required""", text);
        Assert.Matches("""name: "W".*same_node_as: "V", split""", text);
    }

    [Theory]
    [InlineData("state MASTER", "eth0", "")]
    [InlineData("state BACKUP\nnopreempt", "eth0", "eth0")]
    [InlineData("state MASTER", "eth1", "eth0 eth1")]
    public async Task Carrier_is_probed_without_preemption_and_in_a_group_on_two_networks(string state, string second, string probed)
    {
        string Instance(string name, string nic, int id) => $"vrrp_instance {name} {{\n{state}\ninterface {nic}\nvirtual_router_id {id}\n"
            + $"priority 150\nvirtual_ipaddress {{\n10.0.{nic[^1]}.{id}/24\n}}\n}}\n";
        var file = "vrrp_sync_group G {\ngroup { V W }\n}\n" + Instance("V", "eth0", 100) + Instance("W", second, 101);
        await File.WriteAllTextAsync(_scratch["a.conf"], file);
        await File.WriteAllTextAsync(_scratch["b.conf"], file.Replace("priority 150", "priority 100", StringComparison.Ordinal));

        var import = await RunAsync("import", _scratch["a.conf"], _scratch["b.conf"], "--nodes", "a=10.0.0.1,b=10.0.0.2");

        var probes = Regex.Matches(import.Output, "/sys/class/net/(eth.)/carrier[^}]*required: true");
        Assert.Equal(probed, string.Join(' ', probes.Select(static each => each.Groups[1].Value)));
        Assert.Equal(second == "eth1", import.Error.Contains("eth1: unless the cluster's only link", StringComparison.Ordinal));
        Assert.DoesNotContain("eth0: unless", import.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Interface_that_one_instance_tracks_and_another_uses_is_probed_once()
    {
        using var harness = new RouterImportHarness();

        var text = await harness.ImportAsync(
            "vrrp_sync_group G {\ngroup { V W }\n}\n" + FormatInstance("V", 100, "")
            + "vrrp_instance W {\ninterface eth1\ntrack_interface { eth0 }\nvirtual_ipaddress { 10.0.1.100 }\n}\n");

        Assert.Equal(["eth0", "eth1"], Regex.Matches(text, "'/sys/class/net/(eth.)/carrier'").Select(static each => each.Groups[1].Value));
    }

    [Fact]
    public async Task Import_for_three_nodes_says_that_they_need_a_majority()
    {
        await File.WriteAllTextAsync(_scratch["keepalived.conf"], FormatInstance("V", 100, ""));

        var import = await RunAsync("import", _scratch["keepalived.conf"], "--nodes", "a=10.0.0.1,b=10.0.0.2,c=10.0.0.3");

        Assert.Contains("need a majority, 2 of the 3 nodes", import.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task File_without_settings_is_refused()
    {
        await File.WriteAllTextAsync(_scratch["x.conf"], "# nothing\n\n");

        var import = await RunAsync("import", _scratch["x.conf"], "--nodes", "a=10.0.0.1,b=10.0.0.2");

        Assert.NotEqual(0, import.ExitCode);
        Assert.Contains("nothing to import", import.Error, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Notes_do_not_show_the_credentials_in_a_URL()
    {
        var text = await ImportAsync(
            FormatScript("chk", "curl -f http://admin:geheim@localhost/ | grep ok") + FormatInstance("V", 100, "chk"));

        Assert.Contains("runs in a shell", text, StringComparison.Ordinal);
        Assert.DoesNotMatch("(?m)^ *#.*geheim", text);
    }

    private static string FormatScript(string name, string command, string options = "") =>
        $"vrrp_script {name} {{\nscript \"{command}\"\n{options}\n}}\n";

    private static string FormatInstance(string name, int id, string tracked) =>
        $"vrrp_instance {name} {{\ninterface eth0\nvirtual_router_id {id}\nvirtual_ipaddress {{ 10.0.0.{id} }}\n"
        + $"track_script {{\n{tracked}\n}}\n}}\n";

    /// <summary>Imports a keepalived.conf, checks the result with the daemon, and returns the generated file.</summary>
    private async Task<string> ImportAsync(string configuration)
    {
        await File.WriteAllTextAsync(_scratch["keepalived.conf"], configuration);
        var import = await RunAsync(
            "import", _scratch["keepalived.conf"], "--nodes", "lb1=10.0.0.1,lb2=10.0.0.2", "--out", _scratch.Folder);
        Assert.True(import.ExitCode == 0, import.Output + import.Error);
        var check = await RunAsync("check", _scratch["membership.yaml"]);
        Assert.True(check.ExitCode == 0, check.Output + check.Error);
        return await File.ReadAllTextAsync(_scratch["membership.yaml"]);
    }

    private static Task<MbrRun> RunAsync(params string[] arguments) => MbrRun.RunWithSetupAsync(
        new MbrSetup(new FakeConnector())
        {
            Time = TimeProvider.System,
            Host = Host,
        },
        ["config", .. arguments]);
}
