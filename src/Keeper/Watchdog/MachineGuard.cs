using Membership.KeeperContract;

namespace Membership.Keeper.Watchdog;

/// <summary>Has a watchdog reset this machine when its lease is over and something is left that must never run twice, or when this keeper is frozen or dead.</summary>
/// <param name="watchdogs">Opens them.</param>
/// <param name="store">Keeps them open while no keeper is there.</param>
/// <param name="pausedBy">Says what can pause this machine; null: nothing.</param>
/// <param name="stateFile">For the next keeper.</param>
internal sealed class MachineGuard(IWatchdogs watchdogs, DescriptorStore store, Func<Task<string?>> pausedBy, string stateFile, KeeperLog log)
{
    /// <summary>Often enough that a keeper which is started anew has nearly all of the watchdog's time.</summary>
    private const int FeedMilliseconds = 1000;

    private const string Unguarded = "no watchdog guards this machine";

    private static readonly TimeSpan TryAgain = TimeSpan.FromSeconds(1);

    /// <summary>Whoever has it may speak to the device, and waits for nothing else.</summary>
    private readonly Lock _gate = new();
    private readonly Bell _armedNow = new();
    private IWatchdog? _armed;

    private string? _device;   // of the armed one; of the task that follows orders, like the next one
    private bool? _isKept = false;   // null: systemd was asked to keep it and has not answered
    private long _proofMs;
    private string _said = Unguarded;   // most machines have none, which is nothing to tell in each connection
    private volatile bool _isLeaving;   // what is armed now nobody would feed
    private Task _following = Task.CompletedTask;
    private TaskCompletionSource _newer = new(TaskCreationOptions.RunContinuationsAsynchronously);   // ends the tries for the last order
    private Func<bool> _hasLease = static () => false;
    private Func<bool> _isClean = static () => false;

    /// <summary>As <see cref="KeeperEvent.Holding.WatchdogMs"/>.</summary>
    public long ProofMs => Volatile.Read(ref _proofMs);

    /// <summary>Goes on with what an earlier keeper has armed, and feeds from now on.</summary>
    /// <param name="kept">Its descriptor; null: there is none.</param>
    /// <param name="hasLease">This node may hold what it has.</param>
    /// <param name="isClean">Nothing is left on this machine that must never run twice.</param>
    public void Start(int? kept, Func<bool> hasLease, Func<bool> isClean)
    {
        (_hasLease, _isClean) = (hasLease, isClean);
        if (kept is { } descriptor) Adopt(descriptor);
        new Thread(Run) { IsBackground = true, Name = "watchdog" }.Start();
    }

    /// <summary>Does what the daemon says; a later order replaces this one. One call at a time.</summary>
    /// <param name="tell">Takes the answer, and another one whenever it changes.</param>
    public void Obey(KeeperCommand.Guard order, Action<KeeperEvent.Guarded> tell)
    {
        if (_isLeaving) return;
        _newer.TrySetResult();
        _newer = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var (earlier, newer) = (_following, _newer.Task);
        _following = Task.Run(() => FollowAsync(earlier, order, tell, newer));   // systemd and the driver take their time
        _following.StopOnFailure("arming the watchdog");
    }

    /// <summary>This keeper ends. With nothing left that must never run twice the watchdog is disarmed, unless the next keeper takes it over.</summary>
    /// <param name="isForGood">There will be no next one.</param>
    public async Task LeaveAsync(bool isForGood)
    {
        _isLeaving = true;
        _newer.TrySetResult();
        await _following;
        if (_armed is not { } armed) return;
        if (_isClean() && (isForGood || _isKept is false))
        {
            if (_isKept is not false) await store.ReleaseAsync();   // one that is still kept stops when systemd is done with this unit
            Disarm();
        }
        else if (isForGood) log.Say($"{_device} stays armed, because something is left here that must never run twice: this machine is reset in {armed.Time?.TotalSeconds} s");
    }

    private void Adopt(int descriptor)
    {
        try
        {
            var earlier = ArmedWatchdog.Read(stateFile);
            (_armed, _device, _isKept) = (watchdogs.Adopt(descriptor), earlier?.Device ?? "the watchdog of the keeper before this one", true);
            WatchdogTimeout.Repair(_armed);
            if (earlier is { IsProof: true }) Prove(_armed.Time);
            log.Say($"goes on feeding {_device}");
        }
        catch (ResourceException e)
        {
            log.Say($"the watchdog of the keeper before this one is not fed any more: {e.Message}");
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
            if (isFed != wasFed) log.Say(isFed ? "the watchdog is fed again" : $"the watchdog is not fed any more: something that must never run twice is left here after the lease, or its driver fails. It resets this machine in {_armed?.Time?.TotalSeconds} s");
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

    /// <summary>One try. Final: nothing that happens on this machine changes the answer.</summary>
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
                Disarm();   // it would reset the machine while a keeper is started anew
                return (new KeeperEvent.Guarded(0, $"{device} ({armed.Traits.Identity}) is not used: it cannot wait for {WatchdogProof.TimeMin.TotalSeconds} s, as a keeper that is started anew may need"), true);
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
            // The daemon waits for an answer, and all that is held goes on.
            return (new KeeperEvent.Guarded(0, $"no watchdog is proof for this machine, by a mistake in the keeper; please report it: {e}"), true);
        }
    }

    /// <summary>Why the watchdog is no proof; null if it is one. Not final while a question about the host is unanswered.</summary>
    private async Task<(string? Objection, bool IsFinal)> ObjectionAsync(IWatchdog armed, TimeSpan? grace, bool isTrusted)
    {
        if (_isKept is not true) _isKept = await store.KeepAsync(armed.Descriptor);
        if (_isKept is not { } isKept) return ("systemd has not confirmed yet that it keeps the device open, and is asked again", false);
        try
        {
            return (WatchdogProof.Objection(armed.Traits, grace, isKept, isKept && !isTrusted ? await pausedBy() : null, isTrusted), true);
        }
        catch (ResourceException unanswered)
        {
            return (unanswered.Message, false);
        }
    }

    /// <summary>Disarms the one that is not wanted any more; returns why that cannot be now.</summary>
    private async Task<string?> WhyArmedAsync(IWatchdog armed)
    {
        if (armed.Traits.IsEndless) return $"{_device} is fed until this machine is started anew: its driver never stops it (nowayout)";
        if (!_isClean()) return $"{_device} stays armed until nothing is left here that must never run twice";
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
            log.Say($"the next keeper has to open {device} anew: {e.Message}");
        }
    }

    private void Prove(TimeSpan? time) => Volatile.Write(ref _proofMs, MillisecondsOf(time));

    private static long MillisecondsOf(TimeSpan? time) => (long)(time?.TotalMilliseconds ?? 0);
}
