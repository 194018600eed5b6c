using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Browser;

/// <summary>An operator runs a managed cluster from Chromium on another host, over HTTPS and by keyboard alone.</summary>
[Trait("Depth", "system")]
public sealed class BrowserLoginTests(ITestOutputHelper output) : ClusterTest(output), IDisposable
{
    private const string Configuration = """
        api: { login: { listen: "10.98.0.0/24:7443", configure: true } }
        resources:
          - { name: lb-ip, type: ip, address: 10.98.0.110/24, prefer: n2 }
          - { name: lb, type: balancer, with: lb-ip, ports: 80, servers: [10.98.0.201, 10.98.0.202] }
          - { name: log, type: process, prefer: n3, command: [/usr/bin/sh, -c, "exec sleep 100000 # <img src=x onerror=alert(1)>"] }

        """;

    private readonly List<DaemonProcess> _servers = [];
    private readonly List<Socket> _balanced = [];

    [BrowserFact(NeedsNamespaces = true)]
    public async Task Operator_adds_a_service_with_its_address_loses_the_node_and_goes_on_at_another()
    {
        await StartManagedAsync();
        var link = CreateLink(1);
        await using var browser = OpenBrowser(link);
        await browser.CheckAsync("see #account root, role admin", "see .nowhere Both services are running.");

        await browser.CheckAsync(
            "press Configuration", "see #draft lb-ip", "look draft",
            "press Add a resource", "type name=web-ip", "type type=ip", "type address=10.98.0.300/24", "type prefer=n1", "look form",
            "press Try", "see #review Line 14: resources[3].address", "miss #review Apply as", "look errors",
            "press Change web-ip", "type address=10.98.0.100/24", "key Enter", "see #review web-ip starts on n1",
            "press Add a resource", "type name=web", "type type=process", "type command=[/usr/bin/sleep, infinity]", "type with=web-ip",
            "press Try", "see #review web starts on n1", "see .diff name: web-ip", "see .forecast starts", "look forecast");
        Assert.False(Cluster.Network.HasAddress(1, "10.98.0.100"));

        await browser.CheckAsync("press Change log", "press More settings", "type restarts=5", "key Enter", "see .diff restarts: 5");
        Mbr(3, "resource", "set", "log", "restarts=7", "--yes");
        await browser.CheckAsync(
            "press Change web", "press Try", "see #review Someone else has changed the configuration", "look conflict");
        await browser.CheckAsync(
            "press Repeat my changes on the new version", "see #review The change of log was left out.", "press Try the other changes",
            "press Apply as version 2 on all nodes", "see #review Version 2 is active.",
            "press Edit the file", "append # checked", "press Try", "see .diff # checked", "look file", "press Back to the resources",
            "press Discard the draft", "press Cluster", "see .nowhere All 3 services are running.");
        Assert.True(Cluster.Network.HasAddress(1, "10.98.0.100"));
        Assert.Contains("restarts: 7", await File.ReadAllTextAsync(Node(2).ConfigurationPath), StringComparison.Ordinal);
        Assert.Contains("root/page@n1", Mbr(2, "config", "versions"), StringComparison.Ordinal);

        Cluster.Network.PowerOff(1);
        await browser.CheckAsync("see h1 No response from n1", "look node-lost-login", "follow Continue at n2");
        await browser.CheckAsync(
            "see .bar as seen by n2", "see h1 n1 is missing. All services are running.",
            "press web-ip + web", "see .settings 10.98.0.100/24", "press web", "see .settings [/usr/bin/sleep, infinity]",
            "press Hold", "see #side neither restarts nor moves it", "look what-if", "press Apply: web is put on hold",
            "see .notice accepted", "miss #side Restart", "see .recent root (web page", "look details",
            "press Release", "press Apply: web is released", "see #side Restart");
        Assert.Matches(@"root \(web page\) ran `mbr resource hold web` on n2.*session \w{8}", Mbr(2, "history"));

        await browser.CheckAsync("press Log out", "see #login You have logged out.", "miss body web-ip", "look login");
    }

