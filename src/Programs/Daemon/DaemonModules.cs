using Membership.Configuration;
using Membership.Daemon.Access;
using Membership.Daemon.Alerts;
using Membership.Daemon.Checkpoints;
using Membership.Daemon.Configuration;
using Membership.Daemon.Configuration.Install;
using Membership.Daemon.Configuration.Keys;
using Membership.Daemon.Configuration.Review;
using Membership.Daemon.Fencing;
using Membership.Daemon.Groups;
using Membership.Daemon.History;
using Membership.Daemon.Keeper;
using Membership.Daemon.Locks;
using Membership.Daemon.Metrics;
using Membership.Daemon.Nodes;
using Membership.Daemon.Output;
using Membership.Daemon.Problems;
using Membership.Daemon.Replicas;
using Membership.Daemon.Resources;
using Membership.Daemon.Ring;
using Membership.Daemon.State;
using Membership.Daemon.Streams;
using Membership.Daemon.Streams.FastPath;
using Membership.Daemon.Telemetry;
using Membership.Daemon.Timeline;
using Membership.Daemon.Trials;
using Membership.Daemon.Views;
using Membership.Daemon.Web;
using Membership.Daemon.WhatIf;
using Membership.Links;
using Membership.Web;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon;

/// <summary>Builds the daemon's modules. Each module receives all its dependencies through its constructor.</summary>
/// <remarks>
/// To add a module, create it here and add it to <see cref="All"/>. Nothing runs until <see cref="DaemonProcess"/> starts it.
/// </remarks>
internal sealed class DaemonModules
{
    private readonly DaemonModuleDependencies _parts;
    private readonly MembershipApi _membership;
    private readonly GroupApi _groups;

