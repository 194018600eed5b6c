using System.Buffers.Binary;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Tests the failover of a virtual IP among three nodes, observed by a fourth host that pings it every 10 ms.</summary>
public class FailoverTests(ITestOutputHelper output) : ClusterTest(output)
{
    private const string VirtualIp = "10.98.0.100";
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [RootFact]
    public async Task Virtual_IP_fails_over_when_its_node_loses_power()
    {
        await StartAsync();
        var owner = FindOwner();

        var replies = await PingDuringAsync(async () =>
        {
            Cluster.Network.PowerOff(owner);
            await Eventually.HoldsAsync("another owner", WaitTimeout, () => FindOwner() is not 0 and var next && next != owner);
        });

        AssertOwnersDoNotOverlap(replies, 2);
    }

    [RootFact]
    public async Task Partitioned_node_stops_serving_the_virtual_IP_before_the_new_owner_starts()
    {
        await StartAsync();
        var owner = FindOwner();
        int[] others = [.. Enumerable.Range(1, 3).Where(node => node != owner)];

        var replies = await PingDuringAsync(async () =>
        {
            Cluster.Network.Partition([owner], others);   // The pinging host still reaches both partitions.
            await Eventually.HoldsAsync("another owner", WaitTimeout, () => others.Any(HasVirtualIp));
            Cluster.Network.Heal();
            await Cluster.WaitForViewAsync(WaitTimeout);
        });

        AssertOwnersDoNotOverlap(replies, 2);
    }

    [RootFact]
    [Trait("Depth", "system")]
    public async Task First_virtual_IP_needs_no_restart_and_falls_silent_under_a_frozen_daemon()
    {
        await StartWithoutResourcesAsync();
        Assert.All(Cluster.Nodes, node => Assert.Equal(0, FindProcessId(node.Id, "membership-keeper")));

        await AddFirstResourceAsync("prefer: [n3]");
        await Eventually.HoldsAsync("an owner", WaitTimeout, () => FindOwner() != 0);
        Assert.Equal(3, FindOwner());
        var replies = await PingDuringAsync(async () =>
        {
            Node(3).Daemon.Pause();
            await Eventually.HoldsAsync("another owner", WaitTimeout, () => !HasVirtualIp(3) && FindOwner() != 0);
        });
        Node(3).Daemon.Resume();

        AssertOwnersDoNotOverlap(replies, 2);
    }

    /// <summary>The cluster has no fencing, so only a clean handover lets the address move.</summary>
    [RootFact]
    [Trait("Depth", "system")]
    public async Task First_exclusive_resource_is_handed_over_at_shutdown()
    {
        await StartWithoutResourcesAsync();
        await AddFirstResourceAsync("exclusive: true, prefer: [n3, n2]");
        await Eventually.HoldsAsync("the address on n3", WaitTimeout, () => HasVirtualIp(3));

        Node(3).Daemon.Terminate();

        await Eventually.HoldsAsync("the address on n2", WaitTimeout, () => HasVirtualIp(2));
        Assert.False(Cluster.Network.HasAddress(3, VirtualIp));
    }

    [RootFact]
    [Trait("Depth", "system")]
    public async Task Reload_fails_while_the_keeper_directory_is_unusable_and_succeeds_after_the_repair()
    {
        await StartWithoutResourcesAsync();
        var obstacle = Path.Combine(Node(1).StateDirectory, "keeper");
        await File.WriteAllTextAsync(obstacle, "");
        await WriteFirstResourceAsync("prefer: [n1]");

        var refused = ExternalCommand.Execute(ExecutablesUnderTest.CliPath, ReloadArguments);
        Assert.Equal(78, refused.Code);
        Assert.Contains($"the keeper directory {obstacle} cannot be used", refused.Output + refused.Error, StringComparison.Ordinal);
        File.Delete(obstacle);
        Reload();

        await Eventually.HoldsAsync("the address on n1", WaitTimeout, () => HasVirtualIp(1));
    }

