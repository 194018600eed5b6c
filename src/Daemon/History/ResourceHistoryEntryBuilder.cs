using System.Globalization;
using Membership.Daemon.Configuration;
using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.History;

/// <summary>
/// Builds history entries for resources: their initial location, each move or state change, and its cause. Not thread-safe.
/// </summary>
/// <param name="current">The active configuration, used for node names and the failure detection timeout.</param>
/// <param name="withNames">Replaces node ids in a message with node names.</param>
/// <param name="getDeparture">Returns how a node left the cluster, or null if it is a member.</param>
/// <param name="lastEntryIds">The id of the last entry that an earlier daemon run recorded for each resource, by resource name.</param>
internal sealed class ResourceHistoryEntryBuilder(
    CurrentConfiguration current,
    Func<string, string> withNames,
    Func<NodeId, ResourceHistoryEntryBuilder.DepartureKind?> getDeparture,
    IReadOnlyDictionary<string, string> lastEntryIds)
{
    private readonly Dictionary<string, RecordedResource> _recordedResources = new(StringComparer.Ordinal);
    private IReadOnlyList<ResourceSpec> _specs = [];
    private ulong _sectionDigest;   // digest of the active resources section; 0 until the first state arrives

    /// <summary>How a node left the cluster.</summary>
    internal enum DepartureKind
    {
        /// <summary>The node disappeared without notice.</summary>
        Lost,

        /// <summary>The node announced that it was leaving.</summary>
        Left,
    }

    /// <summary>The last recorded state of a resource.</summary>
    /// <param name="State">The resource's state.</param>
    /// <param name="Owner">The node that owned the resource.</param>
    /// <param name="DownSince">The start of the current downtime, or null if the resource is running.</param>
    /// <param name="Failures">The resource's failure count on the owner node.</param>
    private sealed record RecordedResource(ResourceState State, NodeId? Owner, DateTimeOffset? DownSince, int Failures);

    /// <summary>Returns the history entries for everything that changed since the previous resource state.</summary>
    public IEnumerable<HistoryEntry> CreateEntries(FailoverState state, DateTimeOffset at)
    {
        if (CreateSectionChangeEntry(state, at) is { } sectionEntry) yield return sectionEntry;
        foreach (var resource in state.Resources)
        {
            if (CreateEntry(resource, state, at) is { } entry) yield return entry;
        }

        foreach (var removedName in _recordedResources.Keys.Except(state.Resources.Select(static resource => resource.Spec.Name)).ToList())
        {
            _recordedResources.Remove(removedName);
            yield return new HistoryEntry(
                at, "resource", $"{removedName} was stopped and removed: it is no longer in the configuration",
                [removedName])
            { Id = string.Create(CultureInfo.InvariantCulture, $"{removedName} removed {state.ConfigurationDigest:x16}") };
        }
    }

    private HistoryEntry? CreateSectionChangeEntry(FailoverState state, DateTimeOffset at)
    {
        if (state.ConfigurationDigest == _sectionDigest) return null;
        var (isFirst, before) = (_sectionDigest == 0, _specs);
        (_sectionDigest, _specs) =
            (state.ConfigurationDigest,
                [.. state.Resources.Where(static resource => !resource.IsRemoved).Select(static resource => resource.Spec)]);
        return isFirst
            ? null
            : ConfigurationChangeEntry.Create(
                ConfigurationDifferences.Compare(current.Value, before, _specs), at,
                string.Create(CultureInfo.InvariantCulture, $"section {state.ConfigurationDigest:x16}"));
    }

    private HistoryEntry? CreateEntry(ResourceStatus resource, FailoverState state, DateTimeOffset at)
    {
        var name = resource.Spec.Name;
        var isRunning = resource.State == ResourceState.Running;
        var before = _recordedResources.GetValueOrDefault(name);
        // A transient state gets no entry.
        if (resource.State is ResourceState.Starting or ResourceState.Stopping
            || resource is { State: ResourceState.Blocked, NeedsOperator: false })
        {
            if (before is { DownSince: null })
                _recordedResources[name] = before with { DownSince = at - GetFailureDetectionDelay(before.Owner) };
            return null;
        }

        DateTimeOffset? since = isRunning
            ? null
            : before?.DownSince ?? (before is { State: ResourceState.Running } ? at - GetFailureDetectionDelay(before.Owner) : at);
        _recordedResources[name] = new RecordedResource(resource.State, resource.Owner, since, CountFailuresOn(resource, resource.Owner));
        if (before is { } last && (last.State, last.Owner) == (resource.State, resource.Owner) && last.DownSince is null == isRunning)
            return null;
        var id = string.Create(CultureInfo.InvariantCulture, $"{name} {resource.StartNumber:x} {resource.State}");
        if (before is null && lastEntryIds.GetValueOrDefault(name) == id) return null;
        var text = resource.State switch
        {
            // Not null: a running resource has an owner.
            ResourceState.Running =>
                $"{name} is running on {NameOf(resource.Owner!.Value)}{(before?.Owner is { } from && from != resource.Owner ? $", moved from {NameOf(from)}" : "")}",
            ResourceState.Stopped => $"{name} is stopped",
            ResourceState.Unknown => $"the state of {name} is unknown",
            _ => $"{name} is not running on any node",
        };
        return new HistoryEntry(
            at, "resource", text, [name, .. new[] { before?.Owner, resource.Owner }.OfType<NodeId>().Distinct().Select(NameOf)])
        {
            Reason = string.Join(
                "; ",
                new[] { DescribeCause(resource, before, state), withNames(resource.Reason) }.Where(static sentence => sentence.Length > 0)),
            SilentMs = isRunning && before is { Owner: not null, DownSince: { } stopped }
                ? Math.Max(0, (long)(at - stopped).TotalMilliseconds)
                : 0,
            Id = id,
            Owner = resource.Owner is { } owner ? NameOf(owner) : null,
        };
    }

    /// <summary>Describes what happened to a resource on its previous node. The placement reason explains only its new location.</summary>
    private string DescribeCause(ResourceStatus resource, RecordedResource? before, FailoverState state)
    {
        if (before?.Owner is not { } from) return "";
        var name = NameOf(from);
        if (CountFailuresOn(resource, from) > before.Failures)
            return $"it failed on {name}: {withNames(resource.Failures.First(failure => failure.Key == from).Value.Reason).TrimEnd('.')}";
        if (getDeparture(from) is { } departure) return departure == DepartureKind.Left ? $"{name} left the cluster" : $"{name} is lost";
        if (from == resource.Owner) return "";
        return state.Standby.Contains(from) ? $"{name} is in standby" : "";
    }

    private static int CountFailuresOn(ResourceStatus resource, NodeId? node) =>
        resource.Failures.Where(failure => failure.Key == node).Sum(static failure => failure.Value.Count);

    /// <summary>
    /// Returns the failure detection time if the owner was lost, otherwise zero. A lost node was already unreachable for that long before
    /// it was declared lost.
    /// </summary>
    private TimeSpan GetFailureDetectionDelay(NodeId? owner) =>
        owner is { } node && getDeparture(node) == DepartureKind.Lost ? current.Value.Timing.LinkDownTimeout : TimeSpan.Zero;

    private string NameOf(NodeId node) => current.GetDisplayName(node);
}
