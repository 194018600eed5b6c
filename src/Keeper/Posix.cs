using System.Runtime.InteropServices;

namespace Membership.Keeper;

/// <summary>Wrappers for the system calls that the keeper needs and .NET does not expose.</summary>
/// <remarks>Struct layouts and constants are for 64-bit Linux. They are identical on x86-64 and arm64.</remarks>
internal static unsafe partial class Posix
{
    public const int SignalKill = 9;
    public const int SignalTerminate = 15;
    public const int SignalContinue = 18;
    public const int SignalStop = 19;

    public const int ReadOnly = 0;
    public const int ReadWrite = 2;
    public const int Nonblocking = 0x800;
    public const int CloseOnExec = 0x80000;
    public const uint OwnerFile = 0x180;   // 0600

    public const short PollIn = 0x1;

    public const int Enoent = 2;
    public const int Eintr = 4;
    public const int Enxio = 6;
    public const int Echild = 10;
    public const int Ebusy = 16;
    public const int Eexist = 17;
    public const int Enodev = 19;
    public const int Eaddrnotavail = 99;

    /// <summary>Flags for <see cref="SetSpawnFlags"/> that reset signal handlers and the signal mask, and start a new session.</summary>
    public const short SpawnResetSignalsAndSession = 0x4 | 0x8 | 0x80;

    /// <summary>A buffer size large enough for <c>posix_spawnattr_t</c>, <c>posix_spawn_file_actions_t</c> or <c>sigset_t</c> in any C library.</summary>
    public const int OpaqueBytes = 1024;

    private const int PrSetChildSubreaper = 36;
    private const int SetDescriptorFlags = 2;
    private const int SetPipeSize = 1031;
    private const int CloseOnExecFlag = 1;
    private const int AnyChild = 0;
    private const int Exited = 4;
    private const int WaitNoReap = 0x01000000;
    private const int SignalInfoBytes = 128;
    private const int SignalInfoProcessOffset = 16;
    private const int NetlinkFamily = 16;
    private const int RawSocket = 3;
    private const int CurrentDirectory = -100;
    private const int StatusBytes = 256;
    private const int StatusOwnerOffset = 20;
    private const int StatusModeOffset = 28;
    private const int StatusInodeOffset = 32;
    private const int StatusMajorOffset = 136;   // stx_dev_major; stx_dev_minor follows it.
    private const uint StatxInodeMask = 0x100;
    private const uint StatxTypeModeOwnerMask = 0x1 | 0x2 | 0x8;
    private const int FileTypeBits = 0xF000;
    private const int RegularFile = 0x8000;
    private const int AtEmptyPath = 0x1000;   // AT_EMPTY_PATH: statx(2) examines the descriptor itself.
    private const nint PidfdSendSignal = 424;
    private const nint PidfdOpen = 434;

    [StructLayout(LayoutKind.Sequential)]
    public struct PollEntry
    {
        public int Descriptor;
        public short Events;
        public short ReturnedEvents;
    }

    /// <summary>The errno of the last native call on this thread.</summary>
    public static int Errno => Marshal.GetLastPInvokeError();

    /// <summary>Formats an errno as its description and number, for use in messages.</summary>
    public static string Describe(int errno) => $"{Marshal.GetPInvokeErrorMessage(errno)} (errno {errno})";

    /// <summary>Makes this process a child subreaper, so that orphaned descendants are reparented to it instead of to PID 1.</summary>
    public static bool TryBecomeSubreaper() => Prctl(PrSetChildSubreaper, 1, 0, 0, 0) == 0;

    /// <summary>Marks a file descriptor close-on-exec, so that child processes do not inherit it.</summary>
    public static void SetCloseOnExec(int descriptor) => _ = Fcntl(descriptor, SetDescriptorFlags, CloseOnExecFlag);

    /// <summary>Waits until a child exits and returns its PID without reaping it. Returns 0 if there are no children.</summary>
    public static int WaitForAnyChild()
    {
        var info = stackalloc byte[SignalInfoBytes];
        while (WaitId(AnyChild, 0, info, Exited | WaitNoReap) != 0)
        {
            if (Errno != Eintr) return 0;
        }

        return *(int*)(info + SignalInfoProcessOffset);
    }

