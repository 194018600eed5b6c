using System.Runtime.InteropServices;

namespace Membership.Corosync.Ipc;

/// <summary>libqb's server (qb/qbipcs.h) and ring buffers (qb/qbrb.h). Errors are returned as negative errno values.</summary>
internal static unsafe partial class Libqb
{
    public const string Library = "libqb.so.100";

    /// <summary>Only this transport gives clients a descriptor on which they can verify that the server is root.</summary>
    public const int SharedMemoryTransport = 1;

    /// <summary>Reads up to 50 requests of a connection at a time.</summary>
    public const int RateFast = 0;

    /// <summary>Reads no requests. <c>cpg_mcast_joined</c> returns CS_ERR_TRY_AGAIN, and other calls wait.</summary>
    public const int RateOff = 4;

    /// <summary>QB_RB_FLAG_SHARED_PROCESS.</summary>
    public const uint SharedBetweenProcesses = 8;

    [LibraryImport(Library, EntryPoint = "qb_ipcs_create", StringMarshalling = StringMarshalling.Utf8)]
    public static partial nint CreateService(string name, int id, int transport, ServiceCallbacks* callbacks);

    [LibraryImport(Library, EntryPoint = "qb_ipcs_poll_handlers_set")]
    public static partial void SetPollCallbacks(nint service, PollCallbacks* callbacks);

    [LibraryImport(Library, EntryPoint = "qb_ipcs_run")]
    public static partial int Listen(nint service);

    [LibraryImport(Library, EntryPoint = "qb_ipcs_destroy")]
    public static partial void DestroyService(nint service);

    [LibraryImport(Library, EntryPoint = "qb_ipcs_request_rate_limit")]
    public static partial void SetRate(nint service, int rate);

    [LibraryImport(Library, EntryPoint = "qb_ipcs_response_send")]
    public static partial nint SendResponse(nint connection, ReadOnlySpan<byte> message, nint length);

    [LibraryImport(Library, EntryPoint = "qb_ipcs_event_send")]
    public static partial nint SendEvent(nint connection, ReadOnlySpan<byte> message, nint length);

    [LibraryImport(Library, EntryPoint = "qb_ipcs_disconnect")]
    public static partial void Disconnect(nint connection);

    [LibraryImport(Library, EntryPoint = "qb_ipcs_service_id_get")]
    public static partial int GetServiceId(nint connection);

    [LibraryImport(Library, EntryPoint = "qb_ipcs_connection_get_buffer_size")]
    public static partial int GetBufferSize(nint connection);

    [LibraryImport(Library, EntryPoint = "qb_rb_open", StringMarshalling = StringMarshalling.Utf8)]
    public static partial nint OpenRing(string name, nint size, uint flags, nint userBytes);

    [LibraryImport(Library, EntryPoint = "qb_rb_chunk_write")]
    public static partial nint WriteToRing(nint ring, ReadOnlySpan<byte> message, nint length);

    [LibraryImport(Library, EntryPoint = "qb_rb_close")]
    public static partial void CloseRing(nint ring);

    public static int GetClientPid(nint connection)
    {
        var statistics = stackalloc long[8];   // struct qb_ipcs_connection_stats, which begins with the pid
        _ = GetStatistics(connection, statistics, clear: 0);
        return *(int*)statistics;
    }

    [LibraryImport(Library, EntryPoint = "qb_ipcs_connection_stats_get")]
    private static partial int GetStatistics(nint connection, void* statistics, int clear);

    [StructLayout(LayoutKind.Sequential)]
    public struct ServiceCallbacks
    {
        public delegate* unmanaged<nint, uint, uint, int> Accept;
        public delegate* unmanaged<nint, void> Created;
        public delegate* unmanaged<nint, byte*, nuint, int> Request;
        public delegate* unmanaged<nint, int> Closed;
        public delegate* unmanaged<nint, void> Destroyed;
    }

    [StructLayout(LayoutKind.Sequential)]
    public struct PollCallbacks
    {
        /// <summary>Needed only by servers whose <see cref="ServiceCallbacks.Closed"/> asks to be called again.</summary>
        public nint AddJob;
        public delegate* unmanaged<int, int, int, nint, nint, int> Add;
        public delegate* unmanaged<int, int, int, nint, nint, int> Modify;
        public delegate* unmanaged<int, int> Remove;
    }
}
