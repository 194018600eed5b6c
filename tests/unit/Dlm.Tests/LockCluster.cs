using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Dlm.Tests;

/// <summary>
/// Runs the lock and replication cores of several nodes over a fake message bus, on which the test controls which node receives each
/// message. Timeouts are those of <c>timing: wan</c>.
/// </summary>
internal sealed class LockCluster
{
    private static readonly TimeSpan LinkDown = TimeSpan.FromSeconds(3);
    private readonly List<(Member From, byte[] Payload)> _messagesInFlight = [];

    public static TimeSpan LeaseDuration => ReplicationOptions.LeaseDurationFor(LinkDown);

    public Instant Now { get; private set; }

    /// <summary>The nodes that are quorate on their own when they lose contact with all others.</summary>
    public IReadOnlyCollection<NodeId> NodesQuorateAlone { get; init; } = [];

    /// <summary>The maximum number of steps in one era.</summary>
    public ulong MaxStepsPerEra { get; init; } = 1000;

    /// <summary>Whether state reports are in flight.</summary>
    public bool HasStateReportsInFlight =>
        _messagesInFlight.Exists(static one => one.Payload[0] is QuorumServiceRanges.Locks + 5);

    /// <summary>Whether lock operations are in flight.</summary>
    public bool HasOperationsInFlight =>
        _messagesInFlight.Exists(static one => one.Payload[0] is QuorumServiceRanges.Locks + 6);

    public Member Start(ushort id, ulong incarnation) => new(this, id, incarnation);

    public void SetTime(double second) => Now = new Instant((long)(second * 1e9));

    public void InstallView(ulong sequence, bool isQuorate, params Member[] members)
    {
        var ring = new RingId(members[0].Id, sequence, members[0].Incarnation);
        var view = new View(
            ViewId.Regular(ring), [.. members.Select(static member => new ViewMember(member.Id, member.Incarnation))], null, [], []);
        var quorum = new QuorumState(view, isQuorate, (ulong)members.Length, 2, 3, "", [], sequence, false, false, default)
        {
            LongestLeases = new LeaseDurations(TimeSpan.FromSeconds(10), LinkDown),
            NodesQuorateAlone = NodesQuorateAlone,
        };
        foreach (var member in members)
        {
            var before = member.Ring;
            (member.Ring, member.ViewMembers) = (ring, members);
            if (before != default)
                member.RunInput(() => member.ReplicationCore.OnView(Now, view with { Id = new ViewId(ring, before) }, quorum, Now, member));
            member.RunInput(() => member.ReplicationCore.OnView(Now, view, quorum, Now, member));
        }
    }

    /// <summary>
    /// Installs a transitional view on these members. Messages that they deliver afterwards may not have reached the other members.
    /// </summary>
    public void InstallTransitionalView(params Member[] members)
    {
        // The quorum state is not read for a transitional view.
        foreach (var member in members)
            member.RunInput(() =>
                member.ReplicationCore.OnView(Now, new View(new ViewId(member.Ring, member.Ring), [], null, [], []), null!, Now, member));
    }

    /// <summary>Forms the first view of these members and advances time until all earlier leases have expired.</summary>
    public void FormFirstView(params Member[] members)
    {
        InstallView(4, true, members);
        DeliverAll();
        SetTime(6);
        Tick(members);
        ConfirmRing(members);
    }

    /// <summary>Confirms the ring on each member, which renews its lease.</summary>
    public void ConfirmRing(params Member[] members)
    {
        foreach (var member in members)
            member.RunInput(() => member.ReplicationCore.OnRingConfirmed(member.Ring, Now + LeaseDuration, member));
    }

    public void Tick(params Member[] members)
    {
        foreach (var member in members) member.RunInput(() => member.ReplicationCore.OnTick(Now, member));
        DeliverAll();
    }

    public void DeliverAll()
    {
        while (_messagesInFlight.Count > 0) DeliverNext();
    }

    /// <summary>Delivers the next message, with safe ordering, to all members of its sender's view.</summary>
    public void DeliverNext() => DeliverNext(_messagesInFlight[0].From.ViewMembers);

