using System.Runtime.InteropServices;

namespace Membership.Linux;

/// <summary>
/// Error numbers, and the system calls for sockets, polling and scheduling that .NET does not offer, such as batched I/O, ancillary data
/// and high-resolution waits.
/// </summary>
/// <remarks>
/// The structures and constants are those of 64-bit Linux, and are identical on x86-64 and arm64. The calls do not allocate.
/// </remarks>
public static unsafe partial class Libc
{
    public const int AfInet = 2;
    public const int AfInet6 = 10;
    public const int SockStream = 1;
    public const int SockDgram = 2;
    public const int SockNonblockCloexec = 0x800 | 0x80000;

    public const int SolSocket = 1;
    public const int SoReuseAddr = 2;
    public const int SoError = 4;
    public const int SoSndBuf = 7;
    public const int SoRcvBuf = 8;
    public const int SoPriority = 12;
    public const int SoSndBufForce = 32;
    public const int SoRcvBufForce = 33;

    public const int SolIp = 0;
    public const int IpTos = 1;
    public const int IpMtuDiscover = 10;
    public const int IpRecvErr = 11;
    public const int SolIpv6 = 41;
    public const int Ipv6MtuDiscover = 23;
    public const int Ipv6RecvErr = 25;
    public const int Ipv6V6Only = 26;
    public const int Ipv6TrafficClass = 67;
    public const int PmtuDiscProbe = 3;

    public const int SoKeepAlive = 9;
    public const int SolTcp = 6;
    public const int TcpKeepIdle = 4;
    public const int TcpKeepInterval = 5;
    public const int TcpKeepCount = 6;
    private const int TcpInfo = 11;

    public const int SolUdp = 17;
    public const int UdpSegment = 103;
    public const int UdpGro = 104;

    public const int MsgTrunc = 0x20;
    public const int MsgDontWait = 0x40;
    public const int MsgErrQueue = 0x2000;
    public const int MsgNoSignal = 0x4000;

    public const int ClockThreadProcessorTime = 3;

    public const short PollIn = 0x1;
    public const short PollErr = 0x8;

    public const uint EpollIn = 0x1;
    public const uint EpollOut = 0x4;
    public const uint EpollRdHup = 0x2000;
    public const uint EpollOneShot = 1u << 30;
    public const int EpollAdd = 1;
    public const int EpollRemove = 2;
    public const int EpollChange = 3;
    public const int EpollCloseOnExec = 0x80000;

    public const int Eperm = 1;
    public const int Enoent = 2;
    public const int Eintr = 4;
    public const int Eio = 5;
    public const int Enxio = 6;
    public const int Echild = 10;
    public const int Eagain = 11;
    public const int Ewouldblock = Eagain;
    public const int Ebusy = 16;
    public const int Enospc = 28;
    public const int Eexist = 17;
    public const int Enodev = 19;
    public const int Emediumtype = 124;
    public const int Enotdir = 20;
    public const int Einval = 22;
    public const int Eloop = 40;
    public const int Emsgsize = 90;
    public const int Eaddrnotavail = 99;
    public const int Enetdown = 100;
    public const int Enetunreach = 101;
    public const int Enobufs = 105;
    public const int Econnrefused = 111;
    public const int Ehostdown = 112;
    public const int Ehostunreach = 113;
    public const int Einprogress = 115;

    /// <summary>The size in bytes of <c>sockaddr_in6</c>, the largest socket address used.</summary>
    public const int AddressBytes = 28;

    /// <summary>The size in bytes of the header that precedes the data of a control message.</summary>
    public const int ControlHeaderBytes = 16;

    private const int NetlinkFamily = 16;
    private const int RawSocket = 3;
    private const int PrSetTimerSlack = 29;
    private const int PrioProcess = 0;
    private const uint CallingThread = 0;
    private const int SchedOther = 0;
    private const int SchedResetOnFork = 0x40000000;

    /// <summary><c>struct iovec</c>: one buffer of a message.</summary>
    [StructLayout(LayoutKind.Sequential)]
    public struct IoVector
    {
        public void* Base;
        public nuint Length;
    }

    /// <summary><c>struct msghdr</c>: the address, buffers and ancillary data of a message.</summary>
    [StructLayout(LayoutKind.Sequential)]
    public struct MessageHeader
    {
        public void* Name;
        public uint NameLength;
        public IoVector* Vectors;
        public nuint VectorCount;
        public void* Control;
        public nuint ControlLength;
        public int Flags;
    }

