using System.Diagnostics.CodeAnalysis;
using Membership.Keeper.Processes;
using Membership.KeeperContract;

namespace Membership.Keeper.Resources;

/// <summary>The <c>systemd</c> and <c>script</c> resource types: services with separate start, status and stop commands that outlive the command that started them.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The cancellation token source has no timer, so it holds nothing to free. StopAsync disposes _output.")]
internal sealed class ServiceResource : IResource
{
    /// <summary>The time that a stop command gets to clean up after the stop timeout has expired and the service was killed.</summary>
    private static readonly TimeSpan TidyLimit = TimeSpan.FromSeconds(10);

    /// <summary>The upper limit of the cleanup timeout, which doubles each time a stop command is cut short.</summary>
    private static readonly TimeSpan TidyLimitMax = TimeSpan.FromMinutes(10);

    private static readonly TimeSpan StopAgain = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan HurryAfter = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan LookAgain = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan KillAgain = TimeSpan.FromMilliseconds(50);

    private IService _service;
    private readonly ServiceTimes _times;
    private readonly IReadOnlyList<string> _environment;
    private readonly ProcessFamily _family;
    private readonly ControlGroup? _group;
    private readonly Children _children;
    private readonly Func<ServiceOutput> _open;
    private readonly Action<string> _say;
    private readonly TaskCompletionSource<string> _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _letGo = new();
    private readonly UnitStop _units;
    private TimeSpan _tidyLimit = TidyLimit;
    private bool _wasStopKilled;   // The last stop command was killed by a signal.
    private ServiceOutput? _output;   // Opened before any command runs.
    private Task _starting = Task.CompletedTask;
    private Task<bool>? _finding;
    private volatile ControlGroup? _unit;   // The cgroup of the systemd unit that runs the service, if any.
    private bool _isBegun;
    private bool _hadSomebody;   // The service had processes at some point under this keeper.
    private int? _restarts;   // The service manager's restart count at the last status query.

    /// <param name="mark">The environment variable (NAME=VALUE) that identifies the service's processes.</param>
    /// <param name="group">The cgroup for the processes that its commands start, or null if cgroups are unavailable.</param>
    /// <param name="open">Opens the pipes and log for the service's output.</param>
    /// <param name="say">Writes a message to the keeper's log.</param>
    public ServiceResource(IService service, ServiceTimes times, string mark, ControlGroup? group, Children children, Func<ServiceOutput> open, Action<string> say)
    {
        (_service, _times, _group, _children, _open, _say) = (service, times, group, children, open, say);
        (_environment, _family) = (ProgramEnvironment.Of(service.Environment, mark), new ProcessFamily(mark, leader: null, group));
        _units = new UnitStop(async (command, token) => await QueryAsync(command, token) is ({ IsSuccess: true }, var text) ? text : null);
        if (service is SystemdService unit) _units.Add(unit.Unit);
    }

    public TimeSpan? CheckInterval => TimeSpan.FromMilliseconds(_times.CheckIntervalMs);

    public TimeSpan StartLimit => TimeSpan.FromMilliseconds(_times.StartTimeoutMs);

    public Task<string> Ended => _ended.Task;

    public ProcessKey? Trace => null;

    public bool RanBeforeStart { get; set; }

    private ServiceOutput Output => _output ?? throw new InvalidOperationException("the output pipe has not been opened yet");

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        _output = _open();
        await ExpectUnmaskedAsync(cancellationToken);
        var before = await AskPatientlyAsync(cancellationToken);
        if (before.State == ServiceState.Unknown) throw new ResourceException($"{_service.Name} {before.Said}");
        if (_letGo.IsCancellationRequested) throw new ResourceException("the lease expired before the service could be started");
        _isBegun = true;
        _units.Begin();
        if (before.State == ServiceState.Running)
        {
            RanBeforeStart = true;
            _say($"{_service.Name} is already running; the cluster now manages it and will also stop it");
            await FindUnitOnceAsync(cancellationToken);
            return;
        }

