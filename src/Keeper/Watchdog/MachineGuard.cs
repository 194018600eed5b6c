using Membership.KeeperContract;

namespace Membership.Keeper.Watchdog;

/// <summary>Implements self-fencing: arms and feeds the watchdog. The watchdog resets the host if an exclusive resource remains after the lease has expired, or if the keeper freezes or dies.</summary>
/// <param name="watchdogs">Opens watchdog devices.</param>
/// <param name="store">Keeps the device open while no keeper is running.</param>
/// <param name="pausedBy">Returns the hypervisor that could pause this host, or null if there is none.</param>
/// <param name="stateFile">The path of the file that records the armed watchdog for the next keeper.</param>
internal sealed class MachineGuard(IWatchdogs watchdogs, DescriptorStore store, Func<Task<string?>> pausedBy, string stateFile, KeeperLog log)
{
    /// <summary>The feed interval. It is short, so that nearly the whole watchdog timeout is available for a keeper restart.</summary>
    private const int FeedMilliseconds = 1000;

    private const string Unguarded = "no watchdog is armed on this node";

    private static readonly TimeSpan TryAgain = TimeSpan.FromSeconds(1);

    /// <summary>Guards access to the device. Its holder must not wait for anything else.</summary>
    private readonly Lock _gate = new();
    private readonly Bell _armedNow = new();
    private IWatchdog? _armed;

    private string? _device;   // The armed device's path. This field and the next belong to the task that applies commands.
    private bool? _isKept = false;   // Whether systemd stores the descriptor. Null while the request is unconfirmed.
    private long _proofMs;
    private string _said = Unguarded;   // Most hosts have no watchdog, which is not worth logging on every connection.
    private volatile bool _isLeaving;   // Set at shutdown: a watchdog armed after that would never be fed.
    private Task _following = Task.CompletedTask;
    private TaskCompletionSource _newer = new(TaskCreationOptions.RunContinuationsAsynchronously);   // Completing this ends the retries of the previous command.
    private Func<bool> _hasLease = static () => false;
    private Func<bool> _isClean = static () => false;

    /// <summary>The watchdog timeout in milliseconds that other nodes may rely on, or 0 if there is none. Sent as <see cref="KeeperEvent.Holding.WatchdogMs"/>.</summary>
    public long ProofMs => Volatile.Read(ref _proofMs);

    /// <summary>Adopts the watchdog that a previous keeper armed, if any, and starts the feeding thread.</summary>
    /// <param name="kept">The watchdog descriptor inherited from systemd, or null.</param>
    /// <param name="hasLease">Returns whether this node's lease is valid.</param>
    /// <param name="isClean">Returns whether no exclusive resource remains on this node.</param>
    public void Start(int? kept, Func<bool> hasLease, Func<bool> isClean)
    {
        (_hasLease, _isClean) = (hasLease, isClean);
        if (kept is { } descriptor) Adopt(descriptor);
        new Thread(Run) { IsBackground = true, Name = "watchdog" }.Start();
    }

    /// <summary>Applies the daemon's watchdog command in the background. A later command supersedes it. Calls must not overlap.</summary>
    /// <param name="tell">Called with the resulting status, and again whenever the status changes.</param>
    public void Obey(KeeperCommand.Guard order, Action<KeeperEvent.Guarded> tell)
    {
        if (_isLeaving) return;
        _newer.TrySetResult();
        _newer = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var (earlier, newer) = (_following, _newer.Task);
        _following = Task.Run(() => FollowAsync(earlier, order, tell, newer));   // Calls to systemd and the driver can be slow.
        _following.StopOnFailure("arming the watchdog");
    }

    /// <summary>Prepares for the keeper's exit. The watchdog is disarmed if no exclusive resource remains and no next keeper will adopt it.</summary>
    /// <param name="isForGood">True if the stop is permanent, so that no keeper will follow.</param>
    public async Task LeaveAsync(bool isForGood)
    {
        _isLeaving = true;
        _newer.TrySetResult();
        await _following;
        if (_armed is not { } armed) return;
        if (_isClean() && (isForGood || _isKept is false))
        {
            if (_isKept is not false) await store.ReleaseAsync();   // If this fails, the watchdog stops when systemd has finished stopping the unit.
            Disarm();
        }
        else if (isForGood) log.Say($"{_device} stays armed because an exclusive resource may still be running: this host will be reset in {armed.Time?.TotalSeconds} s");
    }

    private void Adopt(int descriptor)
    {
        try
        {
            var earlier = ArmedWatchdog.Read(stateFile);
            (_armed, _device, _isKept) = (watchdogs.Adopt(descriptor), earlier?.Device ?? "the previous keeper's watchdog", true);
            WatchdogTimeout.Repair(_armed);
            if (earlier is { IsProof: true }) Prove(_armed.Time);
            log.Say($"continuing to feed {_device}");
        }
        catch (ResourceException e)
        {
            log.Say($"cannot adopt the previous keeper's watchdog, so it is no longer fed: {e.Message}");
        }
    }

    private void Run()
    {
        var isFed = true;
        while (true)
        {
            if (Volatile.Read(ref _armed) is null) _armedNow.Wait();
            var wasFed = isFed;
            isFed = (_hasLease() || _isClean()) && Feed();
            if (isFed != wasFed) log.Say(isFed ? "the watchdog is being fed again" : $"the watchdog is no longer fed: an exclusive resource is still running after the lease expired, or the driver failed. This host will be reset in {_armed?.Time?.TotalSeconds} s");
            _armedNow.Wait(FeedMilliseconds);
        }
    }

