using System.Text;
using Membership.Links;
using Membership.Totem;

namespace Membership.Cpg;

/// <summary>This node's copy of all process groups in the cluster. Single-threaded; performs no I/O.</summary>
/// <remarks>
/// The inputs are requests from local sessions, views and ordered group messages. A request takes effect only when its message is
/// delivered, so every node applies it at the same position in the total order. CpgNode.Views.cs describes view changes.
/// </remarks>
public sealed partial class CpgNode
{
    private readonly CpgOptions _options;
    private readonly GroupTable _table;
    private readonly LocalMemberships _localMemberships;
    private readonly MemberDirectory _directory;
    private readonly JoinListExchange _joinLists = new();
    private readonly DeferredMessageBuffer _bufferedMessages = new();
    private readonly Dictionary<string, int> _watchCountsByGroup = [];
    private ViewId _view;
    private View? _synchronizingView;
    private ViewMember _self;
    private int _ownJoinListPartsInFlight;      // parts of this node's join lists that are submitted but not yet delivered
    private bool _isJoinListPending;     // the current view needs this node's join list, which is not yet submitted

    public CpgNode(CpgOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentOutOfRangeException.ThrowIfLessThan(options.MessageBytesMax, CpgOptions.MessageBytesMin, nameof(options));
        _options = options;
        _table = new GroupTable(options.Self);
        _directory = new MemberDirectory(ControlMessageBytesMax);
        _localMemberships = new LocalMemberships(Math.Min(options.LocalMembershipsMax, CpgOptions.MembershipsPerNodeMax));
    }

    /// <summary>Process group counters since this node started.</summary>
    public CpgCounters Counters { get; } = new();

    /// <summary>
    /// True while the join list exchange of a new view is in progress. Group messages and membership changes are buffered meanwhile.
    /// </summary>
    public bool IsExchangingJoinLists => _joinLists.IsActive;

    /// <summary>The names of all non-empty groups, in ascending UTF-8 byte order.</summary>
    public IEnumerable<string> GroupNames => _table.GetSortedGroups().Where(group => group.Members.Length > 0).Select(group => group.Name);

    /// <summary>Returns the members of a group in ascending order, or an empty list if the group does not exist.</summary>
    public IReadOnlyList<GroupMember> MembersOf(string group) => _table.MembersOf(group);

    /// <summary>Returns the program behind a member, or null if it is unknown.</summary>
    public ClientDescription? FindClient(GroupMember member) => _directory.Find(member);

    /// <summary>Tells all nodes which program is behind a local session. Later calls for the session have no effect.</summary>
    public void DescribeSession(uint session, ClientDescription client, ICpgEffects effects) =>
        _directory.Describe(session, client, effects);

    /// <summary>
    /// Submits a join for a local session. The session becomes a member when <see cref="ICpgEffects.Changed"/> lists it as joined.
    /// </summary>
    public JoinResult Join(uint session, uint pid, string group, ICpgEffects effects)
    {
        if (GroupName.Validate(group) is not null) return new JoinResult(GroupRequestStatus.BadName, 0);
        if (_localMemberships.Contains(session, group)) return new JoinResult(GroupRequestStatus.AlreadyJoined, 0);
        if (_localMemberships.IsFull) return new JoinResult(GroupRequestStatus.LimitReached, 0);
        var slot = _localMemberships.Add(session, group).Slot;
        Span<byte> message = stackalloc byte[1 + (3 * GroupWire.VarintBytesMax) + GroupName.BytesMax];
        message[0] = (byte)GroupMessageKind.Join;
        var length = 1;
        length += GroupWire.WriteVarint(message[length..], slot);
        length += GroupWire.WriteVarint(message[length..], session);
        length += GroupWire.WriteVarint(message[length..], pid);
        length += Encoding.UTF8.GetBytes(group, message[length..]);
        effects.SubmitControl(message[..length]);
        return new JoinResult(GroupRequestStatus.Accepted, slot);
    }

    /// <summary>Submits a leave. The change that lists the member as left is the last event of the membership.</summary>
    public GroupRequestStatus Leave(uint slot, ICpgEffects effects)
    {
        if (!_localMemberships.TryGet(slot, out var membership) || membership.IsLeaving) return GroupRequestStatus.NotJoined;
        membership.IsLeaving = true;
        SubmitLeave([slot], GroupChangeReason.Leave, effects);
        return GroupRequestStatus.Accepted;
    }

    /// <summary>Submits a leave for every local member of the groups whose names have a prefix.</summary>
    public void LeaveAll(string groupPrefix, ICpgEffects effects)
    {
        foreach (var slot in _localMemberships.FindSlots(groupPrefix)) Leave(slot, effects);
    }