    /// <summary><c>struct mmsghdr</c>: one message of a batch, with its transferred length.</summary>
    [StructLayout(LayoutKind.Sequential)]
    public struct BatchHeader
    {
        public MessageHeader Header;
        public uint Length;
    }

    /// <summary><c>struct cmsghdr</c>: the header of one item of ancillary data.</summary>
    [StructLayout(LayoutKind.Sequential)]
    public struct ControlHeader
    {
        public nuint Length;
        public int Level;
        public int Type;
    }

    /// <summary><c>struct pollfd</c>: a descriptor and the events to wait for.</summary>
    [StructLayout(LayoutKind.Sequential)]
    public struct PollEntry
    {
        public int Descriptor;
        public short Events;
        public short ReturnedEvents;
    }

    /// <summary><c>struct timespec</c>: a time or a duration.</summary>
    [StructLayout(LayoutKind.Sequential)]
    public struct TimeSpec
    {
        public long Seconds;
        public long Nanoseconds;
    }

    /// <summary>The errno of the last system call on the current thread.</summary>
    public static int Errno => Marshal.GetLastPInvokeError();

    /// <summary>Formats an errno as its description and number, for use in messages.</summary>
    public static string Describe(int errno) => $"{Message(errno)} (errno {errno})";

    /// <summary>Returns the description of an errno without its number.</summary>
    public static string Message(int errno) => Marshal.GetPInvokeErrorMessage(errno);

    /// <summary>Sets an integer socket option. On failure, returns false and leaves the cause in <see cref="Errno"/>.</summary>
    public static bool TrySetSocketOption(int descriptor, int level, int option, int value) =>
        SetOption(descriptor, level, option, &value, sizeof(int)) == 0;

    /// <summary>Reads an integer socket option. Returns 0 on failure.</summary>
    public static int GetSocketOption(int descriptor, int level, int option)
    {
        var value = 0;
        var length = (uint)sizeof(int);
        return GetOption(descriptor, level, option, &value, &length) == 0 ? value : 0;
    }

    /// <summary>Returns the time since a TCP connection last received an acknowledgement, or null if it is not established.</summary>
    public static TimeSpan? GetTimeSinceTcpAcknowledgement(int descriptor)
    {
        // The offsets of tcpi_state and tcpi_last_ack_recv in struct tcp_info, and the value of TCP_ESTABLISHED.
        const int State = 0, LastAcknowledgement = 56, Established = 1;
        const uint Bytes = LastAcknowledgement + sizeof(uint);
        var info = stackalloc uint[(int)Bytes / sizeof(uint)];
        var length = Bytes;
        return GetOption(descriptor, SolTcp, TcpInfo, info, &length) == 0 && length == Bytes && ((byte*)info)[State] == Established
            ? TimeSpan.FromMilliseconds((long)info[LastAcknowledgement / sizeof(uint)])
            : null;
    }

    /// <summary>
    /// Minimizes the calling thread's timer slack (50 us by default), so that its waits end within microseconds of their deadline.
    /// </summary>
    public static void UseExactTimers() => _ = Prctl(PrSetTimerSlack, 1, 0, 0, 0);

    /// <summary>
    /// Sets the nice value of the calling thread only (Linux keeps one per thread). On failure, returns false and leaves the cause in
    /// <see cref="Errno"/>.
    /// </summary>
    /// <remarks>
    /// Threads created by this thread start at nice 0. This matters because completing a task here may create a thread pool thread.
    /// </remarks>
    public static bool TrySetNice(int nice)
    {
        var priority = 0;   // the only valid priority for SCHED_OTHER
        return SetScheduler((int)CallingThread, SchedOther | SchedResetOnFork, &priority) == 0
            && SetPriority(PrioProcess, CallingThread, nice) == 0;
    }

    /// <summary>Returns the CPU time that the calling thread has used.</summary>
    public static TimeSpan ThreadProcessorTime()
    {
        TimeSpec used;
        _ = ClockGetTime(ClockThreadProcessorTime, &used);   // fails only for a clock that Linux does not have
        return TimeSpan.FromSeconds(used.Seconds) + TimeSpan.FromMicroseconds(used.Nanoseconds / 1e3);
    }

    /// <summary>Returns the nice value of the calling thread.</summary>
    public static int GetNice() => GetPriority(PrioProcess, CallingThread);