    private bool Feed()
    {
        lock (_gate) return _armed?.Feed() ?? true;
    }

    private async Task FollowAsync(Task earlier, KeeperCommand.Guard order, Action<KeeperEvent.Guarded> tell, Task newer)
    {
        await earlier;
        for (KeeperEvent.Guarded? told = null; !newer.IsCompleted; await Task.WhenAny(newer, Task.Delay(TryAgain)))
        {
            var (answer, isFinal) = await FollowAsync(order);
            Prove(TimeSpan.FromMilliseconds(answer.WatchdogMs));
            if (answer != told)
            {
                if (answer.Reason != _said) log.Say(answer.Reason);
                _said = answer.Reason;
                tell(answer);
            }

            if (isFinal) return;
            told = answer;
        }
    }

    /// <summary>Makes one attempt to apply a watchdog command. The result is final if retrying on this host cannot change it.</summary>
    private async Task<(KeeperEvent.Guarded Answer, bool IsFinal)> FollowAsync(KeeperCommand.Guard order)
    {
        if (_armed is { } other && _device != order.Device && await WhyArmedAsync(other) is { } reason) return (new KeeperEvent.Guarded(0, reason), other.Traits.IsEndless);
        if (order.Device is not { } device) return (new KeeperEvent.Guarded(0, Unguarded), true);
        try
        {
            var armed = _armed ?? Arm(device);
            var (time, grace) = (armed.Time, WatchdogTimeout.Grace(armed));
            if ((grace is null || grace < WatchdogProof.TimeMin) && !armed.Traits.IsEndless)
            {
                if (_isKept is not false && !await store.ReleaseAsync())
                    throw new ResourceException($"{device} stays armed: systemd has not released it yet");
                Disarm();   // With such a short timeout, the host would be reset during a keeper restart.
                return (new KeeperEvent.Guarded(0, $"{device} ({armed.Traits.Identity}) is not used: it does not support a timeout of {WatchdogProof.TimeMin.TotalSeconds} s, which a keeper restart may need"), true);
            }

            var (objection, isFinal) = await ObjectionAsync(armed, grace, order.IsTrusted);
            Remember(device, objection is null);
            var description = WatchdogProof.Describe(device, armed.Traits, time, objection);
            return (new KeeperEvent.Guarded(objection is null ? MillisecondsOf(time) : 0, description), isFinal);
        }
        catch (ResourceException e)
        {
            return (new KeeperEvent.Guarded(0, e.Message), false);
        }
        catch (Exception e)
        {
            // Report the exception instead of failing: the daemon is waiting for a response, and the resources keep running.
            return (new KeeperEvent.Guarded(0, $"watchdog self-fencing is unavailable on this node because of an internal error in the keeper; please report it: {e}"), true);
        }
    }

    /// <summary>Returns why other nodes cannot rely on the watchdog for self-fencing, or null if they can. The result is not final while a query about the host is unanswered.</summary>
    private async Task<(string? Objection, bool IsFinal)> ObjectionAsync(IWatchdog armed, TimeSpan? grace, bool isTrusted)
    {
        if (_isKept is not true) _isKept = await store.KeepAsync(armed.Descriptor);
        if (_isKept is not { } isKept) return ("systemd has not yet confirmed that it keeps the device open; retrying", false);
        try
        {
            return (WatchdogProof.Objection(armed.Traits, grace, isKept, isKept && !isTrusted ? await pausedBy() : null, isTrusted), true);
        }
        catch (ResourceException unanswered)
        {
            return (unanswered.Message, false);
        }
    }

    /// <summary>Disarms a watchdog that is no longer configured. Returns why that is not possible now, or null on success.</summary>
    private async Task<string?> WhyArmedAsync(IWatchdog armed)
    {
        if (armed.Traits.IsEndless) return $"{_device} is fed until this host reboots, because its driver cannot stop it (nowayout)";
        if (!_isClean()) return $"{_device} stays armed until all exclusive resources on this node have stopped";
        if (_isKept is not false && !await store.ReleaseAsync()) return $"{_device} stays armed: systemd has not released it yet";
        Disarm();
        return null;
    }

    private IWatchdog Arm(string device)
    {
        var armed = watchdogs.Open(device);
        WatchdogTimeout.Set(armed);
        (_device, _isKept) = (device, false);
        Remember(device, isProof: false);
        Volatile.Write(ref _armed, armed);
        _armedNow.Ring();
        return armed;
    }

    private void Disarm()
    {
        Prove(null);
        lock (_gate)
        {
            _armed?.Disarm();
            _armed = null;
        }

        log.Say($"{_device} is disarmed");
        (_device, _isKept) = (null, false);
        File.Delete(stateFile);
    }

    private void Remember(string device, bool isProof)
    {
        try
        {
            new ArmedWatchdog(device, isProof).Write(stateFile);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            log.Say($"cannot save the watchdog state, so the next keeper must reopen {device}: {e.Message}");
        }
    }

    private void Prove(TimeSpan? time) => Volatile.Write(ref _proofMs, MillisecondsOf(time));

    private static long MillisecondsOf(TimeSpan? time) => (long)(time?.TotalMilliseconds ?? 0);
}
