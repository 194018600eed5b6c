using System.Net.Sockets;

namespace Membership.KeeperContract;

/// <summary>The lines with which <c>membership-corosync</c> ties the daemon's life to its own. The daemon sends nothing.</summary>
/// <remarks>The bridge greets once and then sends heartbeats. If the connection ends without <see cref="Stop"/>, it has failed.</remarks>
public static class BridgeTieProtocol
{
    public const string Heartbeat = "alive";

    /// <summary>Asks the daemon to stop in order, as SIGTERM does.</summary>
    public const string Stop = "stop";

    private const string GreetingPrefix = "tie ";

    public static TimeSpan HeartbeatInterval => TimeSpan.FromSeconds(1);

    public static string GetSocketPath(string apiSocket) => $"{apiSocket}.tie";

    public static string FormatGreeting(string program) => GreetingPrefix + program;

    /// <summary>Returns the path of the bridge's program, or null if the line is no greeting.</summary>
    public static string? ParseGreeting(string? line) =>
        line?.StartsWith(GreetingPrefix, StringComparison.Ordinal) == true ? line[GreetingPrefix.Length..] : null;

    /// <summary>Connects to the daemon's socket for the bridge. Returns null if nothing listens there, or if access is denied.</summary>
    public static Socket? TryConnect(string apiSocket)
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified) { Blocking = false };
        try
        {
            socket.Connect(new UnixDomainSocketEndPoint(GetSocketPath(apiSocket)));
            return socket;
        }
        catch (Exception error) when (error is SocketException or ArgumentOutOfRangeException)
        {
            socket.Dispose();
            return null;
        }
    }
}
