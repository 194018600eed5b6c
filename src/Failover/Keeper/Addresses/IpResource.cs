using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Net.Sockets;
using Membership.Keeper.Resources;
using Membership.Keeper.Routers;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Addresses;

/// <summary>
/// The <c>ip</c> resource type: a virtual IP that passes traffic on this node only while the lease is valid, even if the keeper freezes or
/// dies.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The cancellation token source has no timer, so it holds nothing to free.")]
internal sealed class IpResource : IResource, IHoldsAddress, ISchedulesChecks, IStopsUnmanaged, IAbandonable, IObservesLeaseRestored
{
    private static readonly TimeSpan RemovalRetryInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>How often to check whether a hold has ended.</summary>
    private static readonly TimeSpan HoldPollInterval = TimeSpan.FromMilliseconds(250);

    private static readonly TimeSpan KernelSettingsInterval = TimeSpan.FromSeconds(1);

    private readonly IPAddress _address;
    private int _prefixLength;         // If not configured, 0 until the interface is known.
    private readonly string? _interfaceName;
    private readonly string? _label;
    private readonly InterfaceMonitor _interfaces;
    private readonly AddressGuardHandle _guard;
    private readonly NeighbourListenerPool _listenerPool;
    private readonly VirtualMac? _mac;
    private readonly VirtualMacDevices _macDevices;
    private readonly AddressBatcher _batcher;
    private readonly AddressRemover _remover;
    private readonly RouterSeat _router;
    private readonly AddressAnnouncer _announcer;
    private readonly HoldFlag _hold;
    private readonly RunContext _run;
    private readonly Action<string> _log;
    private readonly TimeProvider _time;
    private readonly AsyncSignal _healthChanged;
    private readonly CancellationTokenSource _stopping = new();
    private readonly TaskCompletionSource<string> _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile AddressAssignment? _assignment;   // Set once the address may be configured.
    private bool _isGuarded;
    private bool _usesMacDevice;
    private bool _wasLeftToOperator;   // The address or its link was lost during a hold.
    private volatile HealthCheckResult _health = HealthCheckResult.Healthy;   // Outside a hold, a failure ends the resource instead.
    private Action<string> _onBackup = static _ => { };
    private Task _monitoringTask = Task.CompletedTask;

    /// <param name="guard">Creates the handle to the nftables guard for an address.</param>
    public IpResource(RunContext run, AddressServices services, Func<IPAddress, AddressGuardHandle> guard)
    {
        (var record, _time, _run, _healthChanged) = (run.Record, run.Time, run, new AsyncSignal(run.Time));
        var settings = IpSettings.Parse(record.Settings);
        ((_address, _prefixLength), _interfaceName, _label) = (settings.GetAddress(), settings.Interface, settings.Label);
        (_interfaces, _listenerPool, _macDevices, var routers, var contested, _batcher, _remover) = services;
        (_mac, _guard, _hold, _log) = (IpType.FindMac(settings), guard(_address), run.Hold, run.Log);

        // The device of a virtual MAC has no link-local address of its own, so this one must provide the route for the replies.
        if (_mac is not null && _address.IsIPv6LinkLocal && _prefixLength > 64) _prefixLength = 64;
        _router = new RouterSeat(
            routers, record.Name, () => _guard.RemainingLeaseMs > 0, AnnounceAddress,
            () => _ended.TrySetResult($"{_address} was left to the other routers"));
        _announcer = new AddressAnnouncer(_address, _guard, _router, contested, () => _health.IsStopped, _time, _log)
        {
            IgnoresClaims = settings.SkipsConflictCheck,
        };
    }

    public TimeSpan? HealthCheckInterval => null;

    public TimeSpan StartTimeout => TimeSpan.MaxValue;

    public Task<string> Ended => _ended.Task;

