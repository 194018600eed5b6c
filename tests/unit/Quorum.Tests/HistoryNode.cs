using Membership.Links;
using Membership.Totem;

namespace Membership.Quorum.Tests;

/// <summary>One simulated ring: its members and its messages in total order.</summary>
internal sealed class RingLog(RingId id, HistoryNode[] members)
{
    public RingId Id { get; } = id;

    public HistoryNode[] Members { get; } = members;

    public ulong[] Boots { get; } = [.. members.Select(member => member.Boot)];

    public List<(NodeId Sender, ulong Boot, byte[] Payload)> Messages { get; } = [];
}

/// <summary>Describes a node's transition to its next ring. It is the same for all nodes that move together.</summary>
internal sealed record Passage(RingLog Log, HistoryNode[] Companions, int Received, int Regular, HashSet<NodeId> Departed);

/// <summary>A simulated node around a real quorum core, with its disk, its position in the total order and its send queue.</summary>
internal sealed class HistoryNode(HistoryWorld world, NodeId id) : IQuorumEffects
{
    private readonly Queue<byte[]> _queue = new();
    private readonly Queue<QuorumRecord> _writes = new();
    private View? _view;

    public NodeId Id { get; } = id;

    public ulong Boot { get; private set; }

    /// <summary>The highest protocol version that the release installed on this node supports.</summary>
    public uint KnowsRules { get; set; } = ProtocolVersions.Newest;

    public QuorumNode? Core { get; private set; }

    public QuorumRecord? Durable { get; private set; }

    /// <summary>Whether the node started without a saved quorum record.</summary>
    public bool HadNoRecord { get; private set; }

    public RingLog? Log { get; private set; }

    public int Received { get; private set; }

    public int Delivered { get; private set; }

    public Passage? Next { get; set; }

    public bool IsInTransition { get; private set; }

    public bool SaidGoodbye { get; set; }

    public bool HoldsGrant { get; set; }

    /// <summary>Whether a message about the witness is still queued or undelivered on this node.</summary>
    public bool HasWitnessUnderWay =>
        _queue.Any(IsAboutWitness) || (Log is { } log && log.Messages.Skip(Delivered).Any(message => IsAboutWitness(message.Payload)));

    public Dictionary<ulong, string?> Done { get; } = [];

    public int Asked { get; private set; }

    /// <summary>The number of times that the quorum core requested a new ring.</summary>
    public int BegunAnew { get; private set; }

    void IQuorumEffects.ReformRing() => BegunAnew++;

    public void Start(QuorumOptions options, ulong boot)
    {
        HadNoRecord = Durable is null;
        (Boot, Core) = (boot, new QuorumNode(options with { SupportedProtocolVersion = KnowsRules }, boot, Durable));
        (Log, Received, Delivered, Next, _view, SaidGoodbye, HoldsGrant) = (null, 0, 0, null, null, false, false);
        _queue.Clear();
        Done.Clear();
        Asked = 0;
    }

    public void Stop(bool losesDisk)
    {
        (Core, Next, HoldsGrant) = (null, null, false);
        _writes.Clear();
        if (losesDisk) Durable = null;
    }

    public void Change(QuorumChange change)
    {
        if (Core is null) return;
        world.Note($"{Id}: requests {change}");
        Core.RequestChange(world.Now, change, (ulong)++Asked, this);
    }

    /// <summary>Simulates a reload of the node's configuration file.</summary>
    public void Read(QuorumOptions options)
    {
        if (Core is null) return;
        world.Note($"{Id}: reads a file with {string.Join(' ', options.Voters)}");
        Core.OnFileRead(world.Now, new VoterSet(options, ""), "", this);
    }

    /// <summary>Simulates a token visit: appends one queued message to the ring's total order.</summary>
    public bool Order()
    {
        if (Core is null || Log is null || Next is not null || !_queue.TryDequeue(out var payload)) return false;
        Received = Log.Messages.Count + 1;
        Log.Messages.Add((Id, Boot, payload));
        world.Said.Add($"{Id} says {Convert.ToHexString(payload)}");
        return true;
    }

