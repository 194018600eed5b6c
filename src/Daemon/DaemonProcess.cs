using System.Diagnostics;
using System.Net;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Membership.Daemon.Access;
using Membership.Daemon.Browser;
using Membership.Daemon.Chronicle;
using Membership.Daemon.Configuration;
using Membership.Daemon.Counting;
using Membership.Daemon.Fencing;
using Membership.Daemon.Groups;
using Membership.Daemon.Locks;
using Membership.Daemon.Problems;
using Membership.Daemon.Reconfiguration;
using Membership.Daemon.Resources;
using Membership.Daemon.Resources.Consumers;
using Membership.Daemon.Ring;
using Membership.Daemon.State;
using Membership.Daemon.Streams;
using Membership.Daemon.Streams.Lanes;
using Membership.Daemon.Telemetry;
using Membership.Daemon.Views;
using Membership.Daemon.WhatIf;
using Membership.Daemon.Witness.Client;
using Membership.Failover;
using Membership.Grpc.Server;
using Membership.Grpc.Server.Services;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Node;
using Membership.Replication;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon;

/// <summary>Runs the daemon from the parsed command line to the exit code.</summary>
/// <remarks>The startup order is configuration, keys, state directory, socket, ring thread, client API. Readiness is reported last. Shutdown runs in reverse order.</remarks>
internal sealed class DaemonProcess
{
    private const string Terminated = "SIGTERM";

    /// <summary>The timeout for leaving the ring gracefully.</summary>
    private static readonly TimeSpan LeaveMax = TimeSpan.FromSeconds(5);

    /// <summary>How long to wait for the ring thread to stop after a graceful leave has timed out. After that the thread is considered hung, and the process exits without it.</summary>
    private static readonly TimeSpan RingStopMax = TimeSpan.FromSeconds(1);

    /// <summary>How long clients have to read their last receipts after the node has left the ring. Calls that are still open then are aborted.</summary>
    private static readonly TimeSpan ServerStopMax = TimeSpan.FromSeconds(5);

    private readonly CommandLine _line;
    private readonly ILoggerFactory _loggers;
    private readonly ILogger _logger;
    private readonly long _started = Stopwatch.GetTimestamp();
    private readonly ClusterConfiguration _configuration;   // as read at startup; used for settings that cannot change at run time
    private readonly CurrentConfiguration _current;
    private readonly NodeConfiguration _self;
    private readonly string _socket;
    private readonly GroupLog _groupLog = new();
    private readonly LockFeed _locks = new();
    private readonly RingRecords _kept;
    private readonly ProblemBook _problems;
    private readonly ClientCuts _cuts;
    private readonly RingLog _ringLog;
    private readonly ServiceManager _manager;
    private readonly ChronicleAbility _chronicle;
    private readonly DecisionLog _decisions = new();   // used only on the ring thread
    private readonly DaemonCounters _counters = new(TimeProvider.System);
    private readonly ConfigurationFeed _configurationFeed = new();
    private readonly TaskCompletionSource<string> _stop = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private DaemonTelemetry? _telemetry;   // events that occur before telemetry starts are only logged

    private DaemonProcess(CommandLine line, ILoggerFactory loggers, ClusterConfiguration configuration, NodeConfiguration self)
    {
        (_line, _loggers, _configuration, _self) = (line, loggers, configuration, self);
        _current = new CurrentConfiguration(configuration);
        _logger = loggers.CreateLogger("membershipd");
        _socket = Path.GetFullPath(line.Socket ?? configuration.Api.Socket ?? CommandLine.DefaultSocket);
        var views = new ViewHistory();
        _kept = new RingRecords(
            new DeliveryLog(), views, new QuorumHistory(views), new PendingChanges(), new GroupHub(self.Id, _groupLog),
            new ReceiptTable(configuration.Ring.MessageBytesMax), new NodeStates(self.Id));
        _problems = new ProblemBook(self.Id, TimeProvider.System);
        _cuts = new ClientCuts(_logger, TimeProvider.System);
        _ringLog = new RingLog(_logger, self.Name, _current, TimeProvider.System);
        _chronicle = new ChronicleAbility(self.Id, _current, new ChronicleFile(line.StateDirectory, _counters.DiskError), TimeProvider.System);
        _manager = ServiceManager.OfThisProcess((state, why) => Log.NotifyFailed(_logger, state, why, Environment.GetEnvironmentVariable("NOTIFY_SOCKET") ?? ""));
    }

