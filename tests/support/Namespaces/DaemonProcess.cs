using System.Diagnostics;

namespace Membership.Namespaces;

/// <summary>A <c>membershipd</c> process started by a test, with its process id, log and exit code.</summary>
public sealed class DaemonProcess : IDisposable
{
    /// <summary>How long to wait for the end of the log. A keeper that the daemon started keeps the pipe open.</summary>
    private static readonly TimeSpan LogDrainTimeout = TimeSpan.FromMilliseconds(200);

    private readonly Process _process;
    private readonly List<(TimeSpan At, string Text)> _lines = [];
    private readonly long _started = Stopwatch.GetTimestamp();
    private readonly TaskCompletionSource _logEnded = new();
    private readonly UnexpectedErrorCollector _errors;
    private readonly bool _ownsErrors;
    private bool _paused;
    private bool _isDisposed;

    private DaemonProcess(Process process, UnexpectedErrorCollector? errors) =>
        (_process, _errors, _ownsErrors) = (process, errors ?? new(), errors is null);

    /// <summary>
    /// Starts the daemon in the given network namespace, or in the current one if <paramref name="networkNamespace"/> is null.
    /// </summary>
    /// <remarks>Disposing the result throws if the daemon has logged an unexpected exception.</remarks>
    public static DaemonProcess Start(string? networkNamespace, params ReadOnlySpan<string> arguments) =>
        StartProgram(ExecutablesUnderTest.DaemonPath, networkNamespace, errors: null, arguments);

    /// <summary>Starts a specific daemon executable, for example one from another build.</summary>
    /// <param name="errors">
    /// Collects the daemon's unexpected exceptions for the caller to check. If null, disposing the process checks them.
    /// </param>
    public static DaemonProcess StartProgram(string program, string? networkNamespace, UnexpectedErrorCollector? errors,
        params ReadOnlySpan<string> arguments)
    {
        var start = new ProcessStartInfo(networkNamespace is null ? program : "ip")
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            RedirectStandardInput = true,
        };
        if (ExecutablesUnderTest.DotnetRoot is { } root) start.Environment["DOTNET_ROOT"] = root;
        // "ip netns exec" replaces itself with the program, so the process id is the daemon's.
        if (networkNamespace is not null)
            foreach (var part in new[] { "netns", "exec", networkNamespace, program }) start.ArgumentList.Add(part);
        foreach (var argument in arguments) start.ArgumentList.Add(argument);
        var process = new Process { StartInfo = start };
        var daemon = new DaemonProcess(process, errors);
        process.OutputDataReceived += (_, line) => daemon.AppendLogLine(line.Data);
        process.ErrorDataReceived += (_, line) =>
        {
            if (line.Data is null) daemon._logEnded.TrySetResult();
            daemon.AppendLogLine(line.Data);
        };
        process.Start();
        process.BeginOutputReadLine();
        process.BeginErrorReadLine();
        return daemon;
    }

    /// <summary>Process id.</summary>
    public int ProcessId => _process.Id;

    /// <summary>True until the process has exited.</summary>
    public bool IsRunning => !_process.HasExited;

    /// <summary>All lines written to standard output and standard error so far, each with the time since the process started.</summary>
    public IReadOnlyList<(TimeSpan At, string Text)> LogLines
    {
        get
        {
            lock (_lines) return [.. _lines];
        }
    }

    /// <summary>The whole log as a single string with timestamps.</summary>
    public string Log => string.Join('\n', LogLines.Select(line => $"{line.At.TotalSeconds,8:0.000} {line.Text}"));

    /// <summary>Kills the daemon with SIGKILL to simulate a crash.</summary>
    public void Kill() => LinuxSystemCalls.Signal(ProcessId, LinuxSystemCalls.SignalKill);

    /// <summary>Requests a clean shutdown with SIGTERM.</summary>
    public void Terminate() => LinuxSystemCalls.Signal(ProcessId, LinuxSystemCalls.SignalTerminate);

    /// <summary>Freezes the daemon with SIGSTOP.</summary>
    public void Pause()
    {
        _paused = LinuxSystemCalls.Signal(ProcessId, LinuxSystemCalls.SignalStop);
    }

    /// <summary>Resumes a frozen daemon with SIGCONT.</summary>
    public void Resume()
    {
        LinuxSystemCalls.Signal(ProcessId, LinuxSystemCalls.SignalContinue);
        _paused = false;
    }

    /// <summary>Waits for the process to exit and returns its exit code.</summary>
    /// <exception cref="TimeoutException">
    /// The process is still running at the deadline. The message includes the end of its log.
    /// </exception>
    public async Task<int> WaitForExitAsync(TimeSpan deadline)
    {
        using var limit = new CancellationTokenSource(deadline);
        try
        {
            await _process.WaitForExitAsync(limit.Token);
        }
        catch (OperationCanceledException)
        {
            throw new TimeoutException(
                $"daemon {ProcessId} is still running after {deadline.TotalSeconds} s; last log lines:\n"
                + $"{string.Join('\n', LogLines.TakeLast(10).Select(line => line.Text))}");
        }

        return _process.ExitCode;
    }

    /// <summary>The user and system CPU time that the process has used so far.</summary>
    public TimeSpan ProcessorTime
    {
        get
        {
            _process.Refresh();
            return _process.TotalProcessorTime;
        }
    }

    /// <summary>Resident memory in bytes.</summary>
    public long ResidentBytes
    {
        get
        {
            _process.Refresh();
            return _process.WorkingSet64;
        }
    }

    /// <summary>Kills the process if it is still running, and waits for it to exit.</summary>
    public void Stop()
    {
        if (IsRunning)
        {
            if (_paused) Resume();
            Kill();
        }

        // Without a timeout, this would also wait for the output pipe, which the daemon's keeper keeps open.
        _process.WaitForExit(int.MaxValue);
    }

    /// <summary>Stops the process and reads the rest of its log.</summary>
    public void Dispose()
    {
        if (_isDisposed) return;
        _isDisposed = true;
        Stop();
        _logEnded.Task.Wait(LogDrainTimeout);
        _process.Dispose();
        if (_ownsErrors) _errors.ThrowIfAny();
    }

    private void AppendLogLine(string? line)
    {
        if (line is null) return;
        _errors.InspectLogLine(line);
        lock (_lines) _lines.Add((Stopwatch.GetElapsedTime(_started), line));
    }
}
