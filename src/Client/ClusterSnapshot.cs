namespace Membership.Client;

/// <summary>The nodes and the quorum state, as one daemon knew them at one moment.</summary>
/// <param name="IsQuorate">Whether the daemon's partition has quorum. False while the daemon is unreachable.</param>
/// <param name="Nodes">All configured nodes, in ascending order of their ids.</param>
public sealed record ClusterSnapshot(bool IsQuorate, IReadOnlyList<ClusterNodeSnapshot> Nodes)
{
    /// <summary>False if a watch has lost its connection, so that <see cref="Nodes"/> is only the last known state.</summary>
    public bool IsCurrent { get; init; } = true;

    /// <summary>One sentence that explains the quorum state. Do not match on it.</summary>
    public string Reason { get; init; } = "";

    /// <summary>The id of the membership view, or null before the daemon's first view.</summary>
    public string? ViewId { get; init; }

    internal ulong ViewNumber { get; init; }

    internal static ClusterSnapshot FromProto(V1.Quorum quorum) =>
        new(quorum.Quorate, [.. quorum.Members.Select(static node => new ClusterNodeSnapshot(node.Node, node.Name, node.Present))])
        {
            Reason = quorum.Reason,
            ViewId = quorum.View?.Id,
            ViewNumber = quorum.View?.Number ?? 0,
        };
}

/// <summary>A configured node.</summary>
/// <param name="Id">The node id.</param>
/// <param name="Name">The node name.</param>
/// <param name="IsMember">Whether the node is in the daemon's membership view.</param>
public sealed record ClusterNodeSnapshot(uint Id, string Name, bool IsMember);
