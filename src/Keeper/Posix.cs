using System.Runtime.InteropServices;

namespace Membership.Keeper;

/// <summary>The system calls the keeper needs that the base library does not offer.</summary>
/// <remarks>Structures and numbers are those of 64-bit Linux (x86-64 and arm64 agree on all of them).</remarks>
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

    /// <summary>Flags of <see cref="SetSpawnFlags"/>: signals as a new program expects them, a session of its own.</summary>
    public const short SpawnFresh = 0x4 | 0x8 | 0x80;

    /// <summary>More than <c>posix_spawnattr_t</c>, <c>posix_spawn_file_actions_t</c> or <c>sigset_t</c> of any C library takes.</summary>
    public const int OpaqueBytes = 1024;

    private const int PrSetChildSubreaper = 36;
    private const int SetDescriptorFlags = 2;
    private const int SetPipeSize = 1031;
    private const int CloseOnExecFlag = 1;
    private const int AnyChild = 0;
    private const int Exited = 4;
    private const int LeaveIt = 0x01000000;
    private const int SignalInfoBytes = 128;
    private const int SignalInfoProcessOffset = 16;
    private const int NetlinkFamily = 16;
    private const int RawSocket = 3;
    private const int CurrentFolder = -100;
    private const int StatusBytes = 256;
    private const int StatusOwnerOffset = 20;
    private const int StatusModeOffset = 28;
    private const int StatusInodeOffset = 32;
    private const int StatusMajorOffset = 136;   // of the device; the minor one follows
    private const uint InodeAsked = 0x100;
    private const uint KindModeAndOwnerAsked = 0x1 | 0x2 | 0x8;
    private const int KindBits = 0xF000;
    private const int OrdinaryFile = 0x8000;
    private const int OfDescriptor = 0x1000;   // the empty path of statx(2)
    private const nint PidfdSendSignal = 424;
    private const nint PidfdOpen = 434;

    [StructLayout(LayoutKind.Sequential)]
    public struct PollEntry
    {
        public int Descriptor;
        public short Events;
        public short Returned;
    }

    /// <summary>The errno of the last call of this thread.</summary>
    public static int Errno => Marshal.GetLastPInvokeError();

    /// <summary>Name and number of an errno, for messages.</summary>
    public static string Describe(int errno) => $"{Marshal.GetPInvokeErrorMessage(errno)} (errno {errno})";

    /// <summary>What a descendant leaves behind when it ends comes to this process, not to the first one of the machine.</summary>
    public static bool TryBecomeSubreaper() => Prctl(PrSetChildSubreaper, 1, 0, 0, 0) == 0;

    /// <summary>No program started from here gets this descriptor.</summary>
    public static void KeepFromChildren(int descriptor) => _ = Control(descriptor, SetDescriptorFlags, CloseOnExecFlag);

    /// <summary>Waits until a child has ended and leaves it as it is; 0 when there is no child.</summary>
    public static int WaitForAnyChild()
    {
        var info = stackalloc byte[SignalInfoBytes];
        while (WaitId(AnyChild, 0, info, Exited | LeaveIt) != 0)
        {
            if (Errno != Eintr) return 0;
        }

        return *(int*)(info + SignalInfoProcessOffset);
    }

    /// <summary>Removes a child that has ended; its status as of <c>waitpid</c>.</summary>
    public static int Reap(int process)
    {
        int status;
        while (WaitPid(process, &status, 0) < 0)
        {
            if (Errno != Eintr) return 0;
        }

        return status;
    }

    /// <summary>A descriptor that stands for one process, whoever gets its number later; negative when there is none.</summary>
    public static int OpenProcess(int process) => (int)SystemCall(PidfdOpen, process, 0, 0, 0);

    /// <summary>Sends a signal to the process of <see cref="OpenProcess"/>.</summary>
    public static void Signal(int processDescriptor, int signal) => _ = SystemCall(PidfdSendSignal, processDescriptor, signal, 0, 0);

    /// <summary>A netlink socket that hears some groups; negative when there is none.</summary>
    public static int OpenNetlink(int protocol, int groups)
    {
        var descriptor = Socket(NetlinkFamily, RawSocket | CloseOnExec, protocol);
        if (descriptor < 0) return descriptor;
        var address = stackalloc int[3] { NetlinkFamily, 0, groups };   // family (and padding), number chosen by the kernel, groups
        if (Bind(descriptor, address, 3 * sizeof(int)) == 0) return descriptor;
        _ = Close(descriptor);
        return -1;
    }

    /// <summary>Tells a folder from all others of this machine, in whatever mount namespace they lie, until it is removed.</summary>
    /// <exception cref="IOException">There is none.</exception>
    public static string Identity(string folder)
    {
        var found = stackalloc byte[StatusBytes];
        if (Status(CurrentFolder, folder, 0, InodeAsked, found) != 0) throw new IOException($"{folder}: {Describe(Errno)}");
        return $"{*(uint*)(found + StatusMajorOffset):x}_{*(uint*)(found + StatusMajorOffset + sizeof(uint)):x}_{*(ulong*)(found + StatusInodeOffset):x}";
    }

    /// <summary>Whom an open file belongs to and who else may use it; null: it is no ordinary file.</summary>
    public static (uint Owner, UnixFileMode Mode)? OwnerAndMode(int descriptor)
    {
        var found = stackalloc byte[StatusBytes];
        if (Status(descriptor, "", OfDescriptor, KindModeAndOwnerAsked, found) != 0) return null;
        var mode = *(ushort*)(found + StatusModeOffset);
        return (mode & KindBits) == OrdinaryFile ? (*(uint*)(found + StatusOwnerOffset), (UnixFileMode)(mode & ~KindBits)) : null;
    }

    /// <summary>A pipe that no other program gets by itself; false: there can be none now.</summary>
    public static bool TryMakePipe(out int reading, out int writing)
    {
        var ends = stackalloc int[2];
        var isMade = Pipe(ends, CloseOnExec) == 0;
        (reading, writing) = (ends[0], ends[1]);
        return isMade;
    }

    /// <summary>A pipe takes so many bytes before its writer has to wait, or as many as before where that is not allowed.</summary>
    public static void Widen(int pipe, int bytes) => _ = Control(pipe, SetPipeSize, bytes);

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
    public static partial int OpenEvent(uint count, int flags);

    [LibraryImport("libc", EntryPoint = "poll", SetLastError = true)]
    public static partial int Poll(PollEntry* entries, nuint count, int timeoutMilliseconds);

    [LibraryImport("libc", EntryPoint = "mkfifo", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int MakePipe(string path, uint mode);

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
    public static partial int AllSignals(byte* signals);

    [LibraryImport("libc", EntryPoint = "sigemptyset")]
    public static partial int NoSignals(byte* signals);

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

    /// <summary>The user that this program runs as.</summary>
    [LibraryImport("libc", EntryPoint = "geteuid")]
    public static partial uint User();

    [LibraryImport("libc", EntryPoint = "pipe2", SetLastError = true)]
    private static partial int Pipe(int* ends, int flags);

    [LibraryImport("libc", EntryPoint = "socket", SetLastError = true)]
    private static partial int Socket(int domain, int type, int protocol);

    [LibraryImport("libc", EntryPoint = "bind", SetLastError = true)]
    private static partial int Bind(int descriptor, void* address, uint length);

    [LibraryImport("libc", EntryPoint = "statx", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Status(int folder, string path, int flags, uint asked, void* found);

    [LibraryImport("libc", EntryPoint = "prctl", SetLastError = true)]
    private static partial int Prctl(int option, nuint second, nuint third, nuint fourth, nuint fifth);

    [LibraryImport("libc", EntryPoint = "fcntl", SetLastError = true)]
    private static partial int Control(int descriptor, int command, nint value);

    [LibraryImport("libc", EntryPoint = "waitid", SetLastError = true)]
    private static partial int WaitId(int kind, int id, byte* info, int options);

    [LibraryImport("libc", EntryPoint = "waitpid", SetLastError = true)]
    private static partial int WaitPid(int process, int* status, int options);

    [LibraryImport("libc", EntryPoint = "syscall", SetLastError = true)]
    private static partial nint SystemCall(nint number, nint first, nint second, nint third, nint fourth);
}
