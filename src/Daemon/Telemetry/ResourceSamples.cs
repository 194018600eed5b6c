using System.Text.Json;
using Membership.Failover;

namespace Membership.Daemon.Telemetry;

/// <summary>Produces the samples of the resource metrics. A node outside the primary (quorate) partition exports none, because its stale values would mask the current values from other nodes.</summary>
internal static class ResourceSamples
{
    private static readonly IReadOnlyList<(string Word, ResourceState State)> States = [.. Enum.GetValues<ResourceState>().Select(static state => (JsonNamingPolicy.SnakeCaseLower.ConvertName(state.ToString()), state))];

    /// <summary>Returns one sample per resource and state, with the value 1 for the current state and 0 for the others.</summary>
    public static IEnumerable<Sample> OfStates(TelemetrySnapshot s) =>
        from resource in Decided(s)
        from state in States
        select Sample.Of(resource.State == state.State ? 1 : 0, Of(resource), new Label("state", state.Word));

    /// <summary>Returns a sample with the value 1 for each resource's owner node. There is at most one sample per resource, regardless of the cluster size.</summary>
    public static IEnumerable<Sample> OfOwners(TelemetrySnapshot s) =>
        Decided(s).SelectMany(resource => resource.Owner is { } owner ? new[] { Sample.Of(1, Of(resource), new Label("node", s.Configuration.NameOf(owner))) } : []);

    /// <summary>Returns the failure count of each resource, summed over all nodes.</summary>
    public static IEnumerable<Sample> OfFailures(TelemetrySnapshot s) =>
        Decided(s).Select(static resource => Sample.Of(resource.Failures.Sum(static failure => failure.Value.Count), Of(resource)));

    /// <summary>Returns how long each resource has been on its current owner node.</summary>
    public static IEnumerable<Sample> OfOwnerAges(TelemetrySnapshot s) =>
        s.Ring.Resources.State.IsPrimary ? s.Ring.Resources.SinceOwnerChanged.Select(static owner => Sample.Of(owner.Since.TotalSeconds, new Label("resource", owner.Resource))) : [];

    /// <summary>Returns whether the resources section of this node's configuration file differs from the active one.</summary>
    public static Sample[] OfSection(TelemetrySnapshot s) =>
        s.Ring.Resources.State is { IsPrimary: true } state ? [Sample.Of(state.Differing.Contains(s.Identity.Self.Id) ? 1 : 0)] : [];

    /// <summary>Returns whether the local keeper responds.</summary>
    public static Sample[] OfKeeper(TelemetrySnapshot s) => s.Ring.Resources.KeeperAnswers is { } answers ? [Sample.Of(answers ? 1 : 0)] : [];

    private static IReadOnlyList<ResourceStatus> Decided(TelemetrySnapshot s) => s.Ring.Resources.State is { IsPrimary: true } state ? state.Resources : [];

    private static Label Of(ResourceStatus resource) => new("resource", resource.Spec.Name);
}
