using Membership.Links;
using Membership.Totem;

namespace Membership.Quorum.Tests;

/// <summary>One simulated ring: its members and its messages in total order.</summary>
internal sealed class RingLog(RingId id, SimulatedQuorumNode[] members)
{
    public RingId Id { get; } = id;

    public SimulatedQuorumNode[] Members { get; } = members;

    public ulong[] Incarnations { get; } = [.. members.Select(member => member.Incarnation)];

    public List<(NodeId Sender, ulong Incarnation, byte[] Payload)> Messages { get; } = [];
}

/// <summary>Describes a node's transition to its next ring. It is the same for all nodes that move together.</summary>
internal sealed record RingTransition(RingLog Log, SimulatedQuorumNode[] Companions, int Received, int Regular, HashSet<NodeId> Departed);

/// <summary>A simulated node around a real quorum core, with its disk, its position in the total order and its send queue.</summary>
internal sealed class SimulatedQuorumNode(QuorumSimulation world, NodeId id) : IQuorumEffects
{
    private readonly Queue<byte[]> _queue = new();
    private readonly Queue<QuorumRecord> _pendingWrites = new();
    private View? _view;

    public NodeId Id { get; } = id;

    public ulong Incarnation { get; private set; }

    /// <summary>The highest protocol version that the release installed on this node supports.</summary>
    public uint SupportedProtocolVersion { get; set; } = ProtocolVersions.Newest;

    /// <summary>
    /// Whether an earlier release is installed. Release 0.2.0 runs versions 5 and 6, and 0.1.0 runs 4 and 5. Those before it run every
    /// version from 0 up, and never convert their record or withhold their report. One that supports only version 0 also neither sends nor
    /// reads announcements.
    /// </summary>
    public bool IsEarlierRelease { get; set; }

    public QuorumNode? Core { get; private set; }

    public QuorumRecord? PersistedRecord { get; set; }

    /// <summary>Whether the node started without a saved quorum record.</summary>
    public bool HadNoRecord { get; private set; }

    public RingLog? CurrentRing { get; private set; }

    public int ReceivedMessageCount { get; private set; }

    public int DeliveredMessageCount { get; private set; }

    public RingTransition? PendingTransition { get; set; }

    public bool IsInTransition { get; private set; }

    public bool AnnouncedLeave { get; set; }

    public bool HoldsWitnessGrant { get; set; }

    /// <summary>Whether a message about the witness is still queued or undelivered on this node.</summary>
    public bool HasPendingWitnessMessage =>
        _queue.Any(IsAboutWitness)
        || (CurrentRing is { } log && log.Messages.Skip(DeliveredMessageCount).Any(message => IsAboutWitness(message.Payload)));

    public Dictionary<ulong, string?> ChangeResults { get; } = [];

    public int RequestedChangeCount { get; private set; }

    /// <summary>The number of times that the quorum core requested a new ring.</summary>
    public int RingReformCount { get; private set; }

    void IQuorumEffects.ReformRing() => RingReformCount++;

    public void Start(QuorumOptions options, ulong incarnation)
    {
        HadNoRecord = PersistedRecord is null;
        options = options with { SupportedProtocolVersion = SupportedProtocolVersion };
        (Incarnation, Core) =
            (incarnation, new QuorumNode(IsEarlierRelease ? AsEarlierRelease(options) : options, incarnation, PersistedRecord));
        (CurrentRing, ReceivedMessageCount, DeliveredMessageCount, PendingTransition, _view, AnnouncedLeave, HoldsWitnessGrant) =
            (null, 0, 0, null, null, false, false);
        _queue.Clear();
        ChangeResults.Clear();
        RequestedChangeCount = 0;
    }

    public void Stop(bool losesDisk)
    {
        (Core, PendingTransition, HoldsWitnessGrant) = (null, null, false);
        _pendingWrites.Clear();
        if (losesDisk) PersistedRecord = null;
    }

    public void RequestChange(QuorumChange change)
    {
        if (Core is null) return;
        world.AddTrace($"{Id}: requests {change}");
        Core.RequestChange(world.Now, change, (ulong)++RequestedChangeCount, this);
    }

    /// <summary>Simulates a reload of the node's configuration file.</summary>
    public void ReloadFile(QuorumOptions options)
    {
        if (Core is null) return;
        world.AddTrace($"{Id}: reads a file with {string.Join(' ', options.Voters)}");
        Core.OnConfigFileReloaded(world.Now, new VoterSet(options, ""), "", this);
    }

    /// <summary>Simulates a token visit: appends one queued message to the ring's total order.</summary>
    public bool OrderNext()
    {
        if (Core is null || CurrentRing is null || PendingTransition is not null || !_queue.TryDequeue(out var payload)) return false;
        ReceivedMessageCount = CurrentRing.Messages.Count + 1;
        CurrentRing.Messages.Add((Id, Incarnation, payload));
        world.MessageAndRecordHexLog.Add($"{Id} says {Convert.ToHexString(payload)}");
        return true;
    }

