using System.Runtime.InteropServices;
using Membership.Links;
using Membership.Totem;

namespace Membership.Invariants;

/// <summary>Describes how completely a history was recorded.</summary>
public sealed record HistoryOptions
{
    /// <summary>
    /// Whether every incarnation in the cluster records its events in this checker. If so, a message from an unknown incarnation violates
    /// I1.
    /// </summary>
    public bool AllIncarnationsObserved { get; init; } = true;

    /// <summary>
    /// Whether <see cref="HistoryChecker.RecordRecovery"/> is called for each recovery. If so, the check of I19 can be strict about
    /// delivery obligations (I28).
    /// </summary>
    public bool RecoveriesRecorded { get; init; } = true;
}

/// <summary>Describes the state of the cluster at the end of a history, which determines the liveness checks that apply.</summary>
public sealed record HistoryEnding
{
    /// <summary>
    /// Whether the liveness invariants apply: no message is in flight, and no fault was active for twice the sum of the token and consensus
    /// timeouts.
    /// </summary>
    public bool IsQuiesced { get; init; }

    /// <summary>
    /// The sets of incarnations that can reach each other and no other node, as indexes from <see cref="HistoryChecker.AddIncarnation"/>.
    /// Null if unknown.
    /// </summary>
    public IReadOnlyList<IReadOnlyList<int>>? ConnectedPartitions { get; init; }

    /// <summary>The time after which no event justifies a new view (I15). Null if there is no such time.</summary>
    public long? StableSince { get; init; }
}

/// <summary>
/// The test oracle for a cluster history. It receives the events of all incarnations in time order and checks the invariants I1 to I40.
/// </summary>
/// <remarks>
/// The invariants are defined in docs/internals/protocol/invariants.md (Moser, Amir, Melliar-Smith, Agarwal: Extended Virtual Synchrony,
/// and TOCS'95). Safety properties that a single event can violate are checked immediately, in constant time per delivery. <see
/// cref="RunFinalChecks"/> checks the rest. Not thread-safe. Used by the simulator, by the schedule tests and for end-to-end histories
/// (<see cref="JsonHistoryReader"/>).
/// </remarks>
public sealed partial class HistoryChecker(HistoryOptions options)
{
    /// <summary>The maximum number of violations recorded. Later violations usually follow from the first ones.</summary>
    public const int ViolationsMax = 50;

    private readonly Dictionary<ViewMember, IncarnationRecord> _byName = [];
    private readonly List<IncarnationRecord> _incarnations = [];
    private readonly Dictionary<RingId, RingRecord> _rings = [];
    private readonly Dictionary<ViewId, ViewRecord> _views = [];
    private readonly List<object> _graph = [];
    private readonly List<Violation> _violations = [];

    public HistoryChecker()
        : this(new HistoryOptions())
    {
    }

    /// <summary>The invariant violations found so far.</summary>
    public IReadOnlyList<Violation> Violations => _violations;

    /// <summary>The number of regular views that at least one node installed.</summary>
    public int RegularViewCount { get; private set; }

    /// <summary>The number of message deliveries, summed over all incarnations.</summary>
    public long DeliveryCount { get; private set; }

    /// <summary>The number of messages that nodes accepted for sending.</summary>
    public long SendCount { get; private set; }

    /// <summary>Registers an incarnation (one run of a node) and returns the index that identifies it in the other calls.</summary>
    /// <param name="node">The node id and incarnation id. The pair is never reused.</param>
    /// <param name="hasDisk">False if the node starts without the disk of its previous run, which makes it a new identity for I11.</param>
    /// <param name="joinsLate">True if recording starts after the incarnation has already been running.</param>
    /// <param name="recordsSends">
    /// False if only its deliveries are recorded. The first delivery of each of its messages then counts as the send.
    /// </param>
    public int AddIncarnation(ViewMember node, bool hasDisk = true, bool joinsLate = false, bool recordsSends = true)
    {
        var incarnation = GetOrAddIncarnation(node);
        incarnation.IsObserved = true;
        incarnation.RecordsSends = recordsSends;
        incarnation.JoinsLate = joinsLate;
        if (hasDisk
            && _incarnations.FindLast(other => other.IsObserved && other.Name.Node == node.Node && other != incarnation) is { } earlier)
        {
            incarnation.Identity = earlier.Identity;
        }
        return incarnation.IndexInFrame;
    }

    /// <summary>
    /// Returns the index of an incarnation that <see cref="AddIncarnation"/> registered or that another node's events mention.
    /// </summary>
    public int IndexOf(ViewMember node) => GetOrAddIncarnation(node).IndexInFrame;

    /// <summary>Returns the events of one incarnation in the order in which they occurred.</summary>
    public IReadOnlyList<HistoryEvent> GetIncarnationEvents(int incarnation) => _incarnations[incarnation].Events;

