using Membership.Invariants;
using Membership.Links;
using Membership.Totem;

namespace Membership.Cpg.Tests;

/// <summary>
/// A minimal model of a ring under extended virtual synchrony: one message log, of which each member has delivered a prefix.
/// </summary>
internal sealed class SimulatedRing(RingId id, IReadOnlyList<ViewMember> members)
{
    public RingId Id { get; } = id;

    public IReadOnlyList<ViewMember> Members { get; } = members;

    public List<(Delivery Delivery, byte[] Payload)> Log { get; } = [];
}

/// <summary>
/// Runs several group state machines over an ideal totally ordered channel. It simulates partitions, merges, restarts and views that only
/// some members install.
/// </summary>
/// <remarks>Every event on every node is also passed to the invariant checker.</remarks>
internal sealed class OrderedChannel
{
    private readonly Random _random;
    private ulong _ringSequence;
    private ulong _lastIncarnation;

    private readonly int _messageBytes;

    public OrderedChannel(int nodes, int seed = 0, int messageBytes = 1 << 20)
    {
        _messageBytes = messageBytes;
        _random = new Random(seed);
        for (var i = 0; i < nodes; i++) Nodes.Add(CreateNode((ushort)(i + 1)));
    }

    public HistoryChecker History { get; } = new();

    public List<ChannelNode> Nodes { get; } = [];

    /// <summary>Replaces a node with a new incarnation that has no view yet.</summary>
    public void Restart(int position)
    {
        History.RecordCrash(Nodes[position].Incarnation, 0);
        Nodes[position] = CreateNode(Nodes[position].MemberIdentity.Node.Value);
    }

    /// <summary>Forms one view for each set of nodes. A node that is in no set keeps its old view and is not notified.</summary>
    public void FormViews(params ReadOnlySpan<int[]> components)
    {
        foreach (var component in components) FormViewOnSomeMembers(component, component);
    }

    /// <summary>Forms one view like <see cref="FormViews"/>, but installs it on only some of its members.</summary>
    public void FormViewOnSomeMembers(int[] component, int[] installing)
    {
        var nodes = component.Order().Select(position => Nodes[position]).ToList();
        var ring = new SimulatedRing(
            new RingId(nodes[0].MemberIdentity.Node, ++_ringSequence, nodes[0].MemberIdentity.Incarnation),
            [.. nodes.Select(node => node.MemberIdentity)]);
        foreach (var fromSameRing in nodes.GroupBy(node => node.Ring).ToList())
        {
            var old = fromSameRing.Key;
            var moving = fromSameRing.Where(node => installing.Contains(Nodes.IndexOf(node))).ToList();
            if (moving.Count == 0) continue;
            if (old is null)
            {
                foreach (var node in moving) node.Install(ring, []);
                continue;
            }

            // The regular view ends at the same log position for all members of the transitional view, at or after the last message that
            // any of them delivered. Later messages may be lost, unless a member of the transitional view sent them.
            var regularEnd = _random.Next(fromSameRing.Max(node => node.DeliveredCount), old.Log.Count + 1);
            var firstLost = _random.Next(regularEnd, old.Log.Count + 1);
            ViewMember[] transitionalMembers = [.. fromSameRing.Select(node => node.MemberIdentity)];
            foreach (var node in moving)
            {
                while (node.DeliveredCount < regularEnd) node.DeliverNext();
                node.InstallTransitional(ring, transitionalMembers);
                for (var at = regularEnd; at < old.Log.Count; at++)
                {
                    if (at < firstLost || transitionalMembers.Any(member => member.Node == old.Log[at].Delivery.Sender)) node.Deliver(at);
                }

                node.Install(ring, transitionalMembers);
            }
        }
    }