    /// <summary>Runs the daemon until it receives a stop signal or the ring thread ends. Returns the exit code.</summary>
    /// <exception cref="StartException">The daemon cannot start.</exception>
    public static async Task<int> RunAsync(CommandLine line)
    {
        var result = ConfigurationCheck.Read(line.ConfigFile, line.Node);
        if (result.Configuration is not { } configuration) throw new StartException(ExitCode.Configuration, string.Join('\n', result.Mistakes));
        var self = (line.Node is { } name ? configuration.Find(name) : OwnNode.OfThisMachine(configuration.Nodes)) ?? throw new StartException(
            ExitCode.InputOutput,   // systemd retries on this code: a host may boot before its switch and have no address yet
            $"{line.ConfigFile}: this host ({Dns.GetHostName()}) matches none of the nodes {string.Join(", ", configuration.Nodes.Select(node => node.Name))} by host name or by current IP address. Correct the node names, or start with --node NAME.");
        using var loggers = LogSetup.Create(line.LogFormat ?? LogSetup.Default, line.LogLevel);
        var daemon = new DaemonProcess(line, loggers, configuration, self);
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
        using var term = Signals.On(PosixSignal.SIGTERM, () => _stop.TrySetResult(Terminated));
        using var interrupt = Signals.On(PosixSignal.SIGINT, () => _stop.TrySetResult("SIGINT"));
        using var hangup = Signals.On(PosixSignal.SIGHUP, _configurationFeed.AskToRead);
        var keys = ConfigurationReload.ReadKeys(_configuration.KeyFile, out var mistakes) ?? throw new StartException(ExitCode.Configuration, string.Join('\n', mistakes));
        WitnessSetup.Check(_configuration, _self);
        using var state = OpenState();
        _current.Value = ConfigurationFollower.AtStart(_configuration, state.QuorumRecord, out var unread);
        if (unread.Length > 0) Log.ConfigurationNotUnderstood(_logger, _self.Name, unread);
        var access = ClientAccess.Open(_configuration, _self, _socket, _logger, _counters, TimeProvider.System);

        Span<byte> random = stackalloc byte[20];
        RandomNumberGenerator.Fill(random);
        var boot = new BootId(BitConverter.ToUInt64(random), BitConverter.ToUInt64(random[8..]));
        var seed = BitConverter.ToInt32(random[16..]);
        Log.Starting(_logger, DaemonVersion.Text, _configuration.Cluster, _self.Name, _self.Id.Value, ProtoViews.Boot(boot.Short), _configuration.Timing.Profile, seed, _configuration.File, _configuration.Digest.ToString("x16", null));
        if (_line.AllowFaultInjection) Log.FaultInjectionAllowed(_logger);
        _counters.KeysAre(keys);
        var identity = new DaemonIdentity(_current, _self, boot, _line.AllowFaultInjection);
        var feed = new WitnessFeed();
        if (state.QuorumRecord is { } record) feed.QuorumPersisted(record);
        using var keeper = TakeKeeper();
        var resources = keeper?.Feed ?? new ResourceFeed(null);
        var observer = new RingObserver(_self.Id, boot.Short, _kept, Happened, feed, resources, _locks, _configurationFeed, _problems);
        await using var host = StartRing(keys, boot, seed, state, observer);
        var witness = WitnessSetup.Create(_current.Value, _self, boot, feed, host, _logger);
        await using var telemetry = await StartTelemetryAsync(host, identity, observer.Metrics);
        Volatile.Write(ref _telemetry, telemetry);
        var node = new NodeHere(host, identity, _kept.Verdicts, new ProtoQuorum(_current, new ProtoViews(_current), witness.State), _counters, _line.StateDirectory, _logger);
        var code = await ServeAsync(node, observer.Metrics, keys, access, telemetry, witness, resources);
        if (host.Completion.IsCompletedSuccessfully) state.GiveBack(host.HighestSequence);
        _ringLog.Complete();
        await logging;
        return code;
    }