    public ProcessKey? MainProcess => null;

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        await _router.WaitForTurnAsync(() => GetConnectedInterface(), _onBackup, cancellationToken);
        HostInterface nic = null!;   // The first step sets it.
        var steps = new AddressStart(
            () => ProbeAsync(nic = GetConnectedInterface(), cancellationToken),
            () => _announcer.IsAddressFree() ? Assign(nic, cancellationToken) : null, OnAdded);
        if (!await _batcher.StartAsync(steps))
        {
            while (!await _announcer.WaitUntilAddressFreeAsync(nic, cancellationToken))
                await _router.WaitForTurnAsync(() => GetConnectedInterface(), _onBackup, cancellationToken);
            var single = Assign(nic, cancellationToken);
            OnAdded(single, single.Add());
        }

        StartMonitoring(_assignment!, _time.GetTimestamp());   // OnAdded has set it.
        _router.Serve();
    }

    private async Task ProbeAsync(HostInterface nic, CancellationToken cancellationToken)
    {
        NetworkCapabilities.Require();
        if (_mac is not null)
        {
            VirtualMacDevices.RequireKernelSupport();
            _guard.Mac = new GuardedMac(_mac.Address, nic.Name);
        }

        // Check this before installing the guard, which would otherwise block one of the host's own addresses.
        if (_interfaces.FindCurrentOwner(_interfaceName, _address) is { } owner)
            throw new ResourceException(
                $"{_address} is already configured on {owner.Name}; remove it from the host's own network configuration");
        _announcer.Open(_listenerPool, nic, _mac);
        // Install the guard before adding the address, which must never pass traffic unguarded.
        var replyWait = _announcer.ProbeAsync(cancellationToken);
        await _guard.InstallAsync();
        _isGuarded = true;
        await replyWait;
    }

    private AddressAssignment Assign(HostInterface nic, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        _usesMacDevice = _mac is not null;
        if (_mac is not null) nic = _macDevices.Acquire(_mac, nic);
        if (_guard.RemainingLeaseMs == 0) throw new ResourceException("the lease expired before the address could be added");
        return new AddressAssignment(_interfaces, nic, _address, _prefixLength, _time) { Label = _label };
    }

    private void OnAdded(AddressAssignment assignment, int errno)
    {
        if (errno != 0) throw new ResourceException($"cannot add {_address} to {assignment.Interface.Name}: {Libc.Describe(errno)}");
        _assignment = assignment;
        if (_guard.RemainingLeaseMs == 0) throw new ResourceException("the lease expired before the address became active");
        // Announce immediately: until then, clients send to the previous owner.
        _announcer.AnnounceNow();
    }

    public void Adopt(ProcessKey? mainProcess)
    {
        _isGuarded = true;
        _guard.Mac = _mac is null ? null : _macDevices.FindGuard(_mac);
        _usesMacDevice = _guard.Mac is not null;
        try
        {
            var nic = FindInterface();
            _announcer.Open(_listenerPool, nic, _mac);
            nic = (_mac is null ? null : _interfaces.FindByName(_mac.Device)) ?? nic;
            _assignment = new AddressAssignment(_interfaces, nic, _address, _prefixLength, _time) { Label = _label };
            // Do not restore a missing address. It may have been stopped and moved to another node before the state file was updated.
            var isIntact = _assignment.TryAdopt();
            _wasLeftToOperator = _hold.IsSet;
            if (_wasLeftToOperator && FindFault(nic) is { } fault) SetHealth(fault);
            if (isIntact || _wasLeftToOperator) StartMonitoring(_assignment, takenAt: null);
            else if (_router.HasRouter) _router.Yield();   // The previous keeper was waiting as a backup.
            else _ended.TrySetResult($"{_address} is no longer configured on {nic.Name}");
            if (isIntact) _router.Serve();
        }
        catch (ResourceException e)
        {
            _ended.TrySetResult(e.Message);
        }
    }

    public async Task<HealthCheckResult> CheckHealthAsync(CancellationToken cancellationToken)
    {
        // After a hold, WatchInterfaceAsync either finds the address intact or ends the resource.
        while (_health.Health != Health.Healthy && !_hold.IsSet)
            await _healthChanged.WaitAsync(Timeout.InfiniteTimeSpan, cancellationToken);
        return _health;
    }

    public Task WaitForNextCheckAsync(TimeSpan interval, TimeProvider time, CancellationToken cancellationToken) =>
        _healthChanged.TryWaitAsync(Timeout.InfiniteTimeSpan, cancellationToken);

    public string? AddressConflict => _announcer.AddressConflict;

    public void OnAddressConflict(Action callback) => _announcer.OnAddressConflict(callback);

    public bool HasYielded => _router.HasYielded;

    public RunFailureKind? Failure => _announcer.HasLostConflict ? RunFailureKind.AddressInUse : null;

    public void OnBackup(Action<string> callback) => _onBackup = callback;

    public void AnnounceAddress() => _announcer.RequestAnnouncement();

    public void OnStopRequested()
    {
        if (_assignment is { } assignment) _remover.Expect(assignment);
    }

    public bool HasPrerequisites
    {
        get
        {
            try
            {
                return _interfaces.HasCarrier(FindInterface()) && _interfaces.FindCurrentOwner(_interfaceName, _address) is null;
            }
            catch (ResourceException)
            {
                return false;   // The interface does not exist.
            }
        }
    }

    public Task StopUnmanagedAsync(TimeSpan timeout)
    {
        if (_address.IsIPv6LinkLocal) throw new ResourceException($"{_address} is link-local, and may be in use on another link");
        while (_interfaces.FindAssignment(_address) is var (nic, prefixLength))
        {
            if (_interfaces.RemoveAddress(nic, _address, prefixLength) is not 0 and var errno)
                throw new ResourceException($"cannot remove {_address}: {Libc.Describe(errno)}");
        }

        return Task.CompletedTask;
    }

    public async Task StopAsync(TimeSpan timeout)
    {
        // Remove the address as late as possible: clients see an outage from then until the next node has it.
        await _router.LeaveAsync();
        var unwatched = StopMonitoringAsync();
        if (_assignment is not { } assignment) await unwatched;
        else
        {
            // A frame from a virtual MAC address that another router has taken would mislead the switch.
            await _remover.RemoveAsync(new AddressStop(
                assignment, unwatched, () => _guard.RemainingLeaseMs > 0 && !(_usesMacDevice && HasYielded), _usesMacDevice ? _mac : null));
            await _time.PollUntilAsync(() => assignment.Remove() == 0, RemovalRetryInterval, CancellationToken.None);
        }

        // An operator may have added the address again with another prefix length, or on another interface.
        while (_wasLeftToOperator && !_address.IsIPv6LinkLocal && _interfaces.FindAssignment(_address) is var (other, prefixLength))
        {
            if (_interfaces.RemoveAddress(other, _address, prefixLength) != 0) await Task.Delay(RemovalRetryInterval, _time);
        }

        if (_usesMacDevice && _mac is not null && _guard.Mac is { } guarded) _macDevices.Release(_mac, guarded.Interface);
        _usesMacDevice = false;
        if (_isGuarded) _interfaces.UnmarkVirtual(_address);
        if (_isGuarded) await _guard.RemoveAsync();
        _announcer.Close();
    }

    /// <remarks>The address stays, and no longer depends on the lease.</remarks>
    public async Task AbandonAsync()
    {
        if (_assignment is { } assignment) _remover.Forget(assignment);
        await StopMonitoringAsync();
        if (_isGuarded) _interfaces.UnmarkVirtual(_address);
        if (_isGuarded) await _guard.RemoveAsync();
        _announcer.Close();
    }

    /// <remarks>This only marks the guard as expired. <see cref="StopAsync"/> removes the address.</remarks>
    public void ForceStop() => _guard.MarkExpired();

    public void OnLeaseRestored(long expiryCount) => _guard.Reopen(expiryCount);

    private HostInterface GetConnectedInterface()
    {
        var nic = FindInterface();
        return _interfaces.HasCarrier(nic) ? nic : throw new ResourceException($"interface {nic.Name} has no carrier (link down)");
    }

    private HostInterface FindInterface()
    {
        var nic = _interfaces.GetServingInterface(_interfaceName, _address);
        if (_prefixLength == 0) _prefixLength = _interfaces.GetPrefixLength(nic, _address);
        return nic;
    }

    /// <param name="takenAt">The timestamp at which the address was added, or null if a previous keeper added it.</param>
    /// <remarks>The usual waits of these tasks end without an exception, because thousands of them would delay the move of a set.</remarks>
    private void StartMonitoring(AddressAssignment assignment, long? takenAt) => _monitoringTask = Task.WhenAll(
        Task.Run(() => RunAsync(() => _guard.MaintainAsync(AnnounceAddress, _stopping.Token))),
        Task.Run(() => RunAsync(() => WatchInterfaceAsync(assignment))),
        Task.Run(() => RunAsync(WatchKernelSettingsAsync)),
        Task.Run(() => RunAsync(() => _announcer.AnnounceAsync(_stopping.Token))),
        Task.Run(() => RunAsync(() => _announcer.WatchConflictsAsync(assignment.Interface, takenAt, _stopping.Token))));

    private async Task StopMonitoringAsync()
    {
        await _stopping.CancelAsync();
        await _monitoringTask;
    }

    private async Task RunAsync(Func<Task> work)
    {
        try
        {
            await work();
        }
        catch (OperationCanceledException)
        {
            // The resource is being stopped.
        }
        catch (Exception e) when (e is ResourceException or SocketException)
        {
            _ended.TrySetResult($"{_address} was released: {e.Message}");
        }
        catch (Exception e)
        {
            _ended.TrySetResult($"{_address} was released after an unexpected exception in the keeper; please report it: {e}");
        }
    }

    private async Task WatchInterfaceAsync(AddressAssignment assignment)
    {
        var watcher = new AddressWatcher(_address, assignment, _interfaces, _guard, _router, _run, AnnounceAddress);
        var (nic, changed, wasRemoved) = (assignment.Interface, Task.CompletedTask, false);
        while (!_stopping.IsCancellationRequested)
        {
            if (changed.IsCompleted)
            {
                await changed;
                changed = _interfaces.WatchAsync(nic, _address, _stopping.Token);
            }

            var isOnHold = _hold.IsSet;
            var fault = isOnHold ? FindFault(nic) : null;
            _wasLeftToOperator |= fault is not null;

            // During a hold, the address only steps behind the host's own, and only if the operator has not added it again.
            wasRemoved = isOnHold && (wasRemoved || fault is { IsStopped: true });
            if (isOnHold && !wasRemoved && !assignment.AwaitsHostAddress() && assignment.Arrange() is not 0 and var errno)
                fault ??= new HealthCheckResult(Health.Unhealthy, $"cannot reorder the addresses of {nic.Name}: {Libc.Describe(errno)}");

            // An address that was removed during a hold is not restored, because the operator may have moved it to another host.
            if (!isOnHold && _health.IsStopped && !_interfaces.HasAddress(nic, _address))
                throw new ResourceException($"it was removed from {nic.Name} during maintenance");
            var wait = isOnHold ? HoldPollInterval : watcher.Settle() ? Timeout.InfiniteTimeSpan : CarrierLoss.CheckInterval;
            SetHealth(fault ?? HealthCheckResult.Healthy);
            await changed.WaitAsync(wait, _time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);   // a timeout is expected
        }
    }

    private async Task WatchKernelSettingsAsync()
    {
        while (_mac is not null && _guard.Mac is { Interface: var parent })
        {
            await Task.Delay(KernelSettingsInterval, _time, _stopping.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (_stopping.IsCancellationRequested) return;
            if (!_hold.IsSet && _macDevices.RestoreSettings(_mac, parent) is [_, ..] restored)
                _log($"restored {string.Join(", ", restored)} after another program changed that");
        }
    }

    private HealthCheckResult? FindFault(HostInterface nic) =>
        !_interfaces.HasAddress(nic, _address)
            ? new HealthCheckResult(Health.Exited, $"{_address} is not configured on {nic.Name}") { IsStopped = true }
            : !_interfaces.HasCarrier(nic) ? new HealthCheckResult(Health.Unhealthy, $"interface {nic.Name} has no carrier (link down)")
            : null;

    private void SetHealth(HealthCheckResult health)
    {
        if (health == _health) return;
        _health = health;
        _healthChanged.Set();
        if (health.Health == Health.Healthy) AnnounceAddress();
    }
}