    /// <summary>Orders and delivers messages until none are pending.</summary>
    public void Settle()
    {
        var isQuiet = false;
        while (!isQuiet)
        {
            isQuiet = true;
            foreach (var node in Nodes)
            {
                while (node.OrderNext()) isQuiet = false;
            }

            foreach (var node in Nodes)
            {
                while (node.DeliverNext()) isQuiet = false;
            }
        }
    }

    private ChannelNode CreateNode(ushort number)
    {
        var name = new ViewMember(new NodeId(number), ++_lastIncarnation);
        return new ChannelNode(name, History, History.AddIncarnation(name), _messageBytes);
    }
}

/// <summary>One node of an <see cref="OrderedChannel"/>.</summary>
internal sealed class ChannelNode : ICpgEffects
{
    private const int QueueMax = 40;

    private readonly HistoryChecker _history;
    private readonly Queue<(byte[] Payload, ulong Counter, DeliveryLevel Level)> _queue = new();
    private readonly int _messageBytes;
    private readonly uint[] _sessions = [1, 2, 3];
    private uint _lastSession = 3;
    private uint _lastSlot;
    private ulong _counter;
    private ViewId? _view;

    public ChannelNode(ViewMember name, HistoryChecker history, int incarnation, int messageBytes)
    {
        (MemberIdentity, _history, Incarnation, _messageBytes) = (name, history, incarnation, messageBytes);
        Core = new CpgNode(new CpgOptions { Self = name.Node, MessageBytesMax = messageBytes });
    }

    public ViewMember MemberIdentity { get; }

    public int Incarnation { get; }

    public CpgNode Core { get; }

    public SimulatedRing? Ring { get; private set; }

    /// <summary>The number of entries of the ring's log that this node has processed.</summary>
    public int DeliveredCount { get; private set; }

    public int QueuedMessageCount => _queue.Count;

    /// <summary>The views, group changes and messages that this node observed, in order.</summary>
    public List<string> Log { get; } = [];

    public List<GroupChange> Changes { get; } = [];

    /// <summary>Returns the slot assigned the given number of joins ago, or an unused slot if there were not that many joins.</summary>
    public uint GetRecentSlot(int back) => _lastSlot > back ? _lastSlot - (uint)back : uint.MaxValue;

    /// <summary>Returns one of the node's three current sessions. A session that ends is replaced by a new one.</summary>
    public uint GetSession(int which) => _sessions[which];

    public JoinResult Join(uint session, string group)
    {
        _history.RecordGroupJoinRequest(Incarnation, session, 100 + session, group);
        var result = Core.Join(session, 100 + session, group, this);
        _history.RecordGroupJoinResult(
            Incarnation, session, 100 + session, group, result.Status == GroupRequestStatus.Accepted ? result.Slot : null);
        if (result.Status == GroupRequestStatus.Accepted) _lastSlot = result.Slot;
        return result;
    }

    public GroupRequestStatus Leave(uint slot)
    {
        var status = Core.Leave(slot, this);
        if (status == GroupRequestStatus.Accepted) _history.RecordGroupLeaveRequest(Incarnation, slot);
        return status;
    }

    public void EndSession(uint session)
    {
        _history.RecordSessionEnd(Incarnation, session);
        Core.EndSession(session, this);
        if (Array.IndexOf(_sessions, session) is >= 0 and var which) _sessions[which] = ++_lastSession;
    }

    public SendResult Send(uint slot, ReadOnlySpan<byte> payload, DeliveryLevel level = DeliveryLevel.Agreed)
    {
        var result = Core.Send(slot, payload, level, this);
        if (result.Status == GroupRequestStatus.Accepted)
            _history.RecordGroupSend(Incarnation, result.Counter, slot, Hash(payload), payload.Length, level);
        return result;
    }

    /// <summary>Submits raw bytes for ordering, without validation.</summary>
    public void SubmitRaw(params ReadOnlySpan<byte> message) => SubmitControl(message);

