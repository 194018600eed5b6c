using System.Net.Sockets;

namespace Membership.KeeperContract;

/// <summary>The lines with which <c>membership-corosync</c> ties the daemon's life to its own. The daemon sends nothing.</summary>
/// <remarks>The bridge greets once and then sends heartbeats. If the connection ends without <see cref="Stop"/>, it has failed.</remarks>
public static class BridgeTieProtocol
{
    public const string Heartbeat = "alive";

    /// <summary>Asks the daemon to stop in order, as SIGTERM does.</summary>
    public const string Stop = "stop";

    private const string GreetingPrefix = "tie ", UnappliedWord = "unapplied";

    public static TimeSpan HeartbeatInterval => TimeSpan.FromSeconds(1);

    public static string GetSocketPath(string apiSocket) => $"{apiSocket}.tie";

    public static string FormatGreeting(string program) => GreetingPrefix + program;

    /// <summary>Returns the path of the bridge's program, or null if the line is no greeting.</summary>
    public static string? ParseGreeting(string? line) =>
        line?.StartsWith(GreetingPrefix, StringComparison.Ordinal) == true ? line[GreetingPrefix.Length..] : null;

    /// <summary>Reports the changes for which a reload has failed. A line without any withdraws the report.</summary>
    public static string FormatUnapplied(IEnumerable<NodeListChange> changes) =>
        string.Join(' ', changes.Select(static change => $"{change.Kind}:{change.Node}").Prepend(UnappliedWord));

    /// <summary>Returns null for any other line. Kinds of change that only a newer bridge knows are left out.</summary>
    public static IReadOnlyList<NodeListChange>? ParseUnapplied(string line)
    {
        if (line.Split(' ') is not [UnappliedWord, .. var words]) return null;
        List<NodeListChange> changes = [];
        foreach (var word in words)
        {
            if (word.Split(':', 2) is [var name, var node] && Enum.TryParse(name, out NodeListChangeKind kind))
                changes.Add(new(kind, node));
        }

        return changes;
    }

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
