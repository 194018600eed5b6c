using System.Diagnostics;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Membership.Configuration;
using Membership.Daemon.Access;
using Membership.Daemon.Configuration;
using Membership.Daemon.Groups;
using Membership.Daemon.History;
using Membership.Daemon.HostNames;
using Membership.Daemon.Keeper;
using Membership.Daemon.Locks;
using Membership.Daemon.Metrics;
using Membership.Daemon.Nodes;
using Membership.Daemon.Problems;
using Membership.Daemon.Reports;
using Membership.Daemon.Resources.Consumers;
using Membership.Daemon.Ring;
using Membership.Daemon.State;
using Membership.Daemon.Streams;
using Membership.Daemon.Telemetry;
using Membership.Daemon.Views;
using Membership.Daemon.Witness.Client;
using Membership.Failover;
using Membership.Grpc.Server;
using Membership.Grpc.Server.Services;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Linux;
using Membership.Node;
using Membership.Quorum;
using Membership.Replication;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon;

/// <summary>Runs the daemon from the parsed command line to the exit code.</summary>
/// <remarks>
/// The startup order is configuration, keys, state directory, socket, ring thread, client API. Readiness is reported last. Shutdown runs in
/// reverse order.
/// </remarks>
internal sealed class DaemonProcess
{
    private const string SigTerm = "SIGTERM";
    private const string BridgeStop = "the stop of membership-corosync";

    /// <summary>The timeout for leaving the ring gracefully.</summary>
    private static readonly TimeSpan LeaveTimeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long to wait for the ring thread to stop after a graceful leave has timed out. After that the thread is considered hung, and the
    /// process exits without it.
    /// </summary>
    private static readonly TimeSpan RingStopTimeout = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How long clients have to read their last receipts after the node has left the ring. Calls that are still open then are aborted.
    /// </summary>
    private static readonly TimeSpan ServerStopTimeout = TimeSpan.FromSeconds(5);

    private readonly CommandLine _commandLine;
    private readonly ILoggerFactory _loggers;
    private readonly ILogger _logger;
    private readonly long _startedAt = Stopwatch.GetTimestamp();
    private readonly ClusterConfiguration _startupConfiguration;   // as read at startup; used for settings that cannot change at run time
    private readonly CurrentConfiguration _currentConfiguration;
    private readonly NodeConfiguration _self;
    private readonly string _socketPath;
    private readonly GroupEventLog _groupLog = new();
    private readonly LockEventRouter _lockEventRouter = new();
    private readonly RingEventStores _records;
    private readonly MemberReports _reports;
    private readonly MemberMessages _messages;
    private readonly ProblemRegistry _problems;
    private readonly RingEventLogger _ringLog;
    private readonly SystemdNotifier _serviceManager;
    private readonly HistoryFile _historyFile;
    private readonly HistoryRecorder _history;
    private readonly DecisionLog _decisions = new();   // used only on the ring thread
    private readonly DaemonCounters _counters = new(TimeProvider.System);
    private readonly ConfigurationSignals _configurationSignals = new();
    private readonly TaskCompletionSource<string> _stopRequested = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource<RingThreadExit> _expelled = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private KeeperDirectoryLock? _keeperLock;
    private DaemonTelemetry? _telemetry;   // events that occur before telemetry starts are only logged

    private DaemonProcess(CommandLine commandLine, ILoggerFactory loggers, ClusterConfiguration configuration, NodeConfiguration self)
    {
        (_commandLine, _loggers, _startupConfiguration, _self) = (commandLine, loggers, configuration, self);
        _currentConfiguration = new CurrentConfiguration(configuration);
        _logger = loggers.CreateLogger("membershipd");
        _socketPath = commandLine.ResolveSocketPath(configuration.Api.Socket);
        var views = new ViewHistory();
        _records = new RingEventStores(
            new DeliveryLog(), views, new QuorumHistory(views), new PendingChanges(), new GroupEventRouter(self.Id, _groupLog),
            new ReceiptTable(configuration.Ring.MessageBytesMax), new MembershipStatusTracker(self.Id));
        _reports = new MemberReports(self.Id, TimeProvider.System);
        _messages = new MemberMessages(self.Id);
        _problems = ProblemRegistry.Create(self.Id, TimeProvider.System, _reports);
        _ringLog = new RingEventLogger(_logger, self.Name, _currentConfiguration, TimeProvider.System);
        _historyFile = new HistoryFile(commandLine.StateDirectory, _counters.RecordDiskError);
        _history = new HistoryRecorder(self.Id, _currentConfiguration, _historyFile, TimeProvider.System);
        _history.ShareThrough(_messages);
        _serviceManager = SystemdNotifier.FromEnvironment(
            (state, why) => Log.SystemdNotifyFailed(_logger, state, why, Environment.GetEnvironmentVariable("NOTIFY_SOCKET") ?? ""));
    }

