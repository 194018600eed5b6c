using System.Collections.Concurrent;
using System.Diagnostics;

namespace Membership.Linux;

/// <summary>
/// Starts a child process on a dedicated thread. Starting a process blocks until its executable is loaded, which may take forever on a hung
/// disk.
/// </summary>
public sealed class BackgroundProcessStarter
{
    /// <summary>
    /// The executables whose start is still blocked. They are not started again, because each attempt would block one more thread.
    /// </summary>
    private static readonly ConcurrentDictionary<string, BackgroundProcessStarter> BlockedStarts = new(StringComparer.Ordinal);

    private readonly TaskCompletionSource<Process> _started = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Process _process;
    private readonly string _file;
    private int _isClaimed;   // set by whichever comes first: the finished start or the caller's cancellation

    private readonly Func<Process, bool> _start;

    private BackgroundProcessStarter(ProcessStartInfo program, Func<Process, bool> start) =>
        (_process, _file, _start) = (new Process { StartInfo = program }, program.FileName, start);

    /// <summary>
    /// Starts the process and returns it. Returns null if the start was cancelled, or if an earlier start of the same executable still
    /// hangs. A process that starts after cancellation is killed.
    /// </summary>
    /// <param name="program">The executable and its arguments.</param>
    /// <param name="startProcess">Starts the process. May block indefinitely.</param>
    /// <param name="cancellationToken">Abandons the start.</param>
    /// <exception cref="System.ComponentModel.Win32Exception">The executable was not found, or permission to run it was denied.</exception>
    public static async Task<Process?> StartProcessAsync(
        ProcessStartInfo program, Func<Process, bool> startProcess, CancellationToken cancellationToken)
    {
        if (BlockedStarts.ContainsKey(program.FileName)) return null;
        var start = new BackgroundProcessStarter(program, startProcess);
        new Thread(start.Run) { IsBackground = true, Name = "program start" }.Start();
        try
        {
            return await start._started.Task.WaitAsync(cancellationToken);
        }
        catch (OperationCanceledException)
        {
            BlockedStarts[program.FileName] = start;
            if (Interlocked.Exchange(ref start._isClaimed, 1) == 0) return null;
            BlockedStarts.TryRemove(program.FileName, out _);   // the start finished concurrently with the cancellation
            return await start._started.Task;
        }
    }

    /// <summary>Kills a process and its children. Does nothing if the process has already exited.</summary>
    public static void KillProcessTree(Process process)
    {
        try
        {
            process.Kill(entireProcessTree: true);
        }
        catch (InvalidOperationException)
        {
            // The process has just exited by itself.
        }
        catch (AggregateException)
        {
            // A descendant runs as another user. All others have been killed.
        }
    }

    private void Run()
    {
        var failure = Start();
        if (Interlocked.Exchange(ref _isClaimed, 1) == 0)
        {
            if (failure is null) _started.SetResult(_process);
            else _started.SetException(failure);
            return;
        }

        if (failure is null) KillProcessTree(_process);
        _process.Dispose();
        BlockedStarts.TryRemove(_file, out _);
    }

    private Exception? Start()
    {
        try
        {
            _start(_process);
            return null;
        }
        catch (Exception error)
        {
            return error;   // rethrown to the awaiting caller
        }
    }
}
