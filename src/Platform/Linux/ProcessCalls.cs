using System.Runtime.InteropServices;

namespace Membership.Linux;

/// <summary>System calls that spawn, signal and reap processes, with more control than System.Diagnostics.Process gives.</summary>
/// <remarks>Struct layouts and constants are for 64-bit Linux. They are identical on x86-64 and arm64.</remarks>
public static unsafe partial class ProcessCalls
{
    public const int SignalHangUp = 1;
    public const int SignalInterrupt = 2;
    public const int SignalKill = 9;
    public const int SignalUser1 = 10;
    public const int SignalTerminate = 15;
    public const int SignalContinue = 18;
    public const int SignalStop = 19;

    /// <summary>Flags for <see cref="SetSpawnFlags"/> that reset signal handlers and the signal mask, and start a new session.</summary>
    public const short SpawnResetSignalsAndSession = 0x4 | 0x8 | 0x80;

    /// <summary>
    /// A buffer size large enough for <c>posix_spawnattr_t</c>, <c>posix_spawn_file_actions_t</c> or <c>sigset_t</c> in any C library.
    /// </summary>
    public const int OpaqueStructBytes = 1024;

    private const int PrSetChildSubreaper = 36;
    private const int AnyChild = 0;
    private const int WaitExited = 4;
    private const int WaitNoReap = 0x01000000;
    private const int SignalInfoBytes = 128;
    private const int SignalInfoProcessOffset = 16;
    private const nint PidfdSendSignal = 424;
    private const nint PidfdOpen = 434;

    /// <summary>Makes this process a child subreaper, so that orphaned descendants are reparented to it instead of to PID 1.</summary>
    public static bool TryBecomeSubreaper() => Libc.Prctl(PrSetChildSubreaper, 1, 0, 0, 0) == 0;

    /// <summary>Waits until a child exits and returns its PID without reaping it. Returns 0 if there are no children.</summary>
    public static int WaitForAnyChild()
    {
        var info = stackalloc byte[SignalInfoBytes];
        while (WaitId(AnyChild, 0, info, WaitExited | WaitNoReap) != 0)
        {
            if (Libc.Errno != Libc.Eintr) return 0;
        }

        return *(int*)(info + SignalInfoProcessOffset);
    }

    /// <summary>Reaps a child that has exited and returns its <c>waitpid</c> status.</summary>
    public static int Reap(int process)
    {
        int status;
        while (WaitPid(process, &status, 0) < 0)
        {
            if (Libc.Errno != Libc.Eintr) return 0;
        }

        return status;
    }

    /// <summary>Opens a pidfd, which refers to the same process even if its PID is reused. Returns a negative value on failure.</summary>
    public static int OpenPidfd(int process) => (int)SystemCall(PidfdOpen, process, 0, 0, 0);

    /// <summary>Sends a signal through a pidfd from <see cref="OpenPidfd"/>.</summary>
    public static void SignalViaPidfd(int processDescriptor, int signal) =>
        _ = SystemCall(PidfdSendSignal, processDescriptor, signal, 0, 0);

    [LibraryImport("libc", EntryPoint = "kill", SetLastError = true)]
    public static partial int Kill(int process, int signal);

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

    /// <summary>Makes this process the leader of a new session, without a controlling terminal.</summary>
    [LibraryImport("libc", EntryPoint = "setsid")]
    public static partial int StartSession();

    /// <summary>Returns the effective user ID of this process.</summary>
    [LibraryImport("libc", EntryPoint = "geteuid")]
    public static partial uint GetEffectiveUserId();

    [LibraryImport("libc", EntryPoint = "waitid", SetLastError = true)]
    public static partial int WaitId(int kind, int id, byte* info, int options);

    [LibraryImport("libc", EntryPoint = "waitpid", SetLastError = true)]
    private static partial int WaitPid(int process, int* status, int options);

    [LibraryImport("libc", EntryPoint = "syscall", SetLastError = true)]
    private static partial nint SystemCall(nint number, nint first, nint second, nint third, nint fourth);
}