    /// <summary>Runs the daemon until it receives a stop signal or the ring thread ends. Returns the exit code.</summary>
    /// <exception cref="DaemonStartException">The daemon cannot start.</exception>
    public static async Task<int> RunAsync(CommandLine commandLine)
    {
        commandLine = commandLine.WithStateDirectory(StateLocation.Resolve(commandLine.StateDirectory));
        var files = new ConfigurationFiles(commandLine.ConfigFile, commandLine.StateDirectory);
        var (bridge, isStopped) = await BridgeWait.RunAsync(commandLine, () => files.ReadAtStart(commandLine.NodeName, out _));
        if (isStopped) return ExitCode.Ok;
        var result = files.ReadAtStart(commandLine.NodeName, out var choice);
        if (result.Configuration is not { } configuration)
            throw new DaemonStartException(ExitCode.Configuration, string.Join('\n', result.Errors));
        var self = StartupIdentity.Choose(commandLine, configuration);
        using var loggers = LogSetup.CreateLoggerFactory(commandLine.LogFormat ?? LogSetup.DefaultFormat, commandLine.LogLevel);
        var daemon = new DaemonProcess(commandLine, loggers, configuration, self);
        foreach (var warning in result.Warnings) Log.ConfigurationWarning(daemon._logger, warning.ToString());
        if (choice is not null) Log.ConfigurationWarning(daemon._logger, choice);
        if (MemoryLock.LockUsedPages() is { } reason) Log.MemoryNotLocked(daemon._logger, self.Name, reason);
        try
        {
            return await daemon.RunAsync(files, bridge);
        }
        finally
        {
            daemon._keeperLock?.Dispose();
            daemon._ringLog.Complete();
        }
    }

