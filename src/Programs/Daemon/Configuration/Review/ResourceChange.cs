using Membership.Configuration;
using Membership.Failover;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Daemon.Configuration.Review;

/// <summary>Compares a new resources section with the active one: renames, forgotten resources and reasons to refuse it.</summary>
internal sealed class ResourceChange
{
    private readonly IReadOnlyList<ResourceStatus> _active;
    private readonly IReadOnlyList<ResourceSpec> _next;
    private readonly List<ResourceStatus> _removed;
    private readonly FailoverState _state;
    private readonly ProtectionChange _protection;

    public ResourceChange(FailoverState state, IReadOnlyList<ResourceSpec> resources, ServiceProtection? protection = null)
    {
        var next = ResourceSpec.ForVersion(resources, state.ProtocolVersion);
        (_active, _next) = (state.IsPrimary ? [.. state.Resources.Where(static each => !each.IsRemoved)] : [], next);
        _state = state;
        _removed = [.. _active.ExceptBy(next.Select(static spec => spec.Name), static each => each.Spec.Name)];
        foreach (var added in next.ExceptBy(state.Resources.Select(static each => each.Spec.Name), static spec => spec.Name))
        {
            if (_removed.Find(each => each.Spec.IsRenamedAs(added)) is not { } former) continue;
            _removed.Remove(former);
            NewNames.Add(former.Spec.Name, added.Name);
        }

        var before = _active.ToDictionary(each => NewNames.GetValueOrDefault(each.Spec.Name, each.Spec.Name), static each => each.Spec);
        _protection = new ProtectionChange(
            protection ?? ServiceProtection.None,
            [.. from spec in next where spec.Capabilities.IsService select (before.GetValueOrDefault(spec.Name), spec)]);
    }

    /// <summary>The new name of each resource that is only renamed.</summary>
    public Dictionary<string, string> NewNames { get; } = [];

    /// <summary>The running resources that are removed during a hold, and those removed with them on which they stand.</summary>
    public IEnumerable<ResourceStatus> Forgotten => _removed.Where(each => each is { Owner: not null, Spec.CanOutliveName: true }
        && (each.IsHeld || _removed.Exists(held => held.Spec.Name == each.PinnedBy)));

    /// <summary>Returns why the change must not be made, or null.</summary>
    public string? FindRefusal()
    {
        if (Forgotten.FirstOrDefault(static each => !each.Spec.CanBeForgotten) is { } unfindable)
        {
            var held = unfindable.IsHeld ? unfindable : _removed.First(each => each.Spec.Name == unfindable.PinnedBy);
            return $"removes {unfindable.Spec.ConfiguredName}, which would keep running because {held.Spec.ConfiguredName} is on hold. "
                + "No probe could find it again, so it would run twice if it were added later. "
                + $"Run `mbr resource release {held.Spec.ConfiguredName}` first; the removal then stops it.";
        }

        var types = _active.ToDictionary(static each => each.Spec.Name, static each => each.Spec.Type);
        var redefined = _active.Where(each => each.Spec.Exclusive
            && _next.Any(spec => spec.Name == each.Spec.Name && (spec.Type, spec.Settings) != (each.Spec.Type, each.Spec.Settings)));
        foreach (var held in _removed.Concat(redefined).Where(static each => each is { IsHeld: true, Owner: not null }))
        {
            var name = held.Spec.ConfiguredName;
            if (_next.FirstOrDefault(spec => spec.Exclusive && spec.Name != name && IsNew(spec)) is { } added)
                return $"removes or changes {name}, which is on hold and would keep running, and adds the exclusive {added.Name}, which may "
                    + $"be the same service. Run `mbr resource release {name}` first. If it is another service, add it in a separate change.";
        }

        foreach (var support in _active.Where(IsDueToStop).Except(Forgotten))
        {
            if (Forgotten.FirstOrDefault(held => held.Spec.Name == support.PinnedBy) is { Spec.ConfiguredName: var name })
                return $"removes {name}, which is on hold and would keep running, but {support.Spec.Name} would then stop under it. "
                    + $"Run `mbr resource release {name}` first, or remove both.";
        }

        if (_protection.FindRefusal() is { } unprotected) return unprotected;

        // A conflict that the cluster already has must not block unrelated changes.
        var known = ClaimConflict.FindAll(_active.Select(static each => each.Spec)).Select(static each => each.Claim);
        return _active.Count == 0 ? null : ClaimConflict.FindAll(_next).ExceptBy(known, static each => each.Claim).FirstOrDefault()?.Text;

        bool IsNew(ResourceSpec spec) => types.GetValueOrDefault(spec.Name) != spec.Type && !NewNames.ContainsValue(spec.Name);
    }

    /// <summary>Describes the resources that keep running, may be restarted or get another protection.</summary>
    public IEnumerable<NodeText> ListNotes() =>
    [
        .. _active.Where(each => each.Owner is not null && NewNames.ContainsKey(each.Spec.Name))
            .Select(NodeText (each) => $"{each.Spec.Name} keeps running on node {each.Owner} under the name {NewNames[each.Spec.Name]}."),
        .. Forgotten.Select(NodeText (each) =>
            $"{each.Spec.Name} keeps running on node {each.Owner} without the cluster, because of a hold.{DescribeSupports(each)}"),
        .. DescribeStopsForMounts(),
        .. _protection.ListNotes(),
    ];

    /// <summary>A new resource has not been probed yet, so the forecast cannot tell whether it is running.</summary>
    private IEnumerable<string> DescribeStopsForMounts()
    {
        var byName = _next.ToLookup(static spec => spec.ConfiguredName);
        var running = _active.Where(static each => each.Owner is not null).Select(static each => each.Spec.Name)
            .Concat(NewNames.Values).ToHashSet();
        return
            from added in _next.ExceptBy(_active.Select(static each => each.Spec.Name).Concat(NewNames.Values), static spec => spec.Name)
            where added.Capabilities.CanAdopt && added.Replication is null
            let mount = FindMount(added)
            where mount is not null
            group added.ConfiguredName by mount into users
            select $"If {NameListFormatter.Join([.. users.Distinct()], "or")} is already running where {users.Key} has yet to start, "
                + "it is stopped first and then started again.";

        string? FindMount(ResourceSpec user) =>
            user.WithCopy.Prepend(user.With).OfType<string>().SelectMany(name => byName[name])
                .FirstOrDefault(support => support.MayBeMount && !running.Contains(support.Name))?.ConfiguredName
            ?? (user.With is { } leader ? byName[leader].Select(FindMount).FirstOrDefault() : null);
    }

    private bool IsDueToStop(ResourceStatus resource) => _state.IsStopRefusedForHold(resource)
        || (resource is { PinnedBy: not null, Owner: { } node } && FindMove(resource.Spec) is { } target && target != node);

    // The move of a role may restart its copies.
    private NodeId? FindMove(ResourceSpec spec) => _active.FirstOrDefault(each => each.Spec.Name == (spec.CopyOf ?? spec.Name))?.MovedTo;

    private string DescribeSupports(ResourceStatus forgotten) =>
        _active.Where(each => each.PinnedBy == forgotten.Spec.Name).Except(Forgotten).Select(static each => each.Spec.Name).ToList()
            is [_, ..] supports
            ? $" It depends on {NameListFormatter.Join(supports)}, which the cluster may then stop or move."
            : "";
}
