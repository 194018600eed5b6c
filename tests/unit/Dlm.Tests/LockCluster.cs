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
    public uint Rules { get; set; } = 1;

    /// <summary>The nodes that are quorate on their own when they lose contact with all others.</summary>
    public IReadOnlyCollection<NodeId> QuorateAlone { get; init; } = [];

    /// <summary>Members that are added to each new view and cannot learn of a protocol upgrade. See <see cref="QuorumState.HasUnawareMember"/>.</summary>
    public NodeId[] Unaware { get; set; } = [];

    /// <summary>The maximum number of steps in one era, from protocol version 1 on.</summary>
    public ulong StepsMax { get; init; } = 1000;

    /// <summary>Whether state reports are in flight, in the format of protocol version 0 or a later one.</summary>
    public bool HasReports => _bus.Exists(static one => one.Payload[0] is ReplicationOptions.LockKinds or ReplicationOptions.LockKinds + 5);

    /// <summary>Whether lock operations are in flight, in the format of protocol version 0 or a later one.</summary>
    public bool HasOperations => _bus.Exists(static one => one.Payload[0] is ReplicationOptions.LockKinds + 1 or ReplicationOptions.LockKinds + 6);

    public Member Start(ushort id, ulong boot) => new(this, id, boot);

    public void At(double second) => Now = new Instant((long)(second * 1e9));

    public void Install(ulong sequence, bool isQuorate, params Member[] members)
    {
        var ring = new RingId(members[0].Id, sequence, members[0].Boot);
        var view = new View(ViewId.Regular(ring), [.. members.Select(static member => new ViewMember(member.Id, member.Boot)), .. Unaware.Select(static node => new ViewMember(node, 1))], null, [], []);
        var verdict = new QuorumState(view, isQuorate, (ulong)members.Length, 2, 3, "", [], sequence, false, false, []) { LongestLeases = new LeaseTimes(TimeSpan.FromSeconds(10), LinkDown), ProtocolVersion = Rules, QuorateAlone = QuorateAlone };
        verdict = verdict with { Outdated = Unaware, HasUnawareMember = Unaware.Length > 0 };
        foreach (var member in members)
        {
            var before = member.Ring;
            (member.Ring, member.Group) = (ring, members);
            if (before != default) member.Input(() => member.Tables.OnView(Now, view with { Id = new ViewId(ring, before) }, verdict, Now, member));
            member.Input(() => member.Tables.OnView(Now, view, verdict, Now, member));
        }
    }

    /// <summary>Installs a transitional view on these members. Messages that they deliver afterwards may not have reached the other members.</summary>
    public void BreakUp(params Member[] members)
    {
        foreach (var member in members) member.Input(() => member.Tables.OnView(Now, new View(new ViewId(member.Ring, member.Ring), [], null, [], []), null!, Now, member));   // the quorum state is not read for a transitional view
    }

    /// <summary>Forms the first view of these members and advances time until all earlier leases have expired.</summary>
    public void Form(params Member[] members)
    {
        Install(4, true, members);
        Order();
        At(6);
        Tick(members);
        Confirm(members);
    }

    /// <summary>Confirms the ring on each member, which renews its lease.</summary>
    public void Confirm(params Member[] members)
    {
        foreach (var member in members) member.Input(() => member.Tables.OnRingConfirmed(member.Ring, Now + Lease, member));
    }

    public void Tick(params Member[] members)
    {
        foreach (var member in members) member.Input(() => member.Tables.OnTick(Now, member));
        Order();
    }

    public void Order()
    {
        while (_bus.Count > 0) OrderOne();
    }

    /// <summary>Delivers the next message, with safe ordering, to all members of its sender's view.</summary>
    public void OrderOne() => OrderOne(_bus[0].From.Group);

    /// <summary>Delivers the next message like <see cref="OrderOne()"/>, but only to the given members.</summary>
    public void OrderOne(params Member[] members)
    {
        var (from, payload) = _bus[0];
        _bus.RemoveAt(0);
        foreach (var member in members) member.Input(() => member.Tables.OnMessage(Now, new Delivery(from.Ring, new Seq(1), 0, from.Id, from.Boot, 1, DeliveryLevel.Safe, 0), payload, member));
    }

    /// <summary>Drops all messages that are in flight.</summary>
    public void Lose() => _bus.Clear();

    /// <summary>One simulated node: its lock and replication cores and their effects, without a real ring.</summary>
    internal sealed class Member : IReplicationEffects, ILockEffects
    {
        private readonly LockCluster _cluster;

        public Member(LockCluster cluster, ushort id, ulong boot)
        {
            (_cluster, Id, Boot) = (cluster, new NodeId(id), boot);
            Locks = new LockNode(Id, boot, new NobodyDown());
            Tables = new ReplicationNode(new ReplicationOptions { Self = Id, FirstKind = ReplicationOptions.LockKinds, ServesRemoteClients = true, SnapshotChunkBytes = 100, OperationsMax = 1000, StepsMax = cluster.StepsMax }, boot, [Locks], null);
            Tables.Start(cluster.Now);
        }

        public NodeId Id { get; }

        public ulong Boot { get; }

        public LockNode Locks { get; }

        public ReplicationNode Tables { get; }

        public RingId Ring { get; set; }

        public Member[] Group { get; set; } = [];

        public List<LockEvent> Heard { get; } = [];

        public List<FreedLocks> Freed { get; } = [];

        /// <summary>The eras that have begun on this node, which a real ring would reserve.</summary>
        public List<ulong> Eras { get; } = [];

        public uint Open() => Locks.Open(_cluster.Now, _cluster.Now + Lease, Lease);

        public LockSubmitResult Ask(uint session, string name = "orders", ulong request = 1, LockMode mode = LockMode.Exclusive)
        {
            var answer = LockSubmitResult.Accepted;
            Input(() => answer = Locks.Acquire(session, [new LockOperation.Acquire(session, request, name, mode, Waits: true)], this));
            return answer;
        }

        public void Input(Action input)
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

        ulong ILockEffects.SubmitLockOperation(ReadOnlySpan<byte> operation, LatencyHint whoWaits) => Tables.Submit(0, operation, this);

        void ILockEffects.OnLockEvent(in LockEvent lockEvent) => Heard.Add(lockEvent);

        void ILockEffects.LocksFreed(FreedLocks freed) => Freed.Add(freed);
    }
}
