using System.ComponentModel;
using System.Runtime.InteropServices;

namespace Membership.Bench.Addresses;

/// <summary>Sets the scheduling priority of threads.</summary>
internal static partial class SchedulingPriority
{
    /// <summary>Raises the scheduling priority of the calling thread.</summary>
    public static void RaiseForCurrentThread()
    {
        const int Process = 0, ThisThread = 0, Nice = -15;
        if (setpriority(Process, ThisThread, Nice) != 0)
            throw new Win32Exception(Marshal.GetLastPInvokeError(), "cannot raise the priority of a thread");
    }

    [LibraryImport("libc", SetLastError = true)]
    private static partial int setpriority(int which, int who, int priority);
}