    // Serves clients until a stop signal arrives or the ring thread ends, then shuts down.
    private async Task<int> ServeAsync(NodeHere node, RingMetrics metrics, IReadOnlyList<ClusterKey> keys, ClientAccess access, DaemonTelemetry telemetry, WitnessFollower witness, ResourceFeed resources)
    {
        using var leaving = new CancellationTokenSource();
        await using var lanes = access.OpenLanes(node.Host.Clients, RequestBytesMax);
        var abilities = Abilities(node, metrics, keys, access, telemetry, witness, resources, lanes, leaving.Token);
        await using var server = await StartServerAsync(access, services =>
        {
            foreach (var ability in abilities) ability.Serve(services);
            services.MapGrpcReflection([.. MethodTable.Services(), global::Grpc.Health.V1.Health.Descriptor]);
        });
        access.Started();
        Log.Ready(_logger, (long)Stopwatch.GetElapsedTime(_started).TotalMilliseconds, _self.Name, _socket);
        if (telemetry.Page is { } page) Log.PageServed(_logger, page);
        _manager.Ready($"node {_self.Name} of {_configuration.Cluster}: looking for other nodes");

        using var ends = new CancellationTokenSource();
        var keeping = Task.WhenAll(abilities.SelectMany(ability => ability.Start(ends.Token)).Select(loop => BackgroundLog.SuperviseAsync(loop, _stop)).ToList());
        await Task.WhenAny(_stop.Task, node.Host.Completion);
        var signal = _stop.Task.IsCompleted ? await _stop.Task : null;
        _manager.Stopping();
        await leaving.CancelAsync();   // the ring would reject any message accepted from now on
        if (signal is not null)
        {
            foreach (var ability in abilities) await ability.GiveBackAsync(signal == Terminated);
        }

        var exit = await LeaveAsync(node.Host, signal);
        using var limit = new CancellationTokenSource(ServerStopMax);
        await EndCallsAsync(abilities, limit.Token);
        await server.StopAsync(limit.Token);
        await ends.CancelAsync();
        await keeping;
        return exit?.Code ?? ExitCode.Ok;
    }

    /// <summary>Creates all modules of the daemon, in the order in which they release what they hold at shutdown.</summary>
    private IReadOnlyList<IAbility> Abilities(
        NodeHere node, RingMetrics metrics, IReadOnlyList<ClusterKey> keys, ClientAccess access, DaemonTelemetry telemetry, WitnessFollower witness, ResourceFeed resources, LaneDoor? lanes, CancellationToken leaving)
    {
        var (host, boot) = (node.Host, node.Identity.Boot.Short);
        var protoViews = new ProtoViews(_current);
        var reload = new ConfigurationReload(host, _configuration, _self.Name, keys, _current, reloaded =>
        {
            if (reloaded.Exchanged is { } exchanged) TellKeys(reloaded.InUse, exchanged);
            access.Reload(reloaded.File);
        });
        var follower = new ConfigurationFollower(host, _configuration, _self, _current, reload, _configurationFeed, inForce =>
        {
            witness.Follow(inForce);
            _chronicle.InForce(inForce);
        }, _logger);
        _configurationFeed.Changed();   // triggers the initial check of the committed configuration
        var problems = Problems(node, metrics, reload, resources);
        telemetry.Source.Judge = async cancel => (await problems.LookAsync(cancel)).Problems;
        var membership = new MembershipApi(
            host, _kept.Deliveries, _kept.Views, _kept.Verdicts, _kept.Receipts, problems.LookAsync, new StatusReport(node.Identity, protoViews, node.Sentences), protoViews, _configuration.Ring.MessageBytesMax, boot, _cuts, leaving);
        var groupBytesMax = Math.Min(_configuration.Ring.MessageBytesMax, ClusterConfiguration.GroupOptions(_self.Id).MessageBytesMax);
        var groups = new GroupApi(new GroupServices(_self.Id, boot, host, _kept.Groups, _groupLog, _kept.Receipts, groupBytesMax, TimeProvider.System, _cuts) { Lanes = lanes }, leaving);
        _counters.Clients = () => Sum(membership.Clients, groups.Clients);
        _counters.CertificateLeft = () => access.CertificateLeft;
        _counters.WitnessGranted = () => witness.State()?.Granted;
        var operations = new ResourceOperations(host, resources, TimeProvider.System);
        var whatIf = new WhatIfApi(node, resources);
        _chronicle.Resources = resources.States;
        _chronicle.Decisions = cancel => host.QueryAsync(ring => DecisionFile.Of(_self.Id, _decisions.Steps, _decisions.IsCut, ring.Now, TimeProvider.System.GetUtcNow()), cancel);
        access.Control.Told = _chronicle.Said;
        if (_configuration.Api.PageShows != PageShows.Nothing)
        {
            var json = new PictureJson(_configuration.Api.PageShows == PageShows.Reasons);
            telemetry.Show(new PicturePage(new PictureSource(node, membership.StatusAsync, resources, json, () => _problems.Changes), whatIf, _chronicle, json, _current, leaving).AnswerAsync);
        }

        return
        [
            new LockAbility(node, _locks, new SessionNames(() => reload.Keys), lanes),
            new ResourceAbility(node, _configuration, resources, operations, KeeperSession(host, boot, resources)),
            new FencingAbility(node, resources, operations),
            membership,
            new QuorumApi(host, _kept.Verdicts, node.Sentences, boot),
            groups,
            problems,
            whatIf,
            new ReconfigurationAbility(new ReloadLoop(_configurationFeed, reload, _logger), follower),
            new AdminApi(host, _current, _kept, node.Sentences, reload, () => _stop.TrySetResult("an operator's request"), access.Control.Describe, TimeProvider.System),
            new FaultApi(host, _current, _line.AllowFaultInjection),
            new ManagerFeed(_manager, node, _kept.Views),
            _chronicle, telemetry, access, witness, _cuts,
        ];
    }

