using System.Diagnostics;
using System.Net;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Membership.Daemon.Access;
using Membership.Daemon.Configuration;
using Membership.Daemon.Groups;
using Membership.Daemon.History;
using Membership.Daemon.Locks;
using Membership.Daemon.Metrics;
using Membership.Daemon.Problems;
using Membership.Daemon.Reconfiguration;
using Membership.Daemon.Resources;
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
using Membership.Replication;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon;

/// <summary>Runs the daemon from the parsed command line to the exit code.</summary>
/// <remarks>The startup order is configuration, keys, state directory, socket, ring thread, client API. Readiness is reported last. Shutdown runs in reverse order.</remarks>
internal sealed class DaemonProcess
{
    private const string SigTerm = "SIGTERM";

    /// <summary>The timeout for leaving the ring gracefully.</summary>
    private static readonly TimeSpan LeaveTimeout = TimeSpan.FromSeconds(5);

    /// <summary>How long to wait for the ring thread to stop after a graceful leave has timed out. After that the thread is considered hung, and the process exits without it.</summary>
    private static readonly TimeSpan RingStopTimeout = TimeSpan.FromSeconds(1);

    /// <summary>How long clients have to read their last receipts after the node has left the ring. Calls that are still open then are aborted.</summary>
    private static readonly TimeSpan ServerStopTimeout = TimeSpan.FromSeconds(5);

    private readonly CommandLine _commandLine;
    private readonly ILoggerFactory _loggers;
    private readonly ILogger _logger;
    private readonly long _started = Stopwatch.GetTimestamp();
    private readonly ClusterConfiguration _configuration;   // as read at startup; used for settings that cannot change at run time
    private readonly CurrentConfiguration _current;
    private readonly NodeConfiguration _self;
    private readonly string _socket;
    private readonly GroupLog _groupLog = new();
    private readonly LockEventRouter _locks = new();
    private readonly RingRecords _records;
    private readonly ProblemRegistry _problems;
    private readonly RingEventLogger _ringLog;
    private readonly ServiceManager _serviceManager;
    private readonly HistoryFile _historyFile;
    private readonly HistoryRecorder _history;
    private readonly DecisionLog _decisions = new();   // used only on the ring thread
    private readonly DaemonCounters _counters = new(TimeProvider.System);
    private readonly ConfigurationSignals _configurationFeed = new();
    private readonly TaskCompletionSource<string> _stop = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private DaemonTelemetry? _telemetry;   // events that occur before telemetry starts are only logged

    private DaemonProcess(CommandLine commandLine, ILoggerFactory loggers, ClusterConfiguration configuration, NodeConfiguration self)
    {
        (_commandLine, _loggers, _configuration, _self) = (commandLine, loggers, configuration, self);
        _current = new CurrentConfiguration(configuration);
        _logger = loggers.CreateLogger("membershipd");
        _socket = Path.GetFullPath(commandLine.Socket ?? configuration.Api.Socket ?? CommandLine.DefaultSocket);
        var views = new ViewHistory();
        _records = new RingRecords(
            new DeliveryLog(), views, new QuorumHistory(views), new PendingChanges(), new GroupEventRouter(self.Id, _groupLog),
            new ReceiptTable(configuration.Ring.MessageBytesMax), new NodeStateTracker(self.Id));
        _problems = new ProblemRegistry(self.Id, TimeProvider.System);
        _ringLog = new RingEventLogger(_logger, self.Name, _current, TimeProvider.System);
        _historyFile = new HistoryFile(commandLine.StateDirectory, _counters.RecordDiskError);
        _history = new HistoryRecorder(self.Id, _current, _historyFile, TimeProvider.System);
        _serviceManager = ServiceManager.FromEnvironment((state, why) => Log.NotifyFailed(_logger, state, why, Environment.GetEnvironmentVariable("NOTIFY_SOCKET") ?? ""));
    }

