using System.Diagnostics.CodeAnalysis;
using Membership.Keeper.Processes;
using Membership.KeeperContract;

namespace Membership.Keeper.Resources;

/// <summary>The types <c>systemd</c> and <c>script</c>: started, asked and stopped by a command each, and alive without whoever started them.</summary>
[SuppressMessage("Design", "CA1001", Justification = "Without a timer there is nothing to free in _letGo, and StopAsync disposes of _output.")]
internal sealed class ServiceResource : IResource
{
    /// <summary>A stop that comes after the time for it is over has this long to tidy up behind what was killed.</summary>
    private static readonly TimeSpan TidyLimit = TimeSpan.FromSeconds(10);

    /// <summary>A stop that was cut short gets twice the time in its next attempt, up to this limit.</summary>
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
    private bool _wasStopKilled;   // its last stop command, by a signal
    private ServiceOutput? _output;   // there before anything runs
    private Task _starting = Task.CompletedTask;
    private Task<bool>? _finding;
    private volatile ControlGroup? _unit;   // in which systemd has it; null: it does not
    private bool _isBegun;
    private bool _hadSomebody;   // at some time since this keeper has it
    private int? _restarts;   // by its own manager, as it said last

    /// <param name="mark">A variable of the environment, NAME=VALUE, by which its processes are known.</param>
    /// <param name="group">For what its commands start; null: none can be made here.</param>
    /// <param name="open">Opens its output.</param>
    /// <param name="say">Takes what an operator should know.</param>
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

    private ServiceOutput Output => _output ?? throw new InvalidOperationException("the output is opened first");

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        _output = _open();
        await ExpectUnmaskedAsync(cancellationToken);
        var before = await AskPatientlyAsync(cancellationToken);
        if (before.State == ServiceState.Unknown) throw new ResourceException($"{_service.Name} {before.Said}");
        if (_letGo.IsCancellationRequested) throw new ResourceException("the lease ended before it could be started");
        _isBegun = true;
        _units.Begin();
        if (before.State == ServiceState.Running)
        {
            RanBeforeStart = true;
            _say($"{_service.Name} runs already; from now on the cluster stops it too");
            await FindUnitOnceAsync(cancellationToken);
            return;
        }