    private ProblemWatch Problems(NodeHere node, RingMetrics metrics, ConfigurationReload reload, ResourceFeed resources)
    {
        var status = new StatusSource<RingSnapshot>(cancel => node.Host.QueryAsync(ring => RingSnapshot.Take(ring, _kept.States, metrics, _current.Value), cancel), TimeProvider.System);
        var hidden = new HiddenFile(_line.StateDirectory, _counters.DiskError);
        _problems.Remember(hidden.Read());
        var machine = new MachineLook(_configuration.File, _line.StateDirectory, TimeProvider.System);
        var look = new ProblemLook(_self, _current, status, _kept.Verdicts, resources, () => ProcessSample.Take(_counters, _configuration.KeyFile, _line.StateDirectory), machine, node.Sentences, _problems, reload, _line.AllowFaultInjection);
        return new ProblemWatch(node.Host, _problems, look.TakeAsync, TimeProvider.System, hidden, look.Pulse);
    }

    private StateDirectory OpenState()
    {
        try
        {
            var state = StateDirectory.Open(_line.StateDirectory, _line.AcceptNewIdentity);
            state.WriteFailed = _counters.DiskError;
            if (state.Warning is { } warning) Log.StateWarning(_logger, _line.StateDirectory, warning);
            return state;
        }
        catch (StateException unusable)
        {
            throw new StartException(unusable.ExitCode, unusable.Message);
        }
    }

    private int RequestBytesMax => Math.Max((2 * _configuration.Ring.MessageBytesMax) + 65536, LockApi.RequestBytesMax);

    private string KeeperDirectory =>
        Path.GetFullPath(_line.KeeperDirectory ?? (_manager.IsThere ? CommandLine.DefaultKeeperDirectory : Path.Combine(_line.StateDirectory, "keeper")));

    /// <summary>Opens this node's keeper directory. Returns null if the configuration needs no keeper.</summary>
    private KeeperPlace? TakeKeeper() => !_configuration.NeedsKeeper
        ? null
        : KeeperPlace.Take(KeeperDirectory, lease => new ConsumerHost(_self, KeeperDirectory, lease, () => ReplicationOptions.LeaseOf(_current.Value.Timing.LinkDown), _logger, TimeProvider.System));

    private KeeperSession? KeeperSession(RingHost host, ulong boot, ResourceFeed resources)
    {
        if (!_configuration.NeedsKeeper) return null;
        var launcher = _manager.IsThere ? null : new KeeperLauncher(KeeperDirectory, _self.Name, _logger);
        return new KeeperSession(KeeperDirectory, _self.Name, _self.Id, ProtoViews.Boot(boot), host, resources, () => _current.Value.Find(_self.Id)?.Watchdog, launcher, _logger, TimeProvider.System);
    }

    private RingHost StartRing(IReadOnlyList<ClusterKey> keys, BootId boot, int seed, StateDirectory state, RingObserver observer)
    {
        var options = new RingHostOptions
        {
            Peers = [.. _current.Value.Nodes.Select(n => new RingPeer(n.Id, n.Links))],
            Self = _self.Id,
            TripwireRetry = _current.Value.Timing.LinkDown,
            AllowFaultInjection = _line.AllowFaultInjection,
            FaultSeed = seed,
        };
        var start = new NodeStart(
            _current.Value.LinkOptions(_self.Id, keys), _current.Value.TotemOptions(_self.Id), _configuration.QuorumOptions(_self.Id), state.QuorumRecord, ClusterConfiguration.GroupOptions(_self.Id), boot, state.RingSequence, state.RingSequence, seed)
        { ConfigurationText = ConfigurationDigest.Canonical(_configuration), Resources = _configuration.Resources, Tables = state.Tables, Decisions = _decisions };
        try
        {
            return RingHost.Start(options, start, new AesGcmSuite(), observer, state);
        }
        catch (LinkBindException unbound)
        {
            throw new StartException(ExitCode.InputOutput, unbound.Message);
        }
    }