    /// <summary>Runs the daemon until it receives a stop signal or the ring thread ends. Returns the exit code.</summary>
    /// <exception cref="StartException">The daemon cannot start.</exception>
    public static async Task<int> RunAsync(CommandLine commandLine)
    {
        var result = ConfigurationCheck.Read(commandLine.ConfigFile, commandLine.Node);
        if (result.Configuration is not { } configuration) throw new StartException(ExitCode.Configuration, string.Join('\n', result.Errors));
        var self = (commandLine.Node is { } name ? configuration.Find(name) : LocalNodeDetector.Detect(configuration.Nodes)) ?? throw new StartException(
            ExitCode.InputOutput,   // systemd retries on this code: a host may boot before its switch and have no address yet
            $"{commandLine.ConfigFile}: this host ({Dns.GetHostName()}) matches none of the nodes {string.Join(", ", configuration.Nodes.Select(node => node.Name))} by host name or by current IP address. Correct the node names, or start with --node NAME.");
        using var loggers = LogSetup.Create(commandLine.LogFormat ?? LogSetup.Default, commandLine.LogLevel);
        var daemon = new DaemonProcess(commandLine, loggers, configuration, self);
        foreach (var warning in result.Warnings) Log.ConfigurationWarning(daemon._logger, warning.ToString());
        try
        {
            return await daemon.RunAsync();
        }
        finally
        {
            daemon._ringLog.Complete();
        }
    }

    private async Task<int> RunAsync()
    {
        using var failures = BackgroundLog.Watch(_logger, _stop, static exception => exception is RingStoppedException);
        var logging = _ringLog.RunAsync();
        logging.StopOnFailure("ring event logging");
        using var term = Signals.Register(PosixSignal.SIGTERM, () => _stop.TrySetResult(SigTerm));
        using var interrupt = Signals.Register(PosixSignal.SIGINT, () => _stop.TrySetResult("SIGINT"));
        using var hangup = Signals.Register(PosixSignal.SIGHUP, _configurationFeed.RequestReload);
        var keys = ConfigurationReload.ReadKeys(_configuration.KeyFile, out var errors) ?? throw new StartException(ExitCode.Configuration, string.Join('\n', errors));
        WitnessSetup.Check(_configuration, _self);
        using var state = OpenState();
        _current.Value = ConfigurationFollower.ResolveStartupConfiguration(_configuration, state.QuorumRecord, out var parseError);
        if (parseError.Length > 0) Log.ConfigurationNotUnderstood(_logger, _self.Name, parseError);
        var access = ClientAccess.Open(_configuration, _self, _socket, _logger, _counters, TimeProvider.System, _history.RecordCommand);

        Span<byte> random = stackalloc byte[20];
        RandomNumberGenerator.Fill(random);
        var incarnation = new IncarnationId(BitConverter.ToUInt64(random), BitConverter.ToUInt64(random[8..]));
        var seed = BitConverter.ToInt32(random[16..]);
        Log.Starting(_logger, DaemonVersion.Text, _configuration.Cluster, _self.Name, _self.Id.Value, ProtoViews.FormatIncarnationId(incarnation.Short), _configuration.Timing.Profile, seed, _configuration.File, _configuration.Digest.ToString("x16", null));
        if (_commandLine.AllowFaultInjection) Log.FaultInjectionAllowed(_logger);
        _counters.SetKeys(keys);
        var identity = new DaemonIdentity(_current, _self, incarnation, _commandLine.AllowFaultInjection);
        var feed = new WitnessFeed();
        if (state.QuorumRecord is { } record) feed.QuorumPersisted(record);
        using var keeper = AcquireKeeperDirectory();
        var resources = keeper?.Feed ?? new ResourceFeed(null);
        var observer = new RingObserver(_self.Id, incarnation.Short, _records, OnRingEvent, feed, resources, _locks, _configurationFeed, _problems);
        await using var host = StartRing(keys, incarnation, seed, state, observer);
        var witness = WitnessSetup.Create(_current.Value, _self, incarnation, feed, host, _logger);
        var node = new DaemonContext(host, identity, _records.QuorumStates, new ProtoQuorum(_current, new ProtoViews(_current), witness.GetState), _counters, _commandLine.StateDirectory, _logger);
        var code = await ServeAsync(new DaemonParts
        {
            Node = node,
            CommandLine = _commandLine,
            StartupConfiguration = _configuration,
            Keys = keys,
            Records = _records,
            RingMetrics = observer.Metrics,
            GroupLog = _groupLog,
            Locks = _locks,
            Resources = resources,
            KeeperDirectory = KeeperDirectory,
            Problems = _problems,
            ConfigurationSignals = _configurationFeed,
            History = _history,
            HistoryFile = _historyFile,
            Decisions = _decisions,
            Access = access,
            Witness = witness,
            ServiceManager = _serviceManager,
            RequestStop = reason => _stop.TrySetResult(reason),
        });
        if (host.Completion.IsCompletedSuccessfully) state.ReleaseUnusedSequences(host.HighestSequence);
        _ringLog.Complete();
        await logging;
        return code;
    }