    [BrowserFact(NeedsNamespaces = true)]
    public async Task Operator_runs_each_action_and_a_reader_is_offered_none()
    {
        await StartManagedAsync();
        var link = CreateLink(2, "--role", "operate");
        await using var browser = OpenBrowser(link);

        await browser.CheckAsync(
            "see .nowhere Both services are running.", "miss #account Configuration",
            "press Drain 10.98.0.201 in lb", "see .notice mbr balancer drain lb 10.98.0.201", "look confirm", "press Drain",
            "see #balancers drained", "press Enable 10.98.0.201 in lb", "press Enable", "miss #balancers drained",
            "press node 3", "see .settings fence level 1", "press Test the fence devices", "press Test the fence devices",
            "see .notice n3 is on according to its fence devices", "look fence-test",
            "press log", "see .settings <img src=x onerror=alert(1)>", "miss #side Clear failures", "miss #side Move to n3",
            "press Restart", "see #side log restarted", "press Apply: log is restarted", "see .notice accepted",
            "see #events an operator restarted it");
        KillLogProcess();
        await browser.CheckAsync(
            "see .recent log failed on n3", "see #events it failed on n3", "press Clear failures", "press Apply: the failures of log are cleared",
            "miss #side Clear failures");
        Assert.Contains("ran `mbr fence test n3` on n2", Mbr(2, "history"), StringComparison.Ordinal);

        await browser.CheckAsync($"open {link}", "see #login The link has been used", "miss body lb-ip");
        await browser.CheckAsync(
            $"open {CreateLink(2, "--role", "read")}", "see #account role read", "press log", "see .settings prefer", "miss #side Actions",
            "miss #balancers Drain", "press is stopped", "see #side mbr resource stop log", "miss #side Apply", "look reader");
        Node(2).Daemon.Kill();
        await browser.CheckAsync("reload", "see h1 no response", "follow Continue at n1", "see .bar as seen by n1");
        Mbr(1, "page", "revoke", "--all");
        await browser.CheckAsync("see #login The session has expired or was revoked.");
    }

    public void Dispose()
    {
        _servers.ForEach(static server => server.Dispose());
        _balanced.ForEach(static socket => socket.Dispose());
    }

    private BrowserPage OpenBrowser(string link) =>
        new(link, "keyboard.cjs", Cluster.Network.GetNamespaceName(VirtualNetwork.FirstExternalHost));

    private string CreateLink(int node, params string[] options) =>
        JsonElement.Parse(Mbr(node, ["page", "login", "--json", .. options])).GetProperty("url").GetString() ?? "";

    private string Mbr(int node, params string[] arguments) => ExternalCommand.Run(
        "ip",
        ["netns", "exec", Cluster.Network.GetNamespaceName(node), ExecutablesUnderTest.CliPath, .. arguments, "--socket", Node(node).SocketPath]);

    private void KillLogProcess()
    {
        var processes = ExternalCommand.Run("ip", "netns", "pids", Cluster.Network.GetNamespaceName(3)).Trim().Split('\n');
        ExternalCommand.Run(
            "kill", processes.Single(static id => ExternalCommand.Execute("ps", "-o", "args=", "-p", id).Output.Trim() == "sleep 100000"));
    }

    private async Task StartManagedAsync()
    {
        Prepare(NamespaceClusterOptions.Wan with { ExternalHostCount = 2, ExtraConfiguration = Configuration });
        foreach (var host in (int[])[201, 202])
        {
            _balanced.Add(Cluster.Network.OpenSocket(host, SocketType.Stream, ProtocolType.Tcp));
            _balanced[^1].Bind(new IPEndPoint(IPAddress.Any, 80));
            _balanced[^1].Listen(4096);   // The kernel answers the balancer's checks.
        }

        var agent = Path.Combine(Cluster.Folder, "fence_on");
        await File.WriteAllTextAsync(agent, "#!/bin/sh\ncat >/dev/null\n");
        File.SetUnixFileMode(agent, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        var file = (await File.ReadAllTextAsync(Cluster.ConfigurationPath))
            .Replace("id: 3,", $"id: 3, fence: {{ agent: {agent}, cuts: power }},", StringComparison.Ordinal);
        foreach (var node in Cluster.Nodes)
        {
            var directory = Directory.CreateDirectory(Path.Combine(Cluster.Folder, $"etc{node.Id}")).FullName;
            File.Copy(Cluster.KeyPath, Path.Combine(directory, "cluster.key"));
            await File.WriteAllTextAsync(Path.Combine(directory, "managed"), "");
            await File.WriteAllTextAsync(node.ConfigurationPath = Path.Combine(directory, "membership.yaml"), file);
            node.Start();
        }

        await Cluster.WaitForViewAsync(NamespaceCluster.FormationTimeout);
        _servers.AddRange(Cluster.Nodes.Select(node => DaemonProcess.StartProgram(
            ExecutablesUnderTest.CliPath, Cluster.Network.GetNamespaceName(node.Id), null,
            "page", "serve", "--socket", node.SocketPath, "--state-dir", Path.Combine(Cluster.Folder, $"page{node.Id}"))));
        await Eventually.HoldsAsync(
            "the page servers listen", BrowserPage.WaitTimeout,
            () => _servers.TrueForAll(static server => server.Log.Contains("serving https", StringComparison.Ordinal)),
            () => string.Join('\n', _servers.Select(static server => server.Log)));
    }
}
