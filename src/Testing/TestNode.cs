using Membership.Cpg;
using Membership.Dlm;
using Membership.Links;
using Membership.Node;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;
using Proto = Membership.V1;

namespace Membership.Testing;

/// <summary>One test node: the real protocol stack, its simulated disk and its client sessions. Accessed under the world's lock.</summary>
internal sealed class TestNode(VirtualWorld world, NodeTable table, int position, int seed) : INodeEffects, INodeObserver, ITimedNode, IDisposable
{
    /// <summary>The number of ring sequence numbers reserved in advance, as in the daemon.</summary>
    private const ulong ReservationBlock = 1024;

    private readonly SortedDictionary<uint, TestSession> _sessions = [];
    private readonly SortedDictionary<uint, TestLocks> _locks = [];
    private readonly Dictionary<ulong, PendingReceipt> _receipts = [];
    private MembershipNode? _core;
    private QuorumRecord? _disk;
    private TableRecord? _tables;
    private Proto.View? _lastRegular;
    private ulong _reserved;
    private ulong _boot;
    private uint _lastSession;
    private CancellationTokenSource _life = new();

    public NodeId Id => table[position];

    public VirtualWorld World => world;

    public bool IsUp => _core is not null;

    /// <summary>Canceled when this incarnation of the node stops.</summary>
    public CancellationToken Life => _life.Token;

    public string BootText => _boot.ToString("x16", System.Globalization.CultureInfo.InvariantCulture);

    public Feed<Proto.View> Views { get; private set; } = new();

    public Feed<Proto.Quorum> Verdicts { get; private set; } = new();

    public Instant NextDeadline => _core?.NextDeadline ?? Instant.Never;

    public MembershipNode Core => _core ?? throw new InvalidOperationException($"node {Id} is not running");

    public IReadOnlyList<int> Members => _core?.View is { } view ? [.. view.Members.Select(member => (int)member.Node.Value)] : [];

    /// <summary>Returns whether this node is in a view with exactly the given nodes, with quorum decided and the group lists exchanged.</summary>
    public bool IsSettledWith(IReadOnlyCollection<int> nodes) =>
        Members.SequenceEqual(nodes) && !Core.Quorum.IsSynchronizing && Core.Quorum.View?.Id == Core.View?.Id && !Core.Groups.IsSynchronising;

    public void Start()
    {
        if (IsUp) throw new InvalidOperationException($"node {Id} is already running");
        _life = new CancellationTokenSource();
        _boot++;
        (Views, Verdicts, _lastRegular) = (new Feed<Proto.View>(), new Feed<Proto.Quorum>(), null);
        var links = new LinkOptions
        {
            ClusterName = "test",
            Nodes = table,
            Self = Id,
            LinkDown = TimeSpan.FromMilliseconds(600),   // The value of the lan profile.
            Keys = [new ClusterKey(1, true, [.. Enumerable.Range(0, 32).Select(i => (byte)i)])],
        };
        var totem = new TotemOptions { Nodes = table, Self = Id, LinkDown = links.LinkDown };
        var quorum = new QuorumOptions { Self = Id, Voters = [.. table.Nodes(table.All).Select(node => new Voter(node, 1))] };
        var from = _reserved;
        _reserved += 2 * ReservationBlock;
        var boot = new BootId((ulong)seed, ((ulong)Id.Value << 32) | _boot);
        _core = new MembershipNode(
            new NodeStart(links, totem, quorum, _disk, new CpgOptions { Self = Id }, boot, from, _reserved, seed + position + (int)_boot) { Tables = _tables }, new AesGcmSuite());
        _boot = boot.Short;
        GroupPosition = 0;
        _core.Start(world.Now, this);
    }

    /// <summary>Returns the current quorum state with up-to-date lease times.</summary>
    public Proto.Quorum CurrentQuorum()
    {
        lock (world.Gate)
        {
            var quorum = Verdicts.Last?.Clone() ?? new Proto.Quorum { Reason = "not started" };
            if (_core?.Quorum.Lease is { } lease && quorum.Quorate) Convert.AddTimes(quorum, lease, world.Now);
            return quorum;
        }
    }

    /// <summary>Simulates a crash. The other nodes detect it through its closed tripwire connections.</summary>
    public void Crash()
    {
        End("stopped");
        foreach (var other in world.Nodes)
        {
            if (other.IsUp && !world.IsCut(position, other.Position)) other.Core.OnHint(world.Now, Id, LinkHint.TripwireClosed, other);
        }
    }

    /// <summary>Leaves the cluster gracefully, then stops.</summary>
    public void Leave()
    {
        Core.Leave(world.Now, this);
        world.RunUntil(() => !IsUp, TimeSpan.FromSeconds(20));
        if (IsUp) End("left");
    }

    public void OnDatagram(int from, LinkId link, byte[] datagram)
    {
        if (_core is not { } core) return;
        core.OnDatagram(world.Now, link, table[from], datagram, this);
        core.OnBatchEnd(world.Now, this);
    }

