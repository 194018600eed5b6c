using System.Text.Json;
using Membership.Failover;

namespace Membership.Daemon.Telemetry;

/// <summary>
/// Produces the samples of the resource metrics. A node outside the primary (quorate) partition exports none, because its stale values
/// would mask the current values from other nodes.
/// </summary>
internal static class ResourceSamples
{
    private static readonly IReadOnlyList<(string Word, ResourceState State)> StateLabels =
        [.. Enum.GetValues<ResourceState>().Select(static state => (JsonNamingPolicy.SnakeCaseLower.ConvertName(state.ToString()), state))];

    /// <summary>Returns one sample per resource and state, with the value 1 for the current state and 0 for the others.</summary>
    public static IEnumerable<Sample> StateSamples(TelemetrySnapshot s) =>
        from resource in ResourcesIfPrimary(s)
        from state in StateLabels
        select Sample.Create(resource.State == state.State ? 1 : 0, ResourceLabel(resource), new Label("state", state.Word));

    /// <summary>
    /// Returns a sample with the value 1 for each resource's owner node. There is at most one sample per resource, regardless of the
    /// cluster size.
    /// </summary>
    public static IEnumerable<Sample> OwnerSamples(TelemetrySnapshot s) =>
        ResourcesIfPrimary(s).SelectMany(resource =>
            resource.Owner is { } owner
                ? new[] { Sample.Create(1, ResourceLabel(resource), new Label("node", s.Configuration.NameOf(owner))) }
                : []);

    /// <summary>Returns the failure count of each resource, summed over all nodes.</summary>
    public static IEnumerable<Sample> FailureSamples(TelemetrySnapshot s) =>
        ResourcesIfPrimary(s).Select(
            static resource => Sample.Create(resource.Failures.Sum(static failure => failure.Value.Count), ResourceLabel(resource)));

    /// <summary>Returns one sample for each resource that the cluster has stopped, with the code of the last reason.</summary>
    public static IEnumerable<Sample> LastStopSamples(TelemetrySnapshot s) => ResourcesIfPrimary(s).SelectMany(
        static resource => resource.LastStop is { } stop
            ? new[] { Sample.Create(1, ResourceLabel(resource), new Label("reason", stop.Code)) }
            : []);

    /// <summary>Returns how long each resource has been on its current owner node.</summary>
    public static IEnumerable<Sample> OwnerAgeSamples(TelemetrySnapshot s) =>
        s.Ring.Resources.State.IsPrimary
            ? s.Ring.Resources.SinceOwnerChanged
                .Select(static owner => Sample.Create(owner.Since.TotalSeconds, new Label("resource", owner.Resource)))
            : [];

    /// <summary>Returns for each copy of a resource with roles whether it is the primary.</summary>
    public static IEnumerable<Sample> CopyPrimarySamples(TelemetrySnapshot s) =>
        CopySamples(s, static (set, copy) => set.Primary is { IsRunning: true } primary && primary.Node == copy.Node ? 1 : 0);

    /// <summary>Returns for each copy of replicated data whether it has every acknowledged write.</summary>
    public static IEnumerable<Sample> CopyInSyncSamples(TelemetrySnapshot s) =>
        CopySamples(
            s, static (set, copy) => set.Spec.Capabilities.KeepsInSyncSet ? set.GetSyncState(copy) == SyncState.InSync ? 1 : 0 : null);

    /// <summary>Returns the lag of each secondary that replicates.</summary>
    public static IEnumerable<Sample> CopyLagSamples(TelemetrySnapshot s) => CopySamples(s, static (set, copy) => set.FindLag(copy.Node));

    /// <summary>Returns how far the replay of each secondary is behind its primary.</summary>
    public static IEnumerable<Sample> CopyReplayLagSamples(TelemetrySnapshot s) =>
        CopySamples(s, static (set, copy) => set.Primary?.Node == copy.Node ? null : set.FindPosition(copy.Node)?.LagBytes);

    /// <summary>Returns how far each primary has written its log, and each secondary has replayed it.</summary>
    public static IEnumerable<Sample> CopyPositionSamples(TelemetrySnapshot s) =>
        CopySamples(s, static (set, copy) => set.FindPosition(copy.Node)?.Offset);

    /// <summary>Returns for each running copy whether a changed parameter waits for its restart.</summary>
    public static IEnumerable<Sample> CopyPendingRestartSamples(TelemetrySnapshot s) =>
        CopySamples(s, static (_, copy) => copy.Report is { } own ? own.Conditions.HasFlag(CopyConditions.PendingRestart) ? 1 : 0 : null);

    /// <summary>Returns whether the resources section of this node's configuration file differs from the active one.</summary>
    public static Sample[] ConfigurationDiffersSamples(TelemetrySnapshot s) =>
        s.Ring.Resources.State is { IsPrimary: true } state
            ? [Sample.Create(state.NodesWithOtherConfiguration.Contains(s.Identity.Self.Id) ? 1 : 0)]
            : [];

    /// <summary>Returns whether the local keeper responds.</summary>
    public static Sample[] KeeperSamples(TelemetrySnapshot s) =>
        s.Ring.Resources.IsKeeperResponding is { } isResponding ? [Sample.Create(isResponding ? 1 : 0)] : [];

    private static IEnumerable<Sample> CopySamples(TelemetrySnapshot s, Func<CopySet, DataCopy, double?> getValue)
    {
        foreach (var resource in ResourcesIfPrimary(s))
        {
            if (resource is not { Spec.IsPrimaryRole: true, CopySet: { } set }) continue;
            foreach (var copy in set.Copies)
            {
                if (getValue(set, copy) is { } value)
                    yield return Sample.Create(value, ResourceLabel(resource), new Label("node", s.Configuration.NameOf(copy.Node)));
            }
        }
    }

    private static IReadOnlyList<ResourceStatus> ResourcesIfPrimary(TelemetrySnapshot s) =>
        s.Ring.Resources.State is { IsPrimary: true } state ? state.Resources : [];

    private static Label ResourceLabel(ResourceStatus resource) => new("resource", resource.Spec.Name);
}
