using System.Collections.ObjectModel;
using Membership.Failover;

namespace Membership.Daemon.Timeline;

/// <summary>The state of the nodes and resources at one moment, by name.</summary>
/// <param name="Absent">The configured nodes that are not members.</param>
internal sealed record ClusterPicture(
    bool IsQuorate, IReadOnlyList<string> Members, IReadOnlyList<string> Absent, IReadOnlyList<string> Standby,
    IReadOnlyDictionary<string, ResourcePicture> Resources)
{
    /// <summary>The picture of a daemon that is in no view.</summary>
    public static ClusterPicture Unknown { get; } = new(false, [], [], [], ReadOnlyDictionary<string, ResourcePicture>.Empty);
}

/// <summary>The state of one resource in a <see cref="ClusterPicture"/>.</summary>
/// <param name="State">A value of <c>PastResource.state</c>.</param>
/// <param name="IsDown">The resource is wanted, and is known not to serve.</param>
internal sealed record ResourcePicture(string State, string? Owner = null, bool IsDown = false)
{
    public static ResourcePicture Unknown { get; } = new(ResourceSituation.FormatState(ResourceState.Unknown));

    public static ResourcePicture Of(ResourceStatus resource, string? owner) =>
        new(ResourceSituation.FormatState(resource.State), owner, resource.IsOut && !ResourceSituation.MayServe(resource));
}
