using System.Collections.Concurrent;
using System.Diagnostics;

namespace Membership.Cli.Demo;

/// <summary>Starts child processes from a dedicated thread that lives as long as this object.</summary>
/// <remarks>
/// Each child asks the kernel for SIGKILL when its parent dies (<c>setpriv --pdeathsig</c>), so even a killed demo leaves no daemons
/// behind. The signal is tied to the parent <em>thread</em>, so children must not be started from a thread pool thread, which can exit at
/// any time. <c>setsid</c> keeps the terminal's Ctrl-C from reaching the children, so the demo can shut them down in order.
/// </remarks>
internal sealed class ChildProcessLauncher : IDisposable
{
    // setpriv and setsid are part of util-linux. If one is missing, the child runs without that protection. Each exec keeps the process id.
    private const string Script =
        "log=$1; shift; " +
        "command -v setpriv >/dev/null && set -- setpriv --pdeathsig KILL \"$@\"; " +
        "command -v setsid >/dev/null && set -- setsid \"$@\"; " +
        "exec \"$@\" </dev/null >>\"$log\" 2>&1";

    private readonly BlockingCollection<Action> _requests = [];
    private readonly Thread _thread;

    /// <summary>Starts the launcher thread.</summary>
    public ChildProcessLauncher()
    {
        _thread = new Thread(Run) { IsBackground = true, Name = "child starter" };
        _thread.Start();
    }

    /// <summary>Starts a program with its output appended to a log file.</summary>
    public async Task<Process> StartAsync(string program, IReadOnlyList<string> arguments, string log)
    {
        var started = new TaskCompletionSource<Process>(TaskCreationOptions.RunContinuationsAsynchronously);
        var start = new ProcessStartInfo("/bin/sh") { UseShellExecute = false };
        foreach (var argument in (IEnumerable<string>)["-c", Script, "sh", log, program, .. arguments]) start.ArgumentList.Add(argument);
        _requests.Add(() =>
        {
            try
            {
                started.SetResult(Process.Start(start) ?? throw new InvalidOperationException("the process was not started"));
            }
            catch (Exception error)
            {
                started.SetException(error);
            }
        });
        return await started.Task;
    }

    /// <summary>Stops the launcher thread, which makes the kernel kill any children that are still running.</summary>
    public void Dispose()
    {
        _requests.CompleteAdding();
        _thread.Join();
        _requests.Dispose();
    }

    private void Run()
    {
        foreach (var request in _requests.GetConsumingEnumerable()) request();
    }
}
