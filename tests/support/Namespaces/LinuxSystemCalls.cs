using System.ComponentModel;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Membership.Namespaces;

/// <summary>Linux system calls that .NET does not expose.</summary>
public static partial class LinuxSystemCalls
{
    public const int SignalKill = 9;
    public const int SignalTerminate = 15;
    public const int SignalContinue = 18;
    public const int SignalStop = 19;

    private const int CloneNewNet = 0x40000000;

    /// <summary>Sends a signal to a process. Returns false if the process no longer exists.</summary>
    public static bool Signal(int pid, int signal)
    {
        const int NoSuchProcess = 3;
        if (kill(pid, signal) == 0) return true;
        var error = Marshal.GetLastPInvokeError();
        return error == NoSuchProcess ? false : throw new Win32Exception(error, $"cannot signal process {pid}");
    }

    /// <summary>Moves the calling thread into a network namespace.</summary>
    public static void EnterNetworkNamespace(SafeFileHandle network)
    {
        if (setns(network, CloneNewNet) != 0) throw new Win32Exception(Marshal.GetLastPInvokeError(), "cannot enter the network namespace");
    }

    /// <summary>Returns the effective user id of this process.</summary>
    public static uint EffectiveUser() => geteuid();

    [LibraryImport("libc", SetLastError = true)]
    private static partial int kill(int pid, int signal);

    [LibraryImport("libc", SetLastError = true)]
    private static partial int setns(SafeFileHandle handle, int kind);

    [LibraryImport("libc")]
    private static partial uint geteuid();
}