    /// <summary>Delivers the next message of the total order, receiving it first if necessary.</summary>
    public bool Deliver()
    {
        if (Core is null || CurrentRing is null || PendingTransition is not null || DeliveredMessageCount >= CurrentRing.Messages.Count)
            return false;
        ReceivedMessageCount = Math.Max(ReceivedMessageCount, DeliveredMessageCount + 1);
        DeliverNext();
        return true;
    }

    public bool CompleteWrite()
    {
        if (Core is null || !_pendingWrites.TryDequeue(out var record)) return false;
        PersistedRecord = record;
        world.MessageAndRecordHexLog.Add($"{Id} keeps {Convert.ToHexString(record.Encode())}");
        Core.OnPersisted(world.Now, record, this);
        return true;
    }

    /// <summary>
    /// Moves the node to its next ring. Delivers the rest of the old regular view, the transitional view, that view's messages and then the
    /// new regular view.
    /// </summary>
    public void InstallNextRing()
    {
        var transition = PendingTransition!; // only called while a transition is pending
        PendingTransition = null;
        HoldsWitnessGrant = false;
        View? transitional = null;
        if (CurrentRing is { } old && _view is { } view)
        {
            while (DeliveredMessageCount < transition.Regular) DeliverNext();
            ViewMember[] companions = [.. transition.Companions.Select(node => new ViewMember(node.Id, node.Incarnation))];
            ViewMember[] left = [.. view.Members.Except(companions)];
            transitional = new View(new ViewId(transition.Log.Id, old.Id), companions, view.Id, [], left)
            {
                // Not every node receives a leave announcement.
                LeftCleanly = [.. left.Where(member => transition.Departed.Contains(member.Node) && world.Random.Next(3) != 0)],
            };
            IsInTransition = true;
            Core!.OnView(world.Now, transitional, this);
            while (DeliveredMessageCount < transition.Received) DeliverNext();
            IsInTransition = false;
        }

        (CurrentRing, ReceivedMessageCount, DeliveredMessageCount) = (transition.Log, 0, 0);
        ViewMember[] members =
            [.. CurrentRing.Members.Zip(CurrentRing.Incarnations, (node, incarnation) => new ViewMember(node.Id, incarnation))];
        _view = new View(
            ViewId.Regular(CurrentRing.Id), members, transitional?.Id,
            transitional is null ? members : [.. members.Except(transitional.Members)], []);
        Core!.OnView(world.Now, _view, this);
        world.CheckAgreement(this);
    }

    /// <summary>Release 0.1.0 runs versions 4 and 5. Releases 0.2.0 and 0.3.0 run those from 5 up to their own.</summary>
    private static QuorumOptions AsEarlierRelease(QuorumOptions options) =>
        options with { OldestProtocolVersion = options.SupportedProtocolVersion switch { > 5 => 5, 5 => 4, _ => 0 } };

    private bool IsUnknownMessage(ReadOnlySpan<byte> payload) =>
        SupportedProtocolVersion == 0 && payload[0] == (byte)QuorumMessageKind.ProtocolVersion;

    private static bool IsAboutWitness(byte[] payload) => payload[0] == (byte)QuorumMessageKind.Witness;

    private void DeliverNext()
    {
        // Messages are delivered only while the node has a ring.
        var (sender, incarnation, payload) = CurrentRing!.Messages[DeliveredMessageCount];
        DeliveredMessageCount++;
        if (IsUnknownMessage(payload)) return;
        Core!.OnMessage(
            world.Now,
            new Delivery(CurrentRing.Id, new Seq((ulong)DeliveredMessageCount), 0, sender, incarnation, 0, DeliveryLevel.Agreed, 1),
            payload, this);
        world.CheckAgreement(this);
    }

    public void Submit(ReadOnlySpan<byte> payload)
    {
        if (!IsUnknownMessage(payload)) _queue.Enqueue(payload.ToArray());
    }

    /// <summary>The most recently reported lease times, which the replicated tables on this node would wait for.</summary>
    public LeaseDurations LongestLeases { get; private set; }

    /// <summary>The number of quorum state changes that the core has reported.</summary>
    public int StateChangeCount { get; private set; }

    public void Changed(QuorumState state)
    {
        (LongestLeases, StateChangeCount) = (state.LongestLeases, StateChangeCount + 1);
        world.OnChanged(this, state);
    }

    public void DetailsChanged(QuorumState state) => LongestLeases = state.LongestLeases;

    public void Persist(QuorumRecord record) => _pendingWrites.Enqueue(record);

    public void ChangeDone(ulong tag, NodeText? error)
    {
        world.AddTrace($"{Id}: change {tag} {error ?? "done"}");
        if (!ChangeResults.TryAdd(tag, error?.ToString()))
            throw new GuaranteeViolatedException($"change {tag} of node {Id} completed twice");
        if (error is null) world.QuorumChangeCount++;
    }
}
