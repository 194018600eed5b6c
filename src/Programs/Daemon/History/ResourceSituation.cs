using System.Globalization;
using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.History;

/// <summary>The part of a resource's status whose change is worth a history entry.</summary>
/// <param name="State">The resource's state.</param>
/// <param name="Owner">The node on which it starts, runs or stops.</param>
/// <param name="IsTransition">The state is expected to end by itself.</param>
/// <param name="Run">For a running resource, its start number. Otherwise 0, so that repeated starts on one node are one situation.</param>
/// <param name="Wait">For a blocked resource, the code of what it waits for. Otherwise empty.</param>
internal readonly record struct ResourceSituation(ResourceState State, NodeId? Owner, bool IsTransition, ulong Run, string Wait)
{
    public static ResourceSituation Of(ResourceStatus resource) => new(
        resource.State, resource.Owner,
        resource.State is ResourceState.Starting or ResourceState.Stopping or ResourceState.Blocked && !resource.NeedsOperator,
        resource.State == ResourceState.Running ? resource.StartNumber : 0, resource.State == ResourceState.Blocked ? resource.Code : "");

    /// <summary>The value of <c>HistoryEvent.state</c>.</summary>
    public string StateCode => State.ToString().ToLowerInvariant();

    /// <summary>Returns the event id. Readers take the state from its last word, so its form is the same in every release.</summary>
    public string GetId(ResourceStatus resource)
    {
        var state = IsTransition && State == ResourceState.Blocked ? $"{Wait} waiting" : State.ToString();
        return string.Create(CultureInfo.InvariantCulture, $"{resource.Spec.Name} {resource.StartNumber:x} {state}");
    }

    /// <param name="name">The resource name.</param>
    /// <param name="owner">The name of <see cref="Owner"/>.</param>
    /// <param name="from">The name of the node on which the resource ran before, if known.</param>
    public string Describe(string name, string? owner, string? from) => State switch
    {
        ResourceState.Running => $"{name} is running on {owner}{(from is not null && from != owner ? $", moved from {from}" : "")}",
        ResourceState.Starting => $"{name} is starting on {owner}",
        ResourceState.Stopping => IsTransition ? $"{name} is stopping on {owner}" : $"{name} does not stop on {owner}",
        ResourceState.Blocked when IsTransition => $"{name} is waiting to start",
        ResourceState.Blocked when Wait == ReasonCodes.LostGrant => $"{name} cannot fail over, because it may still be running",
        ResourceState.Backup => $"{name} is the backup of a router outside the cluster",
        ResourceState.Stopped => $"{name} is stopped",
        ResourceState.Unknown => $"the state of {name} is unknown",
        _ => $"{name} is not running on any node",
    };
}