    /// <param name="fastPath">The listener of the local fast-path socket, or null if there is none.</param>
    /// <param name="leaving">Cancelled at shutdown, once locks and resources have been handed over.</param>
    public DaemonModules(DaemonModuleDependencies parts, FastPathListener? fastPath, CancellationToken leaving)
    {
        _parts = parts;
        var (node, records, keeper) = (parts.DaemonContext, parts.RingRecords, parts.Keeper);
        var slowClients = new SlowClientLog(Logger, TimeProvider.System);
        var activation = new KeeperActivation(
            RingHost, StartupConfiguration, Driver.PrepareKeeper, keeper, parts.OpenKeeperDirectory, CreateKeeperSession);
        var keys = new KeyRequests(node, records.Distribution);
        CommittedFilesLoop? committedFiles = null;   // needs the reloader, and is set before the first reload
        var reload = new ConfigurationReloader(RingHost, Driver, parts.Keys, reloaded =>
        {
            if (reloaded.Installed is { } installed) ReportKeysReloaded(reloaded.InUse, installed);
            if (reloaded.Installed is not null) committedFiles?.SaveKeys();
            if (reloaded.File is { } file) parts.Access.ApplyReloadedFile(file);
        })
        { Keeper = activation, OfferKey = keys.OfferAsync };
        committedFiles = new CommittedFilesLoop(node, Driver.Files, reload, TimeProvider.System);
        parts.Witness.GetLoadedKeys = () => reload.Keys;
        var store = new BundleStore(node.StateDirectory);
        var edits = new LocalEdits(Driver);
        var logins = new LoginSessionsFile(node.StateDirectory, parts.Access.AccessControl.Logins, node.Counters.RecordDiskError);
        logins.Restore();
        parts.Access.AccessControl.Logins.RevokeIfDisabled(Self.Name);
        parts.Access.AccessControl.Logins.ShareThrough(parts.Reports);
        parts.Reports.Exchanged += logins.SaveIfChanged;
        var disk = DiskProbe.Create(node.StateDirectory, node.Counters.RecordDiskError);
        var operations = new ResourceOperationSubmitter(RingHost, records.Resources, records.Operations, TimeProvider.System);
        var checkTrials = new CheckTrialLoop(node, records.Resources, operations, CreateTrialClient(), TimeProvider.System);
        var problems = CreateProblemMonitor(reload, disk, checkTrials);
        _membership = CreateMembershipApi(problems, slowClients, leaving);
        var checkpoints = new CheckpointApi(RingHost, node.QuorumFormatter, parts.Access.AccessControl, TimeProvider.System);
        var replicaFile = new WatchedReplicasFile(node.StateDirectory, WarnOfStateDirectory);
        var parked = new ParkedFileStore(node.StateDirectory, WarnOfStateDirectory).Open();
        var replicas = new ReplicaExitMonitor(Self.Id, checkpoints.RequestAsync, replicaFile, parked, Logger, TimeProvider.System);
        _groups = CreateGroupApi(slowClients, fastPath, replicas, leaving);
        var stopGuards = new StopGuards(TimeProvider.System);
        var whatIf = new WhatIfApi(node, records.Resources) { GetConfigurationState = Driver.Inspect };
        var history = new HistoryModule(parts.HistoryRecorder, parts.HistoryFile, ReadDecisionLogAsync);

        Keeper = new KeeperModule(node, StartupConfiguration, keeper, records.Resources, activation);
        TelemetrySource = CreateTelemetrySource(problems);
        WebPageRequestHandler = CreateWebPage(whatIf, history, leaving);
        All =
        [
            new LockModule(
                node, parts.LockEventRouter, new LockSessionNameSigner(() => reload.Keys),
                new LockLeasePolicy(() => Driver.Offered.Api.LockLeaseMax, parts.CommandLine.IsDevelopment), fastPath),
            Keeper,
            new ResourceModule(
                node, records.Resources, operations, () => keeper.Link.Consumers, () => Driver.Offered, CreateOutputSource(),
                CreateLostDaemonSearch().FindObserverAsync),
            parts.Messages.CreateModule(RingHost),
            new FencingModule(node, records.Resources, keeper.Fencing, operations),
            checkTrials,
            checkpoints,
            replicas,
            .. CreateParkingModules(parked, checkpoints, leaving),
            _membership,
            new QuorumApi(RingHost, records.QuorumStates, node.QuorumFormatter, Incarnation),
            _groups,
            problems,
            whatIf,
            CreateReconfigurationModule(reload),
            .. CreateDistributionModules(reload, store, edits, keys),
            committedFiles,
            new ConfigurationFileGuard(
                Driver.Files.Directory.ConfigurationFile, CreateConfigurationInstaller().RestrictAsync, Logger, TimeProvider.System),
            new AdminApi(
                RingHost, CurrentConfiguration, records, node.QuorumFormatter, Driver, reload, stopGuards,
                () => records.Resources.Current?.State,
                () => parts.RequestStop("an operator's request"), parts.Access.AccessControl.DescribeCaller, TimeProvider.System),
            new NodeApi(Self.Id, RingHost, CurrentConfiguration, stopGuards, () => Driver.Offered.NodeOrder),
            parts.BridgeTie,
            new FaultInjectionApi(RingHost, CurrentConfiguration, parts.CommandLine.AllowFaultInjection),
            new ServiceManagerNotifier(parts.ServiceManager, node, records.Views),
            history,
            .. CreateAlertModules(),
            parts.Access,
            new LoginApi(
                parts.Access.AccessControl, new LoginAddresses(CurrentConfiguration, Self, () => Driver.Offered.Api), Self.Name,
                logins.SaveIfChanged,
                () => node.QuorumHistory.Current is { } quorum
                    ? Failover.AbsentNodes.ListUnaccounted(quorum.State, operations.Current.State)
                        .Select(CurrentConfiguration.GetDisplayName)
                    : []),
            parts.Witness,
            slowClients,
            new StateDiskMonitor(RingHost, node.StateDirectory, disk, TimeProvider.System),
            new IdleMemoryTrimmer(RingHost, TimeProvider.System),
        ];
    }

    /// <summary>All modules except telemetry, in the order in which they release what they hold at shutdown.</summary>
    public IReadOnlyList<IDaemonModule> All { get; }

    public KeeperModule Keeper { get; }

    /// <summary>The source of metrics and health checks.</summary>
    public TelemetrySource TelemetrySource { get; }

    /// <summary>The request handler of the web page, or null if <c>api.page_shows</c> disables the page.</summary>
    public Func<HttpContext, Task<bool>>? WebPageRequestHandler { get; }

    private RingHost RingHost => _parts.DaemonContext.Host;

    private NodeConfiguration Self => _parts.DaemonContext.Identity.Self;

    private CurrentConfiguration CurrentConfiguration => _parts.DaemonContext.CurrentConfiguration;

    private ConfigurationDriver Driver => _parts.ConfigurationDriver;

    private ClusterConfiguration StartupConfiguration => _parts.StartupConfiguration;

