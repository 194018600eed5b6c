using System.Diagnostics.CodeAnalysis;
using System.Text;
using Membership.Checkpoints;
using Membership.Configuration;
using Membership.Daemon;
using Membership.Daemon.Groups;
using Membership.Daemon.Ring;
using Membership.Daemon.State;
using Membership.Daemon.Streams;
using Membership.Daemon.Views;
using Membership.Exploration.Hosts.Steering;
using Membership.Links;
using Membership.Node;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Exploration.Hosts.Daemons;

/// <summary>
/// An in-memory daemon in a <see cref="DeterministicRuntime"/>, without sockets or files. It has the real ring thread, protocol node,
/// delivery logs and group services.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The instance lives until its iteration ends.")]
internal sealed class InMemoryDaemon
{
    private const int LogBytes = 256 * 1024;

    private static readonly Lazy<ClusterConfiguration>[] Configurations =
        [.. Enumerable.Range(0, 4).Select(nodes => new Lazy<ClusterConfiguration>(() => CreateConfiguration(nodes)))];

    private readonly CancellationTokenSource _leaving = new();
    private readonly DeterministicRuntime _world;
    private readonly Fiber _thread;
    private readonly ViewHistory _views = new();
    private readonly DeliveryLog _log = new(LogBytes);
    private readonly GroupEventLog _groupLog = new(LogBytes);
    private readonly GroupEventRouter _eventRouter;
    private readonly ReceiptTable _receipts;

    /// <param name="ring">The in-memory network that the node uses.</param>
    /// <param name="id">The node id, starting at 1.</param>
    /// <param name="nodes">The number of configured nodes.</param>
    /// <param name="incarnation">The incarnation number, which counts the starts of this node's daemon.</param>
    /// <param name="submitCapacity">The number of messages that can be queued for the ring thread.</param>
    /// <param name="keys">The cluster keys, or null for a default key.</param>
    public InMemoryDaemon(
        MemoryNetwork ring, ushort id, int nodes, ulong incarnation = 1, int submitCapacity = 4096, IReadOnlyList<ClusterKey>? keys = null)
    {
        _world = ring.World;
        var configuration = Configurations[nodes].Value;
        var self = configuration.Nodes[id - 1];
        _eventRouter = new GroupEventRouter(self.Id, _groupLog);
        _receipts = new ReceiptTable(configuration.Ring.MessageBytesMax);
        var incarnationId = new IncarnationId(((ulong)id << 32) | incarnation, id + (100 * incarnation));
        QuorumStates = new QuorumHistory(_views);
        var observer = new RingObserver(
            self.Id, incarnationId.ShortId,
            new RingEventStores(
                _log, _views, QuorumStates, new PendingChanges(), _eventRouter, _receipts, new MembershipStatusTracker(self.Id)),
            static _ => { });
        keys ??= [new ClusterKey(1, true, new byte[32])];
        var reserved = incarnation * 4096;
        var start = new NodeStartOptions(
            configuration.CreateLinkOptions(self.Id, keys), configuration.CreateTotemOptions(self.Id),
            configuration.CreateQuorumOptions(self.Id), null, ClusterConfiguration.CreateGroupOptions(self.Id), incarnationId,
            reserved, reserved + 2048, id);
        var options = new RingHostOptions
        {
            Peers = [.. configuration.Nodes.Select(node => new RingPeer(node.Id, node.Links))],
            Self = self.Id,
            SubmitQueueCapacity = submitCapacity,
        };
        Transport = ring.Open(id - 1);
        FastPathProvider = new MemoryFastPathProvider(Transport);
        Host = RingHost.CreateWithoutThread(
            options, start, new Virtual.KeyedHashCipherSuite(), observer, new MemoryDisk(_world), Transport);
        Services = new GroupClientDependencies(
            self.Id, incarnationId.ShortId, Host, _eventRouter, _groupLog, _receipts, configuration.Ring.MessageBytesMax, _world.Time,
            new SlowClientLog(Microsoft.Extensions.Logging.Abstractions.NullLogger.Instance, _world.Time))
        { FastPath = FastPathProvider };
        GrpcGroupService = new GroupApi(Services, _leaving.Token);
        Transport.Thread = _thread = _world.StartThread($"ring of node {id}", Host.Run);
        _world.AddToStateHash(() =>
            (uint)MemberCount | ((ulong)(uint)GrpcGroupService.SessionCount << 16) | (HasStopped ? 1UL << 32 : 0)
            | (_leaving.IsCancellationRequested ? 1UL << 33 : 0));
    }

