using System.Text;
using Membership.Totem;

namespace Membership.Cpg;

/// <summary>This node's replica of all process groups in the cluster. Single-threaded; performs no I/O.</summary>
/// <remarks>
/// The inputs are requests from local sessions, views and ordered group messages. A request takes effect only when its message is delivered,
/// so every node applies it at the same position in the total order. CpgNode.Views.cs describes view changes.
/// </remarks>
public sealed partial class CpgNode
{
    private readonly CpgOptions _options;
    private readonly GroupTable _table;
    private readonly LocalMemberships _local;
    private readonly JoinLists _lists = new();
    private readonly MessageBuffer _buffered = new();
    private readonly Dictionary<string, int> _watched = [];
    private ViewId _view;
    private ViewMember _self;
    private int _ownPartsInFlight;      // parts of this node's join lists that are submitted but not yet delivered
    private bool _isJoinListPending;     // the current view needs this node's join list, which is not yet submitted

    public CpgNode(CpgOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentOutOfRangeException.ThrowIfLessThan(options.MessageBytesMax, CpgOptions.MessageBytesMin, nameof(options));
        _options = options;
        _table = new GroupTable(options.Self);
        _local = new LocalMemberships(Math.Min(options.LocalMembershipsMax, CpgOptions.MembershipsPerNodeMax));
    }

    /// <summary>Process group counters since this node started.</summary>
    public CpgCounters Counters { get; } = new();

    /// <summary>True while the join list exchange of a new view is in progress. Group messages and membership changes are buffered meanwhile.</summary>
    public bool IsSynchronising => _lists.IsActive;

    /// <summary>The names of all non-empty groups, in ascending UTF-8 byte order.</summary>
    public IEnumerable<string> Groups => _table.Groups().Where(group => group.Members.Length > 0).Select(group => group.Name);

    /// <summary>Returns the members of a group in ascending order, or an empty list if the group does not exist.</summary>
    public IReadOnlyList<GroupMember> MembersOf(string group) => _table.MembersOf(group);

    /// <summary>Submits a join for a local session. The session becomes a member when <see cref="ICpgEffects.Changed"/> lists it as joined.</summary>
    public JoinResult Join(uint session, uint pid, string group, ICpgEffects effects)
    {
        if (GroupName.Check(group) is not null) return new JoinResult(GroupStatus.BadName, 0);
        if (_local.Has(session, group)) return new JoinResult(GroupStatus.AlreadyJoined, 0);
        if (_local.IsFull) return new JoinResult(GroupStatus.LimitReached, 0);
        var slot = _local.Add(session, group).Slot;
        Span<byte> message = stackalloc byte[1 + (3 * GroupWire.VarintBytesMax) + GroupName.BytesMax];
        message[0] = (byte)GroupMessageKind.Join;
        var length = 1;
        length += GroupWire.WriteVarint(message[length..], slot);
        length += GroupWire.WriteVarint(message[length..], session);
        length += GroupWire.WriteVarint(message[length..], pid);
        length += Encoding.UTF8.GetBytes(group, message[length..]);
        effects.SubmitControl(message[..length]);
        return new JoinResult(GroupStatus.Accepted, slot);
    }

    /// <summary>Submits a leave. The change that lists the member as left is the last event of the membership.</summary>
    public GroupStatus Leave(uint slot, ICpgEffects effects)
    {
        if (!_local.TryGet(slot, out var membership) || membership.IsLeaving) return GroupStatus.NotJoined;
        membership.IsLeaving = true;
        SubmitLeave([slot], GroupReason.Leave, effects);
        return GroupStatus.Accepted;
    }

    /// <summary>Makes a closed session leave all its groups with reason ProcessDown.</summary>
    public void EndSession(uint session, ICpgEffects effects)
    {
        foreach (var slots in _local.EndSession(session).Chunk((ControlMessageBytesMax - 2) / GroupWire.VarintBytesMax))
            SubmitLeave(slots, GroupReason.ProcessDown, effects);
    }

    /// <summary>Reports a group's messages on this node even if the group has no local member. Watching is local and is not replicated.</summary>
    public void Watch(string group) => _watched[group] = _watched.GetValueOrDefault(group) + 1;

    /// <summary>Cancels one call to <see cref="Watch"/>.</summary>
    public void Unwatch(string group)
    {
        if (_watched.GetValueOrDefault(group) is var watches and > 1) _watched[group] = watches - 1;
        else _watched.Remove(group);
    }

    /// <summary>Sends a message to the group of the given membership, whose join may still be pending. Does not allocate.</summary>
    public SendResult Send(uint slot, ReadOnlySpan<byte> payload, DeliveryLevel level, ICpgEffects effects)
    {
        if (!_local.TryGet(slot, out var membership) || membership.IsLeaving) return new SendResult(GroupStatus.NotJoined, 0);
        if (payload.Length > _options.MessageBytesMax) return new SendResult(GroupStatus.TooLarge, 0);
        if (_buffered.Bytes > CpgOptions.BufferedBytesMax) return new SendResult(GroupStatus.QueueFull, 0);
        Span<byte> header = stackalloc byte[GroupWire.MessageHeaderBytesMax];
        var (status, counter) = effects.Submit(header[..GroupWire.WriteMessageHeader(header, slot)], payload, level);
        return new SendResult(ToGroupStatus(status), counter);
    }

