using System.Runtime.InteropServices;

namespace Membership.Linux;

/// <summary>Keeps the pages of this process in memory, so that its timers do not depend on a disk.</summary>
public static partial class MemoryLock
{
    private const int Current = 1, Future = 2, OnFault = 4;

    /// <summary>
    /// Locks each page once it has been used. That needs <c>CAP_IPC_LOCK</c> or an unlimited <c>RLIMIT_MEMLOCK</c>, because the address
    /// space that the runtime reserves counts against the limit. Child processes do not inherit the lock.
    /// </summary>
    /// <returns>Null, or the reason for the failure.</returns>
    public static string? LockUsedPages()
    {
        // The runtime reads several MiB of the program only while it starts. They would stay resident for good.
        if (Environment.ProcessPath is { } program) ReadOnlyPages.Release(program);
        return LockAll(Current | Future | OnFault) == 0 ? null : Libc.Describe(Libc.Errno);
    }

    [LibraryImport("libc", EntryPoint = "mlockall", SetLastError = true)]
    private static partial int LockAll(int flags);
}
