using Membership.Linux;

namespace Membership.Corosync.Ipc;

/// <summary>Writes events into a client's shared ring buffer, and announces many of them with one system call.</summary>
/// <remarks>
/// A client expects one byte on its socket for each event. <see cref="Libqb.SendEvent"/> writes that byte at once, which costs more than
/// the rest of the delivery. This class attaches to the same buffer as the client does. Both ways of sending may be mixed.
/// </remarks>
internal sealed unsafe class EventRing(nint buffer, int socket) : IDisposable
{
    private const string HeaderSuffix = "-header";

    private static readonly byte[] Announcements = new byte[8192];

    private int _unannounced;

    public bool WantsToWrite => _unannounced > 0;

    /// <summary>Returns null if the buffer cannot be found or opened.</summary>
    /// <remarks>Call this only for a client that is root. The client owns the buffer's files, and could replace them by links.</remarks>
    public static EventRing? TryOpen(nint connection, int socket, string service)
    {
        var directory = $"/dev/shm/qb-{Environment.ProcessId}-{Libqb.GetClientPid(connection)}-{socket}-";
        if (FindName(File.ReadLines("/proc/self/maps"), directory, service) is not { } name) return null;
        var buffer = Libqb.OpenRing(name, Libqb.GetBufferSize(connection), Libqb.SharedBetweenProcesses, userBytes: 0);
        return buffer == 0 ? null : new EventRing(buffer, socket);
    }

    /// <summary>Finds the buffer's name, which has a random part, among the files that libqb has mapped into this process.</summary>
    public static string? FindName(IEnumerable<string> mappings, string directoryPrefix, string service) => mappings
        .Select(static mapping => mapping[(mapping.LastIndexOf(' ') + 1)..])
        .FirstOrDefault(path => path.StartsWith(directoryPrefix, StringComparison.Ordinal)
            && path.EndsWith($"-event-{service}{HeaderSuffix}", StringComparison.Ordinal))?[..^HeaderSuffix.Length];

    /// <summary>Returns the length of the event, or a negative errno value. The client sees it after <see cref="Announce"/>.</summary>
    public nint Write(ReadOnlySpan<byte> message)
    {
        var result = Libqb.WriteToRing(buffer, message, message.Length);
        if (result >= 0) _unannounced++;
        return result;
    }

    /// <summary>Announces as many events as the socket takes. libqb detects a broken socket.</summary>
    public void Announce()
    {
        if (_unannounced == 0) return;
        fixed (byte* bytes = Announcements)
            _unannounced -= (int)Math.Max(0, Libc.Write(socket, bytes, (nuint)Math.Min(_unannounced, Announcements.Length)));
    }

    public void Dispose() => Libqb.CloseRing(buffer);
}