    /// <summary>
    /// Simulates a token visit that orders one queued message. Returns false if the node has no ring or no queued message.
    /// </summary>
    public bool OrderNext()
    {
        if (Ring is not { } ring || !_queue.TryDequeue(out var next)) return false;
        ring.Log.Add(
            (new Delivery(
                ring.Id, new Seq((ulong)ring.Log.Count + 1), 0, MemberIdentity.Node, MemberIdentity.Incarnation, next.Counter, next.Level,
                2), next.Payload));
        return true;
    }

    public bool DeliverNext()
    {
        if (Ring is not { } ring || DeliveredCount == ring.Log.Count) return false;
        Deliver(DeliveredCount);
        return true;
    }

    public void Deliver(int at)
    {
        DeliveredCount = at + 1;
        var (delivery, payload) = Ring!.Log[at]; // not null: only called for a node that has a ring
        Core.OnMessage(delivery, payload, this);
    }

    public void InstallTransitional(SimulatedRing next, IReadOnlyList<ViewMember> transitionalMembers)
    {
        var old = Ring!; // not null: only called for a node that has an old ring
        Install(new View(new ViewId(next.Id, old.Id), transitionalMembers, _view, [], [.. old.Members.Except(transitionalMembers)]));
    }

    public void Install(SimulatedRing ring, IReadOnlyList<ViewMember> transitionalMembers)
    {
        (Ring, DeliveredCount) = (ring, 0);
        Install(new View(ViewId.Regular(ring.Id), ring.Members, _view, [.. ring.Members.Except(transitionalMembers)], []));
    }

    public SubmitResult Submit(ReadOnlySpan<byte> header, ReadOnlySpan<byte> payload, DeliveryLevel level)
    {
        if (_queue.Count >= QueueMax) return new SubmitResult(SubmitStatus.QueueFull, 0);
        _queue.Enqueue(([.. header, .. payload], ++_counter, level));
        return new SubmitResult(SubmitStatus.Accepted, _counter);
    }

    public void SubmitControl(ReadOnlySpan<byte> payload)
    {
        if (payload.Length > _messageBytes)
            throw new InvalidOperationException($"a control message of {payload.Length} bytes exceeds the ring's message size limit");
        _queue.Enqueue((payload.ToArray(), ++_counter, DeliveryLevel.Agreed));
    }

    public void Changed(GroupChange change)
    {
        _history.RecordGroupChange(Incarnation, 0, change);
        Changes.Add(change);
        Log.Add($"{change.Group}: {change.Reason} +({FormatMembers(change.Joined)}) -({FormatMembers(change.Left)}) = "
            + $"({FormatMembers(change.Members)})");
    }

    public void Message(in GroupDelivery message, ReadOnlySpan<byte> payload)
    {
        _history.RecordGroupDelivery(Incarnation, 0, message, Hash(payload), payload.Length);
        Log.Add($"{message.Group}: {FormatMembers([message.Sender])} says {System.Text.Encoding.UTF8.GetString(payload)}");
    }

    public void Dropped(ulong counter)
    {
        _history.RecordGroupMessageDropped(Incarnation, counter);
        Log.Add($"dropped {counter}");
    }

    private void Install(View view)
    {
        _view = view.Id;
        if (view.IsTransitional) _history.RecordJoinListStatus(Incarnation, !Core.IsExchangingJoinLists);
        _history.RecordViewInstall(Incarnation, 0, view.Id, view.Members);
        Log.Add(
            $"{(view.IsTransitional ? "transitional" : "view")} ({string.Join(' ', view.Members.Select(member => member.Node.Value))})");
        Core.OnView(view, this);
    }

    private static ulong Hash(ReadOnlySpan<byte> payload)
    {
        var hash = 14695981039346656037UL;
        foreach (var one in payload) hash = (hash ^ one) * 1099511628211UL;
        return hash;
    }

    private static string FormatMembers(IEnumerable<GroupMember> members) =>
        string.Join(' ', members.Select(member => $"{member.Node}.{member.Session}"));
}
