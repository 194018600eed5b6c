using Membership.Links;
using Membership.Replication;

namespace Membership.Failover.Activity;

/// <summary>The facts with which a primary view begins. They are identical on all members.</summary>
/// <param name="Position">The log position of the start.</param>
/// <param name="Members">The members and their reports, in ascending order.</param>
/// <param name="IsClear">All earlier leases are already known to have expired.</param>
internal sealed record ViewStart(LogPosition Position, IReadOnlyList<ReportingMember> Members, bool IsClear)
{
    /// <summary>All configured nodes, present or not.</summary>
    public IReadOnlyCollection<NodeId> ConfiguredNodes { get; init; } = [];

    /// <summary>The nodes that can be quorate without any other.</summary>
    public IReadOnlyCollection<NodeId> NodesQuorateAlone { get; init; } = [];

    /// <summary>The absent nodes that may have had the witness's votes in a view that no member knows of.</summary>
    public IReadOnlyCollection<NodeId> PossiblyActiveAbsentNodes { get; init; } = [];
}