    private async Task<int> RunAsync(ConfigurationFiles files, TiedBridge? bridge)
    {
        using var failures = BackgroundTaskSupervisor.SubscribeToFailures(
            _logger, _stopRequested, static exception => exception is RingStoppedException);
        var logging = _ringLog.RunAsync();
        logging.StopProcessOnFailure("ring event logging");
        using var term = Signals.Register(PosixSignal.SIGTERM, () => _stopRequested.TrySetResult(SigTerm));
        using var interrupt = Signals.Register(PosixSignal.SIGINT, () => _stopRequested.TrySetResult("SIGINT"));
        using var hangup = Signals.Register(PosixSignal.SIGHUP, _configurationSignals.RequestReload);
        var keys = files.ReadKeysAtStart(_startupConfiguration.KeyFile, out var errors)
            ?? throw new DaemonStartException(ExitCode.Configuration, string.Join('\n', errors));
        WitnessSetup.ValidateNodeCertificate(_startupConfiguration, _self);
        using var state = OpenStateDirectory();
        RecordStart(files, keys);
        var driver = new ConfigurationDriver(files, new(_startupConfiguration, _self), state.QuorumRecord, _currentConfiguration);
        if (driver.RecordError.Length > 0) Log.ConfigurationNotUnderstood(_logger, _self.Name, driver.RecordError);
        var hostNames = new HostNameMonitor(
            _self, _currentConfiguration, _commandLine.StateDirectory, new SystemHostNetwork(), _logger, TimeProvider.System);
        await hostNames.PrepareAsync();
        var access = ClientAccessModule.Open(
            _startupConfiguration, hostNames.ResolvedSelf, _socketPath, _logger, _counters, TimeProvider.System, _history.RecordCommand);
        if (_commandLine.PlaintextEndpoint is { } plaintext) access.AddPlaintextListener(plaintext);

        Span<byte> random = stackalloc byte[20];
        RandomNumberGenerator.Fill(random);
        var incarnation = new IncarnationId(BitConverter.ToUInt64(random), BitConverter.ToUInt64(random[8..]));
        var seed = BitConverter.ToInt32(random[16..]);
        Log.Starting(
            _logger, DaemonVersion.Text, _startupConfiguration.ClusterName, _self.Name, _self.Id.Value,
            ViewProtoMapper.FormatIncarnationId(incarnation.ShortId), _startupConfiguration.Timing.Profile, seed,
            _startupConfiguration.FilePath, _startupConfiguration.Digest.ToString("x16", null));
        if (_commandLine.AllowFaultInjection) Log.FaultInjectionAllowed(_logger);
        _counters.SetKeys(keys);
        var identity = new DaemonIdentity(_currentConfiguration, _self, incarnation, _commandLine.AllowFaultInjection);
        var feed = new WitnessReportSource();
        if (state.QuorumRecord is { } record) feed.QuorumPersisted(record);

        // The last resource may have been removed while the node was off. The keeper then still has to give its unit back.
        var needsKeeper = _startupConfiguration.NeedsKeeper || new UnitGateFiles(KeeperDirectory).ListUnits().Count > 0;
        using var keeper = new LocalKeeper(needsKeeper ? OpenKeeperDirectory() : null);
        var observer = new RingObserver(
            _self.Id, incarnation.ShortId, _records, OnRingEvent, feed, keeper, _lockEventRouter, _configurationSignals, _problems,
            _reports)
        {
            RecordResources = _history.RecordResources,
            Messages = _messages,
            Expelled = OnExpelled,
            ObsoleteRival = OnObsoleteRival,
            StopRequested = from => _stopRequested.TrySetResult($"mbr cluster stop on {_currentConfiguration.GetDisplayName(from)}"),
        };
        var origin = files.FindOrigin(_startupConfiguration.FileContent, out _);   // the install loop reports any objection
        await using var host = StartRing(keys, origin, incarnation, seed, state, observer, hostNames, keeper.Predecessor);
        var resolving = hostNames.RunAsync(host);   // not a module: the ring needs its peers before the client API has started
        resolving.StopProcessOnFailure("host name resolution");
        var witness = WitnessSetup.CreateClientSupervisor(_currentConfiguration.Value, _self, incarnation, feed, host, _logger);
        var node = new DaemonContext(
            host, identity, _records.QuorumStates,
            new QuorumProtoMapper(_currentConfiguration, new ViewProtoMapper(_currentConfiguration), witness.GetState), _counters,
            _commandLine.StateDirectory, _logger);
        using var bridgeSocket = BridgeSocket.Open(_socketPath);
        var code = await ServeAsync(new DaemonModuleDependencies
        {
            DaemonContext = node,
            CommandLine = _commandLine,
            StartupConfiguration = _startupConfiguration,
            Keys = keys,
            ConfigurationDriver = driver,
            RingRecords = _records,
            RingMetrics = observer.Metrics,
            GroupLog = _groupLog,
            LockEventRouter = _lockEventRouter,
            Keeper = keeper,
            KeeperDirectory = KeeperDirectory,
            OpenKeeperDirectory = OpenKeeperDirectory,
            Reports = _reports,
            Messages = _messages,
            Problems = _problems,
            ConfigurationSignals = _configurationSignals,
            HistoryRecorder = _history,
            HistoryFile = _historyFile,
            DecisionLog = _decisions,
            Access = access,
            Witness = witness,
            ServiceManager = _serviceManager,
            BridgeTie = new BridgeTie(
                bridgeSocket, bridge, new BridgeMark(_commandLine.StateDirectory), () => _currentConfiguration.Value.Timing.LinkDownTimeout,
                OnBridgeEnded, _logger, TimeProvider.System),
            RequestStop = reason => _stopRequested.TrySetResult(reason),
        });
        if (host.Completion.IsCompletedSuccessfully) state.ReleaseUnusedSequences(host.HighestUsedRingSequence);
        if (host.Completion.IsCompleted) await resolving;
        _ringLog.Complete();
        await logging;
        return code;
    }

