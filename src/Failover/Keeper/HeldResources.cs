using System.Threading.Channels;
using Membership.Keeper.Balancing;
using Membership.Keeper.Copies;
using Membership.Keeper.Mounts;
using Membership.Keeper.Output;
using Membership.Keeper.Resources;
using Membership.Keeper.Runs;
using Membership.Keeper.Scans;
using Membership.Keeper.Watchdog;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper;

/// <summary>
/// Passes the active daemon's commands to the <see cref="Supervisor"/> and to the classes in <c>Runs/</c>, and creates the resource
/// object of each run. Thread-safe.
/// </summary>
internal sealed class HeldResources
{
    private const string CgroupPrefix = "membership-";

    private readonly string _stateFile;
    private readonly KeeperServices _services;
    private readonly WatchdogController _watchdog;
    private readonly ResourceFactory _factory;
    private readonly BalancerType _balancers;
    private readonly ActiveDaemon _daemon = new();
    private readonly SupervisorDriver _driver;
    private readonly TypeMessageRelay _relay;
    private readonly ScanResponder _scans;
    private readonly UnmanagedCopyStopper _unmanaged;
    private readonly ForeignUsers _foreignUsers;
    private volatile bool _hasAdopted;   // Until then, anything may be running.
    private TaskCompletionSource? _mayLeave;   // Non-null once a permanent shutdown has begun.

    public HeldResources(string stateFile, KeeperServices services, IReadOnlyList<IResourceType> types, WatchdogController watchdog)
    {
        (_stateFile, _services, _watchdog) = (stateFile, services, watchdog);
        (_factory, _balancers) = (new ResourceFactory(services, types), types.OfType<BalancerType>().Single());
        _driver = new SupervisorDriver(stateFile, _daemon, services.Lease, services.Log, _balancers.SetHeldResources);
        _unmanaged = new UnmanagedCopyStopper(_factory, services.Log);
        _foreignUsers = new ForeignUsers(ListOwnProcesses, services.Time);
        _relay = new TypeMessageRelay(_daemon, services, _balancers);
        _scans = new ScanResponder(
            _daemon, _driver, new UnmanagedResourceScanner(types, services.ProbeWarnings), _unmanaged, _relay.ListWarnings);
    }

    /// <summary>Whether every resource has stopped completely. This and the next two properties take no lock.</summary>
    public bool IsEmpty => _driver.Core.Runs.IsEmpty;

    /// <inheritdoc cref="Supervisor.HasExclusiveResource"/>
    public bool HasExclusiveResource => !_hasAdopted || _driver.Core.HasExclusiveResource;

    /// <inheritdoc cref="Supervisor.MayFeedWatchdog"/>
    public bool MayFeedWatchdog => _hasAdopted ? _driver.Core.MayFeedWatchdog(_services.Lease.Read()) : _services.Lease.Read().HasLease;

    /// <summary>Adopts the resources of the previous keeper, and suspends or kills those that the lease no longer covers.</summary>
    /// <exception cref="KeeperStartException">The previous keeper held a resource that this version does not support.</exception>
    public async Task AdoptAsync(IReadOnlyList<StoredRun> records)
    {
        _relay.Start(_scans.ReportWarnings);
        ControlGroup.RemoveAbandoned(CgroupPrefix, [.. records.Select(static record => record.Group)]);
        var adopted = records.Select(CreateAdoptedExecutor).ToList();
        await _factory.PrepareAdoptionAsync([.. records.Select(static record => record.AsStarted())]);
        lock (_daemon.Gate)
        {
            foreach (var executor in adopted) _driver.Add(executor);
            _driver.Feed((core, now) => core.Adopt(now, adopted.Select(static each => (each.Run, (IRunEffects)each))));
            _hasAdopted = true;
            _driver.Flush();
        }
    }

    /// <summary>Completes when each resource that an expiry has killed is gone or stuck.</summary>
    public Task WaitForKillsAsync() => _driver.WaitUntilAsync(static core => core.HasCompletedKills);

    /// <summary>Lets the core look at the lease and its timers. Returns its next deadline. Does not block.</summary>
    public long Tick()
    {
        _driver.Feed(static (core, now) => core.OnTick(now));
        return _driver.Query(static core => core.NextDeadline);
    }

