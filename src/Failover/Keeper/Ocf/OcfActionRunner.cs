using System.Globalization;
using Membership.Keeper.Processes;
using Membership.Keeper.Resources;
using Membership.Linux;

namespace Membership.Keeper.Ocf;

/// <summary>Runs the actions of one run, one at a time, in the run's cgroup and with their output in the resource's log.</summary>
/// <remarks>
/// A file records that the resource may be active, and which start or stop action was begun last. The next keeper thus neither stops a
/// resource that was never started, nor runs an action concurrently with one that its predecessor began.
/// </remarks>
/// <param name="recordPath">The path of that file.</param>
internal sealed class OcfActionRunner(OcfAgent agent, RunContext run, string recordPath, ChildProcesses children) : IDisposable
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    private readonly ControlGroup? _cgroup = ControlGroup.Find(run.Record.Group);
    private ServiceOutput? _output;

    /// <summary>Whether this or an earlier keeper has called <see cref="RecordActive"/> for the run.</summary>
    public bool IsRecordedActive => File.Exists(recordPath);

    /// <exception cref="ResourceException">The file cannot be written.</exception>
    public void RecordActive()
    {
        try
        {
            File.WriteAllText(recordPath, "");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new ResourceException($"cannot write {recordPath}: {e.Message}");
        }
    }

    /// <summary>Begins to log the output of the run's processes, if that has not happened yet.</summary>
    /// <exception cref="ResourceException">The pipe cannot be opened.</exception>
    public ResourceOutputPipe OpenOutput()
    {
        if (_output is not null) return _output.LogPipe;
        var pipe = run.OpenOutput();
        pipe.FilterLines(agent.Output.ReadLine);
        _output = new ServiceOutput(pipe);
        return pipe;
    }

    /// <summary>Runs an action. After its timeout or a cancellation, the agent is killed together with its process group.</summary>
    /// <exception cref="ResourceException">The agent cannot be executed.</exception>
    public async Task<OcfResult> RunAsync(OcfAction action, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var pipe = OpenOutput();
        pipe.Flush();
        agent.Output.BeginAction();
        var (process, ended) = children.Start(agent.CreateRequest(action) with { Output = pipe.Path, Group = _cgroup });
        if (action.Name is "start" or "stop" or "promote" or "demote") RecordProcess(process);
        ExitStatus? exit = null;
        try
        {
            exit = await ended.WaitAsync(action.Timeout, run.Time, cancellationToken);
        }
        catch (Exception e) when (e is TimeoutException or OperationCanceledException)
        {
            _ = ProcessCalls.Kill(-process.Id, ProcessCalls.SignalKill);
            if (e is OperationCanceledException) throw;
        }

        pipe.Flush();
        return new OcfResult(action, exit, agent.Output.Explanation);
    }

    /// <summary>Waits for a start or stop action of the previous keeper. After the timeout or a cancellation, it is killed.</summary>
    public async Task WaitForInheritedActionAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (!IsRecordedActive || (await File.ReadAllTextAsync(recordPath, CancellationToken.None)).Split(' ') is not [var id, var start]
            || !int.TryParse(id, CultureInfo.InvariantCulture, out var processId)
            || !ulong.TryParse(start, CultureInfo.InvariantCulture, out var startTime))
            return;
        var since = run.Time.GetTimestamp();
        while (ProcessEntry.Read(processId) is { IsZombie: false } entry && entry.Key.Start == startTime)
        {
            if (cancellationToken.IsCancellationRequested || run.Time.GetElapsedTime(since) >= timeout)
            {
                _ = ProcessCalls.Kill(-processId, ProcessCalls.SignalKill);
                return;
            }

            await Task.Delay(PollInterval, run.Time, CancellationToken.None);
        }
    }

    /// <summary>Closes the log and deletes the record. Called when the resource has stopped.</summary>
    public void Dispose()
    {
        _output?.Dispose();
        _output = null;
        if (IsRecordedActive) File.Delete(recordPath);
    }

    private void RecordProcess(ProcessKey process)
    {
        try
        {
            File.WriteAllText(recordPath, string.Create(CultureInfo.InvariantCulture, $"{process.Id} {process.Start}"));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            run.Log($"cannot write {recordPath}, so a restarted keeper would not wait for the current action: {e.Message}");
        }
    }
}