        var (process, ended) = Run(_service.Start, Output.Log.Path);
        _starting = ended;
        try
        {
            var how = await ended.WaitAsync(StartLimit, cancellationToken);
            // Who waits for systemd is sent away when that executes itself anew, and what was asked for is done all the same.
            if (!how.IsSuccess && !(_service.KnowsItsEnd && await AskPatientlyAsync(cancellationToken) is { State: ServiceState.Running or ServiceState.Changing })) throw new ResourceException($"{_service.Name} cannot be started: its start {how}{Output.Log.LastWords}");
            await FindUnitOnceAsync(cancellationToken);
        }
        catch (TimeoutException)
        {
            Kill(process);
            throw new ResourceException($"{_service.Name} cannot be started: its start took longer than {StartLimit.TotalSeconds} s{Output.Log.LastWords}");
        }
    }

    public void Adopt(ProcessKey? trace)
    {
        _isBegun = true;
        try
        {
            _output = _open();
            FindUnitOnceAsync(CancellationToken.None).LogOnFailure("finding an adopted service's unit");   // the next check waits for it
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
        if (answer.State == ServiceState.Running && await IsMaskedAsync(cancellationToken)) return new HealthFinding(Health.HasEnded, $"{_service.Name} says that it runs and does not: {MaskedSentence}");
        var health = answer.State switch
        {
            ServiceState.Running => Health.Works,
            ServiceState.Changing => Health.Changes,
            ServiceState.ComingBack => Health.HasEnded,
            ServiceState.Stopped => _service.KnowsItsEnd ? Health.HasEnded : Health.Fails,
            _ => Health.IsSilent,
        };
        // The cluster counts failures, and moves what keeps failing: its own manager would start it for ever.
        var isRestarted = health == Health.Works && answer.Restarts > _restarts;
        if (answer.State != ServiceState.Unknown) _restarts = answer.Restarts;
        return isRestarted ? new HealthFinding(Health.HasEnded, $"{_service.Name} ended, and systemd has started it again")
            : health == Health.Works ? HealthFinding.Works : new HealthFinding(health, $"{_service.Name} {answer.Said}", IsAlive: _service.KnowsItsEnd && _unit?.HasSomebody == true);
    }

    public async Task RestAsync(TimeSpan time, CancellationToken cancellationToken)
    {
        // Its manager starts nothing again: what has ended shall not wait for the next check.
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

    /// <summary>A process of it is there, as far as the kernel's groups show. Some services have none.</summary>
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

            await EndsAsync(_starting, limit);   // two commands at a time would disturb each other
            if (IsOver()) KillAll();             // before systemd is asked, which may not answer
            await FindUnitOnceAsync(CancellationToken.None);
            if (_finding is null) await FindUnitOnceAsync(CancellationToken.None);   // the question that was under way was killed with all else
            if (!IsOver()) await _units.PrepareAsync();
            await StopsAsync();
            for (var isSure = false; await RemainsEndAsync(IsOver) && !isSure;)
            {
                // Whoever was left may have finished his work after the question, like a mount that hung in the kernel.
                isSure = (await AskAsync(CancellationToken.None)).State == ServiceState.Stopped;
                if (!isSure) await StopsAsync();
            }
        }

        _output?.Dispose();
    }

    /// <summary>Returns when no process is left. False: there was none.</summary>
    private async Task<bool> RemainsEndAsync(Func<bool> isOver)
    {
        var hadFamily = await _family.EndAsync(asks: !isOver(), isOver, () => { });
        return await _units.EndRemainsAsync(isOver) || hadFamily;
    }

    public void LetGo()
    {
        // At one blow, but once: its stop, which follows, runs in that group too.
        if (_letGo.IsCancellationRequested) return;
        // Waiters continue on other threads, not on the one that watches the lease.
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
        if (!await finding) _finding = null;   // it is asked again
    }

    /// <summary>Systemd may have the service: started at boot or by hand, or because its script handed over. Then it is no child of the keeper. False: systemd did not say.</summary>
    private async Task<bool> FindUnitAsync(CancellationToken cancellationToken)
    {
        if (_service.Unit is not { } name) return true;
        var (how, text) = await QueryAsync(SystemdService.PlaceOf(name), cancellationToken);
        if (how is not { IsSuccess: true }) return false;
        var said = UnitText.Read(text, 1)[0];
        var place = said.GetValueOrDefault("ControlGroup", "");
        // A unit that runs nowhere has no group, and an empty name is that of all groups. One that is an alias has the name of the other.
        if (Path.GetExtension(place) == ".service" && ControlGroup.Named(place) is { } unit && unit.Processes().Count > 0)
        {
            (_unit, _service) = (unit, _service.BySystemd([]));
            var isKnown = await _units.LearnAsync(name, cancellationToken) is not null;
            if (_letGo.IsCancellationRequested) KillGroups();
            return isKnown;
        }

        return await FindPartsAsync([.. said.GetValueOrDefault("ConsistsOf", "").Split(' ').Where(static part => part.EndsWith(".service", StringComparison.Ordinal))], cancellationToken);
    }

    /// <summary>A unit without a process may stand for others that run: postgresql.service is nothing but a name for its clusters. False: systemd did not say.</summary>
    private async Task<bool> FindPartsAsync(string[] parts, CancellationToken cancellationToken)
    {
        if (parts.Length == 0) return true;
        var (how, text) = await QueryAsync(SystemdService.StatesOf(parts), cancellationToken);
        if (how is not { IsSuccess: true }) return false;
        string[] running = [.. parts.Zip(UnitText.Read(text, parts.Length)).Where(static part => SystemdService.IsUp(part.Second.GetValueOrDefault("ActiveState", ""))).Select(static part => part.First)];
        if (running.Length > 0) _service = _service.BySystemd(running);
        if (_service.StopAtOnce is null) return true;   // the script itself stops it
        // All parts, not only the running ones: a restarted keeper may find them stopping, or failed in their stop.
        var isKnown = true;
        foreach (var part in parts) isKnown &= await _units.LearnAsync(part, cancellationToken) is not null;
        return isKnown;
    }

    /// <summary>Of a script whose unit is masked: Debian's functions for init scripts end it at once then, with exit code 0 whatever it was asked.</summary>
    private async Task ExpectUnmaskedAsync(CancellationToken cancellationToken)
    {
        if (!_service.KnowsItsEnd && await AskIfMaskedAsync(cancellationToken)) throw new ResourceException($"{_service.Name} cannot be started: {MaskedSentence}");
    }

    /// <summary>What has a process is not asked about: that is the rule, and costs nothing.</summary>
    private async Task<bool> IsMaskedAsync(CancellationToken cancellationToken) => !_service.KnowsItsEnd && !HasSomebody && await AskIfMaskedAsync(cancellationToken);

    private async Task<bool> AskIfMaskedAsync(CancellationToken cancellationToken) => _service.Unit is { } unit && await QueryAsync(SystemdService.LoadStateOf(unit), cancellationToken) is ({ IsSuccess: true }, var said) && said.Trim() == "masked";

    private string MaskedSentence => $"its unit {_service.Unit} is masked on this machine, and scripts of init.d do nothing then. Type: systemctl unmask {_service.Unit}";

    /// <summary>Stops it once. False: it still runs, and there is time to try again.</summary>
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

        if (!hasEnded && isOver && _units.IsStopCommandRunning) return false;   // systemd limits it by TimeoutStopSec=
        if (hasEnded && WasCutShort(await stopping, isOver)) return false;
        var answer = hasEnded
            ? await _service.ConfirmStopAsync(
                new StopAttempt(await stopping, isOver, RanBeforeStart), () => AskAsync(CancellationToken.None))
            : new ServiceAnswer(ServiceState.Running, "does not stop");
        if (answer.State == ServiceState.Stopped)
        {
            if (await DoubtAsync() is not { } doubt) return true;
            return isOver ? throw new ResourceException(doubt) : false;
        }

        var isMasked = hasEnded && answer.State == ServiceState.Running && !_service.KnowsItsEnd && await AskIfMaskedAsync(CancellationToken.None);
        // Its script does nothing any more. What has processes ends with them, and they are ended next; a mounted disk is still there.
        if (isMasked && (HasSomebody || _hadSomebody)) return true;
        if (!isOver) return false;
        throw new ResourceException(isMasked ? $"{_service.Name} does not stop what it has started: {MaskedSentence}" : $"{_service.Name} {answer.Said}, though it was stopped{Output.Log.LastWords}");
    }

    /// <summary>Whether a stop command must be repeated whatever the status says, because it may have done only half of its work.</summary>
    private bool WasCutShort(ExitStatus how, bool wasForced)
    {
        // Repeated only once: a script that ends its service with killall may kill itself every time.
        var isFirstKill = how.ExitCode is null && !_wasStopKilled;
        var hasLeaseEnded = !wasForced && _letGo.IsCancellationRequested;
        _wasStopKilled = how.ExitCode is null && !hasLeaseEnded;
        return isFirstKill || hasLeaseEnded;
    }

    /// <summary>Why a unit that is down does not count as stopped; null if it does. For a script, its own status decides.</summary>
    private async Task<string?> DoubtAsync()
    {
        if (!_service.KnowsItsEnd) return null;
        await FindUnitOnceAsync(CancellationToken.None);
        return _finding is null ? $"systemd does not report which units belong to {_service.Name}" : await _units.DoubtAsync();
    }

    /// <summary>At a shutdown systemd lets a unit of the cluster wait for the end of the daemon, which waits for the end of the unit.</summary>
    private async Task HurryAsync(Task stopping)
    {
        if (_service.StopAtOnce is not null && await Task.WhenAny(stopping, Task.Delay(HurryAfter)) != stopping) await SkipQueueAsync();
    }

    private async Task SkipQueueAsync()
    {
        // The first stop command ends together with this one.
        if (_service.StopAtOnce is { } atOnce && (await AskAsync(CancellationToken.None)).Waits) _ = Run(atOnce, Output.Log.Path);
    }

    /// <summary>Kills what a manager runs until that has obeyed: before it knows of the stop it may start anew what was killed.</summary>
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

    /// <summary>Returns when a command has ended, its time is over, or the lease is.</summary>
    private async Task EndsAsync(Task command, TimeSpan limit) => await Task.WhenAny(command, Task.Delay(limit > TimeSpan.Zero ? limit : TimeSpan.Zero, _letGo.Token));

    /// <summary>Before it was started: one question without an answer is no reason not to.</summary>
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
        return how is { } ended ? _service.Read(ended, text) : new ServiceAnswer(ServiceState.Unknown, $"did not say within {_times.CheckTimeoutMs} ms how it is");
    }

    /// <summary>Who is asked may hang, and nothing is stopped meanwhile: he is killed with the lease. What is asked after that belongs to the stop.</summary>
    private async Task<(ExitStatus? How, string Text)> QueryAsync(IReadOnlyList<string> command, CancellationToken cancellationToken)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _letGo.IsCancellationRequested ? default : _letGo.Token);
        var answer = await Output.Answers.AskAsync(_children, new ProgramStart(command, "/", _environment, Group: _group), TimeSpan.FromMilliseconds(_times.CheckTimeoutMs), cancellationToken: end.Token);
        cancellationToken.ThrowIfCancellationRequested();
        return answer;
    }

    private (ProcessKey Process, Task<ExitStatus> Ended) Run(IReadOnlyList<string> command, string output) => _children.Start(new ProgramStart(command, "/", _environment, output, _group));

    /// <summary>With all that is in its session.</summary>
    private static void Kill(ProcessKey process) => _ = Posix.Kill(-process.Id, Posix.SignalKill);
}
