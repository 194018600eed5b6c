using System.Threading.Channels;
using Membership.Keeper.Balancing;
using Membership.Keeper.Holds;
using Membership.Keeper.Replicas;
using Membership.Keeper.Resources;
using Membership.Keeper.Suspension;
using Membership.Keeper.Watchdog;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper;

/// <summary>
/// Starts, adopts and stops holds as the active daemon commands, and reports their state changes to it. Passes the daemon's other commands
/// to the classes in <c>Holds/</c> and <c>Suspension/</c>. Thread-safe.
/// </summary>
internal sealed class HeldResources
{
    private const string CgroupPrefix = "membership-";
    private const int NameLengthMax = 64 + 1 + 64;   // A copy of a clone is named NAME@NODE.
    internal static readonly long StopTimeoutMsMax = (long)TimeSpan.FromDays(1).TotalMilliseconds;

    private readonly string _stateFile;
    private readonly KeeperServices _services;
    private readonly WatchdogController _watchdog;
    private readonly ResourceFactory _factory;
    private readonly BalancerType _balancers;
    private readonly ActiveDaemon _daemon = new();
    private readonly HoldOutcomes _outcomes;
    private readonly TypeMessageRelay _relay;
    private readonly HoldReporter _reports;
    private readonly HoldRenamer _renamer;
    private readonly ScanResponder _scans;
    private readonly SuspensionCommands _suspensions;
    private readonly Dictionary<string, Task> _overruledStops = [];   // The attempts that have outlasted their abandoned holds.
    private TaskCompletionSource? _handoverDone;   // Non-null once a permanent shutdown has begun.

    public HeldResources(string stateFile, KeeperServices services, IReadOnlyList<IResourceType> types, WatchdogController watchdog)
    {
        (_stateFile, _services, _watchdog) = (stateFile, services, watchdog);
        (_factory, _balancers) = (new ResourceFactory(services, types), types.OfType<BalancerType>().Single());
        Table = new HoldTable(stateFile, services.Lease, services.Log, _balancers.SetHeldResources);
        _outcomes = new HoldOutcomes(_daemon, services.Log, services.Time);
        _relay = new TypeMessageRelay(_daemon, services, _balancers);
        _reports = new HoldReporter(_daemon, Table, services.Log);
        _renamer = new HoldRenamer(_daemon, Table, _outcomes, _reports);
        _scans = new ScanResponder(
            _daemon, Table, _outcomes, new UnmanagedResourceScanner(types, services.ProbeWarnings), _relay.ListWarnings);
        _suspensions = new SuspensionCommands(_daemon, Table, services.Lease, services.Log, CompleteHandoverIfDone);
    }

    public HoldTable Table { get; }

    /// <inheritdoc cref="SuspensionCommands.ExpiryHandler"/>
    public LeaseExpiryHandler ExpiryHandler => _suspensions.ExpiryHandler;

    private LeaseMonitor Lease => _services.Lease;

    /// <summary>
    /// Adopts the resources of the previous keeper. Returns when those that the lease no longer covers are suspended, stopped or stuck.
    /// </summary>
    /// <exception cref="KeeperStartException">The previous keeper held a resource that this version does not support.</exception>
    public async Task AdoptAsync(IReadOnlyList<HoldRecord> records)
    {
        _relay.Start(_scans.ReportWarnings);
        ControlGroup.RemoveAbandoned(CgroupPrefix, [.. records.Select(static record => record.Group)]);
        var adopted = records.Select(CreateAdoptedSupervisor).ToList();
        await _factory.PrepareAdoptionAsync([.. records.Select(static record => record.AsStarted())]);
        lock (_daemon.Gate)
        {
            foreach (var record in records) _outcomes.SetLatestHold(record.Name, record.Hold);
            foreach (var supervisor in adopted) Table.Add(supervisor).StartSupervising(Task.CompletedTask, isAdopted: true);
            Table.CompleteAdoption();
        }

        foreach (var supervisor in Table.All.Where(supervisor => supervisor.Record.State is HeldState.Stopping))
            supervisor.RequestStop("stopped on request");
        if (!Lease.HandleExpiry(ExpiryHandler.OnExpired)) return;
        await Task.WhenAll(
            from supervisor in Table.All
            where supervisor.Suspension.Expiry is null
            select Task.WhenAny(supervisor.Completion, supervisor.FirstStopFailure));
    }