    /// <summary>
    /// Executes daemon commands in order. Commands other than hello are rejected unless they come from the connection that sent hello last.
    /// </summary>
    /// <param name="from">The sender's event channel, which receives the responses and all later events.</param>
    /// <param name="commands">One command, or several starts, stops and policies, which then share one write of the state file.</param>
    public void HandleCommands(IReadOnlyList<KeeperCommand> commands, ChannelWriter<KeeperEvent> from)
    {
        lock (_daemon.Gate)
        {
            try
            {
                foreach (var command in commands)
                {
                    var sharesWrite = _driver.Query(core => core.CanShareWrite(command));
                    if (!sharesWrite) _driver.Flush();
                    if (command is KeeperCommand.Hello hello) HandleHello(hello, from);
                    else if (_daemon.Uses(from)) Dispatch(command, from);
                    else from.TryWrite(new KeeperEvent.Rejected("commands are accepted only from the connection that sent hello last"));
                    if (!sharesWrite) _driver.Flush();
                }
            }
            finally
            {
                _driver.Flush();
            }
        }
    }

    /// <summary>Answers a request for a run's output.</summary>
    public async Task SendOutputAsync(KeeperCommand.ReadOutput request, ChannelWriter<KeeperEvent> to)
    {
        var output = request.Failed ? _services.FailedOutputs.Find(request.Name) : FindCurrentRun(request.Name)?.Output;
        to.TryWrite(output is not null ? await output.ReadAsync()
            : new KeeperEvent.Output([], request.Failed ? "the keeper has no record of the failed run" : null));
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
            _mayLeave = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            _daemon.Send(new KeeperEvent.Leaving());
            // Without a daemon, lease expiry stops everything, unless an operator made the lease unlimited.
            if (!_daemon.IsConnected && _services.Lease.IsUnlimited) return Task.CompletedTask;
            return Task.WhenAny(_mayLeave.Task, _driver.WaitUntilAsync(static core => core.HasOnlyUnlimitedSuspensions));
        }
    }

    /// <inheritdoc cref="Supervisor.HasStopInProgress"/>
    public bool HasStopInProgress() => _driver.Query(static core => core.HasStopInProgress);

    /// <inheritdoc cref="ScanResponder.RestoreHostAsync"/>
    public Task RestoreHostAsync() => _scans.RestoreHostAsync();

    /// <inheritdoc cref="SupervisorDriver.CanSaveState"/>
    public bool CanSaveState() => _driver.CanSaveState();

    private void Dispatch(KeeperCommand command, ChannelWriter<KeeperEvent> from)
    {
        switch (command)
        {
            case KeeperCommand.Start start: HandleStartCommand(start); break;
            case KeeperCommand.Stop or KeeperCommand.Abandon or KeeperCommand.SetHold or KeeperCommand.SetExpiryPolicy
                or KeeperCommand.Resume or KeeperCommand.SetChecks:
                _driver.Feed((core, now) => core.OnCommand(now, command));
                break;
            case KeeperCommand.StopUnmanaged stop:
                _unmanaged.Begin(stop, [.. _driver.Core.Runs.Select(static run => run.Record)], ended => from.TryWrite(ended));
                break;
            case KeeperCommand.Ping: _daemon.Send(new KeeperEvent.Pong()); break;
            case KeeperCommand.Leave: _mayLeave?.TrySetResult(); break;
            case KeeperCommand.AddScanTarget target: _scans.AddTarget(target); break;
            case KeeperCommand.Scan scan: _scans.QueueScan(scan.Number, from); break;
            case KeeperCommand.Announce: AnnounceAddresses(); break;
            case KeeperCommand.ConfigureWatchdog change: _watchdog.HandleCommand(change, status => SendWatchdogStatus(status, from)); break;
            default: _relay.Dispatch(command); break;
        }
    }

    private void HandleHello(KeeperCommand.Hello hello, ChannelWriter<KeeperEvent> connection)
    {
        // The connection changes in the order of the effects, so that it gets exactly the events that are newer than its inventory.
        _driver.Feed((core, now) =>
        {
            core.OnTick(now);
            var inventory = core.ListInventory();
            _driver.Enqueue(() => Connect(hello, connection, inventory));
            core.RepeatReports();
        });
        _driver.Flush();
        if (_mayLeave is not null) _daemon.Send(new KeeperEvent.Leaving());
    }

    private void Connect(KeeperCommand.Hello hello, ChannelWriter<KeeperEvent> connection, IReadOnlyList<RunStatus> inventory)
    {
        _daemon.Replace(connection);
        _services.Node.SetNodeName(hello.Node);
        _scans.Reset();
        _services.Log.WriteLine(
            $"node {hello.Node}: daemon connected (incarnation {hello.Boot}, version {hello.Version}); "
            + $"resources held: {string.Join(", ", _driver.Executors.Select(static each => each.Run.Record.Name).DefaultIfEmpty("none"))}");
        _daemon.Send(new KeeperEvent.Inventory(
            inventory, KeeperVersion.Text, _watchdog.ReliableTimeoutMs, HasRouters: !_services.Routers.IsEmpty));
        _relay.SendState();
    }

    private void HandleStartCommand(KeeperCommand.Start start)
    {
        Run? admitted = null;
        _driver.Feed((core, now) => admitted = core.Admit(now, start));
        if (admitted is not { } run) return;
        var group = run.Descriptor.IsAddress ? null : ControlGroup.TryCreate(CgroupPrefix, start.StartNumber);   // It has no processes.
        try
        {
            var executor = CreateExecutor(run, StoredRun.Create(run.Record, group?.Path), start);
            _driver.Add(executor);
            _driver.Feed((core, now) => core.Begin(now, run, executor));
        }
        catch (ResourceException e)
        {
            group?.Remove();
            _services.FailedOutputs.Remove(start.Name);
            _driver.Feed((core, now) => core.Refuse(now, run, e.Message));
        }
    }

    private RunExecutor? FindCurrentRun(string name)
    {
        lock (_daemon.Gate) return _driver.Executors.LastOrDefault(each => each.Run.Record.Name == name);
    }

    private void AnnounceAddresses()
    {
        foreach (var executor in _driver.Executors) executor.AnnounceAddress();
    }

    private void CheckMountAt(string mountPoint)
    {
        lock (_daemon.Gate)
        {
            foreach (var executor in _driver.Executors.Where(static each => each.Run.Descriptor is ResourceDescriptor<MountSettings>))
            {
                if (MountSettings.Parse(executor.Run.Record.Settings).At == mountPoint) executor.EndWait();
            }
        }
    }

    private HashSet<int> ListOwnProcesses()
    {
        List<RunExecutor> executors;
        lock (_daemon.Gate) executors = [.. _driver.Executors];
        return
        [
            .. executors.SelectMany(static each => each.ListCgroups()).SelectMany(static group => group.ListProcessIds()),
            .. _factory.GetFamilyOfAllRuns().ListRunning().Select(static process => process.Id),
        ];
    }

    /// <summary>Sends the watchdog status, but only to the daemon that requested it. Another daemon may not understand the event.</summary>
    private void SendWatchdogStatus(KeeperEvent.WatchdogStatus status, ChannelWriter<KeeperEvent> requester)
    {
        lock (_daemon.Gate)
        {
            if (_daemon.Uses(requester)) _daemon.Send(status);
        }
    }

    private RunExecutor CreateAdoptedExecutor(StoredRun record)
    {
        try
        {
            return CreateExecutor(_driver.Core.Restore(record), record, command: null);
        }
        catch (ResourceException e)
        {
            throw new KeeperStartException(
                ExitCode.DirectoryInUse,
                $"membership-keeper: cannot adopt resource {record.Name} from the previous keeper version: {e.Message}. "
                + $"Start the previous version, or stop the running resources and remove {_stateFile}.");
        }
    }

    private RunExecutor CreateExecutor(Run run, StoredRun record, KeeperCommand.Start? command)
    {
        var (hold, started) = (new HoldFlag(record.IsOnHold), record.AsStarted());
        var output = new RunOutput(() => RunSecrets.Read(run.Descriptor, run.Record.Settings));
        var resource = _factory.Create(started, hold, () => run.Record.Exclusive is not false, () => run.Record.ExpiryPolicy, output);
        resource.Find<IHoldsAddress>()?.OnAddressConflict(_scans.ReportWarnings);
        return new RunExecutor(run, record, resource, hold, _driver, _services)
        {
            Command = command,
            Output = output,
            CheckMountAt = CheckMountAt,
            ForeignUsers = _foreignUsers,
            FindRun = FindCurrentRun,
            Waiver = run.Descriptor.StopsByProgram && resource is not (IRoleCopy or RoleRun)
                ? new StopWaiver(_scans.ProbeAsync, _factory.GetFamily(started), _services.Time)
                : null,

            // An address that came up before its balancers' ports were reserved would answer their connections with resets.
            WaitForHost = () =>
                Task.WhenAll(run.Descriptor.IsAddress ? _balancers.Settled : Task.CompletedTask, _unmanaged.WaitAsync(record.Name)),
            ChangeChecks = (current, changed) => _factory.ChangeChecksAsync(current, changed, hold),
        };
    }
}
