using Membership.Links;

namespace Membership.Failover.Activity;

/// <summary>The part of an instance's configuration on which its safety depends.</summary>
internal sealed record InstanceTraits
{
    /// <summary>The instance must never run on two nodes, even if one of them has lost its lease.</summary>
    public bool IsExclusive { get; init; }

    /// <summary>Both partitions of a two-node cluster may run the instance.</summary>
    public bool ServesBothPartitions { get; init; }

    /// <inheritdoc cref="ResourceTypes.ResourceDescriptor.CanProbe"/>
    public bool CanProbe { get; init; }

    /// <summary>The keeper itself runs the instance, so it can stop feeding the watchdog on its account.</summary>
    public bool IsRunByKeeper { get; init; }

    /// <summary>Instances with the same key may be one service under two names. Null if the name alone identifies the service.</summary>
    public string? RenameKey { get; init; }

    /// <summary>The only nodes on which the instance may run; empty for all nodes.</summary>
    public IReadOnlyList<NodeId> Only { get; init; } = [];

    public bool MayRunOn(NodeId node) => Only.Count == 0 || Only.Contains(node);
}