    /// <summary>
    /// Executes daemon commands in order. Commands other than hello are rejected unless they come from the connection that sent hello last.
    /// </summary>
    /// <param name="from">The sender's event channel, which receives the responses and all later events.</param>
    /// <param name="commands">One command, or several starts and policies, which then share one write of the state file.</param>
    public void HandleCommands(IReadOnlyList<KeeperCommand> commands, ChannelWriter<KeeperEvent> from)
    {
        lock (_daemon.Gate)
        {
            try
            {
                foreach (var command in commands)
                {
                    if (command is KeeperCommand.Hello hello) HandleHello(hello, from);
                    else if (_daemon.Uses(from)) Dispatch(command, from);
                    else from.TryWrite(new KeeperEvent.Rejected("commands are accepted only from the connection that sent hello last"));
                }
            }
            finally
            {
                Table.SaveBatch();   // No hold may remain in the table without a supervisor.
            }
        }
    }

    /// <summary>Returns whether a connection belongs to the active daemon, the last one to send hello.</summary>
    public bool IsActiveDaemon(ChannelWriter<KeeperEvent> from)
    {
        lock (_daemon.Gate) return _daemon.Uses(from);
    }

    /// <summary>
    /// Begins a permanent shutdown: asks the daemon to stop the held resources in dependency order, so that they start on other nodes.
    /// Completes when nothing remains to be stopped, which lease expiry also achieves.
    /// </summary>
    public Task HandOverForShutdownAsync()
    {
        lock (_daemon.Gate)
        {
            _handoverDone = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            _daemon.Send(new KeeperEvent.Leaving());
            // Without a daemon, lease expiry stops everything, unless an operator made the lease unlimited.
            var willBeStopped = _daemon.IsConnected || !Lease.IsUnlimited;
            if (Table.HasOnlyUnlimitedSuspensions || !willBeStopped) _handoverDone.SetResult();
            return _handoverDone.Task;
        }
    }

    /// <inheritdoc cref="ScanResponder.RestoreHostAsync"/>
    public Task RestoreHostAsync() => _scans.RestoreHostAsync();

    private void Dispatch(KeeperCommand command, ChannelWriter<KeeperEvent> from)
    {
        switch (command)
        {
            case KeeperCommand.Start start: HandleStartCommand(start); break;
            case KeeperCommand.Stop stop: HandleStopCommand(stop); break;
            case KeeperCommand.Abandon abandon when Table.Find(abandon.Hold) is { } held: held.Abandon(); break;
            case KeeperCommand.Abandon abandon: HandleStopCommand(new KeeperCommand.Stop(abandon.Name, abandon.Hold)); break;
            case KeeperCommand.SetMaintenance change: SetMaintenance(change); break;
            case KeeperCommand.SetExpiryPolicy policy: _suspensions.SetPolicy(policy); break;
            case KeeperCommand.Resume resume: _suspensions.Resume(resume); break;
            case KeeperCommand.Ping: _daemon.Send(new KeeperEvent.Pong()); break;
            case KeeperCommand.Leave: _handoverDone?.TrySetResult(); break;
            case KeeperCommand.AddScanTarget target: _scans.AddTarget(target); break;
            case KeeperCommand.Scan scan: _scans.QueueScan(scan.Number, from); break;
            case KeeperCommand.Announce: AnnounceAddresses(); break;
            case KeeperCommand.ConfigureWatchdog change: _watchdog.HandleCommand(change, status => SendWatchdogStatus(status, from)); break;
            default: _relay.Dispatch(command); break;
        }
    }

    private void HandleHello(KeeperCommand.Hello hello, ChannelWriter<KeeperEvent> connection)
    {
        _daemon.Replace(connection);
        _services.Node.SetNodeName(hello.Node);
        _scans.Reset();
        _services.Log.WriteLine(
            $"node {hello.Node}: daemon connected (incarnation {hello.Boot}, version {hello.Version}); "
            + $"resources held: {(Table.IsEmpty ? "none" : string.Join(", ", Table.All.Select(static each => each.Record.Name)))}");
        _daemon.Send(KeeperEvent.Inventory.Create(
            [.. Table.All.Select(_reports.Describe), .. _outcomes.All], KeeperVersion.Text, _watchdog.ReliableTimeoutMs,
            hasRouters: !_services.Routers.IsEmpty));
        _relay.SendState();
        foreach (var supervisor in Table.All) _reports.Repeat(supervisor);
        if (_handoverDone is not null) _daemon.Send(new KeeperEvent.Leaving());
    }

