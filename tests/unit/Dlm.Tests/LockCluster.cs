using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Dlm.Tests;

/// <summary>Runs the lock and replication cores of several nodes over a fake message bus, on which the test controls which node receives each message. Timeouts are those of <c>timing: wan</c>.</summary>
internal sealed class LockCluster
{
    private static readonly TimeSpan LinkDown = TimeSpan.FromSeconds(3);
    private readonly List<(Member From, byte[] Payload)> _bus = [];

    public static TimeSpan Lease => ReplicationOptions.LeaseDurationFor(LinkDown);

    public Instant Now { get; private set; }

    /// <summary>The protocol version of each newly installed view.</summary>
    public uint ProtocolVersion { get; set; } = 1;

    /// <summary>The nodes that are quorate on their own when they lose contact with all others.</summary>
    public IReadOnlyCollection<NodeId> QuorateAlone { get; init; } = [];

    /// <summary>Members that are added to each new view and cannot learn of a protocol upgrade. See <see cref="QuorumState.HasUnawareMember"/>.</summary>
    public NodeId[] UnawareMembers { get; set; } = [];

    /// <summary>The maximum number of steps in one era, from protocol version 1 on.</summary>
    public ulong StepsMax { get; init; } = 1000;

    /// <summary>Whether state reports are in flight, in the format of protocol version 0 or a later one.</summary>
    public bool HasReports => _bus.Exists(static one => one.Payload[0] is ReplicationOptions.LockKinds or ReplicationOptions.LockKinds + 5);

    /// <summary>Whether lock operations are in flight, in the format of protocol version 0 or a later one.</summary>
    public bool HasOperations => _bus.Exists(static one => one.Payload[0] is ReplicationOptions.LockKinds + 1 or ReplicationOptions.LockKinds + 6);

    public Member Start(ushort id, ulong incarnation) => new(this, id, incarnation);

    public void SetTime(double second) => Now = new Instant((long)(second * 1e9));

    public void InstallView(ulong sequence, bool isQuorate, params Member[] members)
    {
        var ring = new RingId(members[0].Id, sequence, members[0].Incarnation);
        var view = new View(ViewId.Regular(ring), [.. members.Select(static member => new ViewMember(member.Id, member.Incarnation)), .. UnawareMembers.Select(static node => new ViewMember(node, 1))], null, [], []);
        var quorum = new QuorumState(view, isQuorate, (ulong)members.Length, 2, 3, "", [], sequence, false, false, []) { LongestLeases = new LeaseTimes(TimeSpan.FromSeconds(10), LinkDown), ProtocolVersion = ProtocolVersion, QuorateAlone = QuorateAlone };
        quorum = quorum with { Outdated = UnawareMembers, HasUnawareMember = UnawareMembers.Length > 0 };
        foreach (var member in members)
        {
            var before = member.Ring;
            (member.Ring, member.ViewMembers) = (ring, members);
            if (before != default) member.RunInput(() => member.Tables.OnView(Now, view with { Id = new ViewId(ring, before) }, quorum, Now, member));
            member.RunInput(() => member.Tables.OnView(Now, view, quorum, Now, member));
        }
    }

    /// <summary>Installs a transitional view on these members. Messages that they deliver afterwards may not have reached the other members.</summary>
    public void InstallTransitionalView(params Member[] members)
    {
        foreach (var member in members) member.RunInput(() => member.Tables.OnView(Now, new View(new ViewId(member.Ring, member.Ring), [], null, [], []), null!, Now, member));   // the quorum state is not read for a transitional view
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
        foreach (var member in members) member.RunInput(() => member.Tables.OnRingConfirmed(member.Ring, Now + Lease, member));
    }

    public void Tick(params Member[] members)
    {
        foreach (var member in members) member.RunInput(() => member.Tables.OnTick(Now, member));
        DeliverAll();
    }

    public void DeliverAll()
    {
        while (_bus.Count > 0) DeliverNext();
    }

    /// <summary>Delivers the next message, with safe ordering, to all members of its sender's view.</summary>
    public void DeliverNext() => DeliverNext(_bus[0].From.ViewMembers);

