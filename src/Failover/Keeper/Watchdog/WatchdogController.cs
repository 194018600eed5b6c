using Membership.KeeperContract;

namespace Membership.Keeper.Watchdog;

/// <summary>
/// Implements self-fencing: arms and feeds the watchdog. The watchdog resets the host if an exclusive resource remains after the lease has
/// expired, or if the keeper freezes or dies.
/// </summary>
/// <param name="watchdogs">Opens watchdog devices.</param>
/// <param name="store">Keeps the device open while no keeper is running.</param>
/// <param name="detectHypervisor">Returns the hypervisor that could pause this host, or null if there is none.</param>
/// <param name="stateFile">The path of the file that records the armed watchdog for the next keeper.</param>
internal sealed class WatchdogController(
    IWatchdogProvider watchdogs, SystemdDescriptorStore store, Func<Task<string?>> detectHypervisor, string stateFile, KeeperLog log,
    TimeProvider time)
{
    /// <summary>The feed interval. It is short, so that nearly the whole watchdog timeout is available for a keeper restart.</summary>
    private const int FeedIntervalMs = 1000;

    private const string NoWatchdogMessage = "no watchdog is armed on this node";

    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);

    /// <summary>Guards access to the device. Its holder must not wait for anything else.</summary>
    private readonly Lock _gate = new();
    private readonly WakeSignal _armedSignal = new();
    private IWatchdog? _armedWatchdog;

    private string? _device;   // The armed device's path. This field and the next belong to the task that applies commands.
    private bool? _isStoredInSystemd = false;   // Whether systemd stores the descriptor. Null while the request is unconfirmed.
    private long _reliableTimeoutMs;
    private string _lastLoggedMessage = NoWatchdogMessage;   // Most hosts have no watchdog, which is not worth logging on every connection.
    private volatile bool _isShuttingDown;   // Set at shutdown: a watchdog armed after that would never be fed.
    private Task _applyCommandTask = Task.CompletedTask;
    // Completing this ends the retries of the previous command.
    private TaskCompletionSource _commandSuperseded = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Func<bool> _hasLease = static () => false;
    private Func<bool> _hasNoExclusiveResource = static () => false;

    /// <summary>
    /// The watchdog timeout in milliseconds that other nodes may rely on, or 0 if there is none. Sent as
    /// <see cref="KeeperEvent.Inventory.WatchdogMs"/>.
    /// </summary>
    public long ReliableTimeoutMs => Volatile.Read(ref _reliableTimeoutMs);

    /// <summary>Adopts the watchdog that a previous keeper armed, if any, and starts the feeding thread.</summary>
    /// <param name="inherited">The watchdog descriptor inherited from systemd, or null.</param>
    /// <param name="hasLease">Returns whether this node's lease is valid, or all exclusive resources are within their grace.</param>
    /// <param name="hasNoExclusive">Returns whether no exclusive resource remains on this node.</param>
    public void Start(int? inherited, Func<bool> hasLease, Func<bool> hasNoExclusive)
    {
        (_hasLease, _hasNoExclusiveResource) = (hasLease, hasNoExclusive);
        if (inherited is { } descriptor) Adopt(descriptor);
        new Thread(RunFeeder) { IsBackground = true, Name = "watchdog" }.Start();
    }

    /// <summary>Applies the daemon's watchdog command in the background. A later command supersedes it. Calls must not overlap.</summary>
    /// <param name="report">Called with the resulting status, and again whenever the status changes.</param>
    public void HandleCommand(KeeperCommand.ConfigureWatchdog command, Action<KeeperEvent.WatchdogStatus> report)
    {
        if (_isShuttingDown) return;
        _commandSuperseded.TrySetResult();
        _commandSuperseded = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var (earlier, superseded) = (_applyCommandTask, _commandSuperseded.Task);
        // Calls to systemd and the driver can be slow.
        _applyCommandTask = Task.Run(() => ApplyWithRetriesAsync(earlier, command, report, superseded));
        _applyCommandTask.StopProcessOnFailure("arming the watchdog");
    }

    /// <summary>
    /// Prepares for the keeper's exit. The watchdog is disarmed if no exclusive resource remains and no next keeper will adopt it.
    /// </summary>
    /// <param name="isPermanent">True if the stop is permanent, so that no keeper will follow.</param>
    public async Task ShutDownAsync(bool isPermanent)
    {
        _isShuttingDown = true;
        _commandSuperseded.TrySetResult();
        await _applyCommandTask;
        if (_armedWatchdog is not { } armed) return;
        if (_hasNoExclusiveResource() && (isPermanent || _isStoredInSystemd is false))
        {
            // If this fails, the watchdog stops when systemd has finished stopping the unit.
            if (_isStoredInSystemd is not false) await store.ReleaseAsync();
            Disarm();
        }
        else if (isPermanent)
            log.WriteLine(
                $"{_device} stays armed because an exclusive resource may still be running: "
                + $"this host will be reset in {armed.Timeout?.TotalSeconds} s");
    }

    private void Adopt(int descriptor)
    {
        try
        {
            var earlier = ArmedWatchdog.Read(stateFile);
            (_armedWatchdog, _device, _isStoredInSystemd) =
                (watchdogs.Adopt(descriptor), earlier?.Device ?? "the previous keeper's watchdog", true);
            WatchdogTimeout.PrepareAdoptedWatchdog(_armedWatchdog);
            if (earlier is { IsProof: true }) SetReliableTimeout(_armedWatchdog.Timeout);
            log.WriteLine($"continuing to feed {_device}");
        }
        catch (ResourceException e)
        {
            log.WriteLine($"cannot adopt the previous keeper's watchdog, so it is no longer fed: {e.Message}");
        }
    }

    private void RunFeeder()
    {
        var isFed = true;
        while (true)
        {
            if (Volatile.Read(ref _armedWatchdog) is null) _armedSignal.Wait();
            var wasFed = isFed;
            isFed = (_hasLease() || _hasNoExclusiveResource()) && Feed();
            if (isFed != wasFed)
                log.WriteLine(
                    isFed
                        ? "the watchdog is being fed again"
                        : $"the watchdog is no longer fed: an exclusive resource is still running after the lease expired, "
                          + $"or the driver failed. This host will be reset in {_armedWatchdog?.Timeout?.TotalSeconds} s");
            _armedSignal.Wait(FeedIntervalMs);
        }
    }

    private bool Feed()
    {
        lock (_gate) return _armedWatchdog?.Feed() ?? true;
    }

    private async Task ApplyWithRetriesAsync(
        Task earlier, KeeperCommand.ConfigureWatchdog command, Action<KeeperEvent.WatchdogStatus> report, Task superseded)
    {
        await earlier;
        for (KeeperEvent.WatchdogStatus? reported = null; !superseded.IsCompleted;
            await Task.WhenAny(superseded, Task.Delay(RetryInterval, time)))
        {
            var (status, isFinal) = await ApplyOnceAsync(command);
            SetReliableTimeout(TimeSpan.FromMilliseconds(status.WatchdogMs));
            if (status != reported)
            {
                if (status.Reason != _lastLoggedMessage) log.WriteLine(status.Reason);
                _lastLoggedMessage = status.Reason;
                report(status);
            }

            if (isFinal) return;
            reported = status;
        }
    }

    /// <summary>Makes one attempt to apply a watchdog command. The result is final if retrying on this host cannot change it.</summary>
    private async Task<(KeeperEvent.WatchdogStatus Status, bool IsFinal)> ApplyOnceAsync(KeeperCommand.ConfigureWatchdog command)
    {
        if (_armedWatchdog is { } other && _device != command.Device && await DisarmOrExplainAsync(other) is { } reason)
            return (new KeeperEvent.WatchdogStatus(0, reason), other.Traits.IsNoWayOut);
        if (command.Device is not { } device) return (new KeeperEvent.WatchdogStatus(0, NoWatchdogMessage), true);
        try
        {
            var armed = _armedWatchdog ?? Arm(device);
            var (timeout, grace) = (armed.Timeout, WatchdogTimeout.GetTimeToFirstAction(armed));
            if ((grace is null || grace < WatchdogEligibility.TimeoutMin) && !armed.Traits.IsNoWayOut)
            {
                if (_isStoredInSystemd is not false && !await store.ReleaseAsync())
                    throw new ResourceException($"{device} stays armed: systemd has not released it yet");
                Disarm();   // With such a short timeout, the host would be reset during a keeper restart.
                return (new KeeperEvent.WatchdogStatus(
                    0,
                    $"{device} ({armed.Traits.Identity}) is not used: it does not support a timeout of "
                    + $"{WatchdogEligibility.TimeoutMin.TotalSeconds} s, which a keeper restart may need"),
                    true);
            }

            var (ineligibleReason, isFinal) = await CheckEligibilityAsync(armed, grace, command.IsTrusted);
            SaveState(device, ineligibleReason is null);
            var description = WatchdogEligibility.Describe(device, armed.Traits, timeout, ineligibleReason);
            return (new KeeperEvent.WatchdogStatus(ineligibleReason is null ? ToMilliseconds(timeout) : 0, description), isFinal);
        }
        catch (ResourceException e)
        {
            return (new KeeperEvent.WatchdogStatus(0, e.Message), false);
        }
        catch (Exception e)
        {
            // Report the exception instead of failing: the daemon is waiting for a response, and the resources keep running.
            return (new KeeperEvent.WatchdogStatus(
                0, $"watchdog self-fencing is unavailable on this node because of an internal error in the keeper; please report it: {e}"),
                true);
        }
    }

    /// <summary>
    /// Returns why other nodes cannot rely on the watchdog for self-fencing, or null if they can. The result is not final while a query
    /// about the host is unanswered.
    /// </summary>
    private async Task<(string? IneligibleReason, bool IsFinal)> CheckEligibilityAsync(IWatchdog armed, TimeSpan? grace, bool isTrusted)
    {
        if (_isStoredInSystemd is not true) _isStoredInSystemd = await store.StoreAsync(armed.Descriptor);
        if (_isStoredInSystemd is not { } isStored) return ("systemd has not yet confirmed that it keeps the device open; retrying", false);
        try
        {
            return (WatchdogEligibility.GetIneligibleReason(
                armed.Traits, grace, isStored, isStored && !isTrusted ? await detectHypervisor() : null, isTrusted), true);
        }
        catch (ResourceException unanswered)
        {
            return (unanswered.Message, false);
        }
    }

    /// <summary>Disarms a watchdog that is no longer configured. Returns why that is not possible now, or null on success.</summary>
    private async Task<string?> DisarmOrExplainAsync(IWatchdog armed)
    {
        if (armed.Traits.IsNoWayOut) return $"{_device} is fed until this host reboots, because its driver cannot stop it (nowayout)";
        if (!_hasNoExclusiveResource()) return $"{_device} stays armed until all exclusive resources on this node have stopped";
        if (_isStoredInSystemd is not false && !await store.ReleaseAsync())
            return $"{_device} stays armed: systemd has not released it yet";
        Disarm();
        return null;
    }

    private IWatchdog Arm(string device)
    {
        var armed = watchdogs.Open(device);
        WatchdogTimeout.SetShortestSafeTimeout(armed);
        (_device, _isStoredInSystemd) = (device, false);
        SaveState(device, isReliable: false);
        Volatile.Write(ref _armedWatchdog, armed);
        _armedSignal.Set();
        return armed;
    }

    private void Disarm()
    {
        SetReliableTimeout(null);
        lock (_gate)
        {
            _armedWatchdog?.Disarm();
            _armedWatchdog = null;
        }

        log.WriteLine($"{_device} is disarmed");
        (_device, _isStoredInSystemd) = (null, false);
        File.Delete(stateFile);
    }

    private void SaveState(string device, bool isReliable)
    {
        try
        {
            new ArmedWatchdog(device, isReliable).Write(stateFile);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            log.WriteLine($"cannot save the watchdog state, so the next keeper must reopen {device}: {e.Message}");
        }
    }

    private void SetReliableTimeout(TimeSpan? timeout) => Volatile.Write(ref _reliableTimeoutMs, ToMilliseconds(timeout));

    private static long ToMilliseconds(TimeSpan? timeout) => (long)(timeout?.TotalMilliseconds ?? 0);
}