    // Serves clients until a stop signal arrives or the ring thread ends, then shuts down.
    private async Task<int> ServeAsync(DaemonModuleDependencies parts)
    {
        var (node, access) = (parts.DaemonContext, parts.Access);
        using var leaving = new CancellationTokenSource();
        await using var fastPath = access.OpenFastPathListener(node.Host.Clients, MaxRequestBytes);
        var built = new DaemonModules(parts, fastPath, leaving.Token);
        await using var telemetry = await DaemonTelemetry.StartAsync(
            node.Identity, built.TelemetrySource, node.Host.Clock, _commandLine.PageEndpoint ?? _startupConfiguration.Api.PageEndpoint,
            _loggers, built.WebPageRequestHandler);
        Volatile.Write(ref _telemetry, telemetry);
        IReadOnlyList<IDaemonModule> modules = [.. built.All, telemetry];
        _configurationSignals.NotifyChanged();   // triggers the initial check of the committed configuration
        await using var server = await StartServerAsync(access, services =>
        {
            foreach (var module in modules) module.MapServices(services);
            services.MapGrpcReflection([.. MethodAccessTable.GetDeclaredServices(), global::Grpc.Health.V1.Health.Descriptor]);
        });
        access.LogStarted();
        if (_commandLine.IsDevelopment) AccessLog.DevelopmentMode(_logger, DevelopmentProcess.DescribeConnecting(_socketPath));
        Log.Ready(_logger, (long)Stopwatch.GetElapsedTime(_startedAt).TotalMilliseconds, _self.Name, _socketPath);
        if (telemetry.HttpEndpointUrl is { } page) Log.HttpListening(_logger, page);
        _serviceManager.NotifyReady($"node {_self.Name} of {_startupConfiguration.ClusterName}: looking for other nodes");

        using var backgroundStop = new CancellationTokenSource();
        var backgroundLoops = Task.WhenAll(
            modules.SelectMany(module => module.Start(backgroundStop.Token))
                .Select(loop => BackgroundTaskSupervisor.SuperviseAsync(loop, _stopRequested))
                .ToList());
        await Task.WhenAny(_stopRequested.Task, node.Host.Completion, _expelled.Task);
        var isExpelled = _expelled.Task.IsCompleted;
        if (isExpelled) await node.Host.DisposeAsync();   // no handover and no clean departure, so that the other nodes see a crash
        var signal = _stopRequested.Task.IsCompleted && !isExpelled ? await _stopRequested.Task : null;
        // systemd stops the bridge first when it restarts the daemon.
        var mayRestart = signal is SigTerm or BridgeStop;
        _serviceManager.NotifyStopping();
        if (signal is not null)
        {
            foreach (var module in modules)
                await _serviceManager.ExtendStopTimeoutDuringAsync(module.HandOverAsync(mayRestart), () => true, TimeProvider.System);
        }

        // This ends all lock grants on this node, so it follows the resources, which may need locks in order to stop.
        if (mayRestart && _lockEventRouter.Clients.Count > 0 && await HandoverDriver.MayRestartAsync())
            await new LockRestartHandover(_self.Name, node.Host, _lockEventRouter, _logger).HandOverAsync();

        // Messages are accepted until now, because a resource may need its process groups in order to stop, as dlm does for an unmount.
        await leaving.CancelAsync();
        // With resources, the departure is the last step of their handover.
        if (signal is not null && !built.Keeper.HasBegunHandover) await built.Keeper.Handover.DepartWithoutResourcesAsync(mayRestart);

        var exit = await LeaveRingAsync(node.Host, signal);
        using var limit = new CancellationTokenSource(ServerStopTimeout);
        await EndCallsAsync(modules, limit.Token);
        await server.StopAsync(limit.Token);
        await backgroundStop.CancelAsync();
        await backgroundLoops;
        return exit?.Code ?? ExitCode.Ok;
    }