    /// <summary>Delivers the next message like <see cref="DeliverNext()"/>, but only to the given members.</summary>
    public void DeliverNext(params Member[] members)
    {
        var (from, payload) = _bus[0];
        _bus.RemoveAt(0);
        foreach (var member in members) member.RunInput(() => member.Tables.OnMessage(Now, new Delivery(from.Ring, new Seq(1), 0, from.Id, from.Incarnation, 1, DeliveryLevel.Safe, 0), payload, member));
    }

    /// <summary>Drops all messages that are in flight.</summary>
    public void DropMessages() => _bus.Clear();

    /// <summary>One simulated node: its lock and replication cores and their effects, without a real ring.</summary>
    internal sealed class Member : IReplicationEffects, ILockEffects
    {
        private readonly LockCluster _cluster;

        public Member(LockCluster cluster, ushort id, ulong incarnation)
        {
            (_cluster, Id, Incarnation) = (cluster, new NodeId(id), incarnation);
            Locks = new LockNode(Id, incarnation, new StubResourceTable());
            Tables = new ReplicationNode(new ReplicationOptions { Self = Id, FirstKind = ReplicationOptions.LockKinds, ServesRemoteClients = true, SnapshotChunkBytes = 100, OperationsMax = 1000, StepsMax = cluster.StepsMax }, incarnation, [Locks], null);
            Tables.Start(cluster.Now);
        }

        public NodeId Id { get; }

        public ulong Incarnation { get; }

        public LockNode Locks { get; }

        public ReplicationNode Tables { get; }

        public RingId Ring { get; set; }

        public Member[] ViewMembers { get; set; } = [];

        public List<LockEvent> Events { get; } = [];

        public List<FreedLocks> Freed { get; } = [];

        /// <summary>The eras that have begun on this node, which a real ring would reserve.</summary>
        public List<ulong> Eras { get; } = [];

        public uint OpenSession() => Locks.Open(_cluster.Now, _cluster.Now + Lease, Lease);

        public LockSubmitResult Acquire(uint session, string name = "orders", ulong request = 1, LockMode mode = LockMode.Exclusive)
        {
            var result = LockSubmitResult.Accepted;
            RunInput(() => result = Locks.Acquire(session, [new LockOperation.Acquire(session, request, name, mode, Waits: true)], this));
            return result;
        }

        public void RunInput(Action input)
        {
            Locks.IsLeaseExpired = _cluster.Now >= Tables.LeaseExpiresAt;
            if (Locks.IsLeaseExpired && Locks.HoldsAnyLock) Locks.OnLeaseExpired(this);
            input();
            if (Locks.HasPendingWork) Locks.ProcessPendingWork(Tables.LastDone, _cluster.Now + Tables.LeaseExpiryWait, hasLease: _cluster.Now < Tables.LeaseExpiresAt, this);
            Tables.EndInput(this);
        }

        void IReplicationEffects.SubmitSafe(ReadOnlySpan<byte> payload, LatencyHint latencyHint) => _cluster._bus.Add((this, payload.ToArray()));

        void IReplicationEffects.Persist(TableRecord record) => throw new InvalidOperationException("locks are never persisted");

        void IReplicationEffects.OperationDone(ulong number, LogPosition position)
        {
            // Lock sessions receive lock events instead.
        }

        void IReplicationEffects.LeaseRenewed(Instant until)
        {
            // Only locks depend on the lease in these tests.
        }

        void IReplicationEffects.EraBegan(ulong era) => Eras.Add(era);

        void IReplicationEffects.StateDiverged(NodeId node, LogPosition position) => Assert.Fail($"the table of node {node} differs at {position}");

        ulong ILockEffects.SubmitLockOperation(ReadOnlySpan<byte> operation, LatencyHint latencyHint) => Tables.Submit(0, operation, this);

        void ILockEffects.OnLockEvent(in LockEvent lockEvent) => Events.Add(lockEvent);

        void ILockEffects.LocksFreed(FreedLocks freed) => Freed.Add(freed);
    }
}
