using System.Diagnostics.CodeAnalysis;
using System.Text;
using Membership.Links;
using Membership.Totem;

namespace Membership.Cpg;

/// <summary>One session's membership of one group in the replicated state.</summary>
internal sealed class ReplicatedMembership(uint slot, GroupMember member, ProcessGroupState group)
{
    public uint Slot { get; } = slot;

    public GroupMember Member { get; } = member;

    public ProcessGroupState Group { get; } = group;

    /// <summary>The number of the latest join list exchange in which the owning node listed this membership.</summary>
    public long ConfirmedInExchange { get; set; }
}

/// <summary>A process group and its members.</summary>
internal sealed class ProcessGroupState(string name)
{
    public string Name { get; } = name;

    /// <summary>The members in ascending order. Each change replaces the array, so callers may keep a reference.</summary>
    public GroupMember[] Members { get; set; } = [];

    /// <summary>The number of members on this node.</summary>
    public int LocalMemberCount { get; set; }

    public bool HasLocalAndRemoteMembers => LocalMemberCount > 0 && LocalMemberCount < Members.Length;

    public ulong ChangeCount { get; set; }

    /// <summary>The group's index when all groups are sorted by name. Valid only while a join list is being written.</summary>
    public uint SortedIndex { get; set; }

    /// <summary>The members that join or leave in the change being staged.</summary>
    public List<GroupMember> StagedMembers { get; } = [];

    /// <summary>The number of existing or staged memberships. The group is removed when this reaches zero.</summary>
    public int MembershipCount { get; set; }
}

/// <summary>All group memberships of one node, by slot.</summary>
internal sealed class NodeGroupMemberships(ViewMember name)
{
    public ViewMember ViewMember { get; } = name;

    public Dictionary<uint, ReplicatedMembership> MembershipsBySlot { get; } = [];
}

/// <summary>The replicated group state: the nodes whose memberships are known, and the members of each group.</summary>
/// <remarks>
/// A change is staged one membership at a time. <see cref="ApplyAndEmitStagedChanges"/> then applies it and emits one event per group.
/// </remarks>
internal sealed class GroupTable(NodeId self)
{
    private readonly Dictionary<string, ProcessGroupState> _groups = new(StringComparer.Ordinal);
    private readonly Dictionary<NodeId, NodeGroupMemberships> _nodes = [];
    private readonly List<ProcessGroupState> _changedGroups = [];
    private long _exchangeNumber;

    /// <summary>The number of nodes whose memberships are known, including this node.</summary>
    public int NodeCount => _nodes.Count;

    /// <summary>Returns all non-empty groups, sorted by the UTF-8 bytes of their names.</summary>
    public ProcessGroupState[] GetSortedGroups()
    {
        var groups = new ProcessGroupState[_groups.Count];
        _groups.Values.CopyTo(groups, 0);
        Array.Sort(groups, static (left, right) => GroupName.Compare(left.Name, right.Name));
        return groups;
    }

    public IReadOnlyList<GroupMember> MembersOf(string name) => _groups.TryGetValue(name, out var group) ? group.Members : [];

    /// <summary>Gets the memberships of one incarnation of a node. Returns false if they are unknown.</summary>
    public bool TryGetNode(NodeId node, ulong incarnation, [NotNullWhen(true)] out NodeGroupMemberships? members) =>
        _nodes.TryGetValue(node, out members) && members.ViewMember.Incarnation == incarnation;

    public NodeGroupMemberships AddNode(ViewMember name)
    {
        var members = new NodeGroupMemberships(name);
        _nodes.Add(name.Node, members);
        return members;
    }

    /// <summary>Removes every node that is not in the set and stages the removal of its memberships.</summary>
    public void StageRemovalOfAllExcept(HashSet<ViewMember> kept)
    {
        foreach (var node in _nodes.Values.Where(node => !kept.Contains(node.ViewMember)).OrderBy(node => node.ViewMember.Node).ToArray())
        {
            foreach (var membership in node.MembershipsBySlot.Values) StageRemoval(membership);
            _nodes.Remove(node.ViewMember.Node);
        }
    }

    /// <summary>Stages a new membership. Returns null on success, or else the reason for rejecting it.</summary>
    public GroupError? StageJoin(NodeGroupMemberships node, uint slot, uint session, uint pid, ReadOnlySpan<byte> name)
    {
        if (!GroupName.IsWellFormed(name)) return GroupError.BadName;
        if (node.MembershipsBySlot.ContainsKey(slot)) return GroupError.SlotTaken;
        if (node.MembershipsBySlot.Count >= CpgOptions.MembershipsPerNodeMax) return GroupError.TooMany;
        var group = FindOrAdd(name);
        var member = new GroupMember(node.ViewMember.Node, pid, session);
        if (Array.BinarySearch(group.Members, member) >= 0)
        {
            RemoveIfEmpty(group);
            return GroupError.AlreadyMember;
        }

        var membership = new ReplicatedMembership(slot, member, group) { ConfirmedInExchange = _exchangeNumber };
        node.MembershipsBySlot.Add(slot, membership);
        group.MembershipCount++;
        StageMemberChange(group, member);
        return null;
    }