    private ulong Incarnation => _parts.DaemonContext.Identity.Incarnation.ShortId;

    private TimelineHost Timeline => _parts.HistoryRecorder.Timeline;

    private ILogger Logger => _parts.DaemonContext.Logger;

    private MembershipApi CreateMembershipApi(ProblemMonitor problems, SlowClientLog slowClients, CancellationToken leaving)
    {
        var (records, views) = (_parts.RingRecords, new ViewProtoMapper(CurrentConfiguration));
        var status = new StatusResponseBuilder(_parts.DaemonContext.Identity, views, _parts.DaemonContext.QuorumFormatter);
        return new MembershipApi(
            RingHost, records.Deliveries, records.Views, records.QuorumStates, records.Receipts, problems.GetStatusAsync, status, views,
            StartupConfiguration.Ring.MessageBytesMax, Incarnation, slowClients, leaving);
    }

    private GroupApi CreateGroupApi(
        SlowClientLog slowClients, FastPathListener? fastPath, ReplicaExitMonitor replicas, CancellationToken leaving)
    {
        var records = _parts.RingRecords;
        var bytesMax = Math.Min(
            StartupConfiguration.Ring.MessageBytesMax, ClusterConfiguration.CreateGroupOptions(Self.Id).MessageBytesMax);
        var services = new GroupClientDependencies(
            Self.Id, Incarnation, RingHost, records.Groups, _parts.GroupLog, records.Receipts, bytesMax, TimeProvider.System,
            slowClients)
        { FastPath = fastPath, OnJoining = replicas.OnJoining };
        return new GroupApi(services, leaving);
    }

    private IDaemonModule[] CreateParkingModules(ParkedFileStore store, CheckpointApi checkpoints, CancellationToken leaving)
    {
        var (node, messages, time) = (_parts.DaemonContext, _parts.Messages, TimeProvider.System);
        var clock = ParkingClock.Create(time);
        var exchange = new ParkedFileExchange(node, _parts.RingRecords.States, messages, store, clock, time);
        var upkeep = new ParkedFileUpkeep(Self.Id, store, exchange, clock, messages, checkpoints.RequestAsync, Logger, time);
        messages.Received += exchange.OnMessage;
        messages.Received += upkeep.OnMessage;
        return [upkeep, new ParkingApi(node, store, exchange, upkeep, clock, HandoverDriver.IsRestartingAsync, time, leaving)];
    }

    private LostDaemonSearch CreateLostDaemonSearch()
    {
        var search = new LostDaemonSearch(_parts.DaemonContext, _parts.RingRecords.States, _parts.Messages, TimeProvider.System);
        _parts.Messages.Received += search.OnMessage;
        return search;
    }

    private RecentOutputSource CreateOutputSource()
    {
        var (access, time) = (_parts.Access.AccessControl, TimeProvider.System);
        var keeper = new KeeperOutputClient(_parts.KeeperDirectory, time);
        var exchange = new OutputExchange(_parts.DaemonContext, _parts.Messages, keeper, time);
        _parts.Messages.Received += exchange.OnMessage;
        var reader = new RecentOutputReader(exchange.FetchAsync, CurrentConfiguration.GetDisplayName, time);
        return (named, context) =>
            reader.ReadAsync(Timeline.ReadServices(), named, access.Roles.ResolveRole(access.Identify(context)).Role, context.Deadline);
    }

    private ReconfigurationModule CreateReconfigurationModule(ConfigurationReloader reload)
    {
        var follower = new CommittedConfigurationApplier(RingHost, Driver, reload, _parts.ConfigurationSignals, OnCommitted, Logger);
        return new ReconfigurationModule(new ReloadLoop(_parts.ConfigurationSignals, Driver, reload, Logger), follower);

        void OnCommitted(ClusterConfiguration committed)
        {
            _parts.Witness.ApplyConfiguration(committed);
            _parts.HistoryRecorder.RecordActiveConfiguration(committed);
        }
    }

    private IDaemonModule[] CreateDistributionModules(ConfigurationReloader reload, BundleStore store, LocalEdits edits, KeyRequests keys)
    {
        var (node, source, queue) = (_parts.DaemonContext, Driver.Files, _parts.RingRecords.Distribution);
        var review = new BundleReview(node, source.Directory, reload, store);
        var trials = new ProposalTrials(node, _parts.RingRecords.Resources, CreateTrialClient());
        var applier = new ConfigurationApplier(node, source, queue, store, review, edits, trials, reload);
        var installer = CreateConfigurationInstaller();
        var recorder = new SecretRecorder(node, source, store, _parts.RingRecords.Resources, installer, TimeProvider.System);
        return
        [
            recorder,
            new DistributionWorker(node, source, queue, store, review, edits, trials, installer, recorder, reload),
            new ConfigurationApi(node, source, store, review, edits, applier, keys, reload, _parts.Access.AccessControl),
        ];
    }