        var (process, ended) = Run(_service.Start, Output.Log.Path);
        _starting = ended;
        try
        {
            var how = await ended.WaitAsync(StartLimit, cancellationToken);
            // systemctl fails if systemd re-executes itself during the call, but the start job still completes. So check the status before failing.
            if (!how.IsSuccess && !(_service.KnowsItsEnd && await AskPatientlyAsync(cancellationToken) is { State: ServiceState.Running or ServiceState.Changing })) throw new ResourceException($"{_service.Name} failed to start: the start command {how}{Output.Log.LastWords}");
            await FindUnitOnceAsync(cancellationToken);
        }
        catch (TimeoutException)
        {
            Kill(process);
            throw new ResourceException($"{_service.Name} failed to start: the start command timed out after {StartLimit.TotalSeconds} s{Output.Log.LastWords}");
        }
    }

    public void Adopt(ProcessKey? trace)
    {
        _isBegun = true;
        try
        {
            _output = _open();
            FindUnitOnceAsync(CancellationToken.None).LogOnFailure("finding an adopted service's unit");   // The next health check awaits the result.
        }
        catch (ResourceException e)
        {
            _ended.TrySetResult(e.Message);
        }
    }

    public bool IsPossible => _service.IsInstalled;

    public async Task<HealthFinding> CheckAsync(CancellationToken cancellationToken)
    {
        await FindUnitOnceAsync(cancellationToken);
        var answer = await AskAsync(cancellationToken);
        if (answer.State == ServiceState.Running && await IsMaskedAsync(cancellationToken)) return new HealthFinding(Health.HasEnded, $"{_service.Name} reports that it is running, but it is not: {MaskedSentence}");
        var health = answer.State switch
        {
            ServiceState.Running => Health.Works,
            ServiceState.Changing => Health.Changes,
            ServiceState.ComingBack => Health.HasEnded,
            ServiceState.Stopped => _service.KnowsItsEnd ? Health.HasEnded : Health.Fails,
            _ => Health.IsSilent,
        };
        // Treat a restart by systemd as a failure. The cluster counts failures and moves a failing service, whereas systemd would restart it forever.
        var isRestarted = health == Health.Works && answer.Restarts > _restarts;
        if (answer.State != ServiceState.Unknown) _restarts = answer.Restarts;
        return isRestarted ? new HealthFinding(Health.HasEnded, $"{_service.Name} exited and was restarted by systemd")
            : health == Health.Works ? HealthFinding.Works : new HealthFinding(health, $"{_service.Name} {answer.Said}", IsAlive: _service.KnowsItsEnd && _unit?.HasSomebody == true);
    }

    public async Task RestAsync(TimeSpan time, CancellationToken cancellationToken)
    {
        // systemd does not restart the service, so check immediately when its last process exits instead of waiting for the interval.
        var began = TimeProvider.System.GetTimestamp();
        var hadSomebody = HasSomebody;
        while (time - TimeProvider.System.GetElapsedTime(began) is { Ticks: > 0 } left)
        {
            await Task.Delay(left < LookAgain ? left : LookAgain, cancellationToken);
            var hasSomebody = HasSomebody;
            if (hadSomebody && !hasSomebody) return;
            hadSomebody = hasSomebody;
        }
    }

    /// <summary>Whether the service's cgroups contain any process. Some services have no processes.</summary>
    private bool HasSomebody
    {
        get
        {
            var hasSomebody = _unit?.HasSomebody == true || _group?.HasSomebody == true;
            _hadSomebody |= hasSomebody;
            return hasSomebody;
        }
    }

    public async Task StopAsync(TimeSpan limit)
    {
        if (_isBegun)
        {
            _output ??= _open();
            var asked = TimeProvider.System.GetTimestamp();
            bool IsOver() => _letGo.IsCancellationRequested || TimeProvider.System.GetElapsedTime(asked) >= limit;
            async Task StopsAsync()
            {
                while (!await TryStopAsync(IsOver(), limit - TimeProvider.System.GetElapsedTime(asked))) await Task.WhenAny(Task.Delay(StopAgain, _letGo.Token));
            }

            await EndsAsync(_starting, limit);   // Concurrent start and stop commands would interfere with each other.
            if (IsOver()) KillAll();             // Kill before querying systemd, which may not respond.
            await FindUnitOnceAsync(CancellationToken.None);
            if (_finding is null) await FindUnitOnceAsync(CancellationToken.None);   // Retry: the query in progress was killed along with everything else.
            if (!IsOver()) await _units.PrepareAsync();
            await StopsAsync();
            for (var isSure = false; await RemainsEndAsync(IsOver) && !isSure;)
            {
                // A leftover process may have completed its work after the status query, such as a mount that was blocked in the kernel. Query again.
                isSure = (await AskAsync(CancellationToken.None)).State == ServiceState.Stopped;
                if (!isSure) await StopsAsync();
            }
        }

        _output?.Dispose();
    }

    /// <summary>Terminates the service's leftover processes and waits until they have exited. Returns false if there were none.</summary>
    private async Task<bool> RemainsEndAsync(Func<bool> isOver)
    {
        var hadFamily = await _family.EndAsync(asks: !isOver(), isOver, () => { });
        return await _units.EndRemainsAsync(isOver) || hadFamily;
    }

    public void LetGo()
    {
        // Kill everything at once, but only the first time: the stop command that follows runs in the same cgroup.
        if (_letGo.IsCancellationRequested) return;
        // Cancel asynchronously, so that continuations do not run on the lease monitor's thread.
        _letGo.CancelAsync().LogOnFailure("cancelling the commands of a service");
        KillGroups();
    }

    private void KillAll()
    {
        ProcessFamily.Signal(_family.Living(), Posix.SignalKill);
        KillGroups();
    }

    private void KillGroups()
    {
        if (_group is not null) ProcessFamily.Signal(_group.Keys(), Posix.SignalKill);
        _units.Halt();
    }

    private async Task FindUnitOnceAsync(CancellationToken cancellationToken)
    {
        var finding = _finding is null or { IsFaulted: true } or { IsCanceled: true } ? _finding = FindUnitAsync(cancellationToken) : _finding;
        if (!await finding) _finding = null;   // The next call queries systemd again.
    }

    /// <summary>Checks whether systemd runs the service, because it was started at boot, by hand or by a script redirect. It is then not a child of the keeper. Returns false if systemd did not respond.</summary>
    private async Task<bool> FindUnitAsync(CancellationToken cancellationToken)
    {
        if (_service.Unit is not { } name) return true;
        var (how, text) = await QueryAsync(SystemdService.PlaceOf(name), cancellationToken);
        if (how is not { IsSuccess: true }) return false;
        var said = UnitText.Read(text, 1)[0];
        var place = said.GetValueOrDefault("ControlGroup", "");
        // An inactive unit has an empty cgroup path, which would mean the root cgroup. An alias reports the cgroup of the real unit.
        if (Path.GetExtension(place) == ".service" && ControlGroup.Named(place) is { } unit && unit.Processes().Count > 0)
        {
            (_unit, _service) = (unit, _service.BySystemd([]));
            var isKnown = await _units.LearnAsync(name, cancellationToken) is not null;
            if (_letGo.IsCancellationRequested) KillGroups();
            return isKnown;
        }

        return await FindPartsAsync([.. said.GetValueOrDefault("ConsistsOf", "").Split(' ').Where(static part => part.EndsWith(".service", StringComparison.Ordinal))], cancellationToken);
    }

    /// <summary>Finds the running parts of a unit that has no process itself, such as postgresql.service, which only groups its database clusters. Returns false if systemd did not respond.</summary>
    private async Task<bool> FindPartsAsync(string[] parts, CancellationToken cancellationToken)
    {
        if (parts.Length == 0) return true;
        var (how, text) = await QueryAsync(SystemdService.StatesOf(parts), cancellationToken);
        if (how is not { IsSuccess: true }) return false;
        string[] running = [.. parts.Zip(UnitText.Read(text, parts.Length)).Where(static part => SystemdService.IsUp(part.Second.GetValueOrDefault("ActiveState", ""))).Select(static part => part.First)];
        if (running.Length > 0) _service = _service.BySystemd(running);
        if (_service.StopAtOnce is null) return true;   // The script stops the service, not systemd.
        // Track all parts, not only the running ones: a restarted keeper may find them stopping, or failed during their stop.
        var isKnown = true;
        foreach (var part in parts) isKnown &= await _units.LearnAsync(part, cancellationToken) is not null;
        return isKnown;
    }

    /// <summary>Throws if a script's systemd unit is masked. Debian's init script functions then exit immediately with code 0 for every action.</summary>
    private async Task ExpectUnmaskedAsync(CancellationToken cancellationToken)
    {
        if (!_service.KnowsItsEnd && await AskIfMaskedAsync(cancellationToken)) throw new ResourceException($"{_service.Name} cannot be started: {MaskedSentence}");
    }

    /// <summary>Returns whether a script's unit is masked. In the common case that the service has processes, systemd is not queried.</summary>
    private async Task<bool> IsMaskedAsync(CancellationToken cancellationToken) => !_service.KnowsItsEnd && !HasSomebody && await AskIfMaskedAsync(cancellationToken);

    private async Task<bool> AskIfMaskedAsync(CancellationToken cancellationToken) => _service.Unit is { } unit && await QueryAsync(SystemdService.LoadStateOf(unit), cancellationToken) is ({ IsSuccess: true }, var said) && said.Trim() == "masked";

    private string MaskedSentence => $"its unit {_service.Unit} is masked on this node, so its init.d script does nothing. Run: systemctl unmask {_service.Unit}";

    /// <summary>Makes one stop attempt. Returns false if the service is still running and the stop should be retried.</summary>
    private async Task<bool> TryStopAsync(bool isOver, TimeSpan left)
    {
        if (isOver)
        {
            KillAll();
            await _units.ForceAsync();
        }

        var (process, stopping) = Run(_service.Stop, Output.Log.Path);
        if (isOver) await ForceAsync(stopping);
        else await Task.WhenAll(HurryAsync(stopping), EndsAsync(stopping, left));
        var hasEnded = stopping.IsCompleted;
        if (!hasEnded && isOver)
        {
            Kill(process);
            if (_tidyLimit * 2 <= TidyLimitMax) _tidyLimit *= 2;
        }

        if (!hasEnded && isOver && _units.IsStopCommandRunning) return false;   // systemd limits the stop command with TimeoutStopSec=.
        if (hasEnded && WasCutShort(await stopping, isOver)) return false;
        var answer = hasEnded
            ? await _service.ConfirmStopAsync(
                new StopAttempt(await stopping, isOver, RanBeforeStart), () => AskAsync(CancellationToken.None))
            : new ServiceAnswer(ServiceState.Running, "is still running");
        if (answer.State == ServiceState.Stopped)
        {
            if (await DoubtAsync() is not { } doubt) return true;
            return isOver ? throw new ResourceException(doubt) : false;
        }

        var isMasked = hasEnded && answer.State == ServiceState.Running && !_service.KnowsItsEnd && await AskIfMaskedAsync(CancellationToken.None);
        // A masked script does nothing. A service with processes is stopped by killing them next; one without, such as a mount, stays active.
        if (isMasked && (HasSomebody || _hadSomebody)) return true;
        if (!isOver) return false;
        throw new ResourceException(isMasked ? $"{_service.Name} cannot stop what it started: {MaskedSentence}" : $"the stop failed: {_service.Name} {answer.Said}{Output.Log.LastWords}");
    }

    /// <summary>Returns whether a stop command was interrupted and must be repeated regardless of the status, because it may have done only part of its work.</summary>
    private bool WasCutShort(ExitStatus how, bool wasForced)
    {
        // Repeat only once: a script that stops its service with killall may kill itself every time.
        var isFirstKill = how.ExitCode is null && !_wasStopKilled;
        var hasLeaseEnded = !wasForced && _letGo.IsCancellationRequested;
        _wasStopKilled = how.ExitCode is null && !hasLeaseEnded;
        return isFirstKill || hasLeaseEnded;
    }

    /// <summary>Returns why the stop of an inactive unit is not confirmed, or null if it is. For a script, its own status decides.</summary>
    private async Task<string?> DoubtAsync()
    {
        if (!_service.KnowsItsEnd) return null;
        await FindUnitOnceAsync(CancellationToken.None);
        return _finding is null ? $"systemd did not report which units belong to {_service.Name}" : await _units.DoubtAsync();
    }

    /// <summary>Bypasses systemd's job queue if the stop is slow. At shutdown, systemd queues the unit's stop behind the daemon's, while the daemon waits for the unit: a deadlock.</summary>
    private async Task HurryAsync(Task stopping)
    {
        if (_service.StopAtOnce is not null && await Task.WhenAny(stopping, Task.Delay(HurryAfter)) != stopping) await SkipQueueAsync();
    }

    private async Task SkipQueueAsync()
    {
        // The original stop command returns when this one completes.
        if (_service.StopAtOnce is { } atOnce && (await AskAsync(CancellationToken.None)).Waits) _ = Run(atOnce, Output.Log.Path);
    }

    /// <summary>Repeatedly kills the unit's processes until the stop command returns. Until systemd has processed the stop, it may restart what was killed.</summary>
    private async Task ForceAsync(Task stopping)
    {
        var since = TimeProvider.System.GetTimestamp();
        var isHurried = false;
        while (!stopping.IsCompleted && TimeProvider.System.GetElapsedTime(since) < _tidyLimit)
        {
            await _units.ForceAsync();
            if (!isHurried && TimeProvider.System.GetElapsedTime(since) >= HurryAfter)
            {
                isHurried = true;
                await SkipQueueAsync();
            }

            await Task.WhenAny(stopping, Task.Delay(isHurried ? HurryAfter : KillAgain));
        }
    }

    /// <summary>Waits until a command exits, the timeout elapses or the lease expires.</summary>
    private async Task EndsAsync(Task command, TimeSpan limit) => await Task.WhenAny(command, Task.Delay(limit > TimeSpan.Zero ? limit : TimeSpan.Zero, _letGo.Token));

    /// <summary>Queries the status, retrying while there is no response. One unanswered query must not make a start fail.</summary>
    private async Task<ServiceAnswer> AskPatientlyAsync(CancellationToken cancellationToken)
    {
        var began = TimeProvider.System.GetTimestamp();
        for (var questions = 1; ; questions++)
        {
            var answer = await AskAsync(cancellationToken);
            if (answer.State != ServiceState.Unknown || Silence.IsAnswer(questions, TimeProvider.System.GetElapsedTime(began))) return answer;
            await Task.Delay(Silence.AskAgain, cancellationToken);
        }
    }

    private async Task<ServiceAnswer> AskAsync(CancellationToken cancellationToken)
    {
        var (how, text) = await QueryAsync(_service.Status, cancellationToken);
        return how is { } ended ? _service.Read(ended, text) : new ServiceAnswer(ServiceState.Unknown, $"did not respond to a status query within {_times.CheckTimeoutMs} ms");
    }

    /// <summary>Runs a query command. It is killed when the lease expires, because a hung query would delay the stop. Queries made after that are part of the stop and run normally.</summary>
    private async Task<(ExitStatus? How, string Text)> QueryAsync(IReadOnlyList<string> command, CancellationToken cancellationToken)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _letGo.IsCancellationRequested ? default : _letGo.Token);
        var answer = await Output.Answers.AskAsync(_children, new ProgramStart(command, "/", _environment, Group: _group), TimeSpan.FromMilliseconds(_times.CheckTimeoutMs), cancellationToken: end.Token);
        cancellationToken.ThrowIfCancellationRequested();
        return answer;
    }

    private (ProcessKey Process, Task<ExitStatus> Ended) Run(IReadOnlyList<string> command, string output) => _children.Start(new ProgramStart(command, "/", _environment, output, _group));

    /// <summary>Kills a command together with its process group.</summary>
    private static void Kill(ProcessKey process) => _ = Posix.Kill(-process.Id, Posix.SignalKill);
}