    /// <summary>A full disk must not prevent a start. The write is repeated later.</summary>
    private void RecordStart(ConfigurationFiles files, IReadOnlyList<ClusterKey> keys)
    {
        try
        {
            files.RecordStart(_startupConfiguration.FileContent, keys);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            Log.StateDirectoryWarning(_logger, _commandLine.StateDirectory, error.Message);
        }
    }

    private StateDirectory OpenStateDirectory()
    {
        try
        {
            var state = StateDirectory.Open(
                _commandLine.StateDirectory, _commandLine.AcceptNewIdentity, onWriteFailed: _counters.RecordDiskError);
            if (state.LoadWarning is { } warning) Log.StateDirectoryWarning(_logger, _commandLine.StateDirectory, warning);
            if (StartupIdentity.Record(_commandLine, _startupConfiguration, _self) is { } failure)
                Log.StateDirectoryWarning(_logger, _commandLine.StateDirectory, failure);
            return state;
        }
        catch (StateDirectoryException error)
        {
            throw new DaemonStartException(error.ExitCode, error.Message);
        }
    }

    private int MaxRequestBytes => Math.Max((2 * _startupConfiguration.Ring.MessageBytesMax) + 65536, LockApi.RequestBytesMax);

    private string KeeperDirectory =>
        Path.GetFullPath(
            _commandLine.KeeperDirectory
            ?? (_serviceManager.IsStartedBySystemd
                ? CommandLine.DefaultKeeperDirectory
                : Path.Combine(_commandLine.StateDirectory, "keeper")));

    private KeeperFiles OpenKeeperDirectory()
    {
        _keeperLock = KeeperDirectoryLock.Acquire(
            KeeperDirectory,
            lease => new ConsumerResourceRunner(
                _self, KeeperDirectory, lease,
                () => ReplicationOptions.LeaseDurationFor(_currentConfiguration.Value.Timing.LinkDownTimeout), _logger,
                TimeProvider.System));
        return _keeperLock.Files;
    }

    private RingHost StartRing(
        IReadOnlyList<ClusterKey> keys, FileOrigin origin, IncarnationId incarnation, int seed, StateDirectory state, RingObserver observer,
        HostNameMonitor hostNames, Predecessor predecessor)
    {
        var options = new RingHostOptions
        {
            Peers = hostNames.CreatePeers(),
            RouteChanged = hostNames.NotifyRouteChanged,
            Self = _self.Id,
            AcceptsTripwires = !_commandLine.IsDevelopment,
            TripwireRetryInterval = _currentConfiguration.Value.Timing.LinkDownTimeout,
            AllowFaultInjection = _commandLine.AllowFaultInjection,
            FaultSeed = seed,
            LinkRates = _startupConfiguration.LinkRates,
            Dscp = _startupConfiguration.Dscp,
        };
        var start = new NodeStartOptions(
            _currentConfiguration.Value.CreateLinkOptions(_self.Id, keys), _currentConfiguration.Value.CreateTotemOptions(_self.Id),
            _startupConfiguration.CreateQuorumOptions(_self.Id), state.QuorumRecord, ClusterConfiguration.CreateGroupOptions(_self.Id),
            incarnation, state.RingSequence, state.RingSequence, seed)
        {
            ConfigurationText = ConfigurationDigest.ToCanonicalText(_startupConfiguration),
            Resources = _startupConfiguration.Resources,
            FileOrigin = origin,
            Grace = _currentConfiguration.Value.Timing.Grace,
            PersistedTables = state.Tables,
            Checkpoints = state.Checkpoints,
            AreCheckpointsDamaged = state.AreCheckpointsDamaged,
            DecisionRecorder = _decisions,
            Predecessor = predecessor,
        };
        try
        {
            return RingHost.Start(options, start, new AesGcmSuite(), observer, state);
        }
        catch (LinkBindException bindError)
        {
            throw new DaemonStartException(ExitCode.InputOutput, bindError.Message);
        }
    }

    private void OnExpelled(NodeId by, string reason) => _expelled.TrySetResult(new RingThreadExit(
        ExitCode.Expelled,
        $"{_currentConfiguration.GetDisplayName(by)} expelled this node from the cluster "
        + $"({Printable.Escape(reason, Expulsion.ReasonLengthMax)}). Find the cause in that node's log before you start the daemon again."));