    private void Happened(RingEvent happened)
    {
        _ringLog.Add(happened);
        _chronicle.Add(happened);
        Volatile.Read(ref _telemetry)?.Add(happened);
    }

    private Task<DaemonTelemetry> StartTelemetryAsync(RingHost host, DaemonIdentity identity, RingMetrics metrics)
    {
        var shown = _configuration.Telemetry.Groups;
        var ring = new StatusSource<RingSample>(cancel => host.QueryAsync(view => RingSample.Take(view, _kept.States, _current.Value, metrics, shown), cancel), TimeProvider.System);
        var source = new TelemetrySource(identity, ring, () => ProcessSample.Take(_counters, _configuration.KeyFile, _line.StateDirectory));
        return DaemonTelemetry.StartAsync(identity, source, host.Clock, _line.Page ?? _configuration.Api.Page, _loggers);
    }

    private async Task<GrpcServer> StartServerAsync(ClientAccess access, Action<IEndpointRouteBuilder> map)
    {
        var settings = access.Settings(new GrpcServerOptions { MaxReceiveBytes = RequestBytesMax }, _counters.Calls, _loggers);
        try
        {
            return await GrpcServer.StartAsync(settings, map, CancellationToken.None);
        }
        catch (Exception unusable) when (unusable is IOException or UnauthorizedAccessException or System.Net.Sockets.SocketException)
        {
            throw new StartException(ExitCode.InputOutput, $"cannot listen for clients at {_socket}{(_configuration.Api.Tcp is { } tcp ? $" and {tcp}" : "")}: {unusable.Message} Choose another socket with --socket PATH, or correct api.tcp.");
        }
    }

    private void TellKeys(IReadOnlyList<ClusterKey> inUse, IReadOnlyList<ClusterKey> exchanged)
    {
        _counters.KeysAre(inUse);
        Log.KeysReloaded(_logger, exchanged.Count, _configuration.KeyFile, exchanged.Single(k => k.Active).Id);
    }

    private static ClientsNow Sum(ClientsNow left, ClientsNow right) =>
        new(left.Connected + right.Connected, left.QueuedBytes + right.QueuedBytes, left.Gone + right.Gone, left.Cut + right.Cut, left.SinceCut);   // both APIs report disconnections to the same tracker

    /// <summary>Leaves the ring unless the ring thread has already ended. Returns the thread's exit status, or null if the thread hangs.</summary>
    /// <param name="signal">The reason for the shutdown, or null if the ring thread ended by itself.</param>
    private async Task<RingExit?> LeaveAsync(RingHost host, string? signal)
    {
        var from = Stopwatch.GetTimestamp();
        if (signal is not null)
        {
            Log.Leaving(_logger, signal, _self.Name);
            host.Leave();
            await Task.WhenAny(host.Completion, Task.Delay(LeaveMax, TimeProvider.System));
            if (host.Completion.IsCompleted) Log.HasLeft(_logger, _self.Name, (long)Stopwatch.GetElapsedTime(from).TotalMilliseconds);
            else
            {
                Log.LeaveTooSlow(_logger, _self.Name, (long)LeaveMax.TotalMilliseconds);
                await Task.WhenAny(host.DisposeAsync().AsTask(), Task.Delay(RingStopMax, TimeProvider.System));
            }
        }
        var exit = host.Completion.IsCompleted ? await host.Completion : null;
        if (exit is { Code: not 0 }) Log.RingEnded(_logger, _self.Name, exit.Code, exit.Message);
        if (exit is not null)
        {
            _kept.Receipts.FailAll(ReceiptTable.Unknown, host.Clock.Absolute(host.Clock.Now));
            _kept.Deliveries.End();
            _kept.Groups.End();
        }
        return exit;
    }

    // Every accepted message has a receipt by now. Slow clients get time to read their receipts, because stopping the server would reset their streams.
    private async Task EndCallsAsync(IReadOnlyList<IAbility> abilities, CancellationToken limit)
    {
        try
        {
            await Task.WhenAll(abilities.Select(static ability => ability.EndCallsAsync())).WaitAsync(limit);
        }
        catch (OperationCanceledException)
        {
            Log.ReceiptsNotRead(_logger, _self.Name, abilities.Sum(static ability => ability.CallsLeft), (long)ServerStopMax.TotalMilliseconds);
        }
    }
}
