using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Membership.Namespaces;

namespace Membership.EndToEnd.HostNames;

/// <summary>A DNS server for A records (RFC 1035) on the first external host of a virtual network. The nodes use no other.</summary>
internal sealed class TestNameServer : IAsyncDisposable
{
    private const int HeaderBytes = 12;
    private const byte NameError = 3;

    private readonly VirtualNetwork _network;
    private readonly Socket _socket;
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _serving;

    public TestNameServer(VirtualNetwork network)
    {
        var address = VirtualNetwork.Address(VirtualNetwork.FirstExternalHost);
        _network = network;
        _socket = network.OpenSocket(VirtualNetwork.FirstExternalHost, SocketType.Dgram, ProtocolType.Udp);
        _socket.Bind(new IPEndPoint(address, 53));
        for (var node = 1; node <= network.NodeCount; node++)
        {
            WriteEtcFile(node, "resolv.conf", $"nameserver {address}\nsearch .\noptions timeout:3 attempts:1\n");
            WriteEtcFile(node, "nsswitch.conf", "hosts: files dns\n");
        }

        _serving = ServeAsync();
    }

    public ConcurrentDictionary<string, IPAddress> Records { get; } = [];

    /// <summary>True to leave all queries unanswered.</summary>
    public bool IsSilent
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>Writes a file that <c>ip netns exec</c> mounts over the one in <c>/etc</c>.</summary>
    public void WriteEtcFile(int node, string name, string text) =>
        File.WriteAllText(Path.Combine(Directory.CreateDirectory(GetEtcDirectory(node)).FullName, name), text);

    public async ValueTask DisposeAsync()
    {
        for (var node = 1; node <= _network.NodeCount; node++) Directory.Delete(GetEtcDirectory(node), recursive: true);
        await _stop.CancelAsync();
        await _serving;
        _socket.Dispose();
        _stop.Dispose();
    }

    private string GetEtcDirectory(int node) => $"/etc/netns/{_network.GetNamespaceName(node)}";

    private async Task ServeAsync()
    {
        var query = new byte[512];
        try
        {
            while (true)
            {
                var received = await _socket.ReceiveFromAsync(query, new IPEndPoint(IPAddress.Any, 0), _stop.Token);
                if (!IsSilent) await _socket.SendToAsync(CreateResponse(query), received.RemoteEndPoint, _stop.Token);
            }
        }
        catch (OperationCanceledException)
        {
            // The test has ended.
        }
    }

    private byte[] CreateResponse(byte[] query)
    {
        List<string> labels = [];
        var end = HeaderBytes;
        for (; query[end] != 0; end += query[end] + 1) labels.Add(Encoding.ASCII.GetString(query, end + 1, query[end]));
        var address = Records.GetValueOrDefault(string.Join('.', labels));
        var isTypeA = query[end + 2] == 1;

        // A pointer to the question's name, type A, class IN, TTL 0 and the address.
        byte[] record =
            address is not null && isTypeA ? [0xc0, HeaderBytes, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, .. address.GetAddressBytes()] : [];
        byte[] flags = [0x85, (byte)(0x80 | (address is null ? NameError : 0))];
        byte[] counts = [0, 1, 0, (byte)Math.Sign(record.Length), 0, 0, 0, 0];
        return [query[0], query[1], .. flags, .. counts, .. query[HeaderBytes..(end + 5)], .. record];
    }
}
