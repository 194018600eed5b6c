using System.Collections.Immutable;
using System.Threading.Channels;
using Membership.Keeper.Balancing;
using Membership.Keeper.Ocf;
using Membership.Keeper.Processes;
using Membership.Keeper.Replicas;
using Membership.Keeper.Resources;
using Membership.Keeper.Routers;
using Membership.Keeper.Suspension;
using Membership.Keeper.Watchdog;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper;

/// <summary>
/// The set of resources that this keeper holds. Executes the commands of the active daemon (the last to send hello), reports state changes
/// to it, and persists the state for the next keeper.
/// </summary>
/// <remarks>
/// Thread-safe. <see cref="ExpiryHandler"/> does not take the lock, because the lock is held during disk writes, which can be slow.
/// </remarks>
internal sealed partial class HeldResources(
    string stateFile,
    LeaseMonitor lease,
    ResourceFactory types,
    UnmanagedResourceScanner scanner,
    WatchdogController watchdog,
    OcfNodeState ocf,
    CopyRegistry copies,
    VirtualRouters routers,
    BalancerType balancers,
    ChildProcesses children,
    KeeperLog log,
    TimeProvider time)
{
    private const string CgroupPrefix = "membership-";
    private const int NameLengthMax = 64 + 1 + 64;   // A copy of a clone is named NAME@NODE.
    internal static readonly long StopTimeoutMsMax = (long)TimeSpan.FromDays(1).TotalMilliseconds;

    private readonly Lock _gate = new();

    /// <summary>The final state of the last hold of each resource that is not currently held, by resource name.</summary>
    private readonly Dictionary<string, HeldResourceStatus> _finalStatusByName = [];

    /// <summary>The ID of the most recent hold of each known resource, by resource name.</summary>
    private readonly Dictionary<string, ulong> _latestHoldIds = [];

    private ImmutableArray<ResourceSupervisor> _supervisors = [];   // Immutable, so it can be read without the lock.
    private volatile bool _isAdopting = true;   // True until the previous keeper's resources are in _held.
    private ChannelWriter<KeeperEvent>? _daemonEvents;
    private bool _daemonSentVersion;   // The daemon sent a version, so it understands events added after the first release.
    private bool _daemonSupportsMaintenance;
    private bool _daemonSupportsAttributes;
    private volatile TaskCompletionSource _daemonWithoutStopOrder = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private TaskCompletionSource? _handoverDone;   // Non-null once a permanent shutdown has begun.

    /// <summary>Whether every resource has stopped completely.</summary>
    public bool IsEmpty => _supervisors.IsEmpty;

    /// <summary>
    /// Adopts the resources of the previous keeper. Returns when those that the lease no longer covers are suspended, stopped or stuck.
    /// </summary>
    /// <exception cref="KeeperStartException">The previous keeper held a resource that this version does not support.</exception>
    public async Task AdoptAsync(IReadOnlyList<HoldRecord> records)
    {
        ocf.Attributes.Changed += SendAttributes;
        ocf.Warnings.Changed += ReportWarnings;
        routers.WarningsChanged += ReportWarnings;
        routers.Restore();
        ocf.Durable.Requested += SendToCurrentDaemon;
        copies.StatusChanged += SendCopyStatus;
        balancers.Observed += SendToCurrentDaemon;
        ControlGroup.RemoveAbandoned(CgroupPrefix, [.. records.Select(static record => record.Group)]);
        var adopted = records.Select(CreateAdoptedSupervisor).ToList();
        await types.GuardAdoptedAddressesAsync(records);
        lock (_gate)
        {
            foreach (var record in records) _latestHoldIds[record.Name] = record.Hold;
            foreach (var supervisor in adopted) AddSupervisor(supervisor).StartSupervising(Task.CompletedTask, isAdopted: true);
            _isAdopting = false;
        }

        foreach (var supervisor in _supervisors.Where(supervisor => supervisor.Record.State is HeldState.Stopping))
            supervisor.RequestStop("stopped on request");
        if (!lease.HandleExpiry(ExpiryHandler.OnExpired)) return;
        await Task.WhenAll(
            from supervisor in _supervisors
            where supervisor.Suspension.Expiry is null
            select Task.WhenAny(supervisor.Completion, supervisor.FirstStopFailure));
    }

    /// <summary>
    /// Executes a daemon command. Commands other than hello are rejected unless they come from the connection that sent hello last.
    /// </summary>
    /// <param name="from">The sender's event channel, which receives the responses and all later events.</param>
    public void HandleCommand(KeeperCommand command, ChannelWriter<KeeperEvent> from)
    {
        lock (_gate)
        {
            if (command is KeeperCommand.Hello hello) HandleHello(hello, from);
            else if (from != _daemonEvents)
                from.TryWrite(new KeeperEvent.Rejected("commands are accepted only from the connection that sent hello last"));
            else if (command is KeeperCommand.Start start) HandleStartCommand(start);
            else if (command is KeeperCommand.Stop stop) HandleStopCommand(stop);
            else if (command is KeeperCommand.SetMaintenance maintenance)
                SetMaintenance(_supervisors.Where(each => each.Record.Hold == maintenance.Hold), maintenance.InMaintenance);
            else if (command is KeeperCommand.SetExpiryPolicy policy) HandlePolicyCommand(policy);
            else if (command is KeeperCommand.Resume resume) HandleResumeCommand(resume);
            else if (command is KeeperCommand.Ping) SendEvent(new KeeperEvent.Pong());
            else if (command is KeeperCommand.Leave) _handoverDone?.TrySetResult();
            else if (command is KeeperCommand.AddScanTarget seek && _scanTargets.Count < KeeperDirectory.ResourcesMax)
                _scanTargets.Add(seek);
            else if (command is KeeperCommand.Scan look) QueueScan(look.Number, from);
            else if (command is KeeperCommand.SetClusterState cluster) ocf.SetCluster(cluster);
            else if (command is KeeperCommand.SetRouters configured) routers.Configure(configured);
            else if (command is KeeperCommand.OrderCopy order) copies.Dispatch(order);
            else if (command is KeeperCommand.SetBalancers definitions) balancers.Configure(definitions);
            else if (command is KeeperCommand.AttributeAnswer answer) ocf.Durable.OnAnswer(answer);
            else if (command is KeeperCommand.Announce) AnnounceAddresses();
            else if (command is KeeperCommand.ConfigureWatchdog watchdogCommand)
                watchdog.HandleCommand(watchdogCommand, status => SendWatchdogStatus(status, from));
        }
    }

    /// <summary>Returns whether a connection belongs to the active daemon, the last one to send hello.</summary>
    public bool IsActiveDaemon(ChannelWriter<KeeperEvent> from)
    {
        lock (_gate) return from == _daemonEvents;
    }

    /// <summary>
    /// Begins a permanent shutdown: asks the daemon to stop the held resources in dependency order, so that they start on other nodes.
    /// Completes when nothing remains to be stopped, which lease expiry also achieves.
    /// </summary>
    public Task HandOverForShutdownAsync()
    {
        lock (_gate)
        {
            _handoverDone = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            if (_daemonSentVersion) SendEvent(new KeeperEvent.Leaving());
            // Without a daemon, lease expiry stops everything, unless an operator made the lease unlimited.
            var willBeStopped = _daemonEvents is null ? !lease.IsUnlimited : _daemonSentVersion;
            if (HasOnlyUnlimitedSuspensions || !willBeStopped) _handoverDone.SetResult();
            return _handoverDone.Task;
        }
    }

    private void HandleHello(KeeperCommand.Hello hello, ChannelWriter<KeeperEvent> daemon)
    {
        if (daemon != _daemonEvents) _daemonEvents?.TryComplete();
        (_daemonEvents, _daemonSentVersion, _lastScanResult) = (daemon, hello.Version is not null, null);
        (_daemonSupportsMaintenance, _daemonSupportsAttributes) = (hello.SupportsMaintenance, hello.SupportsAttributes);
        if (!hello.SupportsAttributes) _daemonWithoutStopOrder.TrySetResult();
        else if (_daemonWithoutStopOrder.Task.IsCompleted)
            _daemonWithoutStopOrder = new(TaskCreationOptions.RunContinuationsAsynchronously);
        ocf.SetNodeName(hello.Node);
        _scanTargets.Clear();
        if (!hello.SupportsMaintenance) SetMaintenance(_supervisors, inMaintenance: false);
        _daemonSupportsSuspension = hello.SupportsSuspension;
        if (!hello.SupportsSuspension) DropPolicies();
        log.WriteLine(
            $"node {hello.Node}: daemon connected (incarnation {hello.Boot}{(hello.Version is null ? "" : $", version {hello.Version}")}); "
            + $"resources held: {(IsEmpty ? "none" : string.Join(", ", _supervisors.Select(supervisor => supervisor.Record.Name)))}");
        var held = _supervisors.Select(supervisor =>
            new HeldResourceStatus(
                supervisor.Record.Name, supervisor.Record.Hold, supervisor.Record.State, supervisor.StateDescription,
                supervisor.WasStoppedByLeaseExpiry, GetCurrentRecord(supervisor).Exclusive, supervisor.Maintenance.IsSet,
            supervisor.Suspension.Policy, supervisor.Suspension.Expiry?.LastValidAt));
        SendEvent(new KeeperEvent.Inventory(
            [.. held, .. _finalStatusByName.Values], KeeperVersion.Text, watchdog.ReliableTimeoutMs, Fences: true,
            SupportsMaintenance: true, ReportsInactive: true, ReportsReadiness: true, SupportsAttributes: true,
            HasRouters: !routers.IsEmpty, SupportsBalancers: true, SupportsSuspension: true));
        SendAttributes();
        foreach (var copy in copies.All) SendCopyStatus(copy);
        foreach (var request in ocf.Durable.ListUnanswered()) SendToCurrentDaemon(request);
        foreach (var supervisor in _supervisors) ReportProblem(supervisor);
        if (_handoverDone is not null) SendEvent(new KeeperEvent.Leaving());
    }

    private void HandleStartCommand(KeeperCommand.Start start)
    {
        if (_supervisors.FirstOrDefault(supervisor => supervisor.Record.Hold == start.Hold) is { } same)
        {
            UpdateExclusiveFlag(same, start.Exclusive);
            if (same.Problem is not null) ReportProblem(same);
            else if (same.Record.State is HeldState.Running) SendEvent(new KeeperEvent.Running(start.Name, start.Hold));
            return;
        }

        if (_finalStatusByName.GetValueOrDefault(start.Name) is { } ended && ended.Hold == start.Hold)
        {
            SendStopped(ended);
            return;
        }

        if (!IsValidName(start.Name))
        {
            SendEvent(new KeeperEvent.Stopped(
                start.Name, start.Hold, $"a resource name must be 1 to {NameLengthMax} characters from a-z, A-Z, 0-9, '-', '_', '.', '@'",
                Failed: true, LeaseEnded: false));
            return;
        }

        _latestHoldIds[start.Name] = start.Hold;
        var older = _supervisors.Where(supervisor => supervisor.Record.Name == start.Name).ToList();
        foreach (var supervisor in older) supervisor.RequestStop("was replaced by a newer start");
        // Handle any lease expiry first: resources from the expired lease must stop, and the new hold must not be stopped with them.
        lease.HandleExpiry(ExpiryHandler.OnExpired);
        if (ValidateStart(start) is { } error)
        {
            RejectStart(start, error, leaseEnded: false);
            return;
        }

        if (lease.IsExpired || (start.Breaks is { } breaks && breaks != lease.HandledExpiryCount))
        {
            RejectStart(start, "was not started because this node's lease has expired", leaseEnded: true);
            return;
        }

        StartHold(start, older);
    }

    /// <summary>Persists and starts a new hold after its start command has passed validation.</summary>
    /// <param name="start">The daemon's start command.</param>
    /// <param name="older">Earlier holds of the same resource, which must stop first.</param>
    private void StartHold(KeeperCommand.Start start, List<ResourceSupervisor> older)
    {
        var group = ControlGroup.TryCreate(CgroupPrefix, start.Hold);
        try
        {
            var record = new HoldRecord(
                start.Name, start.Hold, start.Type, start.Settings, start.StopTimeoutMs, HeldState.Starting, Trace: null, group?.Path,
                start.Exclusive);
            var supervisor = AddSupervisor(CreateSupervisor(record));
            // Persist the hold before starting it, so that the next keeper finds it no matter when this one exits.
            if (!TrySaveState(out var reason))
            {
                RemoveSupervisor(supervisor);
                group?.Remove();
                CompleteHold(
                    new HeldResourceStatus(start.Name, start.Hold, HeldState.Failed, reason, LeaseEnded: false), lackedPrerequisites: true,
                    CanSaveState);
                return;
            }

            _finalStatusByName.Remove(start.Name);

            // An address that came up before its balancers' ports were reserved would answer their connections with resets.
            var reserved = start.Type == "ip" ? balancers.Settled : Task.CompletedTask;
            supervisor.StartSupervising(
                Task.WhenAll([.. older.Select(each => each.Completion), reserved, Task.Delay(_restartBackoff.GetDelay(start.Name), time)]),
                isAdopted: false);
            lease.Wake();
        }
        catch (ResourceException e)
        {
            group?.Remove();
            RejectStart(start, e.Message, leaseEnded: false);
        }
    }

    private static bool IsValidName(string name) =>
        name.Length is > 0 and <= NameLengthMax
        && name.All(character => char.IsAsciiLetterOrDigit(character) || character is '-' or '_' or '.' or '@');

    private string? ValidateStart(KeeperCommand.Start start)
    {
        if (start.StopTimeoutMs < 0 || start.StopTimeoutMs > StopTimeoutMsMax)
            return $"stop_timeout_ms must be between 0 and {StopTimeoutMsMax}";
        return _supervisors.Length >= KeeperDirectory.ResourcesMax
            ? $"the keeper has reached its limit of {KeeperDirectory.ResourcesMax} resources"
            : null;
    }

    private void RejectStart(KeeperCommand.Start start, string reason, bool leaseEnded) =>
        CompleteHold(
            new HeldResourceStatus(start.Name, start.Hold, HeldState.Failed, reason, leaseEnded), lackedPrerequisites: false,
            static () => true);

    private void HandleStopCommand(KeeperCommand.Stop stop)
    {
        var held = _supervisors.FirstOrDefault(supervisor => supervisor.Record.Hold == stop.Hold);
        if (held is not null) held.RequestStop("stopped on request", stop.StopTimeoutMs);
        else SendEvent(new KeeperEvent.Stopped(stop.Name, stop.Hold, "is not running on this node", Failed: false, LeaseEnded: false));
    }

    private void SetMaintenance(IEnumerable<ResourceSupervisor> supervisors, bool inMaintenance)
    {
        foreach (var supervisor in supervisors)
        {
            if (!supervisor.Maintenance.Set(inMaintenance)) continue;
            log.WriteLine(
                $"{supervisor.Record.Name}: "
                + (inMaintenance ? "is in maintenance; failures are reported but not acted on" : "is no longer in maintenance"));
            if (!TrySaveState(out var failure)) log.WriteLine(failure);
        }
    }

    private void SendAttributes()
    {
        lock (_gate)
        {
            if (_daemonSupportsAttributes) SendEvent(new KeeperEvent.TransientAttributes(ocf.Attributes.GetValues()));
        }
    }

    /// <summary>The status is read under the lock, so that the daemon never gets an older one after a newer one.</summary>
    private void SendCopyStatus(IRoleCopy copy)
    {
        lock (_gate)
        {
            if (copy.Status is { } status) SendToCurrentDaemon(status);
        }
    }

    /// <summary>Sends an event that daemons of earlier releases do not understand.</summary>
    private void SendToCurrentDaemon(KeeperEvent keeperEvent)
    {
        lock (_gate)
        {
            if (_daemonSupportsAttributes) SendEvent(keeperEvent);
        }
    }

    private void AnnounceAddresses()
    {
        foreach (var supervisor in _supervisors) supervisor.AnnounceAddress();
    }

    /// <summary>Sends the watchdog status, but only to the daemon that requested it. Another daemon may not understand the event.</summary>
    private void SendWatchdogStatus(KeeperEvent.WatchdogStatus status, ChannelWriter<KeeperEvent> requester)
    {
        lock (_gate)
        {
            if (requester == _daemonEvents) SendEvent(status);
        }
    }

    private void OnStateChanged(ResourceSupervisor supervisor)
    {
        lock (_gate)
        {
            var (record, reason) = (supervisor.Record, supervisor.StateDescription);
            if (!supervisor.MayBeActive) RemoveSupervisor(supervisor);
            if (!TrySaveState(out var failure)) log.WriteLine(failure);
            if (supervisor.Problem is not null) ReportProblem(supervisor);
            else if (record.State is HeldState.Running)
            {
                log.WriteLine($"{record.Name}: is running");
                SendEvent(new KeeperEvent.Running(record.Name, record.Hold));
            }
            else if (!supervisor.MayBeActive)
                CompleteHold(
                    new HeldResourceStatus(record.Name, record.Hold, record.State, reason, supervisor.WasStoppedByLeaseExpiry),
                    supervisor.LackedPrerequisites, () => supervisor.HasPrerequisites);
            if (HasOnlyUnlimitedSuspensions) _handoverDone?.TrySetResult();
        }
    }

    private void ReportProblem(ResourceSupervisor supervisor)
    {
        if (supervisor.Problem is not var (kind, reason)) return;
        log.WriteLine($"{supervisor.Record.Name}: {reason}");
        if (!_daemonSupportsMaintenance && kind is HeldResourceProblem.CheckFailsInMaintenance or HeldResourceProblem.StoppedInMaintenance)
            kind = HeldResourceProblem.Unknown;
        if (_daemonSentVersion) SendEvent(new KeeperEvent.Troubled(supervisor.Record.Name, supervisor.Record.Hold, kind, reason));
    }

    private void CompleteHold(HeldResourceStatus ended, bool lackedPrerequisites, Func<bool> hasPrerequisites)
    {
        log.WriteLine($"{ended.Name}: {ended.Reason}");
        SendStopped(ended);
        if (_latestHoldIds[ended.Name] != ended.Hold) return;
        if (_finalStatusByName.Count >= KeeperDirectory.ResourcesMax) ForgetResource(_finalStatusByName.Keys.First());
        _latestHoldIds[ended.Name] = ended.Hold;
        _finalStatusByName[ended.Name] = ended;
        if (ended.State is HeldState.Failed) RecordFailure(ended, lackedPrerequisites, hasPrerequisites);
    }

    private void ForgetResource(string name)
    {
        _finalStatusByName.Remove(name);
        _latestHoldIds.Remove(name);
        _restartBackoff.Reset(name);
    }

    private void SendStopped(HeldResourceStatus ended) =>
        SendEvent(new KeeperEvent.Stopped(ended.Name, ended.Hold, ended.Reason, ended.State is HeldState.Failed, ended.LeaseEnded));

    /// <summary>
    /// Queues an event for the daemon. If the queue is full, the connection is closed; after reconnecting, the daemon gets the current
    /// state in <see cref="KeeperEvent.Inventory"/>.
    /// </summary>
    private void SendEvent(KeeperEvent keeperEvent)
    {
        if (_daemonEvents is null || _daemonEvents.TryWrite(keeperEvent)) return;
        _daemonEvents.TryComplete();
        _daemonEvents = null;
    }

    private ResourceSupervisor CreateAdoptedSupervisor(HoldRecord record)
    {
        try
        {
            return CreateSupervisor(record);
        }
        catch (ResourceException e)
        {
            throw new KeeperStartException(
                ExitCode.DirectoryInUse,
                $"membership-keeper: cannot adopt resource {record.Name} from the previous keeper version: {e.Message}. "
                + $"Start the previous version, or stop the running resources and remove {stateFile}.");
        }
    }

    private ResourceSupervisor CreateSupervisor(HoldRecord record)
    {
        var maintenance = new MaintenanceFlag(record.InMaintenance);
        var resource = types.Create(record, maintenance, () => GetExclusiveFlag(record) is not false);
        resource.OnAddressConflict(ReportWarnings);
        var suspension = new HoldSuspension(record, resource, lease, children);
        return new ResourceSupervisor(record, suspension, resource, maintenance, OnStateChanged, time)
        {
            WaitForDaemonWithoutStopOrder = () => _daemonWithoutStopOrder.Task,
        };
    }

    private ResourceSupervisor AddSupervisor(ResourceSupervisor supervisor)
    {
        ImmutableInterlocked.Update(ref _supervisors, held => held.Add(supervisor));
        balancers.SetHeldResources(_supervisors.Select(static each => each.Record.Name));
        return supervisor;
    }

    private void RemoveSupervisor(ResourceSupervisor supervisor)
    {
        ImmutableInterlocked.Update(ref _supervisors, held => held.Remove(supervisor));
        balancers.SetHeldResources(_supervisors.Select(static each => each.Record.Name));
        _exclusiveOverrides = _exclusiveOverrides.Remove(supervisor.Record.Hold);
    }

    private bool CanSaveState()
    {
        lock (_gate) return TrySaveState(out _);
    }

    private bool TrySaveState(out string failure)
    {
        failure = "";
        try
        {
            HoldFile
                .Create(
                    [.. _supervisors.Select(supervisor => (GetCurrentRecord(supervisor), supervisor.Suspension.ExpiryCount))],
                    lease.HandledExpiryCount)
                .Write(stateFile);
            return true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            failure = $"cannot write the keeper's state file {stateFile}: {e.Message}";
            return false;
        }
    }
}
