using Membership.Linux;

namespace Membership.Cli.Locks;

/// <summary>
/// Tracks and terminates all descendants of this process, including orphans and those in other sessions. The kernel reparents orphans to
/// this process because it is a subreaper.
/// </summary>
internal static unsafe class DescendantProcesses
{
    private const int WaitExited = 4;
    private const int WaitNoReap = 0x01000000;
    private const int WaitNoHang = 1;
    private const int SignalInfoBytes = 128;
    private const int SignalInfoProcessOffset = 16;

    private static readonly TimeSpan InitialPollInterval = TimeSpan.FromMilliseconds(1);
    private static readonly TimeSpan MaxPollInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>Makes this process a child subreaper, so that no descendant can escape from its process tree.</summary>
    /// <exception cref="IOException">The kernel is older than Linux 3.4.</exception>
    public static void BecomeSubreaper()
    {
        if (!ProcessCalls.TryBecomeSubreaper())
            throw new IOException(
                $"cannot track child processes, because the kernel refused to make this process a subreaper: {Libc.Describe(Libc.Errno)}");
    }

    /// <summary>Reaps the children that have exited. Returns false if the kernel reports that no children remain.</summary>
    /// <param name="except">A child that must not be reaped because the .NET runtime started it and reaps it itself, or 0 for none.</param>
    public static bool ReapAndCheckRemaining(int except)
    {
        var info = stackalloc byte[SignalInfoBytes];
        while (true)
        {
            *(int*)(info + SignalInfoProcessOffset) = 0;
            if (ProcessCalls.WaitId(0, 0, info, WaitExited | WaitNoReap | WaitNoHang) != 0) return Libc.Errno != Libc.Echild;
            var exitedId = *(int*)(info + SignalInfoProcessOffset);
            if (exitedId == 0 || exitedId == except) return true;
            _ = ProcessCalls.Reap(exitedId);
        }
    }

    /// <summary>Terminates all descendants and returns when none remain.</summary>
    /// <param name="sendSigterm">Whether to send SIGTERM first.</param>
    /// <param name="shouldKill">Returns true once the remaining descendants must be killed with SIGKILL.</param>
    /// <param name="except">A child that must not be reaped, as in <see cref="ReapAndCheckRemaining"/>.</param>
    public static void TerminateAll(bool sendSigterm, Func<bool> shouldKill, int except = 0)
    {
        var pause = InitialPollInterval;
        while (ReapAndCheckRemaining(except))
        {
            if (shouldKill()) SignalAll(ProcessCalls.SignalKill);
            else if (sendSigterm) SignalAll(ProcessCalls.SignalTerminate);
            sendSigterm = false;
            Thread.Sleep(pause);
            pause = pause * 2 < MaxPollInterval ? pause * 2 : MaxPollInterval;
        }
    }

    /// <summary>
    /// Sends a signal to every descendant. Uses a pidfd and rechecks the process identity, so that a reused process id is never signalled.
    /// </summary>
    public static void SignalAll(int signal)
    {
        foreach (var process in EnumerateRunning())
        {
            var descriptor = ProcessCalls.OpenPidfd(process.Id);
            if (descriptor < 0) continue;
            if (ProcessEntry.Read(process.Id)?.Key == process) ProcessCalls.SignalViaPidfd(descriptor, signal);
            _ = Libc.Close(descriptor);
        }
    }

    private static IEnumerable<ProcessKey> EnumerateRunning()
    {
        var children = ProcessEntry.EnumerateAll()
            .Where(static entry => !entry.IsZombie)
            .ToLookup(static entry => entry.Parent, static entry => entry.Key);
        var pending = new Stack<int>([Environment.ProcessId]);
        while (pending.TryPop(out var parent))
        {
            foreach (var child in children[parent])
            {
                pending.Push(child.Id);
                yield return child;
            }
        }
    }
}