    // Serves clients until a stop signal arrives or the ring thread ends, then shuts down.
    private async Task<int> ServeAsync(DaemonParts parts)
    {
        var (node, access) = (parts.Node, parts.Access);
        using var leaving = new CancellationTokenSource();
        await using var fastPath = access.OpenFastPathListener(node.Host.Clients, MaxRequestBytes);
        var built = new DaemonModules(parts, fastPath, leaving.Token);
        await using var telemetry = await DaemonTelemetry.StartAsync(node.Identity, built.TelemetrySource, node.Host.Clock, _commandLine.Page ?? _configuration.Api.Page, _loggers, built.WebPage);
        Volatile.Write(ref _telemetry, telemetry);
        IReadOnlyList<IDaemonModule> modules = [.. built.All, telemetry];
        _configurationFeed.NotifyChanged();   // triggers the initial check of the committed configuration
        await using var server = await StartServerAsync(access, services =>
        {
            foreach (var module in modules) module.MapServices(services);
            services.MapGrpcReflection([.. MethodTable.Services(), global::Grpc.Health.V1.Health.Descriptor]);
        });
        access.LogStarted();
        Log.Ready(_logger, (long)Stopwatch.GetElapsedTime(_started).TotalMilliseconds, _self.Name, _socket);
        if (telemetry.Page is { } page) Log.HttpListening(_logger, page);
        _serviceManager.NotifyReady($"node {_self.Name} of {_configuration.Cluster}: looking for other nodes");

        using var backgroundStop = new CancellationTokenSource();
        var backgroundLoops = Task.WhenAll(modules.SelectMany(module => module.Start(backgroundStop.Token)).Select(loop => BackgroundLog.SuperviseAsync(loop, _stop)).ToList());
        await Task.WhenAny(_stop.Task, node.Host.Completion);
        var signal = _stop.Task.IsCompleted ? await _stop.Task : null;
        _serviceManager.NotifyStopping();
        await leaving.CancelAsync();   // the ring would reject any message accepted from now on
        if (signal is not null)
        {
            foreach (var module in modules) await module.HandOverAsync(signal == SigTerm);
        }

        var exit = await LeaveAsync(node.Host, signal);
        using var limit = new CancellationTokenSource(ServerStopTimeout);
        await EndCallsAsync(modules, limit.Token);
        await server.StopAsync(limit.Token);
        await backgroundStop.CancelAsync();
        await backgroundLoops;
        return exit?.Code ?? ExitCode.Ok;
    }

    private StateDirectory OpenState()
    {
        try
        {
            var state = StateDirectory.Open(_commandLine.StateDirectory, _commandLine.AcceptNewIdentity, onWriteFailed: _counters.RecordDiskError);
            if (state.Warning is { } warning) Log.StateWarning(_logger, _commandLine.StateDirectory, warning);
            return state;
        }
        catch (StateException error)
        {
            throw new StartException(error.ExitCode, error.Message);
        }
    }

    private int MaxRequestBytes => Math.Max((2 * _configuration.Ring.MessageBytesMax) + 65536, LockApi.RequestBytesMax);

    private string KeeperDirectory =>
        Path.GetFullPath(_commandLine.KeeperDirectory ?? (_serviceManager.IsPresent ? CommandLine.DefaultKeeperDirectory : Path.Combine(_commandLine.StateDirectory, "keeper")));

    /// <summary>Opens this node's keeper directory. Returns null if the configuration needs no keeper.</summary>
    private KeeperDirectoryLock? AcquireKeeperDirectory() => !_configuration.NeedsKeeper
        ? null
        : KeeperDirectoryLock.Acquire(KeeperDirectory, lease => new ConsumerHost(_self, KeeperDirectory, lease, () => ReplicationOptions.LeaseDurationFor(_current.Value.Timing.LinkDown), _logger, TimeProvider.System));

