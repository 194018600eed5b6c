namespace Membership.Cpg;

/// <summary>The reason why a process group message was dropped. Nodes that share the same group state drop the same messages.</summary>
public enum GroupError
{
    /// <summary>The message kind or one of its flags is unknown.</summary>
    UnknownKind,

    /// <summary>The message is truncated, has trailing bytes or contains an out-of-range number.</summary>
    Malformed,

    /// <summary>The group name is empty, too long, not valid UTF-8, or contains control characters.</summary>
    BadName,

    /// <summary>A join uses a slot (membership number) that is already in use.</summary>
    SlotTaken,

    /// <summary>A session tried to join a group of which it is already a member.</summary>
    AlreadyMember,

    /// <summary>A message or leave refers to a membership that does not exist.</summary>
    UnknownSlot,

    /// <summary>A node exceeded <see cref="CpgOptions.MembershipsPerNodeMax"/> memberships.</summary>
    TooMany,

    /// <summary>A join list belongs to another view or was not expected. This is common after a short-lived view.</summary>
    StaleJoinList,

    /// <summary>
    /// The sender's memberships are unknown because the view ended before all join lists arrived. This is common after a short-lived view.
    /// </summary>
    NotSynchronised,
}

/// <summary>Process group counters since this node started.</summary>
public sealed class CpgCounters
{
    private readonly long[] _dropsPerReason = new long[(int)GroupError.NotSynchronised + 1];

    /// <summary>The number of ordered messages from group members, whether or not they had a local recipient.</summary>
    public long MessageCount { get; internal set; }

    /// <summary>The number of membership changes, counted once per affected group.</summary>
    public long MembershipChangeCount { get; internal set; }

    /// <summary>The number of join list exchanges that completed.</summary>
    public long JoinListExchangeCount { get; internal set; }

    /// <summary>The number of join list exchanges that a view change aborted.</summary>
    public long AbortedJoinListExchangeCount { get; internal set; }

    /// <summary>The number of memberships that were missing from their own node's join list. A nonzero value indicates a bug.</summary>
    public long UnconfirmedMembershipCount { get; internal set; }

    /// <summary>Returns the number of messages dropped for the given reason.</summary>
    public long GetDroppedCount(GroupError error) => _dropsPerReason[(int)error];

    internal void RecordDrop(GroupError error) => _dropsPerReason[(int)error]++;
}