    public void OnTick()
    {
        foreach (var session in _locks.Keys) _core?.ExtendLocks(world.Now, session, this);
        _core?.OnTick(world.Now, this);
    }

    public void Open(TestSession session) => _sessions.Add(session.Number = ++_lastSession, session);

    public void Close(TestSession session)
    {
        if (!_sessions.Remove(session.Number) || _core is not { } core) return;
        core.EndSession(world.Now, session.Number, this);
        world.Run(TimeSpan.FromMilliseconds(5));   // Long enough for the change to reach all nodes of a healthy ring.
    }

    public void Open(TestLocks locks)
    {
        if (_core is { } core) _locks.Add(locks.Number = core.OpenLocks(world.Now, this), locks);
    }

    public void Close(TestLocks locks)
    {
        if (!_locks.Remove(locks.Number) || _core is not { } core) return;
        core.CloseLocks(world.Now, locks.Number, this);
        world.Run(TimeSpan.FromMilliseconds(20));   // Long enough for the change to reach all nodes of a healthy ring.
    }

    /// <summary>The position in this incarnation's event stream, which all groups share.</summary>
    public ulong GroupPosition { get; private set; }

    public void Expect(ulong counter, PendingReceipt receipt) => _receipts.Add(counter, receipt);

    /// <summary>Stops the node if it is still running, without notifying the other nodes.</summary>
    public void Dispose()
    {
        if (IsUp) End("stopped");
        _life.Dispose();
    }

    private int Position => position;

    private void End(string why)
    {
        _core?.Dispose();
        _core = null;
        _sessions.Clear();
        _locks.Clear();
        foreach (var receipt in _receipts.Values) receipt.Fail($"node {Id} has {why}");
        _receipts.Clear();
        _life.Cancel();
    }

    /// <summary>Simulates a disk write that takes no time. The completion is delivered only to the incarnation that started the write.</summary>
    private void WhenWritten(Action<MembershipNode> tell)
    {
        var core = Core;
        world.After(TimeSpan.Zero, () =>
        {
            if (_core == core) tell(core);
        });
    }

    INodeObserver INodeEffects.Observer => this;

    void INodeEffects.Transmit(LinkId link, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes)
    {
        foreach (int to in targets)
        {
            for (int at = 0; at < datagrams.Length; at += segmentBytes)
                world.Carry(position, to, link, datagrams.Slice(at, Math.Min(segmentBytes, datagrams.Length - at)));
        }
    }

    void INodeObserver.InstallView(View view)
    {
        Views.Add(revision => Convert.View(view, revision, world.Now));
        if (!view.Transitional) _lastRegular = Views.Last;
    }

    void INodeObserver.QuorumChanged(QuorumState state)
    {
        var view = _lastRegular is { } last && last.Id == state.View?.Id.ToString() ? last.Clone() : null;
        Verdicts.Add(revision => Convert.Quorum(state, view, revision, world.Now));
    }

    void INodeEffects.PersistQuorum(QuorumRecord record)
    {
        _disk = record;
        WhenWritten(core => core.OnQuorumPersisted(world.Now, record, this));
    }

    void INodeEffects.PersistTables(TableRecord record)
    {
        _tables = record;
        WhenWritten(core => core.OnTablesPersisted(world.Now, record, this));
    }

    void INodeObserver.GroupChanged(GroupChange change)
    {
        GroupPosition++;
        foreach (var session in _sessions.Values) session.OnChanged(change);
    }

    void INodeObserver.GroupMessage(in GroupDelivery message, ReadOnlySpan<byte> payload)
    {
        GroupPosition++;
        var bytes = Google.Protobuf.ByteString.CopyFrom(payload);
        foreach (var session in _sessions.Values) session.OnMessage(message, bytes);
        bool isOwn = message.Order.Sender == Id && message.Order.SenderBoot == _boot;
        if (isOwn && _receipts.Remove(message.Order.Counter, out var receipt)) receipt.Deliver(message.Order, world.Now);
    }

    void INodeObserver.LockNews(in LockNews news)
    {
        if (_locks.TryGetValue(news.Session.Number, out var locks)) locks.Tell(news);
    }

    void INodeObserver.GroupDropped(ulong counter)
    {
        if (_receipts.Remove(counter, out var receipt)) receipt.Fail("never delivered: the sender had left the group");
    }

    void INodeObserver.Failed(ulong counter)
    {
        if (_receipts.Remove(counter, out var receipt)) receipt.Fail("not sent: this node is leaving the cluster");
    }

    void INodeEffects.Reserve(ulong upTo)
    {
        _reserved = upTo;
        WhenWritten(core => core.OnReserved(world.Now, upTo, this));
    }

    void INodeEffects.Neighbours(NodeSet neighbours)
    {
        // No tripwires are needed, because a simulated crash notifies all nodes directly.
    }

    void INodeEffects.DiscardReceived()
    {
        // There is no socket buffer to discard.
    }

    // Deferred, because the core must not be disposed while it is running.
    void INodeEffects.Left() => world.After(TimeSpan.Zero, () => End("left"));
}