    private void HandleStartCommand(KeeperCommand.Start start)
    {
        // This start may refer to a hold that is still waiting for the write.
        if (start.Continues != 0 || Table.Contains(start.Name)) Table.SaveBatch();
        if (Table.Find(start.Hold) is { } same)
        {
            Table.UpdateExclusiveFlag(same, start.Exclusive);
            if (same.Problem is not null) _reports.SendProblem(same);
            else if (same.Record.State is HeldState.Running) _daemon.Send(new KeeperEvent.Running(start.Name, start.Hold));
            return;
        }

        if (_outcomes.TryRepeatReport(start.Name, start.Hold)) return;
        if (!IsValidName(start.Name))
        {
            _daemon.Send(new KeeperEvent.Stopped(
                start.Name, start.Hold, $"a resource name must be 1 to {NameLengthMax} characters from a-z, A-Z, 0-9, '-', '_', '.', '@'",
                Failed: true, LeaseEnded: false));
            return;
        }

        _outcomes.SetLatestHold(start.Name, start.Hold);
        if (start.Continues != 0)
        {
            _renamer.Continue(start);
            return;
        }

        var older = Table.All.Where(supervisor => supervisor.Record.Name == start.Name).ToList();
        foreach (var supervisor in older) supervisor.RequestStop("was replaced by a newer start");
        // Handle any lease expiry first: resources from the expired lease must stop, and the new hold must not be stopped with them.
        Lease.HandleExpiry(ExpiryHandler.OnExpired);
        if (ValidateStart(start) is { } error)
        {
            RejectStart(start, error, leaseEnded: false);
            return;
        }

        if (Lease.IsExpired || (start.Breaks is { } breaks && breaks != Lease.HandledExpiryCount))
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
            var supervisor = Table.Add(CreateSupervisor(record, start.Claims));
            var delay = _outcomes.BeginStart(start.Name);
            // Persist the hold before starting it, so that the next keeper finds it no matter when this one exits.
            Table.AddToBatch(failure =>
            {
                if (failure is null) BeginSupervising(supervisor, older, Task.Delay(delay, _services.Time));
                else DiscardUnsavedHold(supervisor, group, failure);
            });
        }
        catch (ResourceException e)
        {
            group?.Remove();
            RejectStart(start, e.Message, leaseEnded: false);
        }
    }

    private void BeginSupervising(ResourceSupervisor supervisor, List<ResourceSupervisor> older, Task delay)
    {
        // An address that came up before its balancers' ports were reserved would answer their connections with resets.
        var reserved = supervisor.Descriptor.IsAddress ? _balancers.Settled : Task.CompletedTask;
        supervisor.StartSupervising(Task.WhenAll([.. older.Select(each => each.Completion), reserved, delay]), isAdopted: false);
        Lease.Wake();
    }

    private void DiscardUnsavedHold(ResourceSupervisor supervisor, ControlGroup? group, string reason)
    {
        Table.Remove(supervisor);
        group?.Remove();
        _outcomes.Complete(
            new HeldResourceStatus(supervisor.Record.Name, supervisor.Record.Hold, HeldState.Failed, reason, LeaseEnded: false),
            lackedPrerequisites: true, CanSaveState);
    }

    private static bool IsValidName(string name) =>
        name.Length is > 0 and <= NameLengthMax
        && name.All(character => char.IsAsciiLetterOrDigit(character) || character is '-' or '_' or '.' or '@');

    private string? ValidateStart(KeeperCommand.Start start)
    {
        if (start.StopTimeoutMs < 0 || start.StopTimeoutMs > StopTimeoutMsMax)
            return $"stop_timeout_ms must be between 0 and {StopTimeoutMsMax}";
        if (_overruledStops.GetValueOrDefault(start.Name) is { IsCompleted: false })
            return "cannot start here yet: the last attempt to stop it, which an operator has overruled, is still running";
        return Table.All.Length >= KeeperDirectory.ResourcesMax
            ? $"the keeper has reached its limit of {KeeperDirectory.ResourcesMax} resources"
            : null;
    }

    private void RejectStart(KeeperCommand.Start start, string reason, bool leaseEnded) =>
        _outcomes.Complete(
            new HeldResourceStatus(start.Name, start.Hold, HeldState.Failed, reason, leaseEnded), lackedPrerequisites: false,
            static () => true);

    private void HandleStopCommand(KeeperCommand.Stop stop)
    {
        var held = Table.Find(stop.Hold);
        if (held is not null) held.RequestStop("stopped on request", stop.StopTimeoutMs);
        else _daemon.Send(new KeeperEvent.Stopped(stop.Name, stop.Hold, "is not running on this node", Failed: false, LeaseEnded: false));
    }

    private void SetMaintenance(KeeperCommand.SetMaintenance change)
    {
        if (Table.Find(change.Hold) is not { } supervisor) return;
        if (supervisor.Maintenance.IsSet && !change.InMaintenance) supervisor.Stopper.Waiver?.OnReleased(change.Active);
        if (!supervisor.Maintenance.Set(change.InMaintenance)) return;
        _services.Log.WriteLine(
            $"{supervisor.Record.Name}: "
            + (change.InMaintenance ? "is in maintenance; failures are reported but not acted on" : "is no longer in maintenance"));
        Table.SaveOrLog();
    }

    private void AnnounceAddresses()
    {
        foreach (var supervisor in Table.All) supervisor.AnnounceAddress();
    }

    /// <summary>Sends the watchdog status, but only to the daemon that requested it. Another daemon may not understand the event.</summary>
    private void SendWatchdogStatus(KeeperEvent.WatchdogStatus status, ChannelWriter<KeeperEvent> requester)
    {
        lock (_daemon.Gate)
        {
            if (_daemon.Uses(requester)) _daemon.Send(status);
        }
    }

    private void OnStateChanged(ResourceSupervisor supervisor)
    {
        lock (_daemon.Gate)
        {
            var (record, reason) = (supervisor.Record, supervisor.StateDescription);
            if (!supervisor.MayBeActive)
            {
                Table.Remove(supervisor);
                if (!supervisor.Stopper.Attempt.IsCompleted) _overruledStops[record.Name] = supervisor.Stopper.Attempt;
            }

            Table.SaveOrLog();
            if (supervisor.Problem is not null) _reports.SendProblem(supervisor);
            else if (record.State is HeldState.Running)
            {
                _services.Log.WriteLine($"{record.Name}: is running");
                _daemon.Send(new KeeperEvent.Running(record.Name, record.Hold));
            }
            else if (!supervisor.MayBeActive)
                _outcomes.Complete(
                    new HeldResourceStatus(record.Name, record.Hold, record.State, reason, supervisor.WasStoppedByLeaseExpiry)
                    {
                        InDoubt = supervisor.IsInDoubt,
                    },
                    supervisor.LackedPrerequisites, () => supervisor.HasPrerequisites);
            CompleteHandoverIfDone();
        }
    }

    private ResourceSupervisor CreateAdoptedSupervisor(HoldRecord record)
    {
        try
        {
            return CreateSupervisor(record, acceptedClaims: null);
        }
        catch (ResourceException e)
        {
            throw new KeeperStartException(
                ExitCode.DirectoryInUse,
                $"membership-keeper: cannot adopt resource {record.Name} from the previous keeper version: {e.Message}. "
                + $"Start the previous version, or stop the running resources and remove {_stateFile}.");
        }
    }

    private ResourceSupervisor CreateSupervisor(HoldRecord record, IReadOnlyList<string>? acceptedClaims)
    {
        var (maintenance, started) = (new MaintenanceFlag(record.InMaintenance), record.AsStarted());
        HoldSuspension? suspension = null;
        var resource = _factory.Create(started, maintenance, () => Table.GetExclusiveFlag(record) is not false, () => suspension?.Policy);
        resource.OnAddressConflict(_scans.ReportWarnings);
        if (acceptedClaims is not null) record = record with { AwaitsClaims = resource.ResolvesClaims };
        suspension = new HoldSuspension(record, resource, Lease, _services.Children);
        var waiver = ResourceDescriptor.Named(record.Type).StopsByProgram && resource is not (IRoleCopy or RoleHold)
            ? new StopWaiver(_scans.ProbeAsync, _factory.GetFamily(started), _services.Time)
            : null;
        return new ResourceSupervisor(record, suspension, resource, maintenance, OnStateChanged, _services.Time)
        {
            Claims = new HoldClaims(resource, acceptedClaims, () => _reports.SendClaims(started.Hold)),
            Stopper = new HoldStopper(resource, waiver, _services.Time),
        };
    }

    private void CompleteHandoverIfDone()
    {
        if (Table.HasOnlyUnlimitedSuspensions) _handoverDone?.TrySetResult();
    }

    /// <summary>Writes the state file, and returns whether that succeeded.</summary>
    public bool CanSaveState()
    {
        lock (_daemon.Gate) return Table.TrySave(out _);
    }
}