    /// <summary>The host that runs this node's ring thread.</summary>
    public RingHost Host { get; }

    /// <summary>The node's transport on the in-memory network.</summary>
    public MemoryTransport Transport { get; }

    /// <summary>The in-memory fast-path connections of this node's sessions.</summary>
    public MemoryFastPathProvider FastPathProvider { get; }

    /// <summary>The services that all group sessions of this node share.</summary>
    public GroupClientDependencies Services { get; }

    /// <summary>The node's gRPC group service.</summary>
    public GroupApi GrpcGroupService { get; }

    /// <summary>The history of the node's quorum states.</summary>
    public QuorumHistory QuorumStates { get; }

    /// <summary>The number of members in the node's latest regular view, or 0 before the first view.</summary>
    public int MemberCount => _views.LastRegularView?.View.Members.Count ?? 0;

    /// <summary>A token that is cancelled when the daemon starts to leave the cluster.</summary>
    public CancellationToken LeavingToken => _leaving.Token;

    /// <summary>Whether the daemon has stopped and no longer accepts calls.</summary>
    public bool HasStopped { get; private set; }

    /// <summary>Stops the daemon as SIGTERM does: leaves the cluster, completes the outstanding receipts and ends the streams.</summary>
    public async Task StopAsync()
    {
        await _leaving.CancelAsync();
        Host.Leave();
        await Host.Completion;
        await EndStreamsAsync();
    }

    /// <summary>Simulates a crash of the daemon's process. Clients get no further responses.</summary>
    public void Kill()
    {
        HasStopped = true;
        KilledTokenSource.Cancel();
        Transport.Dispose();
        _thread.Abandon();
    }

    /// <summary>A token source that is cancelled when the daemon is killed.</summary>
    public CancellationTokenSource KilledTokenSource { get; } = new();

    private async Task EndStreamsAsync()
    {
        _receipts.FailAllReceipts(ReceiptTable.OutcomeUnknownText, Host.Clock.ToMonotonicNanoseconds(Host.Clock.Now));
        _log.MarkComplete();
        _eventRouter.EndLog();
        await GrpcGroupService.DrainSessionsAsync();
        HasStopped = true;
    }

    private static ClusterConfiguration CreateConfiguration(int nodes)
    {
        var text = new StringBuilder("cluster: web\nkey_file: k\ntiming: lan\nnodes:\n");
        for (var id = 1; id <= nodes; id++)
            text.Append(
                System.Globalization.CultureInfo.InvariantCulture, $"  - {{ name: n{id}, id: {id}, links: [\"127.0.0.{id}:5405\"] }}\n");
        var result = ConfigurationReader.Read("m.yaml", Encoding.UTF8.GetBytes(text.ToString()), "n1");
        return result.Configuration ?? throw new InvalidOperationException(string.Join('\n', result.Errors));
    }

    /// <summary>A fake disk. Each write completes when the explorer schedules it.</summary>
    private sealed class MemoryDisk(DeterministicRuntime world) : INodeStateStore
    {
        public void Request(ulong upTo, IPersistenceResultSink sink) => world.StartActor("disk", () =>
        {
            sink.Reserved(upTo);
            return Task.CompletedTask;
        });

        public void Persist(QuorumRecord record, IPersistenceResultSink sink) => world.StartActor("disk", () =>
        {
            sink.QuorumPersisted(record);
            return Task.CompletedTask;
        });

        public void Persist(StoredCheckpoints stored, IPersistenceResultSink sink) => world.StartActor("disk", () =>
        {
            sink.CheckpointsPersisted();
            return Task.CompletedTask;
        });

        public void Persist(PersistedTableState record, IPersistenceResultSink sink) => world.StartActor("disk", () =>
        {
            sink.TablesPersisted(record);
            return Task.CompletedTask;
        });
    }
}
