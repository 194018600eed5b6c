using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Membership.Namespaces;

namespace Membership.EndToEnd.Routers;

/// <summary>Sends a ping every 5 ms from a host of the test network, and records how often each is answered.</summary>
internal sealed class Pinger : IDisposable
{
    private const int RepliesInARow = 100;

    private readonly Socket _socket;
    private readonly IPEndPoint _target;
    private readonly Thread _thread;
    private readonly ConcurrentDictionary<int, int> _replies = new();
    private volatile int _sent;
    private volatile bool _isStopping;

    public Pinger(VirtualNetwork network, int host, string address)
    {
        _target = new IPEndPoint(IPAddress.Parse(address), 0);
        network.RunInNamespace(host, static () => File.WriteAllText("/proc/sys/net/ipv4/ping_group_range", "0 0"));
        _socket = network.OpenSocket(host, SocketType.Dgram, IsIpv4 ? ProtocolType.Icmp : ProtocolType.IcmpV6, _target.AddressFamily);
        _socket.SetRawSocketOption(1, 25, "l0\0"u8);   // SO_BINDTODEVICE, for link-local targets
        _socket.Blocking = false;
        _thread = new Thread(Run);
        _thread.Start();
    }

    private bool IsIpv4 => _target.AddressFamily == AddressFamily.InterNetwork;

    /// <summary>Waits until many new pings in a row are answered. Returns the number of the ping after them.</summary>
    public async Task<int> WaitForRepliesAsync()
    {
        var (start, end) = (_sent, 0);
        await Eventually.HoldsAsync(
            $"replies from {_target.Address}", TimeSpan.FromSeconds(30),
            () => (end = _sent - 2) - RepliesInARow >= start && CountLost(end - RepliesInARow, end) == 0);
        return end;
    }

    /// <summary>Waits until many new pings in a row are not answered.</summary>
    public Task WaitForSilenceAsync() => Eventually.HoldsAsync(
        $"silence from {_target.Address}", TimeSpan.FromSeconds(30),
        () => _sent is var end and >= RepliesInARow && CountLost(end - RepliesInARow, end) == RepliesInARow);

    public int CountLost(int start, int end) => Enumerable.Range(start, end - start).Count(number => !_replies.ContainsKey(number));

    public int CountDuplicated(int start, int end) =>
        Enumerable.Range(start, end - start).Count(number => _replies.GetValueOrDefault(number) > 1);

    public void Dispose()
    {
        _isStopping = true;
        _thread.Join();
        _socket.Dispose();
    }

    private void Run()
    {
        var reply = new byte[12];
        while (!_isStopping)
        {
            try
            {
                _socket.SendTo([(byte)(IsIpv4 ? 8 : 128), 0, 0, 0, 0, 0, 0, 0, .. BitConverter.GetBytes(_sent++)], _target);
            }
            catch (SocketException)
            {
                // The neighbour is unreachable. The ping counts as lost.
            }

            Thread.Sleep(5);
            while (_socket.Receive(reply, SocketFlags.None, out _) == reply.Length)
                _replies.AddOrUpdate(BitConverter.ToInt32(reply, 8), 1, static (_, count) => count + 1);
        }
    }
}
