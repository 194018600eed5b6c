using System.Net;
using System.Net.Sockets;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Browser;

/// <summary>An operator runs a managed cluster from Chromium on another host, through the packaged unit and by keyboard alone.</summary>
[Trait("Depth", "system")]
public sealed class BrowserLoginTests(ITestOutputHelper output) : IDisposable
{
    private const string Configuration = """
        api: { login: { listen: "10.0.0.0/24:7443", configure: true } }
        resources:
          - { name: lb-ip, type: ip, address: 10.0.0.110/24, prefer: n2, failback: always }
          - { name: lb, type: balancer, with: lb-ip, ports: 80, servers: [10.0.0.201, 10.0.0.202] }
          - { name: log, type: process, only: [n3], command: [/usr/bin/sh, -c, "exec sleep 100000 # <img src=x onerror=alert(1)>"] }
        """;

    private readonly PageLab _pages = new(output);
    private readonly List<Socket> _balanced = [];

    private DebianLab Lab => _pages.Lab;

    [BrowserFact(NeedsLab = true)]
    public async Task Operator_adds_a_service_with_its_address_loses_the_node_and_goes_on_at_another()
    {
        await StartAsync();
        await using var browser = _pages.OpenBrowser(_pages.CreateLink("n1"));
        await browser.CheckAsync("see #account root, role admin", "see #cluster-name lab", "see .nowhere Both services are running.");

        await browser.CheckAsync(
            "press Configuration", "see #draft lb-ip", "look draft",
            "press Add a resource", "type name=web-ip", "type type=ip", "see #draft interface", "miss #draft stop_timeout",
            "type address=10.0.0.300/24", "type prefer=n1", "look form",
            "press Try", "see #review Line 21: resources[3].address", "miss #review Apply as",
            "press Go to line 21", "selected 21 - { name: web-ip", "look errors", "press Back to the resources",
            "press Change web-ip", "type address=10.0.0.100/24", "key Enter", "see #review web-ip starts on n1",
            "press Add a resource", "type name=web", "type type=process", "type command=[/usr/bin/sleep, infinity]", "type with=web-ip",
            "press Try", "see #review web starts on n1", "see .diff name: web-ip", "see .forecast starts", "look forecast");
        Assert.False(Lab.HasAddress("n1", "10.0.0.100"));

        await browser.CheckAsync("press Change log", "press More settings", "type restarts=5", "key Enter", "see .diff restarts: 5");
        Lab.Run("n3", "mbr resource set log restarts=7 --yes");
        await browser.CheckAsync(
            "press Change web", "press Try", "see #review Someone else has changed the configuration", "look conflict");
        await browser.CheckAsync(
            "press Repeat my changes on the new version", "see #review The change of log was left out.", "press Try the other changes",
            "press Apply as version 2 on all nodes of lab", "see #review Version 2 is active.",
            "press Edit the file", "append # checked", "press Try", "see .diff # checked", "look file", "press Back to the resources",
            "press Discard the draft", "press Cluster", "see .nowhere All 3 services are running.", "see #picture 10.0.0.100");
        Assert.True(Lab.HasAddress("n1", "10.0.0.100"));
        Lab.Run("n2", "grep 'restarts: 7' /etc/membership/membership.yaml; mbr config versions | grep root/page@n1");

        Lab.PowerOff("n1");
        await browser.CheckAsync("see h1 No response from n1", "look node-lost-login", "follow Continue at n2");
        await browser.CheckAsync(
            "see .bar as seen by n2", "see h1 n1 is missing. All services are running.",
            "press web-ip + web", "see .settings 10.0.0.100/24", "press web", "see .settings [/usr/bin/sleep, infinity]",
            "press Hold", "see #side neither restarts nor moves it", "look what-if", "press Apply in lab: web is put on hold",
            "see .notice accepted", "miss #side Restart", "see .recent root (web page", "look details",
            "press Release", "press Apply in lab: web is released", "see #side Restart");
        Assert.Matches(@"root \(web page\) ran `mbr resource hold web` on n2.*session \w{8}", Lab.Run("n2", "mbr history"));

        await browser.CheckAsync("press Log out", "see #login You have logged out.", "miss body web-ip", "look login");
    }

