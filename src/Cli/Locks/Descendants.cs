using System.Runtime.InteropServices;
using Membership.Keeper;
using Membership.Keeper.Processes;

namespace Membership.Cli.Locks;

/// <summary>Tracks and terminates all descendants of this process, including orphans and those in other sessions. The kernel reparents orphans to this process because it is a subreaper.</summary>
internal static unsafe partial class Descendants
{
    private const int Exited = 4;
    private const int LeaveIt = 0x01000000;
    private const int DoNotWait = 1;
    private const int SignalInfoBytes = 128;
    private const int SignalInfoProcessOffset = 16;

    private static readonly TimeSpan FirstPause = TimeSpan.FromMilliseconds(1);
    private static readonly TimeSpan LastPause = TimeSpan.FromMilliseconds(100);

    /// <summary>Makes this process a child subreaper, so that no descendant can escape from its process tree.</summary>
    /// <exception cref="IOException">The kernel is older than Linux 3.4.</exception>
    public static void Keep()
    {
        if (!Posix.TryBecomeSubreaper()) throw new IOException($"cannot track child processes, because the kernel refused to make this process a subreaper: {Posix.Describe(Posix.Errno)}");
    }

    /// <summary>Reaps the children that have exited. Returns false if the kernel reports that no children remain.</summary>
    /// <param name="except">A child that must not be reaped because the .NET runtime started it and reaps it itself, or 0 for none.</param>
    public static bool AreLeft(int except)
    {
        var info = stackalloc byte[SignalInfoBytes];
        while (true)
        {
            *(int*)(info + SignalInfoProcessOffset) = 0;
            if (WaitId(0, 0, info, Exited | LeaveIt | DoNotWait) != 0) return Posix.Errno != Posix.Echild;
            var ended = *(int*)(info + SignalInfoProcessOffset);
            if (ended == 0 || ended == except) return true;
            _ = Posix.Reap(ended);
        }
    }

    /// <summary>Terminates all descendants and returns when none remain.</summary>
    /// <param name="asks">Whether to send SIGTERM first.</param>
    /// <param name="isOver">Returns true once the remaining descendants must be killed with SIGKILL.</param>
    /// <param name="except">A child that must not be reaped, as in <see cref="AreLeft"/>.</param>
    public static void End(bool asks, Func<bool> isOver, int except = 0)
    {
        var pause = FirstPause;
        while (AreLeft(except))
        {
            if (isOver()) Signal(Posix.SignalKill);
            else if (asks) Signal(Posix.SignalTerminate);
            asks = false;
            Thread.Sleep(pause);
            pause = pause * 2 < LastPause ? pause * 2 : LastPause;
        }
    }

    /// <summary>Sends a signal to every descendant. Uses a pidfd and rechecks the process identity, so that a reused process id is never signalled.</summary>
    public static void Signal(int signal)
    {
        foreach (var process in Living())
        {
            var descriptor = Posix.OpenProcess(process.Id);
            if (descriptor < 0) continue;
            if (ProcessEntry.Of(process.Id)?.Key == process) Posix.Signal(descriptor, signal);
            _ = Posix.Close(descriptor);
        }
    }

    private static IEnumerable<ProcessKey> Living()
    {
        var children = ProcessEntry.All().Where(static entry => !entry.IsGone).ToLookup(static entry => entry.Parent, static entry => entry.Key);
        var open = new Stack<int>([Environment.ProcessId]);
        while (open.TryPop(out var parent))
        {
            foreach (var child in children[parent])
            {
                open.Push(child.Id);
                yield return child;
            }
        }
    }

    [LibraryImport("libc", EntryPoint = "waitid", SetLastError = true)]
    private static partial int WaitId(int kind, int id, byte* info, int options);
}
