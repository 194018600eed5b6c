using Membership.Failover;

namespace Membership.Requests;

/// <summary>The commands that implement one operator request about a resource, and the resources that they affect.</summary>
/// <param name="Commands">The commands to submit, in order. There is at least one.</param>
public sealed record ResourceCommandPlan(IReadOnlyList<Operation.ResourceCommand> Commands)
{
    /// <summary>The other running resources that move or restart together with the named one, in start order.</summary>
    public IReadOnlyList<ResourceStatus> Companions { get; init; } = [];

    /// <summary>The resources that a restart stops, in their state before it.</summary>
    public IReadOnlyList<ResourceStatus> Restarted { get; init; } = [];
}
