using System.Globalization;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using Grpc.Net.Client;
using Membership.Configuration;
using Membership.Daemon.Access;
using Membership.Daemon.Configuration;
using Membership.Daemon.Groups;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.Locks;
using Membership.Daemon.Nodes;
using Membership.Daemon.Ring;
using Membership.Daemon.State;
using Membership.Daemon.Streams;
using Membership.Daemon.Streams.FastPath;
using Membership.Daemon.Views;
using Membership.Grpc.Server;
using Membership.Grpc.Unix;
using Membership.Links;
using Membership.Namespaces;
using Membership.Node;
using Proto = Membership.V1;

namespace Membership.Daemon.Tests;

/// <summary>An in-process test cluster. The nodes use real loopback sockets, and each serves gRPC on its own Unix socket.</summary>
internal sealed class InProcessCluster : IAsyncDisposable
{
    /// <summary>The timeout for every wait in these tests.</summary>
    public static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("membership-daemons-");

    private InProcessCluster(InProcessDaemon[] all) => Nodes = all;

    /// <summary>The running nodes, ordered by id. Ids start at 1.</summary>
    public InProcessDaemon[] Nodes { get; private set; }

    /// <summary>Unexpected exceptions of all nodes. Disposing throws for those that the test has not declared.</summary>
    public UnexpectedErrorCollector Errors { get; } = new();

    public InProcessDaemon this[int index] => Nodes[index];

    /// <summary>Starts the nodes and waits until they have formed one ring.</summary>
    /// <param name="count">The number of nodes to start.</param>
    /// <param name="time">The clock for the gRPC services, or null for the system clock.</param>
    /// <param name="quorum">The value of <c>quorum</c> in the configuration, or null to omit the key.</param>
    /// <param name="absent">The number of additional nodes that are configured but not started.</param>
    /// <param name="maxMemberships">The maximum number of local group memberships per node, or null for the daemon's default.</param>
    /// <param name="timing">The value of <c>timing</c>. With the default, a busy host causes no view change.</param>
    public static async Task<InProcessCluster> StartAsync(
        int count, TimeProvider? time = null, string? quorum = null, int absent = 0, int? maxMemberships = null, string timing = "wan")
    {
        var daemons = new InProcessCluster([]);
        var port = FreePorts.AllocateEndpoint(IPAddress.Loopback).Port;
        var text = new StringBuilder(
            $"cluster: web\nkey_file: k\ntiming: {timing}\n{(quorum is null ? "" : $"quorum: {quorum}\n")}nodes:\n");
        for (var id = 1; id <= count + absent; id++)
            text.Append(CultureInfo.InvariantCulture, $"  - {{ name: n{id}, id: {id}, links: [\"127.0.0.{id}:{port}\"] }}\n");
        var list = new List<InProcessDaemon>();
        for (var id = 1; id <= count; id++)
        {
            var file = Path.Combine(daemons._directory.FullName, "m.yaml");
            await File.WriteAllTextAsync(file, text.ToString());
            await InProcessDaemon.WriteKeysAsync(
                Path.Combine(daemons._directory.FullName, "k"), $"1 active {InProcessDaemon.DeriveKeySecret("k")}");
            var result = ConfigurationReader.ReadFile(file, $"n{id}");
            var configuration = result.Configuration ?? throw new InvalidOperationException(string.Join('\n', result.Errors));
            list.Add(await InProcessDaemon.StartAsync(configuration, configuration.Nodes[id - 1],
                Path.Combine(daemons._directory.FullName, $"n{id}"), time ?? TimeProvider.System, daemons.Errors, maxMemberships));
        }
        daemons.Nodes = [.. list];
        foreach (var daemon in daemons.Nodes) await daemon.WaitForMembersAsync(count);
        return daemons;
    }

    public async ValueTask DisposeAsync()
    {
        try
        {
            foreach (var daemon in Nodes) await daemon.DisposeAsync();
        }
        finally
        {
            _directory.Delete(true);
        }

        Errors.ThrowIfAny();
    }
}

