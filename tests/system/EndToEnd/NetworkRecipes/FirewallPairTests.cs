using System.Net;
using System.Net.Sockets;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.NetworkRecipes;

/// <summary>Runs docs/recipes/firewall-pair.md with Debian's conntrackd, between a client inside and a server outside.</summary>
[Trait("Depth", "system")]
public sealed class FirewallPairTests(ITestOutputHelper output) : IDisposable
{
    private const int ConnectionCount = 60;
    private const string FailbackSection = "Move back after a failure";

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);

    private readonly ManualHosts _hosts =
        new(["fw1", "fw2", "client", "server"], output.WriteLine, "--subnets", "eth0=10.0.0. eth1=192.0.2. eth2=10.0.9.");
    private readonly List<(NetworkStream Client, NetworkStream Server)> _connections = [];

    [LabFact]
    public async Task All_connections_survive_a_power_loss_and_the_move_back()
    {
        await ConnectCablesAsync();
        var isFailback = ManualHosts.ReadCodeBlocks("recipes/firewall-pair.md")
            .ToLookup(static block => block.Section == FailbackSection);
        foreach (var block in isFailback[false]) await _hosts.RunBlockAsync(block);
        // At the first start, the node that is ready first gets the addresses.
        await _hosts.RunAsync("fw1", "mbr resource move outside fw1; mbr resource move outside");
        await OpenConnectionsAsync();
        await ExchangeAsync(1);
        await WaitForEntriesAsync("fw2", ConnectionCount);

        _hosts.Lab.PowerOff("fw1");

        await ExchangeAsync(2);

        await RebootAsync();
        await WaitForEntriesAsync("fw1", ConnectionCount);
        Assert.True(_hosts.Lab.HasAddress("fw2", "10.0.0.100"));
        await _hosts.RunBlockAsync(Assert.Single(isFailback[true]));
        await _hosts.RunAsync("fw2", "sysctl net.ipv4.ip_forward=0");

        await ExchangeAsync(3);
    }

    public void Dispose()
    {
        foreach (var (client, server) in _connections)
        {
            client.Dispose();
            server.Dispose();
        }
        _hosts.Dispose();
    }

    private async Task ConnectCablesAsync()
    {
        await _hosts.RunAsync("server", "networkctl down eth0 eth2");
        await _hosts.RunAsync("client", "networkctl down eth1 eth2; ip route add default via 10.0.0.100");
    }

    private async Task RebootAsync()
    {
        _hosts.Lab.PowerOn("fw1");
        // The lab's hosts do not apply these files at boot.
        await _hosts.RunAsync("fw1", "sysctl -p /etc/sysctl.d/firewall.conf");
        await _hosts.RunAsync("fw1", "mbr check resources && mbr check links", isRepeated: true);
    }

    private async Task OpenConnectionsAsync()
    {
        using var limit = new CancellationTokenSource(WaitTimeout);
        using var listener = _hosts.Lab.GetNetwork("server").OpenSocket(SocketType.Stream, ProtocolType.Tcp);
        var address = IPEndPoint.Parse("192.0.2.4:80");
        listener.Bind(address);
        listener.Listen();
        while (_connections.Count < ConnectionCount)
        {
            var client = _hosts.Lab.GetNetwork("client").OpenSocket(SocketType.Stream, ProtocolType.Tcp);
            await client.ConnectAsync(address, limit.Token);
            var server = await listener.AcceptAsync(limit.Token);
            _connections.Add((new NetworkStream(client, ownsSocket: true), new NetworkStream(server, ownsSocket: true)));
            Assert.Equal(IPAddress.Parse("192.0.2.100"), Assert.IsType<IPEndPoint>(server.RemoteEndPoint).Address);
        }
    }

    /// <summary>Sends a byte each way on every connection. On half of them the server begins, as in a download.</summary>
    private async Task ExchangeAsync(byte value)
    {
        using var limit = new CancellationTokenSource(WaitTimeout);
        await Task.WhenAll(_connections.Select(async (connection, index) =>
        {
            var (first, second) = index % 2 == 0 ? connection : (connection.Server, connection.Client);
            foreach (var (sender, receiver) in new[] { (first, second), (second, first) })
            {
                var received = new byte[1];
                await sender.WriteAsync(new[] { value }, limit.Token);
                await receiver.ReadExactlyAsync(received, limit.Token);
                Assert.Equal(value, received[0]);
            }
        }));
    }

    private Task<string> WaitForEntriesAsync(string host, int count) =>
        _hosts.RunAsync(host, $"test $(conntrack -L --src-nat -p tcp --state ESTABLISHED | wc -l) = {count}", isRepeated: true);
}
