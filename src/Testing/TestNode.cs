using Membership.Checkpoints;
using Membership.Cpg;
using Membership.Dlm;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Node;
using Membership.Quorum;
using Membership.Replication;
using Membership.Requests;
using Membership.Totem;
using Proto = Membership.V1;

namespace Membership.Testing;

/// <summary>One test node: the real protocol stack, its simulated disk and its client sessions. Accessed under the world's lock.</summary>
internal sealed class TestNode(TestClusterEnvironment world, NodeTable table, int position, int seed)
    : INodeEffects, INodeObserver, IKeeperLink, ITimedNode, IDisposable
{
    /// <summary>The number of ring sequence numbers reserved in advance, as in the daemon.</summary>
    private const ulong RingSequenceBlockSize = 1024;

    private readonly SortedDictionary<uint, TestNodeGroupSession> _groupSessions = [];
    private readonly SortedDictionary<uint, TestLockSession> _lockSessions = [];
    private readonly List<TestLockSession> _leasedSessions = [];   // These outlast the node.
    private readonly Dictionary<ulong, PendingReceipt> _receipts = [];
    private MembershipNode? _core;
    private QuorumRecord? _persistedQuorumRecord;
    private PersistedTableState? _persistedTables;
    private StoredCheckpoints? _persistedCheckpoints;
    private Proto.View? _lastRegularView;
    private ulong _reservedRingSequence;
    private ulong _incarnation;
    private uint _lastSessionNumber;
    private CancellationTokenSource _lifetime = new();

    public NodeId Id => table[position];

    public TestClusterEnvironment World => world;

    public bool IsUp => _core is not null;

    /// <summary>Canceled when this incarnation of the node stops.</summary>
    public CancellationToken StoppedToken => _lifetime.Token;

    public string IncarnationText => _incarnation.ToString("x16", System.Globalization.CultureInfo.InvariantCulture);

    public RevisionLog<Proto.View> Views { get; private set; } = new();

    public RevisionLog<Proto.Quorum> QuorumStates { get; private set; } = new();

    public LockChangeSignal LockChanges { get; } = new();

    public BatchSignal ResourceChanges { get; } = new();

    public IEnumerable<TestLockSession> LockSessions => _lockSessions.Values.Union(_leasedSessions);

    /// <summary>The consumers of this incarnation, or null if the node is down or the cluster has no resources.</summary>
    public TestConsumerHost? Consumers { get; private set; }

    public Instant NextDeadline => _core?.NextDeadline ?? Instant.Never;

    public MembershipNode ProtocolStack => _core ?? throw new InvalidOperationException($"node {Id} is not running");

    public IReadOnlyList<int> Members => _core?.View is { } view ? [.. view.Members.Select(member => (int)member.Node.Value)] : [];

    /// <summary>
    /// Returns whether this node is in a view with exactly the given nodes, with quorum decided and the group lists exchanged.
    /// </summary>
    public bool IsSettledWith(IReadOnlyCollection<int> nodes) =>
        Members.SequenceEqual(nodes) && !ProtocolStack.Quorum.IsSynchronizing && ProtocolStack.Quorum.View?.Id == ProtocolStack.View?.Id
        && !ProtocolStack.Groups.IsExchangingJoinLists;

    public void Start()
    {
        if (IsUp) throw new InvalidOperationException($"node {Id} is already running");
        _lifetime = new CancellationTokenSource();
        _incarnation++;
        (Views, QuorumStates, _lastRegularView) = (new RevisionLog<Proto.View>(), new RevisionLog<Proto.Quorum>(), null);
        var links = new LinkOptions
        {
            ClusterName = "test",
            Nodes = table,
            Self = Id,
            LinkDownTimeout = TimeSpan.FromMilliseconds(600),   // The value of the lan profile.
            Keys = [new ClusterKey(1, true, [.. Enumerable.Range(0, 32).Select(i => (byte)i)])],
        };
        var totem = new TotemOptions { Nodes = table, Self = Id, LinkDownTimeout = links.LinkDownTimeout };
        var quorum = new QuorumOptions { Self = Id, Voters = [.. table.ToNodeIds(table.All).Select(node => new Voter(node, 1))] };
        var from = _reservedRingSequence;
        _reservedRingSequence += 2 * RingSequenceBlockSize;
        var boot = new IncarnationId((ulong)seed, ((ulong)Id.Value << 32) | _incarnation);
        _core = new MembershipNode(
            new NodeStartOptions(
                links, totem, quorum, _persistedQuorumRecord, new CpgOptions { Self = Id }, boot, from, _reservedRingSequence,
                seed + position + (int)_incarnation)
            { PersistedTables = _persistedTables, Checkpoints = _persistedCheckpoints, Resources = world.Resources }, new AesGcmSuite());
        _incarnation = boot.ShortId;
        GroupEventPosition = 0;
        if (world.Resources.Count > 0) Consumers = new TestConsumerHost(this, ReplicationOptions.LeaseDurationFor(links.LinkDownTimeout));
        _core.Start(world.Now, this);
    }

    /// <summary>Returns the current quorum state with up-to-date lease times.</summary>
    public Proto.Quorum GetCurrentQuorum()
    {
        lock (world.Gate)
        {
            var quorum = QuorumStates.Last?.Clone() ?? new Proto.Quorum { Reason = "not started" };
            if (_core?.Quorum.Lease is { } lease && quorum.Quorate) ProtoConverter.AddLeaseTimes(quorum, lease, world.Now);
            return quorum;
        }
    }

    /// <summary>Simulates a crash. The other nodes detect it through its closed tripwire connections.</summary>
    public void Crash()
    {
        Shutdown("stopped");
        foreach (var other in world.Nodes)
        {
            if (other.IsUp && !world.IsRouteBlocked(position, other.Position))
                other.ProtocolStack.OnHint(world.Now, Id, CrashHint.TripwireClosed, other);
        }
    }

    /// <summary>Leaves the cluster gracefully, then stops.</summary>
    public void Leave()
    {
        ProtocolStack.Leave(world.Now, this);
        world.RunUntil(() => !IsUp, TimeSpan.FromSeconds(20));
        if (IsUp) Shutdown("left");
    }

    public void OnDatagram(int from, LinkId link, byte[] datagram)
    {
        if (_core is not { } core) return;
        core.OnDatagram(world.Now, link, table[from], datagram, this);
        core.OnBatchEnd(world.Now, this);
        LockChanges.RaiseIfChanged(core);
    }

    public void OnTick()
    {
        foreach (var session in _lockSessions.Keys) _core?.ExtendLocks(world.Now, session, this);
        _core?.OnTick(world.Now, this);
        if (_core is { } core) LockChanges.RaiseIfChanged(core);
    }

    public void OpenGroupSession(TestNodeGroupSession session) => _groupSessions.Add(session.Number = ++_lastSessionNumber, session);

    public void CloseGroupSession(TestNodeGroupSession session)
    {
        if (!_groupSessions.Remove(session.Number) || _core is not { } core) return;
        core.EndSession(world.Now, session.Number, this);
        world.RunFor(TimeSpan.FromMilliseconds(5));   // Long enough for the change to reach all nodes of a healthy ring.
    }

    public bool Serves(TestLockSession locks) => _lockSessions.GetValueOrDefault(locks.Number) == locks;

    /// <summary>Gives a client its first session, or a new one with which it can reclaim its lease.</summary>
    public void OpenLockSession(TestLockSession locks)
    {
        if (Serves(locks)) _lockSessions.Remove(locks.Number);
        if (locks.Lease is not null && !_leasedSessions.Contains(locks)) _leasedSessions.Add(locks);
        if (_core is { } core) _lockSessions.Add(locks.Number = core.OpenLocks(world.Now, this), locks);
    }

    public void CloseLockSession(TestLockSession locks)
    {
        _leasedSessions.Remove(locks);
        if (!Serves(locks) || _core is not { } core) return;
        _lockSessions.Remove(locks.Number);
        if (locks.Lease is not null) core.EndLockReservation(world.Now, locks.Number, this);
        core.CloseLocks(world.Now, locks.Number, this);
        LockChanges.RaiseIfChanged(core);
        world.RunFor(TimeSpan.FromMilliseconds(20));   // Long enough for the change to reach all nodes of a healthy ring.
    }

    /// <summary>The position in this incarnation's event stream, which all groups share.</summary>
    public ulong GroupEventPosition { get; private set; }

    public void ExpectReceipt(ulong counter, PendingReceipt receipt) => _receipts.Add(counter, receipt);

    /// <summary>Schedules an input for this incarnation. The input is dropped if the node stops first.</summary>
    public void Schedule(TimeSpan delay, Action<MembershipNode> input)
    {
        var core = ProtocolStack;
        world.Schedule(delay, () =>
        {
            if (_core != core) return;
            input(core);
            LockChanges.RaiseIfChanged(core);
        });
    }

    /// <summary>Stops the node if it is still running, without notifying the other nodes.</summary>
    public void Dispose()
    {
        if (IsUp) Shutdown("stopped");
        _lifetime.Dispose();
    }

    private int Position => position;

    private void Shutdown(string why)
    {
        Consumers?.ExpireLeases();
        Consumers = null;
        _core?.Dispose();
        _core = null;
        _groupSessions.Clear();
        _lockSessions.Clear();
        foreach (var leased in _leasedSessions) leased.SendLockEvent(new LockEvent(default, 0, LockEventKind.Lost));
        foreach (var receipt in _receipts.Values) receipt.MarkFailed($"node {Id} has {why}");
        _receipts.Clear();
        _lifetime.Cancel();
    }

    /// <summary>
    /// Simulates a disk write that takes no time. The completion is delivered only to the incarnation that started the write.
    /// </summary>
    private void ScheduleDiskWriteCompletion(Action<MembershipNode> onWritten) => Schedule(TimeSpan.Zero, onWritten);

    INodeObserver INodeEffects.Observer => this;

    void INodeEffects.Transmit(LinkId link, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes)
    {
        foreach (int to in targets)
        {
            for (int at = 0; at < datagrams.Length; at += segmentBytes)
                world.Transmit(position, to, link, datagrams.Slice(at, Math.Min(segmentBytes, datagrams.Length - at)));
        }
    }

    void INodeObserver.InstallView(View view)
    {
        Views.Add(revision => ProtoConverter.ToProtoView(view, revision, world.Now));
        if (!view.IsTransitional) _lastRegularView = Views.Last;
    }

    void INodeObserver.QuorumChanged(QuorumState state)
    {
        var view = _lastRegularView is { } last && last.Id == state.View?.Id.ToString() ? last.Clone() : null;
        QuorumStates.Add(revision => ProtoConverter.ToProtoQuorum(state, view, revision, world.Now));
    }

    void INodeEffects.PersistQuorum(QuorumRecord record)
    {
        _persistedQuorumRecord = record;
        ScheduleDiskWriteCompletion(core => core.OnQuorumPersisted(world.Now, record, this));
    }

    void INodeEffects.PersistTables(PersistedTableState record)
    {
        _persistedTables = record;
        ScheduleDiskWriteCompletion(core => core.OnTablesPersisted(world.Now, record, this));
    }

    void INodeEffects.PersistCheckpoints(StoredCheckpoints stored)
    {
        _persistedCheckpoints = stored;
        ScheduleDiskWriteCompletion(core => core.OnCheckpointsPersisted(world.Now, this));
    }

    void INodeObserver.GroupChanged(GroupChange change)
    {
        GroupEventPosition++;
        foreach (var session in _groupSessions.Values) session.OnMembershipChanged(change);
    }

    void INodeObserver.GroupMessage(in GroupDelivery message, ReadOnlySpan<byte> payload)
    {
        GroupEventPosition++;
        var bytes = Google.Protobuf.ByteString.CopyFrom(payload);
        foreach (var session in _groupSessions.Values) session.OnMessage(message, bytes);
        bool isOwn = message.Order.Sender == Id && message.Order.SenderIncarnation == _incarnation;
        if (isOwn && _receipts.Remove(message.Order.Counter, out var receipt)) receipt.MarkDelivered(message.Order, world.Now);
    }

    void INodeObserver.OnLockEvent(in LockEvent lockEvent)
    {
        if (_lockSessions.TryGetValue(lockEvent.Session.Number, out var locks)) locks.SendLockEvent(lockEvent);
    }

    void INodeObserver.ResourcesChanged(FailoverState state) => ResourceChanges.Raise();

    IKeeperLink INodeObserver.Keeper => this;

    void IKeeperLink.Send(KeeperCommand command) => Consumers?.HandleCommand(command);

    // Only consumers run here, and they are known from the start.
    void IKeeperLink.KeeperKnown() { }

    void INodeObserver.LeaseRenewed(Instant until) => Consumers?.LeaseExpiry = until;

    void INodeObserver.GroupMessageDropped(ulong counter)
    {
        if (_receipts.Remove(counter, out var receipt)) receipt.MarkFailed("never delivered: the sender had left the group");
    }

    void INodeObserver.MessageFailed(ulong counter)
    {
        if (_receipts.Remove(counter, out var receipt)) receipt.MarkFailed("not sent: this node is leaving the cluster");
    }

    void INodeEffects.ReserveRingSequence(ulong upTo)
    {
        _reservedRingSequence = upTo;
        ScheduleDiskWriteCompletion(core => core.OnReserved(world.Now, upTo, this));
    }

    void INodeEffects.NeighboursChanged(NodeSet neighbours)
    {
        // No tripwires are needed, because a simulated crash notifies all nodes directly.
    }

    void INodeEffects.DiscardReceivedDatagrams()
    {
        // There is no socket buffer to discard.
    }

    // Deferred, because the core must not be disposed while it is running.
    void INodeEffects.LeaveCompleted() => world.Schedule(TimeSpan.Zero, () => Shutdown("left"));
}