/// <summary>One in-process node with its gRPC services.</summary>
internal sealed class InProcessDaemon : IAsyncDisposable
{
    private readonly CancellationTokenSource _leaving = new();
    private readonly CancellationTokenSource _shutdown = new();
    private readonly ViewHistory _views = new();
    private readonly UnexpectedErrorCollector _errors;
    private InProcessDaemon(UnexpectedErrorCollector errors) => (_errors, QuorumStates) = (errors, new QuorumHistory(_views));
    private readonly GroupEventLog _log = new();
    private StateDirectory _state = null!;   // these are set by StartAsync
    private FastPathListener _fastPath = null!;
    private GrpcServer _server = null!;
    private Task _clientMonitor = Task.CompletedTask;

    public RingHost Host { get; private set; } = null!;   // set by StartAsync

    public GroupApi Groups { get; private set; } = null!;   // set by StartAsync

    /// <summary>Records the node's log messages.</summary>
    public Access.RecordingLog Log { get; } = new();

    public QuorumHistory QuorumStates { get; }

    public PendingChanges Changes { get; } = new();

    /// <summary>Reloads the node's configuration file and key file.</summary>
    public ConfigurationDriver Driver { get; private set; } = null!;   // set by StartAsync

    public ConfigurationReloader Reload { get; private set; } = null!;   // set by StartAsync

    /// <summary>The path of the configuration file.</summary>
    public string ConfigurationPath { get; private set; } = "";

