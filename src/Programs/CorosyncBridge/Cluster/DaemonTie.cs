using System.Net.Sockets;
using System.Text;
using Membership.Corosync.Hosting;
using Membership.Grpc.Unix;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Corosync.Cluster;

/// <summary>Ties the daemon's life to the bridge's: the daemon leaves the cluster when the bridge stops, dies or hangs.</summary>
internal sealed class DaemonTie(string apiSocket, TimeProvider time) : IDisposable
{
    /// <summary>Keeps a report short enough for one write to the socket.</summary>
    private const int ChangesMax = 8;

    /// <summary>A daemon whose own resources need longer continues its stop without the bridge.</summary>
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(100);

    private static readonly TimeSpan ExitPollInterval = TimeSpan.FromMilliseconds(10);

    private Socket? _socket;

    public bool IsTied => _socket is not null;

    /// <summary>Ties the bridge to the daemon that listens now, unless it is tied to it already.</summary>
    public void TryTie()
    {
        if (_socket is not null && !HasDaemonClosed(_socket)) return;
        _socket?.Dispose();
        _socket = BridgeTieProtocol.TryConnect(apiSocket);
        Send(BridgeTieProtocol.FormatGreeting(Environment.ProcessPath ?? ""));
    }

    /// <summary>Runs on the event loop, so that the heartbeats end if the loop hangs.</summary>
    public async Task SendHeartbeatsAsync()
    {
        while (true)
        {
            await Task.Delay(BridgeTieProtocol.HeartbeatInterval, time);
            Send(BridgeTieProtocol.Heartbeat);
        }
    }

    /// <summary>The daemon lists the changes as a problem, because cluster tools discard the result of a reload.</summary>
    public void ReportUnapplied(IEnumerable<NodeListChange> changes) => Send(BridgeTieProtocol.FormatUnapplied(changes.Take(ChangesMax)));

    /// <summary>Stops the daemon in order. Returns when it has exited, so that a start that follows at once gets a new daemon.</summary>
    /// <exception cref="BridgeException">The daemon does not exit.</exception>
    public void StopDaemon()
    {
        if (_socket is not { } socket) return;
        var daemon = UnixPeer.Of(socket) is { ProcessId: > 0 and var id } ? ProcessEntry.Read(id)?.Key : null;
        Send(BridgeTieProtocol.Stop);
        var since = time.GetTimestamp();
        while (daemon is { } key ? ProcessEntry.Read(key.Id) is { IsZombie: false } now && now.Key == key : !HasDaemonClosed(socket))
        {
            if (time.GetElapsedTime(since) > StopTimeout)
                throw new BridgeException(BridgeExitCode.Unavailable, $"membershipd has not stopped within {StopTimeout.TotalSeconds} s");
            Thread.Sleep(ExitPollInterval);
        }
    }

    public void Dispose() => _socket?.Dispose();

    // The daemon sends nothing, so the socket is readable only at its end.
    private static bool HasDaemonClosed(Socket socket) => socket.Poll(TimeSpan.Zero, SelectMode.SelectRead);

    /// <summary>A failure means that the daemon is lost or frozen, which <see cref="ClusterMonitor"/> reports.</summary>
    private void Send(string line) => _socket?.Send(Encoding.UTF8.GetBytes($"{line}\n"), SocketFlags.None, out _);
}