    /// <summary>Formats an event together with the message or view that it refers to.</summary>
    public string Describe(HistoryEvent historyEvent) =>
        historyEvent.Subject < 0 ? historyEvent.Kind.ToString() : $"{historyEvent.Kind} {_graph[historyEvent.Subject]}";

    /// <summary>Records that a node accepted a message for sending.</summary>
    public void RecordSend(int incarnation, long at, ulong counter, ulong hash, int size, DeliveryLevel level)
    {
        var sender = _incarnations[incarnation];
        var message = GetOrAddMessage(sender, counter);
        if (message.IsSent) ReportViolation("I1", $"{sender} accepted two messages with the same counter {counter}", message.ToString());
        message.IsSent = true;
        message.SentAt = at;
        message.Hash = hash;
        message.Size = size;
        message.Level = level;
        message.SenderViewCountAtSend = sender.Epochs.Count;
        if (sender.Epoch is { Position: > 0 } epoch)
        {
            var last = epoch.Ring.OrderedMessages[epoch.Position - 1];
            (message.PredecessorRing, message.PredecessorSeq, message.PredecessorIndex) = (epoch.Ring, last.Seq, last.IndexInFrame);
        }
        SendCount++;
        sender.Events.Add(new HistoryEvent(HistoryEventKind.Send, at, message.GraphIndex));
    }

    /// <summary>Records that a sender withdrew a message that it had accepted.</summary>
    public void RecordSendFailure(int incarnation, long at, ulong counter)
    {
        var sender = _incarnations[incarnation];
        var message = GetOrAddMessage(sender, counter);
        message.IsFailed = true;
        if (sender.Groups.SentMessages.ContainsKey(counter)) RecordOutcome(sender, counter, "failed");
        sender.Events.Add(new HistoryEvent(HistoryEventKind.Failed, at, message.GraphIndex));
        if (message.Ring is not null)
            ReportViolation("I24", $"{sender} withdrew {message}, but it was delivered", DescribeDeliveries(message));
    }

    /// <summary>
    /// Records that a node took part in a recovery of its old ring with the given members, whether or not the recovery completed.
    /// </summary>
    public void RecordRecovery(int incarnation, RingId old, IReadOnlyList<NodeId> members)
    {
        if (_incarnations[incarnation].Epoch is not { } epoch || epoch.Ring.Id != old) return;
        foreach (var member in members)
        {
            if (!epoch.RecoveryPeers.Contains(member)) epoch.RecoveryPeers.Add(member);
        }
    }

    /// <summary>Records that a node's process crashed.</summary>
    public void RecordCrash(int incarnation, long at) => RecordStop(incarnation, at, HistoryEventKind.Crash);

    /// <summary>Records that a node left the cluster gracefully.</summary>
    public void RecordGracefulLeave(int incarnation, long at) => RecordStop(incarnation, at, HistoryEventKind.Leave);

    /// <summary>Records that the recording of a healthy node ends.</summary>
    public void RecordEndOfObservation(int incarnation, long at) =>
        _incarnations[incarnation].Events.Add(new HistoryEvent(HistoryEventKind.End, at, -1));

    private void RecordStop(int incarnation, long at, HistoryEventKind kind)
    {
        _incarnations[incarnation].StopReason = kind;
        _incarnations[incarnation].Events.Add(new HistoryEvent(kind, at, -1));
    }

    private IncarnationRecord GetOrAddIncarnation(ViewMember name)
    {
        if (_byName.TryGetValue(name, out var known)) return known;
        var fresh = new IncarnationRecord(_incarnations.Count, name, new PersistentNodeIdentity());
        _byName.Add(name, fresh);
        _incarnations.Add(fresh);
        return fresh;
    }

    private RingRecord GetOrAddRing(RingId id)
    {
        ref var ring = ref CollectionsMarshal.GetValueRefOrAddDefault(_rings, id, out _);
        return ring ??= new RingRecord(id);
    }

    private MessageRecord GetOrAddMessage(IncarnationRecord sender, ulong counter)
    {
        if (sender.SentMessages.TryGetValue(counter, out var known)) return known;
        var fresh = new MessageRecord(_graph.Count, sender, counter);
        _graph.Add(fresh);
        sender.SentMessages.Add(counter, fresh);
        return fresh;
    }

    private void ReportViolation(string id, string description, params ReadOnlySpan<string> events)
    {
        if (_violations.Count < ViolationsMax) _violations.Add(new Violation(id, description, events.ToArray()));
    }

    private string DescribeDeliveries(MessageRecord message)
    {
        var nodes = _incarnations.Where(incarnation => message.DeliveredBy.Contains(incarnation.IndexInFrame))
            .Select(incarnation => incarnation.ToString());
        return $"{message}, delivered by {string.Join(' ', nodes)}";
    }
}