    /// <summary>Opens a netlink socket subscribed to the given multicast groups. Returns a negative value on failure.</summary>
    public static int OpenNetlink(int protocol, int groups)
    {
        var descriptor = Socket(NetlinkFamily, RawSocket | FileCalls.CloseOnExec, protocol);
        if (descriptor < 0) return descriptor;
        // sockaddr_nl: family and padding, port ID (0: assigned by the kernel), groups.
        var address = stackalloc int[3] { NetlinkFamily, 0, groups };
        if (Bind(descriptor, address, 3 * sizeof(int)) == 0) return descriptor;
        _ = Close(descriptor);
        return -1;
    }

    [LibraryImport("libc", EntryPoint = "socketpair", SetLastError = true)]
    public static partial int SocketPair(int domain, int type, int protocol, int* ends);

    [LibraryImport("libc", EntryPoint = "socket", SetLastError = true)]
    public static partial int Socket(int domain, int type, int protocol);

    [LibraryImport("libc", EntryPoint = "bind", SetLastError = true)]
    public static partial int Bind(int descriptor, void* address, uint length);

    [LibraryImport("libc", EntryPoint = "listen", SetLastError = true)]
    public static partial int Listen(int descriptor, int backlog);

    [LibraryImport("libc", EntryPoint = "accept4", SetLastError = true)]
    public static partial int Accept(int descriptor, void* address, uint* length, int flags);

    [LibraryImport("libc", EntryPoint = "connect", SetLastError = true)]
    public static partial int Connect(int descriptor, void* address, uint length);

    [LibraryImport("libc", EntryPoint = "close", SetLastError = true)]
    public static partial int Close(int descriptor);

    [LibraryImport("libc", EntryPoint = "sendmmsg", SetLastError = true)]
    public static partial int SendBatch(int descriptor, BatchHeader* messages, uint count, int flags);

    [LibraryImport("libc", EntryPoint = "recvmmsg", SetLastError = true)]
    public static partial int ReceiveBatch(int descriptor, BatchHeader* messages, uint count, int flags, TimeSpec* timeout);

    [LibraryImport("libc", EntryPoint = "recvmsg", SetLastError = true)]
    public static partial nint Receive(int descriptor, MessageHeader* message, int flags);

    [LibraryImport("libc", EntryPoint = "poll", SetLastError = true)]
    public static partial int Poll(PollEntry* entries, nuint count, int timeoutMilliseconds);

    [LibraryImport("libc", EntryPoint = "ppoll", SetLastError = true)]
    public static partial int Poll(PollEntry* entries, nuint count, TimeSpec* timeout, void* signals);

    [LibraryImport("libc", EntryPoint = "epoll_create1", SetLastError = true)]
    public static partial int EpollCreate(int flags);

    [LibraryImport("libc", EntryPoint = "epoll_ctl", SetLastError = true)]
    public static partial int EpollControl(int epoll, int operation, int descriptor, void* wanted);

    [LibraryImport("libc", EntryPoint = "epoll_wait", SetLastError = true)]
    public static partial int EpollWait(int epoll, void* events, int count, int milliseconds);

    [LibraryImport("libc", EntryPoint = "eventfd", SetLastError = true)]
    public static partial int OpenEventFd(uint initial, int flags);

    [LibraryImport("libc", EntryPoint = "read", SetLastError = true)]
    public static partial nint Read(int descriptor, void* buffer, nuint length);

    [LibraryImport("libc", EntryPoint = "write", SetLastError = true)]
    public static partial nint Write(int descriptor, void* buffer, nuint length);

    [LibraryImport("libc", EntryPoint = "setsockopt", SetLastError = true)]
    private static partial int SetOption(int descriptor, int level, int option, void* value, uint length);

    [LibraryImport("libc", EntryPoint = "getsockopt", SetLastError = true)]
    private static partial int GetOption(int descriptor, int level, int option, void* value, uint* length);

    [LibraryImport("libc", EntryPoint = "sched_setscheduler", SetLastError = true)]
    private static partial int SetScheduler(int thread, int policy, int* priority);

    [LibraryImport("libc", EntryPoint = "setpriority", SetLastError = true)]
    private static partial int SetPriority(int which, uint who, int nice);

    [LibraryImport("libc", EntryPoint = "getpriority")]
    private static partial int GetPriority(int which, uint who);

    [LibraryImport("libc", EntryPoint = "clock_gettime", SetLastError = true)]
    public static partial int ClockGetTime(int clock, TimeSpec* time);

    [LibraryImport("libc", EntryPoint = "prctl", SetLastError = true)]
    internal static partial int Prctl(int option, nuint second, nuint third, nuint fourth, nuint fifth);
}