    private RingHost StartRing(IReadOnlyList<ClusterKey> keys, IncarnationId incarnation, int seed, StateDirectory state, RingObserver observer)
    {
        var options = new RingHostOptions
        {
            Peers = [.. _current.Value.Nodes.Select(n => new RingPeer(n.Id, n.Links))],
            Self = _self.Id,
            TripwireRetry = _current.Value.Timing.LinkDown,
            AllowFaultInjection = _commandLine.AllowFaultInjection,
            FaultSeed = seed,
        };
        var start = new NodeStartOptions(
            _current.Value.LinkOptions(_self.Id, keys), _current.Value.TotemOptions(_self.Id), _configuration.QuorumOptions(_self.Id), state.QuorumRecord, ClusterConfiguration.GroupOptions(_self.Id), incarnation, state.RingSequence, state.RingSequence, seed)
        { ConfigurationText = ConfigurationDigest.ToCanonicalText(_configuration), Resources = _configuration.Resources, Tables = state.Tables, Decisions = _decisions };
        try
        {
            return RingHost.Start(options, start, new AesGcmSuite(), observer, state);
        }
        catch (LinkBindException bindError)
        {
            throw new StartException(ExitCode.InputOutput, bindError.Message);
        }
    }

    private void OnRingEvent(RingEvent ringEvent)
    {
        _ringLog.Add(ringEvent);
        _history.Add(ringEvent);
        Volatile.Read(ref _telemetry)?.Add(ringEvent);
    }

    private async Task<GrpcServer> StartServerAsync(ClientAccess access, Action<IEndpointRouteBuilder> map)
    {
        var settings = access.CreateServerSettings(new GrpcServerOptions { MaxReceiveBytes = MaxRequestBytes }, _counters.Calls, _loggers);
        try
        {
            return await GrpcServer.StartAsync(settings, map, CancellationToken.None);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or System.Net.Sockets.SocketException)
        {
            throw new StartException(ExitCode.InputOutput, $"cannot listen for clients at {_socket}{(_configuration.Api.Tcp is { } tcp ? $" and {tcp}" : "")}: {error.Message} Choose another socket with --socket PATH, or correct api.tcp.");
        }
    }

    /// <summary>Leaves the ring unless the ring thread has already ended. Returns the thread's exit status, or null if the thread hangs.</summary>
    /// <param name="signal">The reason for the shutdown, or null if the ring thread ended by itself.</param>
    private async Task<RingExit?> LeaveAsync(RingHost host, string? signal)
    {
        var from = Stopwatch.GetTimestamp();
        if (signal is not null)
        {
            Log.Leaving(_logger, signal, _self.Name);
            host.Leave();
            await Task.WhenAny(host.Completion, Task.Delay(LeaveTimeout, TimeProvider.System));
            if (host.Completion.IsCompleted) Log.HasLeft(_logger, _self.Name, (long)Stopwatch.GetElapsedTime(from).TotalMilliseconds);
            else
            {
                Log.LeaveTimedOut(_logger, _self.Name, (long)LeaveTimeout.TotalMilliseconds);
                await Task.WhenAny(host.DisposeAsync().AsTask(), Task.Delay(RingStopTimeout, TimeProvider.System));
            }
        }
        var exit = host.Completion.IsCompleted ? await host.Completion : null;
        if (exit is { Code: not 0 }) Log.RingEnded(_logger, _self.Name, exit.Code, exit.Message);
        if (exit is not null)
        {
            _records.Receipts.FailAll(ReceiptTable.OutcomeUnknownText, host.Clock.ToMonotonicNanoseconds(host.Clock.Now));
            _records.Deliveries.End();
            _records.Groups.End();
        }
        return exit;
    }

    // Every accepted message has a receipt by now. Slow clients get time to read their receipts, because stopping the server would reset their streams.
    private async Task EndCallsAsync(IReadOnlyList<IDaemonModule> modules, CancellationToken limit)
    {
        try
        {
            await Task.WhenAll(modules.Select(static module => module.DrainCallsAsync())).WaitAsync(limit);
        }
        catch (OperationCanceledException)
        {
            Log.ReceiptsNotRead(_logger, _self.Name, modules.Sum(static module => module.OpenCallCount), (long)ServerStopTimeout.TotalMilliseconds);
        }
    }
}
