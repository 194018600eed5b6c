using Membership.Links;
using Membership.ResourceTypes;

namespace Membership.Failover.Activity;

/// <summary>The part of an instance's configuration on which its safety depends.</summary>
internal sealed record InstanceTraits
{
    /// <summary>The instance must never run on two nodes, even if one of them has lost its lease.</summary>
    public bool IsExclusive { get; init; }

    /// <inheritdoc cref="ResourceSpec.AwaitsProtection"/>
    public bool AwaitsProtection { get; init; }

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

    /// <summary>The resource to which the instance belongs; null if it is that resource's only instance and has its name.</summary>
    public string? Resource { get; init; }

    /// <summary>The resources that the instance runs with.</summary>
    public IReadOnlyList<string> Supports { get; init; } = [];

    /// <summary>The claims that are derived from the instance's settings.</summary>
    public IReadOnlyList<ResourceClaim> Claims { get; init; } = [];

    /// <summary>The claim that stands for the type and all settings; null if the type has no claims.</summary>
    public ResourceClaim? Definition => Claims is [{ Kind: ClaimKind.Definition } first, ..] ? first : null;

    public bool MayRunOn(NodeId node) => Only.Count == 0 || Only.Contains(node);
}