    /// <summary>Makes a closed session leave all its groups with reason ProcessDown.</summary>
    public void EndSession(uint session, ICpgEffects effects)
    {
        foreach (var slots in _localMemberships.MarkSessionLeaving(session).Chunk((ControlMessageBytesMax - 2) / GroupWire.VarintBytesMax))
            SubmitLeave(slots, GroupChangeReason.ProcessDown, effects);
        _directory.EndSession(session, effects);
    }

    /// <summary>
    /// Reports a group's messages on this node even if the group has no local member. Watching is local and is not replicated.
    /// </summary>
    public void Watch(string group) => _watchCountsByGroup[group] = _watchCountsByGroup.GetValueOrDefault(group) + 1;

    /// <summary>Cancels one call to <see cref="Watch"/>.</summary>
    public void Unwatch(string group)
    {
        if (_watchCountsByGroup.GetValueOrDefault(group) is var watches and > 1) _watchCountsByGroup[group] = watches - 1;
        else _watchCountsByGroup.Remove(group);
    }

    /// <summary>Sends a message to the group of the given membership, whose join may still be pending. Does not allocate.</summary>
    public SendResult Send(
        uint slot, ReadOnlySpan<byte> payload, DeliveryLevel level, ICpgEffects effects, byte[]? traceParent = null,
        bool expectsAnswers = false)
    {
        if (!_localMemberships.TryGet(slot, out var membership) || membership.IsLeaving)
            return new SendResult(GroupRequestStatus.NotJoined, 0);
        if (payload.Length > _options.MessageBytesMax) return new SendResult(GroupRequestStatus.TooLarge, 0);
        if (_bufferedMessages.BytesInUse > CpgOptions.BufferedBytesMax) return new SendResult(GroupRequestStatus.QueueFull, 0);
        Span<byte> header = stackalloc byte[GroupWire.MessageHeaderBytesMax];
        var headerLength = GroupWire.WriteMessageHeader(header, slot, traceParent, expectsAnswers);
        var (status, counter) = effects.Submit(header[..headerLength], payload, level);
        return new SendResult(ToGroupStatus(status), counter);
    }

    /// <summary>Handles a process group message in total order. Every node counts and drops the same malformed messages.</summary>
    public void OnMessage(in Delivery delivery, ReadOnlySpan<byte> payload, ICpgEffects effects)
    {
        var isList = KindOf(payload) == GroupMessageKind.JoinList;
        if (KindOf(payload) == GroupMessageKind.Describe) OnDescription(delivery.Sender, payload);
        else if (!_joinLists.IsActive) ApplyMessage(delivery, payload, effects);
        else if (isList) OnJoinList(delivery, payload, effects);
        else _bufferedMessages.Add(delivery, payload);
        if (isList && delivery.Sender == _options.Self) OnOwnJoinListPart(effects);
    }

    private void OnDescription(NodeId sender, ReadOnlySpan<byte> payload)
    {
        if (!_directory.Apply(sender, new GroupMessageReader(payload[1..]))) Counters.RecordDrop(GroupError.Malformed);
    }

    /// <summary>Applies a message, or drops it if the sender has not synchronised its group state with this node.</summary>
    private void ApplyMessage(in Delivery delivery, ReadOnlySpan<byte> payload, ICpgEffects effects)
    {
        if (!_table.TryGetNode(delivery.Sender, delivery.SenderIncarnation, out var node))
        {
            Counters.RecordDrop(GroupError.NotSynchronised);
            return;
        }

        switch (KindOf(payload))
        {
            case GroupMessageKind.Message or GroupMessageKind.TracedMessage or GroupMessageKind.Question or GroupMessageKind.TracedQuestion:
                OnGroupMessage(delivery, node, payload, effects);
                break;
            case GroupMessageKind.Join: OnJoin(node, new GroupMessageReader(payload[1..]), effects); break;
            case GroupMessageKind.Leave: OnLeave(node, new GroupMessageReader(payload[1..]), effects); break;
            case GroupMessageKind.JoinList: Counters.RecordDrop(GroupError.StaleJoinList); break;
            default: Counters.RecordDrop(GroupError.UnknownKind); break;
        }
    }