    private ProblemMonitor CreateProblemMonitor(ConfigurationReloader reload, DiskProbe disk, CheckTrialLoop checkTrials)
    {
        var (node, records) = (_parts.DaemonContext, _parts.RingRecords);
        var ring = new RingSnapshotSource<RingSnapshot>(
            cancel => RingHost.QueryAsync(
                loop => RingSnapshot.Capture(loop, records.States, _parts.RingMetrics, CurrentConfiguration.Value), cancel),
            TimeProvider.System);
        var hidden = new HiddenProblemsFile(node.StateDirectory, node.Counters.RecordDiskError);
        _parts.Problems.Hidden.Merge(hidden.Read());
        _parts.Reports.Exchanged += () => hidden.SaveIfChanged(_parts.Problems.Hidden.Entries);
        var inspector = new HostInspector(StartupConfiguration.FilePath, node.StateDirectory, TimeProvider.System);
        var facts = new ProblemFactsCollector(
            Driver, ring, records.QuorumStates, records.Resources, _parts.Keeper.Status, _parts.Keeper.Fencing,
            SampleProcess, inspector, node.QuorumFormatter, _parts.Problems, _parts.Reports, reload,
            _parts.CommandLine.AllowFaultInjection)
        {
            ReadServices = Timeline.ReadServices,
            Disk = disk,
            CheckTrials = checkTrials,
            NextStart = new NextStartInspector(Self, reload),
            GetUnappliedChanges = () => _parts.BridgeTie.UnappliedChanges,
        };
        return new ProblemMonitor(
            RingHost, _parts.Problems, _parts.Reports, facts.CollectAsync, TimeProvider.System, facts.GetLocalStateHash)
        {
            WrongKeys = new WrongKeyLog(Logger, Self.Name),
        };
    }

    private IDaemonModule[] CreateAlertModules()
    {
        var (launcher, time) = (CreateKeeperLauncher(), TimeProvider.System);
        var transport = new AlertTransport(new KeeperAlertClient(_parts.KeeperDirectory, LaunchKeeper, time), time);
        var directory = _parts.DaemonContext.StateDirectory;
        var addresses = new LoginAddresses(CurrentConfiguration, Self, () => Driver.Offered.Api);
        var dispatcher = new AlertDispatcher(
            Self.Id, CurrentConfiguration, () => Driver.Offered.Alerts, _parts.Problems, _parts.Reports,
            _parts.RingRecords.QuorumStates, _parts.RingRecords.Resources, transport, Logger, time)
        {
            WaitingFile = new WaitingAlertsFile(directory, WarnOfStateDirectory),
            IncidentsFile = new OpenIncidentsFile(directory, WarnOfStateDirectory),
            ReadServices = Timeline.ReadServices,
            FindPageUrl = addresses.FindOwnPage,
        };
        _parts.HistoryRecorder.Recorded += dispatcher.OnRecorded;
        return [dispatcher, new AlertApi(dispatcher)];

        void LaunchKeeper()
        {
            if (!_parts.Keeper.Lease.HasPage) launcher?.StartIfNeeded();   // otherwise the session launches it
        }
    }

    private KeeperTrialClient CreateTrialClient() => new(_parts.KeeperDirectory, Self, TimeProvider.System);

    private void WarnOfStateDirectory(string error) => Log.StateDirectoryWarning(Logger, _parts.DaemonContext.StateDirectory, error);

    private KeeperLauncher? CreateKeeperLauncher() =>
        _parts.ServiceManager.IsStartedBySystemd ? null : new KeeperLauncher(_parts.KeeperDirectory, Self.Name, Logger);

