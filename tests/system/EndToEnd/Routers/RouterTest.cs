using System.Text.RegularExpressions;
using Membership.Grpc.Unix;
using Membership.Manual;
using Membership.Namespaces;
using Membership.V1;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Routers;

/// <summary>A cluster on a network with a client and another router, on which Debian's keepalived or ucarp can run.</summary>
public abstract class RouterTest(ITestOutputHelper output) : ClusterTest(output)
{
    protected const int Client = 201, Foreign = 202;
    protected const string Keepalived = "usr/sbin/keepalived", Address = "10.98.0.100";
    protected static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);

    private readonly List<DaemonProcess> _routers = [];

    protected override void BeforeClusterDisposal()
    {
        foreach (var router in _routers)
        {
            Output.WriteLine(router.Log);
            router.Dispose();
        }
    }

    protected void PrepareNetwork(string resources, int nodes = 1, string quorum = "{ mode: majority }")
    {
        Prepare(new NamespaceClusterOptions
        {
            NodeCount = nodes,
            LinkCount = 2,
            ExternalHostCount = 2,
            Quorum = quorum,
            ExtraConfiguration = resources,
        });
        WriteFile("router.secret", "sesame\n");
        foreach (var host in Enumerable.Range(1, nodes).Append(Client).Append(Foreign))
            Run(host, "sysctl -w net.ipv6.conf.l0.accept_dad=0 net.ipv6.conf.all.disable_ipv6=0 net.ipv6.conf.default.disable_ipv6=0; "
                + $"ip address add fd98::{host}/64 dev l0 nodad; ip address add fe80::98:{host}/64 dev l0 nodad");
    }

    protected async Task StartNodesAsync()
    {
        foreach (var node in Cluster.Nodes) node.Start();
        await Cluster.WaitForViewAsync(WaitTimeout);
    }

    protected string Run(int host, string script) =>
        ExternalCommand.Run("ip", "netns", "exec", Cluster.Network.GetNamespaceName(host), "sh", "-ec", script);

    protected string RunMbr(string command) =>
        ExternalCommand.Run(ExecutablesUnderTest.CliPath, [.. command.Split(' ').Skip(1), "--socket", Node(1).SocketPath]);

    protected static string CreateInstance(int id, string addresses, string settings = "", int priority = 150) => $$"""
        vrrp_instance router{{id}} {
            interface l0
            virtual_router_id {{id}}
            priority {{priority}}
            {{settings.Replace(';', '\n')}}
            virtual_ipaddress {
                {{addresses.Replace(';', '\n')}}
            }
        }

        """;

    protected DaemonProcess StartKeepalived(string instances, int host = Foreign)
    {
        var file = WriteFile($"keepalived{_routers.Count}.conf", instances);
        return StartRouter(host, Keepalived, "--vrrp", "--dont-fork", "--log-console", "--no-syslog", "-f", file, "-p", $"{file}.pid",
            "-r", $"{file}.vrrp.pid");
    }

    protected DaemonProcess StartUcarp()
    {
        return StartRouter(Foreign, "usr/sbin/ucarp", "--interface=l0", $"--srcip={VirtualNetwork.Address(Foreign)}", "--vhid=51",
            "--pass=sesame", $"--addr={Address}", $"--upscript={WriteScript("add")}", $"--downscript={WriteScript("delete")}");

        string WriteScript(string verb) => WriteFile(verb, $"#!/bin/sh\nip address {verb} $2/24 dev $1\n", UnixFileMode.UserExecute);
    }

    protected bool HasAddress(int host, string address = Address) =>
        Run(host, "ip address").Contains($" {address}/", StringComparison.Ordinal);

    /// <summary>Waits until this host has the address, and the other does not.</summary>
    protected Task WaitForOwnerAsync(int owner, int other, string address = Address) => Eventually.HoldsAsync(
        $"{address} on host {owner} and not on host {other}", WaitTimeout, () => HasAddress(owner, address) && !HasAddress(other, address));

    protected async Task ActAsync(ResourceAction action, uint node = 0)
    {
        using var channel = UnixChannel.Open(Node(1).SocketPath);
        var request = new ActOnResourceRequest { Name = "gw", Action = action, Node = node };
        await new ResourceService.ResourceServiceClient(channel).ActOnResourceAsync(request);
    }

    protected async Task<ResourceStatus> WaitForStateAsync(string name, ResourceState state, Func<uint, bool>? isOwner = null, int via = 1)
    {
        using var channel = UnixChannel.Open(Node(via).SocketPath);
        ResourceStatus? found = null;
        await Eventually.HoldsAsync($"{name} in the state {state}", WaitTimeout, async () =>
        {
            var response = await new ResourceService.ResourceServiceClient(channel).GetResourcesAsync(new GetResourcesRequest());
            found = response.Table.Resources.FirstOrDefault(each => each.Name == name);
            return found?.State == state && (isOwner?.Invoke(found.Owner) ?? true);
        });
        return found!;   // Not null, because the wait has succeeded.
    }

    protected Task WaitForProblemAsync(string id, string text) => Eventually.HoldsAsync(
        $"the problem {id} with \"{text}\"", WaitTimeout,
        async () => (await Node(1).Api.GetStatusAsync()).Problems.Any(each => each.Id == id && Regex.IsMatch(each.Text, text)));

    protected void SignalNode(int node, int signal)
    {
        LinuxSystemCalls.Signal(FindProcessId(node, "membership-keeper"), signal);
        LinuxSystemCalls.Signal(Node(node).Daemon.ProcessId, signal);
    }

    /// <summary>Returns the code blocks of a page of the manual, with the test network's addresses and interfaces.</summary>
    protected static string[] ReadCodeBlocks(string page) =>
    [
        .. ManualPage.Parse(ManualPage.Read(page)).Where(static block => !block.IsIllustration).Select(static block =>
            block.Text.Replace("10.0.", "10.98.", StringComparison.Ordinal).Replace(": eth", ": l", StringComparison.Ordinal).TrimEnd()),
    ];

    // The end of the PID namespace ends the router's children too.
    private DaemonProcess StartRouter(int host, string program, params string[] arguments)
    {
        var root = DebianPackageSets.Locate("legacy");
        var libraries = string.Join(':', Directory.GetDirectories(Path.Combine(root, "usr", "lib"), "*-linux-gnu"));
        _routers.Add(DaemonProcess.StartProgram(
            "unshare", Cluster.Network.GetNamespaceName(host), null,
            ["--pid", "--fork", "--kill-child", "env", $"LD_LIBRARY_PATH={libraries}", Path.Combine(root, program), .. arguments]));
        return _routers[^1];
    }

    private string WriteFile(string name, string text, UnixFileMode extraMode = UnixFileMode.None)
    {
        var path = Path.Combine(Cluster.Folder, name);
        File.WriteAllText(path, text);
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | extraMode);
        return path;
    }
}