    /// <summary>Reaps a child that has exited and returns its <c>waitpid</c> status.</summary>
    public static int Reap(int process)
    {
        int status;
        while (WaitPid(process, &status, 0) < 0)
        {
            if (Errno != Eintr) return 0;
        }

        return status;
    }

    /// <summary>Opens a pidfd, which refers to the same process even if its PID is reused. Returns a negative value on failure.</summary>
    public static int OpenProcess(int process) => (int)SystemCall(PidfdOpen, process, 0, 0, 0);

    /// <summary>Sends a signal through a pidfd from <see cref="OpenProcess"/>.</summary>
    public static void Signal(int processDescriptor, int signal) => _ = SystemCall(PidfdSendSignal, processDescriptor, signal, 0, 0);

    /// <summary>Opens a netlink socket subscribed to the given multicast groups. Returns a negative value on failure.</summary>
    public static int OpenNetlink(int protocol, int groups)
    {
        var descriptor = Socket(NetlinkFamily, RawSocket | CloseOnExec, protocol);
        if (descriptor < 0) return descriptor;
        var address = stackalloc int[3] { NetlinkFamily, 0, groups };   // sockaddr_nl: family and padding, port ID (0: assigned by the kernel), groups.
        if (Bind(descriptor, address, 3 * sizeof(int)) == 0) return descriptor;
        _ = Close(descriptor);
        return -1;
    }

    /// <summary>Returns a directory's device and inode numbers as a string. It is unique on this host, across mount namespaces, while the directory exists.</summary>
    /// <exception cref="IOException">The directory does not exist.</exception>
    public static string GetDirectoryId(string directory)
    {
        var buffer = stackalloc byte[StatusBytes];
        if (Statx(CurrentDirectory, directory, 0, StatxInodeMask, buffer) != 0) throw new IOException($"{directory}: {Describe(Errno)}");
        return $"{*(uint*)(buffer + StatusMajorOffset):x}_{*(uint*)(buffer + StatusMajorOffset + sizeof(uint)):x}_{*(ulong*)(buffer + StatusInodeOffset):x}";
    }

    /// <summary>Returns the owner and permissions of an open file, or null if it is not a regular file.</summary>
    public static (uint Owner, UnixFileMode Mode)? GetOwnerAndMode(int descriptor)
    {
        var buffer = stackalloc byte[StatusBytes];
        if (Statx(descriptor, "", AtEmptyPath, StatxTypeModeOwnerMask, buffer) != 0) return null;
        var mode = *(ushort*)(buffer + StatusModeOffset);
        return (mode & FileTypeBits) == RegularFile ? (*(uint*)(buffer + StatusOwnerOffset), (UnixFileMode)(mode & ~FileTypeBits)) : null;
    }

    /// <summary>Creates a close-on-exec pipe. Returns false on failure.</summary>
    public static bool TryMakePipe(out int reading, out int writing)
    {
        var ends = stackalloc int[2];
        var isMade = Pipe(ends, CloseOnExec) == 0;
        (reading, writing) = (ends[0], ends[1]);
        return isMade;
    }

    /// <summary>Sets a pipe's capacity in bytes. The capacity stays unchanged if the kernel refuses.</summary>
    public static void SetPipeCapacity(int pipe, int bytes) => _ = Fcntl(pipe, SetPipeSize, bytes);

    [LibraryImport("libc", EntryPoint = "kill", SetLastError = true)]
    public static partial int Kill(int process, int signal);

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int Open(string path, int flags, uint mode);

    [LibraryImport("libc", EntryPoint = "close", SetLastError = true)]
    public static partial int Close(int descriptor);

    [LibraryImport("libc", EntryPoint = "read", SetLastError = true)]
    public static partial nint Read(int descriptor, byte* buffer, nuint length);

    [LibraryImport("libc", EntryPoint = "write", SetLastError = true)]
    public static partial nint Write(int descriptor, void* buffer, nuint length);

    [LibraryImport("libc", EntryPoint = "eventfd", SetLastError = true)]
    public static partial int OpenEventFd(uint count, int flags);

