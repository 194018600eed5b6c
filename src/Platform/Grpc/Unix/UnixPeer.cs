using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Runtime.Versioning;

namespace Membership.Grpc.Unix;

/// <summary>The credentials of the process at the other end of a Unix socket, as reported by the kernel (unix(7), SO_PEERCRED).</summary>
/// <param name="ProcessId">The id of the process that connected or listened. That process may have exited since.</param>
/// <param name="UserId">The effective user id of the process when it connected or listened.</param>
/// <param name="GroupId">The effective group id at the same moment. <see cref="GroupsOf"/> returns the supplementary groups.</param>
[UnsupportedOSPlatform("windows")]
[UnsupportedOSPlatform("macos")]
public readonly partial record struct UnixPeer(int ProcessId, uint UserId, uint GroupId)
{
    // asm-generic/socket.h
    private const int SolSocket = 1;
    private const int SoPeerCred = 17;
    private const int SoPeerGroups = 59;
    private const int CredentialBytes = 12;

    // limits.h: NGROUPS_MAX of Linux.
    private const int GroupsMax = 65536;
    private const int InitialGroupCapacity = 64;

    /// <summary>
    /// The user id that the kernel reports for an unconnected socket. A process id of 0 cannot serve as this test, because a peer in
    /// another PID namespace, such as a container, also has it.
    /// </summary>
    private const uint NoUser = uint.MaxValue;

    /// <summary>The effective user id of the current process.</summary>
    public static uint OwnUserId => GetEffectiveUserId();

    /// <summary>Returns the peer credentials of a socket, or null if it is not a connected Unix socket.</summary>
    public static UnixPeer? Of(Socket socket)
    {
        ArgumentNullException.ThrowIfNull(socket);
        if (socket.AddressFamily != AddressFamily.Unix) return null;

        Span<byte> credentials = stackalloc byte[CredentialBytes];
        int length = socket.GetRawSocketOption(SolSocket, SoPeerCred, credentials);
        if (length != CredentialBytes) return null;

        var peer = new UnixPeer(
            BitConverter.ToInt32(credentials), BitConverter.ToUInt32(credentials[4..]), BitConverter.ToUInt32(credentials[8..]));
        return peer.UserId == NoUser ? null : peer;
    }

    /// <summary>
    /// Returns the supplementary groups that the peer process had when it connected. Empty if it has none or the socket is not a Unix
    /// socket.
    /// </summary>
    public static IReadOnlyList<uint> GroupsOf(Socket socket)
    {
        ArgumentNullException.ThrowIfNull(socket);
        if (socket.AddressFamily != AddressFamily.Unix) return [];
        return TryReadGroups(socket, InitialGroupCapacity) ?? TryReadGroups(socket, GroupsMax) ?? [];
    }

    // Returns null if the peer has more groups than fit in the buffer (ERANGE).
    private static uint[]? TryReadGroups(Socket socket, int capacity)
    {
        var bytes = new byte[capacity * sizeof(uint)];
        try
        {
            int length = socket.GetRawSocketOption(SolSocket, SoPeerGroups, bytes);
            return MemoryMarshal.Cast<byte, uint>(bytes.AsSpan(0, length)).ToArray();
        }
        catch (SocketException) when (capacity < GroupsMax)
        {
            return null;
        }
    }

    [LibraryImport("libc", EntryPoint = "geteuid")]
    private static partial uint GetEffectiveUserId();
}
