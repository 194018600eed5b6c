using Membership.Import;

namespace Membership.Cli.Tests;

/// <summary>Tests which of keepalived's tracked scripts become health checks, and that the daemon accepts the result.</summary>
public sealed class TrackScriptImportTests : IDisposable
{
    private const string DefaultTiming = "every: 1s, timeout: 1s, fall: 1, rise: 1 }, restarts: 0, start_timeout: 2s";

    private static readonly LocalHostFacts Host = new("lb1", [], static _ => false)
    {
        ReadText = static file => file switch
        {
            "/etc/gateway.sh" => "#!/bin/sh\nping -c 1 \"$GATEWAY\"\n",
            "/etc/redis.sh" => "#!/bin/sh\n# unlike ping -c 1\nredis-cli ping\n",
            _ => null,
        },
    };

    private readonly ScratchDirectory _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [Trait("Depth", "daemons")]
    [InlineData("killall -0 haproxy", """command: ["/usr/bin/killall", "-0", "haproxy"]""")]
    [InlineData("/etc/redis.sh", """command: ["/etc/redis.sh"]""")]
    [InlineData("redis-cli ping", """command: ["/usr/bin/redis-cli", "ping"]""")]
    [InlineData("curl -sf http://127.0.0.1:8080/up -o /dev/null", """http: "http://127.0.0.1:8080/up", status: [2xx, 3xx]""")]
    [InlineData("curl -so /dev/null http://localhost", """http: "http://localhost", status: [2xx, 3xx, 4xx, 5xx]""")]
    [InlineData("curl --fail -k https://localhost/", """https: "https://localhost/", status: [2xx, 3xx], verify: false""")]
    [InlineData("curl -fL http://localhost/", """command: ["/usr/bin/curl", "-fL", "http://localhost/"]""")]
    [InlineData("wget -q --spider http://localhost/", """command: ["/usr/bin/wget", "-q", "--spider", "http://localhost/"]""")]
    [InlineData("nc -zv localhost 3306", "tcp: \"localhost:3306\"")]
    [InlineData("</dev/tcp/127.0.0.1/6379", "tcp: \"127.0.0.1:6379\"")]
    [InlineData("ss -l | grep -q 80", """command: ["/bin/bash", "-c", "ss -l | grep -q 80"]""")]
    [InlineData("nc -zu 127.0.0.1 53", """command: ["/usr/bin/nc", "-zu", "127.0.0.1", "53"]""")]
    public async Task Script_without_a_weight_becomes_a_health_check_that_moves_the_address_at_once(string script, string check)
    {
        var text = await ImportAsync(FormatScript("chk", script) + FormatInstance("V", 100, "chk"));

        Assert.Contains($"health: {{ {check}, {DefaultTiming}", text, StringComparison.Ordinal);
        Assert.Contains("probes: [", text, StringComparison.Ordinal);
        Assert.Contains("chk: imported as the virtual IP's health check", text, StringComparison.Ordinal);
    }

    [Theory]
    [Trait("Depth", "daemons")]
    [InlineData(
        "/etc/a", "interval 2\ntimeout 3\nfall 2\nrise 4", "every: 2s, timeout: 3s, fall: 2, rise: 4 }, restarts: 0, start_timeout: 11s")]
    [InlineData("/etc/a", "interval 0.5\nweight 0\ninit_fail", "every: 500ms, timeout: 500ms, fall: 1")]
    [InlineData("curl -f -m 2 http://localhost/", "interval 5", "every: 5s, timeout: 2s,")]
    [InlineData("nc -z -w1 127.0.0.1 80", "interval 5", "every: 5s, timeout: 1s,")]
    public async Task Timing_of_the_script_is_carried_over(string script, string options, string timing)
    {
        var text = await ImportAsync(FormatScript("chk", script, options) + FormatInstance("V", 100, "chk"));

        Assert.Contains(timing, text, StringComparison.Ordinal);
        Assert.DoesNotContain("not imported", text, StringComparison.Ordinal);
    }

    [Theory]
    [Trait("Depth", "daemons")]
    [InlineData("/bin/ping -c 1 gateway", "", "chk", "it tests connectivity")]
    [InlineData("timeout 1 ping -c 1 gateway", "", "chk", "it tests connectivity")]
    [InlineData("/etc/gateway.sh", "", "chk", "it tests connectivity")]
    [InlineData("curl -f http://10.0.0.1/", "", "chk", "it tests 10.0.0.1, which is the same host from every node")]
    [InlineData("nc -z db.example.org 5432", "", "chk", "it tests db.example.org")]
    [InlineData("/etc/a", "interval 3000\nrise 2", "chk", "its interval and rise take longer")]
    public async Task Other_scripts_stay_probes_and_the_note_gives_the_reason(string script, string options, string entry, string reason)
    {
        var text = await ImportAsync(FormatScript("chk", script, options) + FormatInstance("V", 100, entry));

        Assert.DoesNotContain("health: {", text, StringComparison.Ordinal);
        Assert.Contains("probes: [", text, StringComparison.Ordinal);
        Assert.Contains($"chk: imported as a probe, not as a health check, because {reason}", text, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Each_script_of_a_sync_group_becomes_a_health_check()
    {
        var text = await ImportAsync(
            FormatScript("a", "/etc/a") + FormatScript("b", "/etc/b") + FormatScript("c", "/etc/c")
            + "vrrp_sync_group G {\ngroup { V W }\ntrack_script {\nb\nc\n}\n}\n"
            + FormatInstance("V", 100, "a") + FormatInstance("W", 101, ""));

        Assert.Matches("""name: "V".*command: \["/etc/a"\]""", text);
        Assert.Matches("""name: "W".*with: "V", health: \{ command: \["/etc/b"\]""", text);
        Assert.Matches("""name: "W-check", type: hook.*with: "W", health: \{ command: \["/etc/c"\]""", text);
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
