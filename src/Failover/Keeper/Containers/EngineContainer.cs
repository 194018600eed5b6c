using System.Diagnostics.CodeAnalysis;
using Membership.Keeper.Processes;
using Membership.Keeper.Resources;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Containers;

/// <summary>A container of podman or docker. The engine starts and stops it, but the kernel's process list shows whether it runs.</summary>
/// <remarks>
/// The container is created first and started afterwards, so that its ID is on disk before it has any process. It has stopped when its
/// processes are gone and the engine cannot start it again; see <see cref="ContainerRecord.MayStart"/>.
/// </remarks>
[SuppressMessage(
    "Design", "CA1001",
    Justification = "The cancellation token source has no timer, so it holds nothing to free. StopAsync disposes _output.")]
internal sealed class EngineContainer
    : IResource, ISchedulesChecks, IChangesChecks, IContinuesProcesses, IStopsUnmanaged, IAbandonable, IFreezable
{
    private static readonly TimeSpan ExitPollInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>The time that the attached client gets to pass on the last output and the exit code of a container.</summary>
    private static readonly TimeSpan ClientExitWait = TimeSpan.FromSeconds(2);

    /// <summary>The time that the engine gets to clean up after a kill, if the stop does not depend on its answer.</summary>
    private static readonly TimeSpan CleanupWait = TimeSpan.FromSeconds(2);

    private ContainerSettings _settings;
    private readonly RunContext _run;
    private readonly string _name;
    private readonly string _recordPath;
    private readonly string _durableDirectory;
    private readonly ChildProcesses _children;
    private readonly EngineQueries _queries;
    private readonly ControlGroup? _clientGroup;
    private readonly ContainerProcesses _processes;
    private readonly TaskCompletionSource<string> _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _forceStop = new();
    private volatile ContainerRecord? _record;   // Null until there is a container that may run.
    private ServiceOutput? _output;
    private string? _createdId;   // The container that this object has created.
    private bool _isUnmanaged;   // The container is a stray copy, whose data is not that of the resource.
    private Task<ExitStatus>? _exit;   // The exit of the client that started the container, if this keeper started it.
    private Task _holdChange;   // Completes when a hold has begun or ended since the last lookup by name.
    private bool _wasOnHold;   // Maintenance was on at the last lookup by name.

    /// <param name="directory">The keeper's runtime directory.</param>
    /// <exception cref="ResourceException">The previous keeper's record cannot be read.</exception>
    public EngineContainer(ContainerSettings settings, RunContext run, string directory, ChildProcesses children, EngineQueries queries)
    {
        (_settings, _run, _durableDirectory, _children, _queries) = (settings, run, DurableLocation.Find(directory), children, queries);
        // The directory may survive a reboot, after which start numbers may repeat.
        _recordPath = Path.Combine(directory, $"container.{run.Record.StartNumber}.{RunFile.CurrentBootId}.json");
        (_name, _clientGroup) = (ContainerSettings.GetContainerName(run.Record.Name), ControlGroup.Find(run.Record.Group));
        (_holdChange, _wasOnHold) = (run.Hold.NextChange, run.Hold.IsSet);
        _record = ContainerRecord.Read(_recordPath);
        _processes = ContainerProcesses.InCgroupOf(() => _record?.Id, _run.Time);
    }

    public TimeSpan? HealthCheckInterval => TimeSpan.FromMilliseconds(_settings.CheckIntervalMs);

    public TimeSpan StartTimeout => TimeSpan.FromMilliseconds(_settings.StartTimeoutMs);

    public Task<string> Ended => _ended.Task;

    /// <summary>The client that was attached when the start completed. It shows the next keeper that the start did complete.</summary>
    public ProcessKey? MainProcess { get; private set; }

    public bool HasPrerequisites => _settings.GetProgram().IsInstalled && !Image.IsMissing && _settings.FindMissingVolume() is null;

    private TimeSpan QueryTimeout => TimeSpan.FromMilliseconds(_settings.CheckTimeoutMs);

    private bool MayHaveBeenReplacedByHand => _wasOnHold || _holdChange.IsCompleted;

    /// <summary>Whether the end of the known processes does not prove that the container has stopped.</summary>
    private bool NeedsConfirmation => _record?.MayStart == true || MayHaveBeenReplacedByHand;

    private ServiceOutput Output => _output ??= new ServiceOutput(_run.OpenOutput());

    private ContainerEngine Engine => new(_settings.GetProgram(), Output.QueryPipe, _children, _run.MarkerVariable, _clientGroup);

    private ImageProbe Image => _queries.GetImage(_settings.Image);

    private ImageVolumes Volumes => new(_settings, _name, _durableDirectory);

    /// <summary>The engine's clients. What they leave behind, such as a DNS server for all containers, belongs to the engine.</summary>
    private ProcessFamily Clients => new(_run.MarkerVariable, leader: null, _clientGroup, _run.Time) { Programs = ["podman", "docker"] };

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(StartTimeout, _run.Time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _forceStop.Token, timeout.Token);
        try
        {
            if (!await TakeOverOrReplaceExistingAsync(limit.Token)) await CreateAndStartAsync(limit.Token);
            MainProcess = _record?.Client;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested && !_forceStop.IsCancellationRequested)
        {
            throw new ResourceException(
                $"{_settings.Runtime} did not start container {_name} within its start_timeout of {StartTimeout.TotalSeconds} s"
                + (_record is null || _processes.Exist ? "" : "; no process of this node is in the container's cgroup")
                + Output.LogPipe.LastOutputSuffix);
        }
    }

    public void Adopt(ProcessKey? mainProcess)
    {
        MainProcess = mainProcess;
        if (mainProcess is null || _record is null) _ended.TrySetResult("was still starting when the keeper exited");
        else _ = Output;   // Resumes copying the output to the log.
    }

    public async Task<HealthCheckResult> CheckHealthAsync(CancellationToken cancellationToken)
    {
        if (MayHaveBeenReplacedByHand) _ = await TryLookUpByNameAsync(cancellationToken);
        if (!_processes.Exist)
            return new HealthCheckResult(Health.Exited, await DescribeExitAsync(cancellationToken)) { IsStopped = true };
        try
        {
            AttachIfDetached();
        }
        catch (ResourceException e)
        {
            _run.Log($"cannot copy the container's output to the log: {e.Message}");
        }

        return HealthCheckResult.Healthy;
    }

    public async Task WaitForNextCheckAsync(TimeSpan interval, TimeProvider time, CancellationToken cancellationToken)
    {
        var startedAt = time.GetTimestamp();
        // During a hold, a container whose exit has been reported is checked at the usual interval.
        if (_run.Hold.IsSet && !_processes.Exist) await Task.Delay(interval, time, cancellationToken);
        while (interval - time.GetElapsedTime(startedAt) is { Ticks: > 0 } remaining && _processes.Exist)
            await Task.Delay(remaining < ExitPollInterval ? remaining : ExitPollInterval, time, cancellationToken);
    }

    public void Resume() => _processes.Resume();

    public void SetChecks(string json) => _settings = ContainerSettings.Parse(json);

    public async Task StopUnmanagedAsync(TimeSpan timeout)
    {
        _isUnmanaged = true;
        if ((await Engine.ListAsync(QueryTimeout, CancellationToken.None)).TryGetValue(_name, out var id))
            Save(new ContainerRecord(id, MayStart: true));
        await StopAsync(timeout);
    }

    public async Task StopAsync(TimeSpan timeout)
    {
        if (_record is not null) await StopContainerAsync(timeout);
        await Clients.TerminateAsync(sendSigterm: false, static () => true, static () => { });
        File.Delete(_recordPath);
        _output?.Dispose();
        _output = null;
    }

    public Task AbandonAsync()
    {
        File.Delete(_recordPath);
        return Task.CompletedTask;
    }

    public IReadOnlyList<ControlGroup> FindCgroupsToFreeze() =>
        _record is { } record && _processes.FindCgroupNamedAfter(record.Id) is { } group ? [group] : [];

    public bool HasEscapedProcesses() => false;   // The engine keeps all processes in the container's cgroup.

    public void ForceStop()
    {
        // Cancel asynchronously, so that continuations do not run on the lease monitor's thread.
        _forceStop.CancelAsync().LogOnFailure("cancelling the commands of a container");
        KillStartingClient();
        _processes.KillQuickly();
    }

    /// <summary>Deals with a container that has the name already. Returns true if it runs and now belongs to this run.</summary>
    private async Task<bool> TakeOverOrReplaceExistingAsync(CancellationToken cancellationToken)
    {
        if (!(await Engine.ListAsync(StartTimeout, cancellationToken)).TryGetValue(_name, out var id)) return false;
        var state = await Engine.InspectAsync(id, StartTimeout, cancellationToken);
        if (!state.IsInactive) Save(new ContainerRecord(id, MayStart: true));
        if (state.IsRunning && _processes.Exist)
        {
            _run.Log($"container {_name} is already running; the cluster now manages it and will also stop it");
            await CreateDisposal(StartTimeout).TryInheritAsync(id, cancellationToken);
            AttachIfDetached();
            return true;
        }

        await CreateDisposal(StartTimeout).FreeNameAsync(id, cancellationToken);
        await _processes.WaitUntilGoneAsync(static () => true).WaitAsync(cancellationToken);
        _record = null;
        return false;
    }

    private async Task CreateAndStartAsync(CancellationToken cancellationToken)
    {
        _settings.RequireVolumes();
        var record = new ContainerRecord(_createdId = await CreateWithVolumesAsync(cancellationToken), MayStart: true);
        Save(record);
        cancellationToken.ThrowIfCancellationRequested();
        (var client, _exit) = Engine.Start(record.Id, Output.LogPipe.Path);
        Save(record with { Client = client });
        // The first process is the runtime's own, which may still fail to execute the container's program.
        while (!_processes.Exist || !(await Engine.InspectAsync(record.Id, StartTimeout, cancellationToken)).IsRunning)
        {
            if (_exit.IsCompleted) throw new ResourceException($"container {_name} {await _exit}{Output.LogPipe.LastOutputSuffix}");
            await Task.Delay(ContainerProcesses.PollInterval, _run.Time, cancellationToken);
        }

        Save(record with { Client = client, MayStart = false });
    }

    /// <summary>A creation that pulls the image may bring other volumes. It is then repeated before the container has any data.</summary>
    private async Task<string> CreateWithVolumesAsync(CancellationToken cancellationToken)
    {
        if (_queries.Database is { } database) await database.RestrictAsync(Engine, QueryTimeout, cancellationToken);
        var declared = await Engine.FindDeclaredVolumesAsync(_settings.Image, StartTimeout, cancellationToken);
        var mounts = Volumes.ListMounts(declared ?? []);
        var id = await CreateAsync(mounts, cancellationToken);
        if (declared is not null && !_settings.MayPull()) return id;
        var needed = Volumes.ListMounts(await Engine.FindDeclaredVolumesAsync(_settings.Image, StartTimeout, cancellationToken)
            ?? throw new ResourceException($"{_settings.Runtime} cannot list the volumes of the image {_settings.Image}"));
        if (needed.SequenceEqual(mounts)) return id;
        await Engine.RemoveAsync(id, StartTimeout, cancellationToken);
        return await CreateAsync(needed, cancellationToken);
    }

    private async Task<string> CreateAsync(List<string> imageVolumes, CancellationToken cancellationToken)
    {
        foreach (var volume in imageVolumes) _run.Log($"the image declares a volume, which stays on this node: {volume}");
        try
        {
            var stopTimeout = TimeSpan.FromMilliseconds(_run.Record.StopTimeoutMs);
            var settings = _settings with { Volumes = [.. _settings.Volumes ?? [], .. imageVolumes] };
            return await Engine.CreateAsync(_name, settings, stopTimeout, StartTimeout, cancellationToken);
        }
        catch (ResourceException)
        {
            if (!await Image.RefreshAsync().WaitAsync(cancellationToken)) throw;
            throw new ResourceException(
                $"the image {_settings.Image} is missing on this node. Load it with {_settings.Runtime} pull or {_settings.Runtime} load");
        }
    }

    private ContainerDisposal CreateDisposal(TimeSpan timeout) => new(Engine, Volumes, _name, timeout, _run.Log);

    /// <summary>The client exits when the container or the engine's daemon is restarted.</summary>
    private void AttachIfDetached()
    {
        if (_record is not { } record || (record.Client is { } client && ContainerProcesses.IsAlive(client))) return;
        _exit = null;
        Save(record with { Client = Engine.Attach(record.Id, Output.LogPipe.Path) });
    }

    private async Task<string> DescribeExitAsync(CancellationToken cancellationToken)
    {
        if (_exit is not null) await Task.WhenAny(_exit, Task.Delay(ClientExitWait, _run.Time, cancellationToken));
        var lastOutput = Output.LogPipe.LastOutputSuffix;
        try
        {
            var timeout = QueryTimeout < ClientExitWait ? QueryTimeout : ClientExitWait;
            return _record is { } record && await Engine.InspectAsync(record.Id, timeout, cancellationToken) is { IsInactive: true } state
                ? $"container {_name} exited with code {state.ExitCode}{lastOutput}"
                : $"container {_name} has no process left{lastOutput}";
        }
        catch (ResourceException e)
        {
            return $"container {_name} has no process left ({e.Message}){lastOutput}";
        }
    }

    /// <summary>Follows the name to another container, if an operator has replaced it. Returns the error if the engine fails.</summary>
    private async Task<string?> TryLookUpByNameAsync(CancellationToken cancellationToken)
    {
        var (change, isOnHold) = (_run.Hold.NextChange, _run.Hold.IsSet);
        try
        {
            // A container that was only renamed stays the resource.
            if ((await Engine.ListAsync(QueryTimeout, cancellationToken)).TryGetValue(_name, out var id) && id != _record?.Id)
            {
                Save(new ContainerRecord(id, MayStart: true));
                _run.Log($"container {_name} was replaced by hand; the cluster now manages the new one and will also stop it");
            }

            (_holdChange, _wasOnHold) = (change, isOnHold);
            return null;
        }
        catch (ResourceException e)
        {
            return e.Message;
        }
    }

    /// <exception cref="ResourceException">The engine has not confirmed the end, and may still run the container.</exception>
    private async Task StopContainerAsync(TimeSpan timeout)
    {
        var requestedAt = _run.Time.GetTimestamp();
        TimeSpan GetRemaining() =>
            !_forceStop.IsCancellationRequested && timeout - _run.Time.GetElapsedTime(requestedAt) is { Ticks: > 0 } remaining
                ? remaining
                : TimeSpan.Zero;
        bool MustKill() => GetRemaining() <= TimeSpan.Zero;

        if (MustKill()) KillStartingClient();
        var removing = AskEngineToStopAndRemoveAsync(GetRemaining);
        await KillWhileAsync(removing, MustKill);
        await _processes.WaitUntilGoneAsync(MustKill);
        if (await removing is not { } failure) return;
        if (NeedsConfirmation)
            throw new ResourceException(
                $"cannot confirm that container {_name} has stopped, because {_settings.Runtime} may still run it: {failure}. "
                + $"Repair {_settings.Runtime} on this node");
        _run.Log($"container {_name} has stopped, but is removed only at its next start: {failure}");
    }

    /// <summary>Returns null once the engine has removed the container, or stopped a foreign one. Otherwise returns its error.</summary>
    /// <param name="getRemaining">Returns the time that is left until the container is killed.</param>
    private async Task<string?> AskEngineToStopAndRemoveAsync(Func<TimeSpan> getRemaining)
    {
        // A hung engine must not delay the report of a stop that is certain, or the watchdog would reset the node.
        using var patience = new CancellationTokenSource(Timeout.InfiniteTimeSpan, _run.Time);
        void LimitPatience() => patience.CancelAfter(NeedsConfirmation ? Timeout.InfiniteTimeSpan : getRemaining() + CleanupWait);
        LimitPatience();
        await using var atLeaseExpiry = _forceStop.Token.Register(LimitPatience);
        try
        {
            if (await TryLookUpByNameAsync(patience.Token) is { } failure)
            {
                if (getRemaining() > TimeSpan.Zero) SignalDirectly(failure);
                return failure;
            }

            LimitPatience();   // The lookup may have found another container.
            if (_record is not { Id: var id }) return null;
            if (getRemaining() > TimeSpan.Zero && _processes.Exist) await AskToStopAsync(id, getRemaining);
            KillStartingClient();
            await _processes.WaitUntilGoneAsync(() => getRemaining() <= TimeSpan.Zero);
            if (_exit is not null) await Task.WhenAny(_exit, Task.Delay(ClientExitWait, _run.Time, _forceStop.Token));
            if (id == _createdId) await Engine.RemoveAsync(id, QueryTimeout, patience.Token);
            else await CreateDisposal(QueryTimeout).EndAsync(id, wasAdopted: !_isUnmanaged, patience.Token);
            return null;
        }
        catch (Exception e) when (e is ResourceException or OperationCanceledException)
        {
            return e is ResourceException ? e.Message : $"{_settings.Runtime} did not answer";
        }
    }

    private async Task AskToStopAsync(string id, Func<TimeSpan> getRemaining)
    {
        try
        {
            if (getRemaining() is { Ticks: > 0 } remaining) await Engine.StopAsync(id, remaining, _forceStop.Token);
        }
        catch (Exception e) when (e is ResourceException or OperationCanceledException)
        {
            if (getRemaining() > TimeSpan.Zero) SignalDirectly(e.Message);
        }
    }

    private void SignalDirectly(string reason)
    {
        if (!_processes.Exist) return;
        _run.Log($"sending SIGTERM to the container directly: {reason}");
        _processes.Terminate();
    }

    /// <summary>Interrupts a start that has not completed. With podman, the client itself starts the container.</summary>
    private void KillStartingClient()
    {
        if (MainProcess is null && _record?.Client is { } client) ProcessFamily.Signal([client], ProcessCalls.SignalKill);
    }

    /// <summary>Waits for a command of the engine, which may hang, and meanwhile kills the container when that is due.</summary>
    private async Task KillWhileAsync(Task command, Func<bool> mustKill)
    {
        while (!command.IsCompleted)
        {
            if (mustKill()) _processes.Kill();
            await Task.WhenAny(command, Task.Delay(ExitPollInterval, _run.Time));
        }
    }

    private void Save(ContainerRecord record)
    {
        _record = record;
        record.Write(_recordPath);
    }
}
