using System.Globalization;
using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Timeline;

/// <summary>The part of a resource's status whose change is an event.</summary>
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
    public string StateCode => FormatState(State);

    public static string FormatState(ResourceState state) => state.ToString().ToLowerInvariant();

    /// <summary>Returns true for a resource that nobody can check, and that probably still serves.</summary>
    /// <remarks>An address does not outlast the lease of a keeper that is silent.</remarks>
    public static bool MayServe(ResourceStatus resource) =>
        resource is { State: ResourceState.Unknown, Code: not ReasonCodes.HeldCheckFails }
        and not { Code: ReasonCodes.KeeperSilent, Spec.Capabilities.IsSilencedByKernel: true };

    /// <summary>Returns the event id. Readers take the state from its last word, so its form is the same in every release.</summary>
    public string GetId(ResourceStatus resource)
    {
        var state = IsTransition && State == ResourceState.Blocked ? $"{Wait} waiting" : State.ToString();
        return string.Create(CultureInfo.InvariantCulture, $"{resource.Spec.Name} {resource.StartNumber:x} {state}");
    }
}
