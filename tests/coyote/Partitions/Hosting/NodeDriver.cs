using Membership.Checkpoints;
using Membership.Cpg;
using Membership.Dlm;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Node;
using Membership.Partitions.Actors;
using Membership.Partitions.Monitors;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;
using Membership.Virtual;

namespace Membership.Partitions.Hosting;

/// <summary>One run of a daemon: feeds the real <see cref="MembershipNode"/> and performs its effects, as the ring thread does.</summary>
internal sealed class NodeDriver : INodeEffects, INodeObserver, IKeeperLink, IDisposable
{
    private const int InputsPerStepMax = 200;
    private static readonly TimeSpan ClientInterval = TimeSpan.FromMilliseconds(200);

    private readonly NodeActor _host;
    private readonly GroupClient _group;
    private readonly LockClient _lock;
    private readonly WitnessSession? _witness;
    private readonly Queue<Action<NodeDriver>> _inputs = new();
    private readonly Queue<(Instant At, Action Complete)> _writes = new();   // a crash loses these
    private Instant _clientsDueAt;
    private Instant _resourceLeaseEnd;
    private bool _isKeeperKnown;
    private bool _hasCarrier = true;
    private SplitBrainMonitor.Lease? _quorumLease;

    public NodeDriver(NodeActor host, uint incarnation, int seed)
    {
        (_host, Incarnation) = (host, incarnation);
        var self = Topology.IdOf(host.Host);
        var id = new IncarnationId(0, ((ulong)incarnation << 32) | self.Value);
        Node = new MembershipNode(NodeSettings.CreateStartOptions(host.Topology, self, id, host.Disk, seed), new KeyedHashCipherSuite());
        _group = new GroupClient(host, this);
        _lock = new LockClient(host, this);
        if (host.Topology.HasWitness) _witness = new WitnessSession(host, this, NodeSettings.CreateWitnessHello(self, id));
    }

    public MembershipNode Node { get; }

    public uint Incarnation { get; }

    public Instant Deadline => VirtualTime.Earlier(
        VirtualTime.Earlier(Node.NextDeadline, NextWriteAt), VirtualTime.Earlier(_clientsDueAt, _host.Replica?.Deadline ?? Instant.Never));

    public NodeStatus Status =>
        new(Node.RingState, Node.View?.Id, HasLease, _group.HeardCount, _lock.LastGrantAt, _host.Keeper.RunningCount)
        {
            IsReplicaWaiting = _host.Replica is { IsWriting: false },
        };

    public INodeObserver Observer => this;

    private Instant Now => _host.Now;

    private bool HasLease => Node.Quorum.IsQuorate && _quorumLease?.From <= Now && Now < _quorumLease.Until;

    private Instant NextWriteAt => _writes.TryPeek(out var write) ? write.At : Instant.Never;

    public void Start()
    {
        Node.Start(Now, this);
        if (_host.Topology.HasFenceDevices) Node.OnPowerPlan(Now, NodeSettings.CreateFencingPlan(_host.Topology, _host.Host), this);
        _host.Keeper.Connect();
        _group.Join();
    }

    public void Step(IReadOnlyList<Event> received)
    {
        foreach (var packet in received.OfType<Traffic>().SelectMany(traffic => traffic.Packets))
        {
            if (packet is Datagram datagram) Node.OnDatagram(Now, new LinkId(0), Topology.IdOf(packet.From), datagram.Bytes, this);
            else _witness?.Receive((AnswerFromWitness)packet);
        }

        Node.OnBatchEnd(Now, this);
        foreach (var result in received.OfType<FenceResult>().Where(result => result.Request.Incarnation == Incarnation))
            Node.OnPower(Now, result.Request.Order.Number, result.Status, "reported by the device", this);
        foreach (var command in received.OfType<OperatorCommand>()) Node.Operate(Now, command.Operation, this);
        if (_hasCarrier != _host.HasCarrier)
        {
            _hasCarrier = _host.HasCarrier;
            Node.OnKeeperEvent(Now, new KeeperEvent.Readiness(_hasCarrier ? [] : [new("address", NotReadyCause.NoCarrier)]), this);
        }

        if (Node.NextDeadline <= Now) Node.OnTick(Now, this);
        while (NextWriteAt <= Now) _writes.Dequeue().Complete();
        if (received.Any(e => e is Burst)) _group.SendBurst();
        if (_clientsDueAt <= Now)
        {
            _clientsDueAt = Now + ClientInterval;
            _group.Step();
            _lock.Step();
        }

        _host.Replica?.Step(this, isFault: received.Any(e => e is Burst));
        _witness?.Step();
        for (var count = 0; _inputs.TryDequeue(out var input); count++)
        {
            if (count == InputsPerStepMax) throw new InvalidOperationException($"{_host.Name} loops without letting time pass");
            input(this);
        }

        QuorumChanged(Node.Quorum);   // the renewal of a lease raises no event
    }