    /// <summary>Handles a process group message in total order. Every node counts and drops the same malformed messages.</summary>
    public void OnMessage(in Delivery delivery, ReadOnlySpan<byte> payload, ICpgEffects effects)
    {
        var isList = KindOf(payload) == GroupMessageKind.JoinList;
        if (!_lists.IsActive) Process(delivery, payload, effects);
        else if (isList) OnJoinList(delivery, payload, effects);
        else _buffered.Add(delivery, payload);
        if (isList && delivery.Sender == _options.Self) OnOwnJoinListPart(effects);
    }

    /// <summary>Applies a message, or drops it if the sender has not synchronised its group state with this node.</summary>
    private void Process(in Delivery delivery, ReadOnlySpan<byte> payload, ICpgEffects effects)
    {
        if (!_table.TryGetNode(delivery.Sender, delivery.SenderIncarnation, out var node))
        {
            Counters.Drop(GroupError.NotSynchronised);
            return;
        }

        switch (KindOf(payload))
        {
            case GroupMessageKind.Message: OnGroupMessage(delivery, node, payload[1..], effects); break;
            case GroupMessageKind.Join: OnJoin(node, new GroupMessageReader(payload[1..]), effects); break;
            case GroupMessageKind.Leave: OnLeave(node, new GroupMessageReader(payload[1..]), effects); break;
            case GroupMessageKind.JoinList: Counters.Drop(GroupError.StaleJoinList); break;
            default: Counters.Drop(GroupError.UnknownKind); break;
        }
    }

    private void OnGroupMessage(in Delivery delivery, NodeMembers node, ReadOnlySpan<byte> body, ICpgEffects effects)
    {
        var reader = new GroupMessageReader(body);
        var slot = reader.ReadVarint();
        if (reader.HasFailed)
        {
            Counters.Drop(GroupError.Malformed);
            return;
        }

        var isOwn = delivery.Sender == _options.Self;
        if (!node.Slots.TryGetValue(slot, out var membership))
        {
            Counters.Drop(GroupError.UnknownSlot);
            if (isOwn) effects.Dropped(delivery.Counter);
            return;
        }

        Counters.Messages++;
        if (!isOwn && membership.Group.LocalMembers == 0 && !_watched.ContainsKey(membership.Group.Name)) return;
        effects.Message(new GroupDelivery(membership.Group.Name, membership.Member, slot, _view, delivery), reader.Remaining);
    }

    private void OnJoin(NodeMembers node, GroupMessageReader reader, ICpgEffects effects)
    {
        var (slot, session, pid) = (reader.ReadVarint(), reader.ReadVarint(), reader.ReadVarint());
        if (reader.HasFailed || slot == 0)
        {
            Counters.Drop(GroupError.Malformed);
            return;
        }

        if (_table.StageJoin(node, slot, session, pid, reader.Remaining) is { } error) Counters.Drop(error);
        else Emit(GroupReason.Join, effects);
    }

    private void OnLeave(NodeMembers node, GroupMessageReader reader, ICpgEffects effects)
    {
        var reason = reader.ReadByte();
        if (CheckLeave(node, reader, reason) is { } error)
        {
            Counters.Drop(error);
            return;
        }

        while (!reader.IsAtEnd)
        {
            var slot = reader.ReadVarint();
            _table.StageLeave(node, node.Slots[slot]);
            if (node.Name.Node == _options.Self) _local.Remove(slot);
        }

        Emit((GroupReason)reason, effects);
    }

    /// <summary>Validates a whole leave message before any of it is applied: the slots must ascend and must all belong to the sender.</summary>
    private static GroupError? CheckLeave(NodeMembers node, GroupMessageReader reader, byte reason)
    {
        if (reader.HasFailed || reader.IsAtEnd || reason is not ((byte)GroupReason.Leave or (byte)GroupReason.ProcessDown)) return GroupError.Malformed;
        for (uint last = 0; !reader.IsAtEnd;)
        {
            var slot = reader.ReadVarint();
            if (reader.HasFailed || slot <= last) return GroupError.Malformed;
            if (!node.Slots.ContainsKey(slot)) return GroupError.UnknownSlot;
            last = slot;
        }

        return null;
    }

    /// <summary>The maximum size of a control message in bytes, capped at the ring's message limit.</summary>
    private int ControlMessageBytesMax => Math.Min(GroupWire.ControlBytesMax, _options.MessageBytesMax);

    private void Emit(GroupReason reason, ICpgEffects effects) => Counters.Changes += _table.Emit(reason, _view, effects);

    private static void SubmitLeave(ReadOnlySpan<uint> slots, GroupReason reason, ICpgEffects effects)
    {
        var message = new byte[2 + (slots.Length * GroupWire.VarintBytesMax)];
        message[0] = (byte)GroupMessageKind.Leave;
        message[1] = (byte)reason;
        var length = 2;
        foreach (var slot in slots) length += GroupWire.WriteVarint(message.AsSpan(length), slot);
        effects.SubmitControl(message.AsSpan(0, length));
    }

    private static GroupMessageKind KindOf(ReadOnlySpan<byte> payload) => payload.IsEmpty ? default : (GroupMessageKind)payload[0];

    private static GroupStatus ToGroupStatus(SubmitStatus status) => status switch
    {
        SubmitStatus.Accepted => GroupStatus.Accepted,
        SubmitStatus.TooLarge => GroupStatus.TooLarge,
        SubmitStatus.QueueFull => GroupStatus.QueueFull,
        _ => GroupStatus.NotRunning,
    };
}