    /// <summary>Delivers the next message of the total order, receiving it first if necessary.</summary>
    public bool Deliver()
    {
        if (Core is null || Log is null || Next is not null || Delivered >= Log.Messages.Count) return false;
        Received = Math.Max(Received, Delivered + 1);
        DeliverNext();
        return true;
    }

    public bool EndWrite()
    {
        if (Core is null || !_writes.TryDequeue(out var record)) return false;
        Durable = record;
        world.Said.Add($"{Id} keeps {Convert.ToHexString(record.Encode())}");
        Core.OnPersisted(world.Now, record, this);
        return true;
    }

    /// <summary>Moves the node to its next ring. Delivers the rest of the old regular view, the transitional view, that view's messages and then the new regular view.</summary>
    public void Install()
    {
        var passage = Next!; // only called while a transition is pending
        Next = null;
        HoldsGrant = false;
        View? transitional = null;
        if (Log is { } old && _view is { } view)
        {
            while (Delivered < passage.Regular) DeliverNext();
            ViewMember[] companions = [.. passage.Companions.Select(node => new ViewMember(node.Id, node.Boot))];
            ViewMember[] left = [.. view.Members.Except(companions)];
            transitional = new View(new ViewId(passage.Log.Id, old.Id), companions, view.Id, [], left)
            {
                // Not every node receives a leave announcement.
                LeftCleanly = [.. left.Where(member => passage.Departed.Contains(member.Node) && world.Random.Next(3) != 0)],
            };
            IsInTransition = true;
            Core!.OnView(world.Now, transitional, this);
            while (Delivered < passage.Received) DeliverNext();
            IsInTransition = false;
        }

        (Log, Received, Delivered) = (passage.Log, 0, 0);
        ViewMember[] members = [.. Log.Members.Zip(Log.Boots, (node, boot) => new ViewMember(node.Id, boot))];
        _view = new View(ViewId.Regular(Log.Id), members, transitional?.Id, transitional is null ? members : [.. members.Except(transitional.Members)], []);
        Core!.OnView(world.Now, _view, this);
        world.CheckAgreement(this);
    }

    private static bool IsAboutWitness(byte[] payload) => payload[0] == (byte)QuorumMessageKind.Witness;

    private void DeliverNext()
    {
        var (sender, boot, payload) = Log!.Messages[Delivered]; // messages are delivered only while the node has a ring
        Delivered++;
        Core!.OnMessage(world.Now, new Delivery(Log.Id, new Seq((ulong)Delivered), 0, sender, boot, 0, DeliveryLevel.Agreed, 1), payload, this);
        world.CheckAgreement(this);
    }

    public void Submit(ReadOnlySpan<byte> payload) => _queue.Enqueue(payload.ToArray());

    /// <summary>The most recently reported lease times, which the replicated tables on this node would wait for.</summary>
    public LeaseTimes WaitsBy { get; private set; }

    /// <summary>The number of quorum state changes that the core has reported.</summary>
    public int Verdicts { get; private set; }

    public void Changed(QuorumState state)
    {
        (WaitsBy, Verdicts) = (state.LongestLeases, Verdicts + 1);
        world.OnChanged(this, state);
    }

    public void DetailsChanged(QuorumState state) => WaitsBy = state.LongestLeases;

    public void Persist(QuorumRecord record) => _writes.Enqueue(record);

    public void ChangeDone(ulong tag, NodeText? error)
    {
        world.Note($"{Id}: change {tag} {error ?? "done"}");
        if (!Done.TryAdd(tag, error?.ToString())) throw new BrokenPromiseException($"change {tag} of node {Id} completed twice");
        if (error is null) world.Changes++;
    }
}