    [RootFact]
    [Trait("Depth", "system")]
    public async Task First_fence_device_needs_no_restart()
    {
        await StartWithoutResourcesAsync();
        var agent = Path.Combine(Cluster.Folder, "fence_test");
        await File.WriteAllTextAsync(agent, "#!/bin/sh\ncat >>\"$0.input\"\necho 'Status: ON'\n");
        File.SetUnixFileMode(agent, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        var text = await File.ReadAllTextAsync(Cluster.ConfigurationPath);
        await File.WriteAllTextAsync(
            Cluster.ConfigurationPath,
            text.Replace("id: 2,", $"id: 2, fence: {{ agent: {agent}, cuts: power }},", StringComparison.Ordinal));

        Reload();

        ExternalCommand.Run(ExecutablesUnderTest.CliPath, "fence", "test", "n2", "--socket", Node(1).SocketPath);
        Assert.Contains("action=status", await File.ReadAllTextAsync($"{agent}.input"), StringComparison.Ordinal);
    }

    private async Task StartWithoutResourcesAsync() =>
        await StartAsync(new NamespaceClusterOptions { ExternalHostCount = 1, ExtraConfiguration = "resources: []\n" });

    private async Task AddFirstResourceAsync(string settings)
    {
        await WriteFirstResourceAsync(settings);
        Reload();
    }

    private async Task WriteFirstResourceAsync(string settings)
    {
        var text = await File.ReadAllTextAsync(Cluster.ConfigurationPath);
        var resources = $"resources: [{{ name: web-ip, type: ip, address: {VirtualIp}/24, {settings} }}]";
        await File.WriteAllTextAsync(Cluster.ConfigurationPath, text.Replace("resources: []", resources, StringComparison.Ordinal));
    }

    private string[] ReloadArguments => ["config", "reload", "--socket", Node(1).SocketPath];

    private void Reload() => Assert.DoesNotContain(
        "needs a restart", ExternalCommand.Run(ExecutablesUnderTest.CliPath, ReloadArguments), StringComparison.Ordinal);

    private async Task StartAsync()
    {
        await StartAsync(new NamespaceClusterOptions
        {
            ExternalHostCount = 1,
            ExtraConfiguration = $"resources:\n  - {{ name: web-ip, type: ip, address: {VirtualIp}/24 }}\n",
        });
        await Eventually.HoldsAsync("an owner", WaitTimeout, () => FindOwner() != 0);
    }

    private int FindOwner() => Enumerable.Range(1, Cluster.Options.NodeCount).FirstOrDefault(HasVirtualIp);

    private bool HasVirtualIp(int host) => Cluster.Network.HasAddress(host, VirtualIp) && Cluster.Node(host).IsRunning;

    /// <summary>Pings the virtual IP while a fault is injected. Returns the time and the source MAC address of each reply.</summary>
    private async Task<IReadOnlyList<(double At, string MacAddress)>> PingDuringAsync(Func<Task> injectFault)
    {
        var file = Path.Combine(Cluster.Folder, "answers.pcap");
        await using (await PacketCapture.StartAsync(Cluster.Network, 0, file))
        {
            using var socket = Cluster.Network.OpenSocket(VirtualNetwork.FirstExternalHost, SocketType.Raw, ProtocolType.Icmp);
            using var stop = new CancellationTokenSource();
            var pinging = PingAsync(socket, stop.Token);
            await WaitForReplyAsync(socket);
            await injectFault();
            await WaitForReplyAsync(socket);
            await stop.CancelAsync();
            await pinging;
        }

        var lines = ExternalCommand
            .Run("tcpdump", "-r", file, "-e", "-n", "-tt", $"icmp[icmptype] == icmp-echoreply and src host {VirtualIp}")
            .Split('\n', StringSplitOptions.RemoveEmptyEntries);
        return [.. lines.Select(line => line.Split(' ')).Select(words => (double.Parse(words[0], CultureInfo.InvariantCulture), words[1]))];
    }

    /// <summary>Sends an echo request every ten milliseconds.</summary>
    private static async Task PingAsync(Socket socket, CancellationToken cancellationToken)
    {
        const ushort EchoRequest = 0x0800;
        var packet = new byte[8];
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(10));
        for (ushort number = 1; !cancellationToken.IsCancellationRequested; number++)
        {
            BinaryPrimitives.WriteUInt16BigEndian(packet, EchoRequest);
            // The Internet checksum; the sum stays below 65536.
            BinaryPrimitives.WriteUInt16BigEndian(packet.AsSpan(2), (ushort)~(EchoRequest + number));
            BinaryPrimitives.WriteUInt16BigEndian(packet.AsSpan(6), number);
            socket.SendTo(packet, new IPEndPoint(IPAddress.Parse(VirtualIp), 0));
            await timer.WaitForNextTickAsync(CancellationToken.None);
        }
    }

    /// <summary>Discards pending replies and waits for a new echo reply.</summary>
    private static async Task WaitForReplyAsync(Socket socket)
    {
        while (socket.Available > 0) ReceiveIsEchoReply(socket);
        await Eventually.HoldsAsync("an echo reply", WaitTimeout, () => socket.Available > 0 && ReceiveIsEchoReply(socket));
    }

    /// <summary>
    /// Receives one ICMP message and returns true if it is an echo reply. The local kernel also sends ICMP messages while no node has the
    /// address.
    /// </summary>
    private static bool ReceiveIsEchoReply(Socket socket)
    {
        const int EchoReply = 0, HeaderWords = 0x0F;
        var message = new byte[2048];
        var length = socket.Receive(message);
        var header = (message[0] & HeaderWords) * sizeof(uint);
        return length > header && message[header] == EchoReply;
    }

    private void AssertOwnersDoNotOverlap(IReadOnlyList<(double At, string MacAddress)> replies, int owners)
    {
        var changes = replies.Zip(replies.Skip(1)).Where(pair => pair.First.MacAddress != pair.Second.MacAddress).ToList();
        foreach (var (last, first) in changes)
            Output.WriteLine($"downtime of {(first.At - last.At) * 1000:F0} ms between {last.MacAddress} and {first.MacAddress}");
        Assert.Equal(owners, replies.Select(reply => reply.MacAddress).Distinct().Count());
        Assert.Equal(owners - 1, changes.Count);   // No previous owner replied after its successor had started.
    }
}