    [LibraryImport("libc", EntryPoint = "poll", SetLastError = true)]
    public static partial int Poll(PollEntry* entries, nuint count, int timeoutMilliseconds);

    [LibraryImport("libc", EntryPoint = "mkfifo", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int MakeFifo(string path, uint mode);

    [LibraryImport("libc", EntryPoint = "posix_spawn", StringMarshalling = StringMarshalling.Utf8)]
    public static partial int Spawn(int* process, string path, byte* fileActions, byte* attributes, byte** arguments, byte** environment);

    [LibraryImport("libc", EntryPoint = "posix_spawnattr_init")]
    public static partial int InitializeAttributes(byte* attributes);

    [LibraryImport("libc", EntryPoint = "posix_spawnattr_destroy")]
    public static partial int DestroyAttributes(byte* attributes);

    [LibraryImport("libc", EntryPoint = "posix_spawnattr_setflags")]
    public static partial int SetSpawnFlags(byte* attributes, short flags);

    [LibraryImport("libc", EntryPoint = "posix_spawnattr_setsigdefault")]
    public static partial int SetDefaultSignals(byte* attributes, byte* signals);

    [LibraryImport("libc", EntryPoint = "posix_spawnattr_setsigmask")]
    public static partial int SetBlockedSignals(byte* attributes, byte* signals);

    [LibraryImport("libc", EntryPoint = "sigfillset")]
    public static partial int FillSignalSet(byte* signals);

    [LibraryImport("libc", EntryPoint = "sigemptyset")]
    public static partial int ClearSignalSet(byte* signals);

    [LibraryImport("libc", EntryPoint = "posix_spawn_file_actions_init")]
    public static partial int InitializeFileActions(byte* actions);

    [LibraryImport("libc", EntryPoint = "posix_spawn_file_actions_destroy")]
    public static partial int DestroyFileActions(byte* actions);

    [LibraryImport("libc", EntryPoint = "posix_spawn_file_actions_addopen", StringMarshalling = StringMarshalling.Utf8)]
    public static partial int AddOpen(byte* actions, int descriptor, string path, int flags, uint mode);

    [LibraryImport("libc", EntryPoint = "posix_spawn_file_actions_adddup2")]
    public static partial int AddDuplicate(byte* actions, int descriptor, int target);

    [LibraryImport("libc", EntryPoint = "posix_spawn_file_actions_addchdir_np", StringMarshalling = StringMarshalling.Utf8)]
    public static partial int AddChangeDirectory(byte* actions, string path);

    /// <summary>Returns the effective user ID of this process.</summary>
    [LibraryImport("libc", EntryPoint = "geteuid")]
    public static partial uint GetEffectiveUserId();

    [LibraryImport("libc", EntryPoint = "pipe2", SetLastError = true)]
    private static partial int Pipe(int* ends, int flags);

    [LibraryImport("libc", EntryPoint = "socket", SetLastError = true)]
    private static partial int Socket(int domain, int type, int protocol);

    [LibraryImport("libc", EntryPoint = "bind", SetLastError = true)]
    private static partial int Bind(int descriptor, void* address, uint length);

    [LibraryImport("libc", EntryPoint = "statx", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Statx(int directory, string path, int flags, uint mask, void* buffer);

    [LibraryImport("libc", EntryPoint = "prctl", SetLastError = true)]
    private static partial int Prctl(int option, nuint second, nuint third, nuint fourth, nuint fifth);

    [LibraryImport("libc", EntryPoint = "fcntl", SetLastError = true)]
    private static partial int Fcntl(int descriptor, int command, nint value);

    [LibraryImport("libc", EntryPoint = "waitid", SetLastError = true)]
    private static partial int WaitId(int kind, int id, byte* info, int options);

    [LibraryImport("libc", EntryPoint = "waitpid", SetLastError = true)]
    private static partial int WaitPid(int process, int* status, int options);

    [LibraryImport("libc", EntryPoint = "syscall", SetLastError = true)]
    private static partial nint SystemCall(nint number, nint first, nint second, nint third, nint fourth);
}