    /// <summary>Delivers the next message like <see cref="DeliverNext()"/>, but only to the given members.</summary>
    public void DeliverNext(params Member[] members)
    {
        var (from, payload) = _messagesInFlight[0];
        _messagesInFlight.RemoveAt(0);
        foreach (var member in members)
            member.RunInput(() =>
                member.ReplicationCore.OnMessage(
                    Now, new Delivery(from.Ring, new Seq(1), 0, from.Id, from.Incarnation, 1, DeliveryLevel.Safe, 0), payload, member));
    }

    /// <summary>Drops all messages that are in flight.</summary>
    public void DropMessages() => _messagesInFlight.Clear();

    /// <summary>One simulated node: its lock and replication cores and their effects, without a real ring.</summary>
    internal sealed class Member : IReplicationEffects, ILockEffects
    {
        private readonly LockCluster _cluster;

        public Member(LockCluster cluster, ushort id, ulong incarnation)
        {
            (_cluster, Id, Incarnation) = (cluster, new NodeId(id), incarnation);
            Locks = new LockNode(Id, incarnation, Resources);
            ReplicationCore = new ReplicationNode(
                new ReplicationOptions
                {
                    Self = Id,
                    FirstMessageKind = QuorumServiceRanges.Locks,
                    ServesRemoteClients = true,
                    SnapshotChunkBytes = 100,
                    PendingOperationsMax = 1000,
                    StepsPerEraMax = cluster.MaxStepsPerEra,
                },
                incarnation, [Locks], null);
            ReplicationCore.Start(cluster.Now);
        }

        public NodeId Id { get; }

        public ulong Incarnation { get; }

        public StubResourceTable Resources { get; } = new();

        public LockNode Locks { get; }

        public ReplicationNode ReplicationCore { get; }

        public RingId Ring { get; set; }

        public Member[] ViewMembers { get; set; } = [];

        public List<LockEvent> Events { get; } = [];

        public List<LocksFreedByDaemonFailure> FreedLockEvents { get; } = [];

        /// <summary>The eras that have begun on this node, which a real ring would reserve.</summary>
        public List<ulong> StartedEras { get; } = [];

        public uint OpenSession() => Locks.OpenSession(_cluster.Now, _cluster.Now + LeaseDuration, LeaseDuration);

        public LockSubmitResult Acquire(uint session, string name = "orders", ulong request = 1, LockMode mode = LockMode.Exclusive)
        {
            var result = LockSubmitResult.Accepted;
            RunInput(() => result = Locks.Acquire(session, [new LockOperation.Acquire(session, request, name, mode, Waits: true)], this));
            return result;
        }

        public void RunInput(Action input)
        {
            Locks.IsLeaseExpired = _cluster.Now >= ReplicationCore.LeaseExpiresAt;
            if (Locks.IsLeaseExpired && Locks.HoldsAnyLock) Locks.OnLeaseExpired(this);
            input();
            if (Locks.HasPendingWork)
                Locks.ProcessPendingWork(
                    ReplicationCore.LastCompletedOperation, _cluster.Now + ReplicationCore.LeaseExpiryWait,
                    hasLease: _cluster.Now < ReplicationCore.LeaseExpiresAt, this);
            ReplicationCore.PersistAndAcknowledge(this);
        }

        void IReplicationEffects.SubmitSafe(ReadOnlySpan<byte> payload, LatencyHint latencyHint) =>
            _cluster._messagesInFlight.Add((this, payload.ToArray()));

        void IReplicationEffects.Persist(PersistedTableState record) => throw new InvalidOperationException("locks are never persisted");

        void IReplicationEffects.OperationDone(ulong number, LogPosition position)
        {
            // Lock sessions receive lock events instead.
        }

        void IReplicationEffects.LeaseRenewed(Instant until)
        {
            // Only locks depend on the lease in these tests.
        }

        void IReplicationEffects.EraBegan(ulong era) => StartedEras.Add(era);

        void IReplicationEffects.StateDiverged(NodeId node, LogPosition position) =>
            Assert.Fail($"the table of node {node} differs at {position}");

        ulong ILockEffects.SubmitLockOperation(ReadOnlySpan<byte> operation, LatencyHint latencyHint) =>
            ReplicationCore.Submit(0, operation, this);

        void ILockEffects.OnLockEvent(in LockEvent lockEvent) => Events.Add(lockEvent);

        void ILockEffects.LocksFreed(LocksFreedByDaemonFailure freed) => FreedLockEvents.Add(freed);
    }
}