    /// <summary>Completes when the admin service receives a request to leave the cluster.</summary>
    public TaskCompletionSource LeaveRequested { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public TaskCompletionSource<(uint By, string Reason)> Expelled { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public string Socket { get; private set; } = "";

    public uint Id { get; private set; }

    public Proto.GroupService.GroupServiceClient CreateGroupClient(GrpcChannel channel) => new(channel);

    /// <summary>Opens a new gRPC channel to this node.</summary>
    public GrpcChannel OpenChannel() => UnixChannel.Open(Socket, maxReceiveBytes: 64 * 1024 * 1024);

    public static async Task<InProcessDaemon> StartAsync(ClusterConfiguration configuration, NodeConfiguration self, string directory,
        TimeProvider time, UnexpectedErrorCollector errors, int? maxMemberships = null)
    {
        Directory.CreateDirectory(directory);
        var daemon = new InProcessDaemon(errors)
        {
            Id = self.Id.Value,
            ConfigurationPath = configuration.FilePath,
            Socket = Path.Combine(directory, "api.sock"),
        };
        daemon._state = StateDirectory.Open(Path.Combine(directory, "state"), acceptNewIdentity: false);
        var incarnation = new IncarnationId(self.Id.Value, (ulong)Random.Shared.NextInt64());
        var states = new MembershipStatusTracker(self.Id);
        var receipts = new ReceiptTable(configuration.Ring.MessageBytesMax);
        var router = new GroupEventRouter(self.Id, daemon._log);
        var records = new RingEventStores(new DeliveryLog(), daemon._views, daemon.QuorumStates, daemon.Changes, router, receipts, states);
        var locks = new LockEventRouter();
        var observer = new RingObserver(self.Id, incarnation.ShortId, records, _ => { }, locks: locks)
        {
            Expelled = (by, reason) => daemon.Expelled.TrySetResult((by.Value, reason)),
            StopRequested = _ => daemon.LeaveRequested.TrySetResult(),
        };
        ClusterKey[] keys = [new(1, true, SHA256.HashData("k"u8))];
        var groups = ClusterConfiguration.CreateGroupOptions(self.Id);
        if (maxMemberships is { } max) groups = groups with { LocalMembershipsMax = max };
        var start = new NodeStartOptions(
            configuration.CreateLinkOptions(self.Id, keys), configuration.CreateTotemOptions(self.Id),
            configuration.CreateQuorumOptions(self.Id), null, groups, incarnation,
            daemon._state.RingSequence, daemon._state.RingSequence, self.Id.Value);
        var options = new RingHostOptions { Peers = [.. configuration.Nodes.Select(n => new RingPeer(n.Id, n.Links))], Self = self.Id };
        daemon.Host = RingHost.Start(options, start, new AesGcmSuite(), observer, daemon._state);

        // Clients is not null: this host uses real sockets.
        daemon._fastPath = new FastPathListener(
            daemon.Socket + FastPathListener.SocketPathSuffix, ApiSocket.GetSocketMode(allowsOtherUsers: false), daemon.Host.Clients!,
            64 * 1024 * 1024);
        daemon.Groups = new GroupApi(
            new GroupClientDependencies(
                self.Id, incarnation.ShortId, daemon.Host, router, daemon._log, receipts, configuration.Ring.MessageBytesMax, time,
                new SlowClientLog(daemon.Log, time))
            { FastPath = daemon._fastPath },
            daemon._leaving.Token);
        var current = new CurrentConfiguration(configuration);
        var protoQuorum = new QuorumProtoMapper(current, new ViewProtoMapper(current));
        var files = new ConfigurationFiles(configuration.FilePath, $"{daemon.Socket}.state");
        daemon.Driver = new ConfigurationDriver(files, new(configuration, self), null, current);
        daemon.Reload = new ConfigurationReloader(daemon.Host, daemon.Driver, keys);
        var stopGuards = new StopGuards(time);
        var admin = new AdminApi(
            daemon.Host, current, records, protoQuorum, daemon.Driver, daemon.Reload, stopGuards, static () => null,
            () => daemon.LeaveRequested.TrySetResult(), (_, _) => new Proto.WhoAmIResponse { Identity = "test" }, time);
        daemon._clientMonitor = daemon.Groups.MonitorClientsAsync(daemon._shutdown.Token);
        daemon._server = await GrpcServer.StartAsync(
            new GrpcServerSettings
            {
                SocketPath = daemon.Socket,
                LoggerFactory = UnexpectedErrorLogger.Create(errors),
                Options = new GrpcServerOptions { MaxReceiveBytes = 64 * 1024 * 1024 },
            },
            map =>
            {
                map.MapGrpcService(daemon.Groups);
                map.MapGrpcService(new QuorumApi(daemon.Host, daemon.QuorumStates, protoQuorum, incarnation.ShortId));
                map.MapGrpcService(new LockApi(
                    daemon.Host, locks, new LockSessionNameSigner(() => keys),
                    new LockLeasePolicy(static () => TimeSpan.FromMinutes(1), isDevelopment: false), time, daemon._fastPath));
                map.MapGrpcService(admin);
                map.MapGrpcService(new NodeApi(self.Id, daemon.Host, current, stopGuards, () => current.Value.NodeOrder));
            },
            CancellationToken.None);
        return daemon;
    }

    /// <summary>Derives a base64 secret for a key file from a seed string.</summary>
    public static string DeriveKeySecret(string seed) => Convert.ToBase64String(SHA256.HashData(Encoding.UTF8.GetBytes(seed)));

    /// <summary>Writes a key file with mode 0600, so that the daemon accepts it.</summary>
    public static async Task WriteKeysAsync(string path, params string[] lines)
    {
        await System.IO.File.WriteAllLinesAsync(path, lines);
        System.IO.File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite);
    }

    /// <summary>Waits for a regular view with the given number of members.</summary>
    public Task WaitForMembersAsync(int count) =>
        Eventually.HoldsAsync($"a view of {count} members", () => _views.LastRegularView?.View.Members.Count == count);

    /// <summary>Leaves the cluster as SIGTERM does.</summary>
    public async Task LeaveAsync()
    {
        await _leaving.CancelAsync();
        Host.Leave();
        await Host.Completion.WaitAsync(InProcessCluster.WaitTimeout);
    }

    public async ValueTask DisposeAsync()
    {
        await _leaving.CancelAsync();
        await _shutdown.CancelAsync();
        await _clientMonitor;
        await _server.DisposeAsync();
        await _fastPath.DisposeAsync();
        await Host.DisposeAsync();
        await UnexpectedErrorLogger.InspectExitAsync(Host, _errors);
        _state.Dispose();
        _leaving.Dispose();
        _shutdown.Dispose();
    }
}