    private void OnGroupMessage(in Delivery delivery, NodeGroupMemberships node, ReadOnlySpan<byte> message, ICpgEffects effects)
    {
        var reader = new GroupMessageReader(message[1..]);
        var slot = reader.ReadVarint();
        var kind = KindOf(message);
        var trace = kind is GroupMessageKind.TracedMessage or GroupMessageKind.TracedQuestion
            ? reader.ReadBytes(TraceParent.Bytes).ToArray()
            : null;
        if (reader.HasFailed || (trace is not null && !TraceParent.IsValid(trace)))
        {
            Counters.RecordDrop(GroupError.Malformed);
            return;
        }

        var isOwn = delivery.Sender == _options.Self;
        if (!node.MembershipsBySlot.TryGetValue(slot, out var membership))
        {
            Counters.RecordDrop(GroupError.UnknownSlot);
            if (isOwn) effects.Dropped(delivery.Counter);
            return;
        }

        Counters.MessageCount++;
        if (!isOwn && membership.Group.LocalMemberCount == 0 && !_watchCountsByGroup.ContainsKey(membership.Group.Name)) return;
        effects.Message(new GroupDelivery(membership.Group.Name, membership.Member, slot, _view, delivery, trace), reader.Remaining);
        if (kind is GroupMessageKind.Question or GroupMessageKind.TracedQuestion && membership.Group.HasLocalAndRemoteMembers)
            effects.AnswerExpected();
    }

    private void OnJoin(NodeGroupMemberships node, GroupMessageReader reader, ICpgEffects effects)
    {
        var (slot, session, pid) = (reader.ReadVarint(), reader.ReadVarint(), reader.ReadVarint());
        if (reader.HasFailed || slot == 0)
        {
            Counters.RecordDrop(GroupError.Malformed);
            return;
        }

        if (_table.StageJoin(node, slot, session, pid, reader.Remaining) is { } error) Counters.RecordDrop(error);
        else EmitStagedChanges(GroupChangeReason.Join, effects);
    }

    private void OnLeave(NodeGroupMemberships node, GroupMessageReader reader, ICpgEffects effects)
    {
        var reason = reader.ReadByte();
        if (ValidateLeave(node, reader, reason) is { } error)
        {
            Counters.RecordDrop(error);
            return;
        }

        while (!reader.IsAtEnd)
        {
            var slot = reader.ReadVarint();
            _table.StageLeave(node, node.MembershipsBySlot[slot]);
            if (node.ViewMember.Node == _options.Self) _localMemberships.Remove(slot);
        }

        EmitStagedChanges((GroupChangeReason)reason, effects);
    }

    /// <summary>
    /// Validates a whole leave message before any of it is applied: the slots must ascend and must all belong to the sender.
    /// </summary>
    private static GroupError? ValidateLeave(NodeGroupMemberships node, GroupMessageReader reader, byte reason)
    {
        if (reader.HasFailed || reader.IsAtEnd || reason is not ((byte)GroupChangeReason.Leave or (byte)GroupChangeReason.ProcessDown))
            return GroupError.Malformed;
        for (uint last = 0; !reader.IsAtEnd;)
        {
            var slot = reader.ReadVarint();
            if (reader.HasFailed || slot <= last) return GroupError.Malformed;
            if (!node.MembershipsBySlot.ContainsKey(slot)) return GroupError.UnknownSlot;
            last = slot;
        }

        return null;
    }

    /// <summary>The maximum size of a control message in bytes, capped at the ring's message limit.</summary>
    private int ControlMessageBytesMax => Math.Min(GroupWire.ControlMessageBytesMax, _options.MessageBytesMax);

    private void EmitStagedChanges(GroupChangeReason reason, ICpgEffects effects) =>
        Counters.MembershipChangeCount += _table.ApplyAndEmitStagedChanges(reason, _view, effects);

    private static void SubmitLeave(ReadOnlySpan<uint> slots, GroupChangeReason reason, ICpgEffects effects)
    {
        var message = new byte[2 + (slots.Length * GroupWire.VarintBytesMax)];
        message[0] = (byte)GroupMessageKind.Leave;
        message[1] = (byte)reason;
        var length = 2;
        foreach (var slot in slots) length += GroupWire.WriteVarint(message.AsSpan(length), slot);
        effects.SubmitControl(message.AsSpan(0, length));
    }

    private static GroupMessageKind KindOf(ReadOnlySpan<byte> payload) => payload.IsEmpty ? default : (GroupMessageKind)payload[0];

    private static GroupRequestStatus ToGroupStatus(SubmitStatus status) => status switch
    {
        SubmitStatus.Accepted => GroupRequestStatus.Accepted,
        SubmitStatus.TooLarge => GroupRequestStatus.TooLarge,
        SubmitStatus.QueueFull => GroupRequestStatus.QueueFull,
        _ => GroupRequestStatus.NotRunning,
    };
}