    /// <summary>Queues an input for the end of the step, because the node must not be called from one of its own effects.</summary>
    public void Post(Action<NodeDriver> input) => _inputs.Enqueue(input);

    public void Dispose() => Node.Dispose();

    public void Transmit(LinkId link, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes)
    {
        foreach (var bytes in datagrams.ToArray().Chunk(segmentBytes))
        {
            foreach (var target in targets) _host.Transmit(new Datagram(_host.Host, target, bytes));
        }
    }

    public void PersistQuorum(QuorumRecord record) => Write(() =>
    {
        _host.Disk.Quorum = record.Encode();
        _witness?.VotingNumber = record.NewestVotingNumber;
        Node.OnQuorumPersisted(Now, record, this);
    });

    public void PersistTables(PersistedTableState record) => Write(() =>
    {
        _host.Disk.Tables = record.Encode();
        Node.OnTablesPersisted(Now, record, this);
    });

    public void PersistCheckpoints(StoredCheckpoints stored) => Write(() =>
    {
        _host.Disk.Checkpoints = stored.Encode();
        Node.OnCheckpointsPersisted(Now, this);
    });

    public void ReserveRingSequence(ulong upTo) => Write(() => Node.OnReserved(Now, _host.Disk.RingSequence = upTo, this));

    // There are no tripwires, so only silence reveals a crash.
    public void NeighboursChanged(NodeSet neighbours) { }

    // The whole socket buffer is one batch, whose rest the node drops by itself.
    public void DiscardReceivedDatagrams() => _host.Log("notices that it was stalled");

    public void LeaveCompleted() => throw new InvalidOperationException("the node left the ring without being asked to");

    public void InstallView(View view)
    {
        if (view.IsTransitional) return;
        _host.Log($"installs view {view.Id} of {string.Join('+', view.Members.Select(member => $"n{member.Node}"))}");
        _group.OnView(view.Id);
        Post(_ => _group.SendBurst());   // these messages race with the exchange of the member lists
    }

    public void QuorumChanged(QuorumState state)
    {
        if (state.Lease is not { } lease) return;
        var current = new SplitBrainMonitor.Lease(Topology.IdOf(_host.Host), lease.View, lease.ExclusiveFrom, lease.QuorateUntil);
        if (current != _quorumLease) _host.Notify<SplitBrainMonitor>(new SplitBrainMonitor.Renewed(_quorumLease = current));
    }

    public void GroupChanged(GroupChange change)
    {
        if (change.Group == ReplicaClient.Name) _host.Replica?.OnChange(change);
        else _group.OnChange(change);
    }

    public void GroupMessage(in GroupDelivery message, ReadOnlySpan<byte> payload)
    {
        if (message.Group == ReplicaClient.Name) _host.Replica?.OnMessage(message.Sender, payload);
        else _group.OnMessage(message.Sender, payload);
    }

    public void GroupMessageDropped(ulong counter) => _host.Replica?.OnSendFailed();

    public void OnLockEvent(in LockEvent lockEvent) => _lock.OnEvent(lockEvent);

    public void EraBegan(ulong era) => _witness?.Era = Math.Max(_witness.Era, era);

    public void RequestWitnessPromise(Instant stamp) => _witness?.RequestPromise(stamp);

    IKeeperLink INodeObserver.Keeper => this;

    public void Send(KeeperCommand command)
    {
        switch (command)
        {
            case KeeperCommand.AddScanTarget target: _host.Keeper.AddScanTarget(target.Name); break;
            case KeeperCommand.Scan scan: _host.Keeper.Scan(scan.Number); break;
            case KeeperCommand.FenceOrder order: RunFenceOrder(order); break;
            case KeeperCommand.OrderCopy: throw new NotSupportedException("the model has no resources with roles");
            default: _host.Keeper.Execute(command); break;
        }
    }

    public void KeeperKnown()
    {
        _isKeeperKnown = true;
        LeaseRenewed(_resourceLeaseEnd);
    }

    public void LeaseRenewed(Instant until)
    {
        _resourceLeaseEnd = until;
        if (_isKeeperKnown) _host.Keeper.RenewLease(until);
    }

    private void RunFenceOrder(KeeperCommand.FenceOrder order)
    {
        _host.Log($"runs the fence agent: {order.Action} n{order.Node}");
        var request = new FenceRequest(_host.Cluster.Hosts[_host.Host], Incarnation, order, Now + order.Within);
        _host.Send(_host.Cluster.FenceDevices[Topology.HostOf(new NodeId(order.Node))], request);
    }

    private void Write(Action complete) => _writes.Enqueue((Now + TimeSpan.FromMilliseconds(_host.Choose(1, 1, 1, 100)), complete));
}
