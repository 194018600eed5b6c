namespace Membership.Client;

/// <summary>
/// Identifies a group member by its node, its process id, and a session number that distinguishes clients in the same process.
/// </summary>
/// <remarks>Unique within a group. Members sort by node, then by session, and member lists use this order on every node.</remarks>
/// <param name="Node">The id of the node whose daemon the client uses, 1 to 65535.</param>
/// <param name="ProcessId">The client's process id, or 0 if it runs on a different host than its daemon.</param>
/// <param name="Session">The session number, unique until the daemon restarts.</param>
/// <example>
/// <code>
/// bool isFirst = group.Members[0] == group.Self;
/// </code>
/// </example>
public readonly record struct Member(uint Node, uint ProcessId, uint Session) : IComparable<Member>
{
    /// <summary>Compares members by node, then by session.</summary>
    public int CompareTo(Member other) => Node != other.Node ? Node.CompareTo(other.Node) : Session.CompareTo(other.Session);

    /// <summary>Formats the member, for example <c>n1/77.3</c> for node 1, process 77, session 3.</summary>
    public override string ToString() => $"n{Node}/{ProcessId}.{Session}";

    /// <summary>Returns whether the left member sorts before the right one.</summary>
    public static bool operator <(Member left, Member right) => left.CompareTo(right) < 0;

    /// <summary>Returns whether the left member sorts after the right one.</summary>
    public static bool operator >(Member left, Member right) => left.CompareTo(right) > 0;

    /// <summary>Returns whether the left member sorts before or equal to the right one.</summary>
    public static bool operator <=(Member left, Member right) => left.CompareTo(right) <= 0;

    /// <summary>Returns whether the left member sorts after or equal to the right one.</summary>
    public static bool operator >=(Member left, Member right) => left.CompareTo(right) >= 0;

    internal static Member From(V1.GroupMember member) => new(member.Node, member.Pid, member.Session);

    internal static IReadOnlyList<Member> From(IEnumerable<V1.GroupMember> members) => [.. members.Select(From)];
}