    [BrowserFact(NeedsLab = true)]
    public async Task Operator_runs_each_action_and_a_reader_is_offered_none()
    {
        await StartAsync();
        var link = _pages.CreateLink("n2", "--role operate");
        await using var browser = _pages.OpenBrowser(link);

        await browser.CheckAsync(
            "see .nowhere Both services are running.", "miss #account Configuration",
            "press Drain 10.0.0.201 in lb", "see .notice mbr balancer drain lb 10.0.0.201", "see .notice Confirm in lab", "look confirm",
            "press Drain", "see #balancers drained", "press Enable 10.0.0.201 in lb", "press Enable", "miss #balancers drained",
            "press node 3", "see .settings fence level 1", "press Test the fence devices", "press Test the fence devices",
            "see .notice n3 is on according to its fence devices", "look fence-test",
            "press log", "see .settings <img src=x onerror=alert(1)>", "miss #side Clear failures", "miss #side Move to n3",
            "press Restart", "see #side log would restart", "press Apply in lab: log is restarted", "see .notice accepted",
            "see #events an operator restarted it");
        Lab.Run("n3", "pkill -xf 'sleep 100000'");
        await browser.CheckAsync(
            "see .recent log failed on n3", "see #events it failed on n3", "press Clear failures",
            "press Apply in lab: the failures of log are cleared", "miss #side Clear failures");
        Assert.Contains("ran `mbr fence test n3` on n2", Lab.Run("n2", "mbr history"), StringComparison.Ordinal);

        await browser.CheckAsync($"open {link}", "see #login The link has been used", "miss body lb-ip");
        await browser.CheckAsync(
            $"open {_pages.CreateLink("n2", "--role read")}", "see #account role read", "press log", "see .settings only",
            "miss #side Actions", "miss #balancers Drain", "press is stopped", "see #side mbr resource stop log", "miss #side Apply",
            "look reader");
        Lab.Run("n2", "systemctl stop membershipd");
        await browser.CheckAsync("reload", "see h1 no response", "follow Continue at n1", "see .bar as seen by n1");
        Lab.Run("n1", "mbr page revoke --all");
        await browser.CheckAsync("see #login The session has expired or was revoked.");
    }

    [BrowserFact(NeedsLab = true)]
    public async Task Administrator_rolls_back_and_logs_out_and_the_next_user_of_the_tab_finds_no_password()
    {
        await StartAsync();
        Lab.Run("n1", "mbr resource add job process 'environment={DB_PASSWORD: s3cret-word}' 'command=[/usr/bin/sleep, infinity]' --yes");
        Lab.Run("n2", "mbr resource set job restarts=7 --yes");
        await using var browser = _pages.OpenBrowser(_pages.CreateLink("n1"));

        await browser.CheckAsync(
            "press Configuration", "see .resources DB_PASSWORD", "miss .resources s3cret",
            "press Versions", "see #draft Version 2 (installed)", "see #draft root@n2", "press Changes of version 2",
            "see .diff restarts: 7", "miss .diff s3cret", "look versions",
            "press Roll back to version 1", "see .removed restarts: 7", "press Apply as version 3 on all nodes of lab",
            "see #review Version 3 is active.");
        Assert.DoesNotContain("restarts", Lab.Run("n3", "cat /etc/membership/membership.yaml"), StringComparison.Ordinal);

        var again = _pages.CreateLink("n1");
        await browser.CheckAsync(
            "tabs 2", "press Edit the file", "append # a draft", $"go {again}", "press Try", "see .diff # a draft",
            $"go {again}", "press Back to the resources", "see #draft Discard the draft", "press Edit the file",
            "press Log out", "see #login You have logged out.", "everywhere #login Log in", "nowhere s3cret");
        await browser.CheckAsync(
            $"go {_pages.CreateLink("n1", "--role read")}", "everywhere #account role read", "miss #account Configuration",
            "press job", "see .settings (hidden)", "miss .settings DB_PASSWORD", "nowhere s3cret");
    }

    public void Dispose()
    {
        _balanced.ForEach(static socket => socket.Dispose());
        _pages.Dispose();
    }

    private Task StartAsync()
    {
        foreach (var host in (string[])[DebianLab.Client, DebianLab.Prober])
        {
            _balanced.Add(Lab.GetNetwork(host).OpenSocket(SocketType.Stream, ProtocolType.Tcp));
            _balanced[^1].Bind(new IPEndPoint(IPAddress.Any, 80));
            _balanced[^1].Listen(4096);   // The kernel answers the balancer's checks.
        }

        return _pages.StartAsync(Configuration);
    }
}
