using Membership.Cpg;
using Membership.Links;
using Membership.Totem;

namespace Membership.Invariants;

/// <summary>A group membership as it was requested on the member's own node.</summary>
internal sealed class JoinRequestRecord(GroupMember member, string group)
{
    /// <summary>The slot assigned to the membership, or 0 until the join request has returned.</summary>
    public uint Slot { get; set; }

    public GroupMember Member { get; } = member;

    public string Group { get; } = group;

    public bool IsLeaveRequested { get; set; }

    public bool IsSessionEnded { get; set; }

    public bool IsActive => !IsLeaveRequested && !IsSessionEnded;
}

/// <summary>A group message as it was accepted on the sender's node.</summary>
internal sealed class GroupSendRecord(uint slot, ulong hash, int size, DeliveryLevel level)
{
    public uint Slot { get; } = slot;

    public ulong Hash { get; } = hash;

    public int Size { get; } = size;

    public DeliveryLevel Level { get; } = level;

    /// <summary>The outcome reported to the sender: delivered, dropped or failed. Null until an outcome is reported.</summary>
    public string? Outcome { get; set; }
}

/// <summary>The state of one group as observed by one incarnation.</summary>
internal sealed class ObservedGroupState(string name)
{
    public string Name { get; } = name;

    public IReadOnlyList<GroupMember> Members { get; set; } = [];

    public ulong Hash { get; set; }

    public ulong Change { get; set; }

    public bool HasMember(GroupMember member)
    {
        foreach (var one in Members)
        {
            if (one == member) return true;
        }
        return false;
    }

    public bool HasNode(NodeId node)
    {
        foreach (var one in Members)
        {
            if (one.Node == node) return true;
        }
        return false;
    }
}

/// <summary>The group events that one incarnation observed between two regular views.</summary>
internal sealed class GroupViewPeriod(IncarnationRecord owner, RingRecord ring, HashSet<ViewMember> known)
{
    public IncarnationRecord Owner { get; } = owner;

    public RingRecord Ring { get; } = ring;

    /// <summary>The incarnations whose group members the owner already knew when the view began.</summary>
    public HashSet<ViewMember> KnownIncarnations { get; } = known;

    /// <summary>
    /// Whether the owner observed a group member on a node that it did not know when the view began. This implies that all join lists had
    /// arrived.
    /// </summary>
    public bool HasSeenUnknownNode { get; set; }

    /// <summary>Whether the owner reported that it knew the group members of all nodes when the regular view ended.</summary>
    public bool HasAllJoinLists { get; set; }

    /// <summary>Whether the owner observed a totally ordered group event (a join, a leave or a message) in this view.</summary>
    public bool HasOrderedEvent { get; set; }

    /// <summary>The groups that still contain members on nodes that left the view.</summary>
    public HashSet<string> GroupsAwaitingNodeDown { get; } = [];

    /// <summary>The groups whose NodeUp event has been reported in this view.</summary>
    public HashSet<string> GroupsWithNodeUp { get; } = [];

    /// <summary>For each other ring member, the hashes of the events that both it and the owner must observe in this order.</summary>
    public Dictionary<NodeId, List<ulong>> SharedEvents { get; } = [];

    /// <summary>The lengths of the lists in <see cref="SharedEvents"/> when the regular view ended.</summary>
    public Dictionary<NodeId, int>? SharedCountsAtTransitional { get; set; }

    /// <summary>A hash of the members of all groups at the end of the epoch.</summary>
    public ulong MembersHash { get; set; }

    public bool IsKnown(NodeId node)
    {
        foreach (var member in KnownIncarnations)
        {
            if (member.Node == node) return true;
        }
        return false;
    }
}

/// <summary>The group history of one incarnation: the requests of its sessions and the events that it observed.</summary>
internal sealed class IncarnationGroupHistory
{
    public Dictionary<uint, JoinRequestRecord> JoinRequestsBySlot { get; } = [];

    /// <summary>The join requests for each session and group, oldest first.</summary>
    public Dictionary<(GroupMember Member, string Group), List<JoinRequestRecord>> ByMember { get; } = [];

    public Dictionary<ulong, GroupSendRecord> SentMessages { get; } = [];

    public Dictionary<string, ObservedGroupState> Groups { get; } = [];

    /// <summary>The counter of the last delivered group message, by index of the sending incarnation.</summary>
    public Dictionary<int, ulong> LastCounterBySender { get; } = [];

    public GroupViewPeriod? Epoch { get; set; }

    public ulong MembersHash { get; set; }
}