    /// <summary>Stages the removal of a membership.</summary>
    public void StageLeave(NodeGroupMemberships node, ReplicatedMembership membership)
    {
        node.MembershipsBySlot.Remove(membership.Slot);
        StageRemoval(membership);
    }

    /// <summary>
    /// Starts checking the table against the join lists. Call <see cref="TryConfirmMembership"/> for each entry, then
    /// <see cref="GetUnconfirmedMemberships"/>.
    /// </summary>
    public void BeginJoinListCheck() => _exchangeNumber++;

    /// <summary>
    /// Marks a membership as confirmed by the join list entry for its slot. Returns false if the entry describes a different membership.
    /// </summary>
    public bool TryConfirmMembership(ReplicatedMembership membership, in JoinListEntry entry, ReadOnlySpan<byte> name)
    {
        if (membership.ConfirmedInExchange == _exchangeNumber) return true;
        if (membership.Member.Session != entry.Session || membership.Member.Pid != entry.Pid
            || !GroupName.AreSame(membership.Group.Name, name))
            return false;
        membership.ConfirmedInExchange = _exchangeNumber;
        return true;
    }

    /// <summary>Returns the node's memberships that its join list did not confirm.</summary>
    public ReplicatedMembership[] GetUnconfirmedMemberships(NodeGroupMemberships node) =>
        [
            .. node.MembershipsBySlot.Values.Where(membership => membership.ConfirmedInExchange != _exchangeNumber)
                .OrderBy(membership => membership.Slot),
        ];

    /// <summary>Applies the staged changes and emits one event per group, in name order. Returns the number of events.</summary>
    public int ApplyAndEmitStagedChanges(GroupChangeReason reason, ViewId view, ICpgEffects effects)
    {
        if (_changedGroups.Count == 0) return 0;
        if (_changedGroups.Count > 1) _changedGroups.Sort(static (left, right) => GroupName.Compare(left.Name, right.Name));
        var isJoin = reason is GroupChangeReason.Join or GroupChangeReason.NodeUp;
        foreach (var group in _changedGroups)
        {
            GroupMember[] staged = [.. group.StagedMembers];
            group.StagedMembers.Clear();
            Array.Sort(staged);
            group.Members = isJoin ? Union(group.Members, staged) : Except(group.Members, staged);
            foreach (var member in staged)
            {
                if (member.Node == self) group.LocalMemberCount += isJoin ? 1 : -1;
            }

            RemoveIfEmpty(group);
            effects.Changed(
                new GroupChange(group.Name, view, group.Members, isJoin ? staged : [], isJoin ? [] : staged, reason, ++group.ChangeCount));
        }

        var events = _changedGroups.Count;
        _changedGroups.Clear();
        return events;
    }

    private void StageRemoval(ReplicatedMembership membership)
    {
        membership.Group.MembershipCount--;
        StageMemberChange(membership.Group, membership.Member);
    }

    private void StageMemberChange(ProcessGroupState group, GroupMember member)
    {
        if (group.StagedMembers.Count == 0) _changedGroups.Add(group);
        group.StagedMembers.Add(member);
    }

    private ProcessGroupState FindOrAdd(ReadOnlySpan<byte> utf8)
    {
        Span<char> name = stackalloc char[GroupName.BytesMax];
        name = name[..Encoding.UTF8.GetChars(utf8, name)];
        var byName = _groups.GetAlternateLookup<ReadOnlySpan<char>>();
        if (byName.TryGetValue(name, out var known)) return known;
        var fresh = new ProcessGroupState(name.ToString());
        _groups.Add(fresh.Name, fresh);
        return fresh;
    }

    private void RemoveIfEmpty(ProcessGroupState group)
    {
        if (group.MembershipCount == 0) _groups.Remove(group.Name);
    }

    private static GroupMember[] Union(GroupMember[] members, GroupMember[] joined)
    {
        var all = new GroupMember[members.Length + joined.Length];
        var (from, with) = (0, 0);
        for (var i = 0; i < all.Length; i++)
        {
            all[i] = with == joined.Length || (from < members.Length && members[from] < joined[with]) ? members[from++] : joined[with++];
        }

        return all;
    }

    private static GroupMember[] Except(GroupMember[] members, GroupMember[] left)
    {
        var rest = new GroupMember[members.Length - left.Length];
        var (at, without) = (0, 0);
        foreach (var member in members)
        {
            if (without < left.Length && member == left[without]) without++;
            else rest[at++] = member;
        }

        return rest;
    }
}
