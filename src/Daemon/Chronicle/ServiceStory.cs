using System.Globalization;
using Membership.Daemon.Configuration;
using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Chronicle;

/// <summary>Builds history entries for resources: their initial location, each move or state change, and its cause. Not thread-safe.</summary>
/// <param name="current">The active configuration, used for node names and the failure detection timeout.</param>
/// <param name="withNames">Replaces node ids in a message with node names.</param>
/// <param name="absence">Returns how a node left the cluster, or null if it is a member.</param>
/// <param name="told">The id of the last entry that an earlier daemon run recorded for each resource, by resource name.</param>
internal sealed class ServiceStory(CurrentConfiguration current, Func<string, string> withNames, Func<NodeId, ServiceStory.Gone?> absence, IReadOnlyDictionary<string, string> told)
{
    private readonly Dictionary<string, Service> _services = new(StringComparer.Ordinal);
    private IReadOnlyList<ResourceSpec> _specs = [];
    private ulong _section;   // digest of the active resources section; 0 until the first state arrives

    /// <summary>How a node left the cluster.</summary>
    internal enum Gone
    {
        /// <summary>The node disappeared without notice.</summary>
        Lost,

        /// <summary>The node announced that it was leaving.</summary>
        Left,
    }

    /// <summary>The last recorded state of a resource.</summary>
    /// <param name="State">The resource's state.</param>
    /// <param name="Owner">The node that owned the resource.</param>
    /// <param name="Served">The start of the current downtime, or null if the resource is running.</param>
    /// <param name="Failures">The resource's failure count on the owner node.</param>
    private sealed record Service(ResourceState State, NodeId? Owner, DateTimeOffset? Served, int Failures);

    /// <summary>Returns the history entries for everything that changed since the previous resource state.</summary>
    public IEnumerable<Happening> Take(FailoverState state, DateTimeOffset at)
    {
        if (Files(state, at) is { } files) yield return files;
        foreach (var resource in state.Resources)
        {
            if (Take(resource, state, at) is { } happening) yield return happening;
        }

        foreach (var gone in _services.Keys.Except(state.Resources.Select(static resource => resource.Spec.Name)).ToList())
        {
            _services.Remove(gone);
            yield return new Happening(at, "resource", $"{gone} was stopped and removed: it is no longer in the configuration", [gone]) { Id = string.Create(CultureInfo.InvariantCulture, $"{gone} removed {state.Section:x16}") };
        }
    }

    private Happening? Files(FailoverState state, DateTimeOffset at)
    {
        if (state.Section == _section) return null;
        var (isFirst, before) = (_section == 0, _specs);
        (_section, _specs) = (state.Section, [.. state.Resources.Where(static resource => !resource.IsRemoved).Select(static resource => resource.Spec)]);
        return isFirst ? null : FileStory.Of(ConfigurationDifferences.Between(current.Value, before, _specs), at, string.Create(CultureInfo.InvariantCulture, $"section {state.Section:x16}"));
    }

    private Happening? Take(ResourceStatus resource, FailoverState state, DateTimeOffset at)
    {
        var name = resource.Spec.Name;
        var isServed = resource.State == ResourceState.Running;
        var before = _services.GetValueOrDefault(name);
        if (resource.State is ResourceState.Starting or ResourceState.Stopping || resource is { State: ResourceState.Blocked, NeedsOperator: false })   // a transient state gets no entry
        {
            if (before is { Served: null }) _services[name] = before with { Served = at - SilenceBefore(before.Owner) };
            return null;
        }

        DateTimeOffset? since = isServed ? null : before?.Served ?? (before is { State: ResourceState.Running } ? at - SilenceBefore(before.Owner) : at);
        _services[name] = new Service(resource.State, resource.Owner, since, FailuresOn(resource, resource.Owner));
        if (before is { } last && (last.State, last.Owner) == (resource.State, resource.Owner) && last.Served is null == isServed) return null;
        var id = string.Create(CultureInfo.InvariantCulture, $"{name} {resource.StartNumber:x} {resource.State}");
        if (before is null && told.GetValueOrDefault(name) == id) return null;
        var text = resource.State switch
        {
            ResourceState.Running => $"{name} is running on {NameOf(resource.Owner!.Value)}{(before?.Owner is { } from && from != resource.Owner ? $", moved from {NameOf(from)}" : "")}",   // not null: a running resource has an owner
            ResourceState.Stopped => $"{name} is stopped",
            ResourceState.Unknown => $"the state of {name} is unknown",
            _ => $"{name} is not running on any node",
        };
        return new Happening(at, "resource", text, [name, .. new[] { before?.Owner, resource.Owner }.OfType<NodeId>().Distinct().Select(NameOf)])
        {
            Reason = string.Join("; ", new[] { Cause(resource, before, state), withNames(resource.Reason) }.Where(static sentence => sentence.Length > 0)),
            SilentMs = isServed && before is { Owner: not null, Served: { } stopped } ? Math.Max(0, (long)(at - stopped).TotalMilliseconds) : 0,
            Id = id,
            Owner = resource.Owner is { } owner ? NameOf(owner) : null,
        };
    }

    /// <summary>Describes what happened to a resource on its previous node. The placement reason explains only its new location.</summary>
    private string Cause(ResourceStatus resource, Service? before, FailoverState state)
    {
        if (before?.Owner is not { } from) return "";
        var name = NameOf(from);
        if (FailuresOn(resource, from) > before.Failures) return $"it failed on {name}: {withNames(resource.Failures.First(failure => failure.Key == from).Value.Reason).TrimEnd('.')}";
        if (absence(from) is { } how) return how == Gone.Left ? $"{name} left the cluster" : $"{name} is lost";
        if (from == resource.Owner) return "";
        return state.Standby.Contains(from) ? $"{name} is in standby" : "";
    }

    private static int FailuresOn(ResourceStatus resource, NodeId? node) => resource.Failures.Where(failure => failure.Key == node).Sum(static failure => failure.Value.Count);

    /// <summary>Returns the failure detection time if the owner was lost, otherwise zero. A lost node was already unreachable for that long before it was declared lost.</summary>
    private TimeSpan SilenceBefore(NodeId? owner) => owner is { } node && absence(node) == Gone.Lost ? current.Value.Timing.LinkDown : TimeSpan.Zero;

    private string NameOf(NodeId node) => current.NameOrNumberOf(node);
}
