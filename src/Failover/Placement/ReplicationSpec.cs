using Membership.Links;

namespace Membership.Failover;

/// <summary>The settings of a resource whose copies have roles: one primary, and secondaries that follow it.</summary>
/// <remarks>They are not part of <see cref="ResourceSpec.Settings"/>, so a change does not restart the resource.</remarks>
public sealed record ReplicationSpec
{
    /// <summary>The number of copies that must have a write before it is acknowledged: 1 or 2.</summary>
    public int MinInSync { get; init; } = 1;

    /// <summary>The nodes whose copies follow the primary but never join the in-sync set.</summary>
    public IReadOnlyList<NodeId> Async { get; init; } = [];
}