    private KeeperInstallClient CreateConfigurationInstaller()
    {
        var launcher = CreateKeeperLauncher();
        return new KeeperInstallClient(
            _parts.KeeperDirectory, () => [.. ListKeyFiles(StartupConfiguration), .. ListKeyFiles(Driver.Offered)], LaunchKeeper,
            TimeProvider.System);

        static IEnumerable<string> ListKeyFiles(ClusterConfiguration file) =>
            new[] { file.KeyFile, file.Api.Tls.Key, file.Quorum.Witness?.Tls?.Key }.OfType<string>();

        void LaunchKeeper()
        {
            if (!_parts.Keeper.Lease.HasPage) launcher?.StartIfNeeded();   // otherwise the session launches it
        }
    }

    private KeeperSession CreateKeeperSession(ClusterConfiguration file)
    {
        return new KeeperSession(
            _parts.KeeperDirectory, Self.Name, Self.Id, ViewProtoMapper.FormatIncarnationId(Incarnation), RingHost, _parts.Keeper,
            _parts.RingRecords.Resources, () => CurrentConfiguration.Value.FindNode(Self.Id)?.Watchdog, CreateKeeperLauncher(), Logger,
            TimeProvider.System)
        {
            StartupResources = file.Resources,
            GetConfiguredResources = () => CurrentConfiguration.Value.Resources,
            GetNodeName = CurrentConfiguration.GetDisplayName,
            ResolvePath = StartupConfiguration.ResolvePath,
            GetStateId = () => StateDirectoryId.Read(_parts.DaemonContext.StateDirectory, _parts.DaemonContext.Counters.RecordDiskError),
            CreateStatePublisher = link => new ClusterStatePublisher(
                link, Self.Name, CurrentConfiguration, _parts.RingRecords.QuorumStates, _parts.RingRecords.Resources),
        };
    }

    private TelemetrySource CreateTelemetrySource(ProblemMonitor problems)
    {
        var (states, groups) = (_parts.RingRecords.States, StartupConfiguration.Telemetry.Groups);
        var ring = new RingSnapshotSource<RingTelemetrySnapshot>(
            cancel => RingHost.QueryAsync(
                loop => RingTelemetrySnapshot.Capture(loop, states, CurrentConfiguration.Value, _parts.RingMetrics, groups), cancel),
            TimeProvider.System);
        return new TelemetrySource(_parts.DaemonContext.Identity, ring, SampleProcess, problems.GetUnmergedProblemsAsync);
    }

    private Func<HttpContext, Task<bool>>? CreateWebPage(WhatIfApi whatIf, HistoryModule history, CancellationToken leaving)
    {
        if (StartupConfiguration.Api.PageDetailLevel == PageDetailLevel.Nothing) return null;
        var json = new WebPageJsonSerializer(StartupConfiguration.Api.PageDetailLevel == PageDetailLevel.Reasons);
        var source = new PageSnapshotSource(
            _parts.DaemonContext, _membership.BuildStatusAsync, _parts.RingRecords.Resources, json, () => _parts.Problems.ChangeCount);
        return new WebPageHandler(source, whatIf, history, json, CurrentConfiguration, leaving).TryHandleAsync;
    }

    private Task<DecisionLogFile> ReadDecisionLogAsync(CancellationToken cancellationToken) =>
        RingHost.QueryAsync(
            ring => DecisionLogFile.Create(
                Self.Id, _parts.DecisionLog.Steps, _parts.DecisionLog.IsTruncated, ring.Now, TimeProvider.System.GetUtcNow()),
            cancellationToken);

    private ProcessMetricsSnapshot SampleProcess()
    {
        // Both APIs report slow clients to the same log, so the time since the last one is the same in both.
        var (ring, groups) = (_membership.StreamStats, _groups.ClientStats);
        var clients = new ClientStreamStats(
            ring.Connected + groups.Connected, ring.QueuedBytes + groups.QueuedBytes, ring.Closed + groups.Closed,
            ring.DisconnectedAsSlow + groups.DisconnectedAsSlow, ring.SinceSlowDisconnect);
        var gauges = new DaemonGauges(clients, _parts.Access.CertificateTimeRemaining, _parts.Witness.GetState()?.Granted);
        return ProcessMetricsSnapshot.Capture(
            _parts.DaemonContext.Counters, StartupConfiguration.KeyFile, _parts.DaemonContext.StateDirectory, gauges);
    }

    private void ReportKeysReloaded(IReadOnlyList<ClusterKey> inUse, IReadOnlyList<ClusterKey> installed)
    {
        _parts.DaemonContext.Counters.SetKeys(inUse);
        Log.KeysReloaded(Logger, installed.Count, StartupConfiguration.KeyFile, installed.Single(static key => key.Active).Id);
    }
}