    private void OnObsoleteRival(NodeId rival) => _expelled.TrySetResult(new RingThreadExit(
        ExitCode.Expelled,
        $"{_currentConfiguration.GetDisplayName(rival)} runs a daemon that is too old to form a ring with this one, and each would have "
        + "quorum alone. Stop that daemon and upgrade it, then start both."));

    private void OnBridgeEnded(BridgeEnd end)
    {
        if (end.Failure is null) _stopRequested.TrySetResult(BridgeStop);
        else if (!_stopRequested.Task.IsCompleted)
            _expelled.TrySetResult(new RingThreadExit(
                ExitCode.Expelled,
                $"membership-corosync {end.Failure}, so this node has failed for corosync's clients. See journalctl -u corosync."));
    }

    private void OnRingEvent(RingEvent ringEvent)
    {
        _ringLog.Enqueue(ringEvent);
        _history.RecordRingEvent(ringEvent);
        Volatile.Read(ref _telemetry)?.EnqueueRingEvent(ringEvent);
    }

    private async Task<GrpcServer> StartServerAsync(ClientAccessModule access, Action<IEndpointRouteBuilder> map)
    {
        var settings = access.CreateServerSettings(new GrpcServerOptions { MaxReceiveBytes = MaxRequestBytes }, _counters.Calls, _loggers);
        try
        {
            return await GrpcServer.StartAsync(settings, map, CancellationToken.None);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or System.Net.Sockets.SocketException)
        {
            throw new DaemonStartException(
                ExitCode.InputOutput,
                $"cannot listen for clients at {_socketPath}{(_startupConfiguration.Api.Tcp is { } tcp ? $" and {tcp}" : "")}: "
                + $"{error.Message} Choose another socket with --socket PATH, "
                + $"or correct {(_commandLine.IsDevelopment ? "--listen" : "api.tcp")}.");
        }
    }

    /// <summary>
    /// Leaves the ring unless the ring thread has already ended. Returns the thread's exit status, or null if the thread hangs.
    /// </summary>
    /// <param name="signal">The reason for the shutdown, or null if the ring thread ended by itself.</param>
    private async Task<RingThreadExit?> LeaveRingAsync(RingHost host, string? signal)
    {
        var from = Stopwatch.GetTimestamp();
        if (signal is not null)
        {
            Log.LeavingCluster(_logger, signal, _self.Name);
            host.Leave();
            await Task.WhenAny(host.Completion, Task.Delay(LeaveTimeout, TimeProvider.System));
            if (host.Completion.IsCompleted) Log.LeftCluster(_logger, _self.Name, (long)Stopwatch.GetElapsedTime(from).TotalMilliseconds);
            else
            {
                Log.LeaveTimedOut(_logger, _self.Name, (long)LeaveTimeout.TotalMilliseconds);
                await Task.WhenAny(host.DisposeAsync().AsTask(), Task.Delay(RingStopTimeout, TimeProvider.System));
            }
        }
        var exit = host.Completion.IsCompleted ? await host.Completion : null;
        if (exit is { Code: 0 } && _expelled.Task.IsCompleted) exit = await _expelled.Task;
        if (exit is { Code: not 0 }) Log.RingThreadEnded(_logger, _self.Name, exit.Code, exit.Message);
        if (exit is not null)
        {
            _records.Receipts.FailAllReceipts(ReceiptTable.OutcomeUnknownText, host.Clock.ToMonotonicNanoseconds(host.Clock.Now));
            _records.Deliveries.MarkComplete();
            _records.Groups.EndLog();
        }
        return exit;
    }

    // Every accepted message has a receipt by now. Slow clients get time to read their receipts, because stopping the server would reset
    // their streams.
    private async Task EndCallsAsync(IReadOnlyList<IDaemonModule> modules, CancellationToken limit)
    {
        try
        {
            await Task.WhenAll(modules.Select(static module => module.DrainCallsAsync())).WaitAsync(limit);
        }
        catch (OperationCanceledException)
        {
            Log.ReceiptsNotRead(
                _logger, _self.Name, modules.Sum(static module => module.OpenCallCount), (long)ServerStopTimeout.TotalMilliseconds);
        }
    }
}
