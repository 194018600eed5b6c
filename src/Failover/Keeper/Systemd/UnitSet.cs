using Membership.Keeper.Services;
using Membership.Linux;

namespace Membership.Keeper.Systemd;

/// <summary>
/// A resource's systemd unit and all units that systemd stops with it. They are frozen, killed and confirmed stopped together.
/// </summary>
/// <remarks>Thread-safe. Of two overlapping queries, the one that ends last counts.</remarks>
internal sealed class UnitSet(ManagedUnits managed, ServiceCommandRunner commands)
{
    private volatile SystemdUnitSnapshot[] _members = [];
    private volatile bool _hasExternalWorkload;

    /// <summary>The latest snapshots, beginning with the resource's own unit. Empty while that is unknown.</summary>
    public IReadOnlyList<SystemdUnitSnapshot> Members => _members;

    /// <summary>The services that are <c>PartOf=</c> the resource's own unit.</summary>
    public IEnumerable<SystemdUnitSnapshot> Parts =>
        _members is [var own, .. var others] ? others.Where(unit => unit.IsService && own.Parts.Contains(unit.Name)) : [];

    /// <summary>The resource's own unit and its <see cref="Parts"/>, without the units that merely depend on them.</summary>
    public IEnumerable<SystemdUnitSnapshot> Own => _members.Take(1).Concat(Parts);

    public IEnumerable<ControlGroup> Cgroups => _members.Select(static unit => unit.FindCgroup()).OfType<ControlGroup>();

    /// <summary>Whether, at the last discovery, the resource ran something that only the stop commands of its units can end.</summary>
    public bool HasExternalWorkload => _hasExternalWorkload;

    public bool IsFrozenWhole => FindCgroupsToFreeze() is [_, ..] groups && groups.All(static group => group.IsFrozen);

    public void Clear() => _members = [];

    /// <summary>Queries systemd for the members. Returns false, and keeps the earlier ones, if systemd did not respond.</summary>
    public async Task<bool> DiscoverAsync(string ownUnit, CancellationToken cancellationToken)
    {
        List<SystemdUnitSnapshot> found = [];
        HashSet<string> seen = [ownUnit];
        for (Queue<string> pending = new([ownUnit]); pending.TryDequeue(out var name);)
        {
            if (await QueryAsync(name, cancellationToken) is not { } unit) return false;
            seen.UnionWith(unit.Aliases);
            if (name != ownUnit && unit.Aliases.Any(managed.Contains)) continue;
            found.Add(unit);
            foreach (var dependent in unit.StoppedWithIt.Where(seen.Add)) pending.Enqueue(dependent);
        }

        _members = [.. found];
        _hasExternalWorkload = Own.Any(static unit => unit is { IsAtRest: false, SurvivesKill: true });
        return true;
    }

    /// <summary>Fetches a member's current snapshot. Returns null if systemd did not respond.</summary>
    public async Task<SystemdUnitSnapshot?> RefreshAsync(SystemdUnitSnapshot member)
    {
        if (await QueryAsync(member.Name, CancellationToken.None) is not { } current) return null;
        _members = [.. _members.Select(each => each.Name == current.Name ? current : each)];
        return current;
    }

    /// <summary>Returns the cgroups whose freezing halts all members, or none if one member could still do work.</summary>
    public IReadOnlyList<ControlGroup> FindCgroupsToFreeze()
    {
        var running = _members.Where(static unit => !unit.IsAtRest).ToList();
        var groups = running
            .Where(unit => !unit.OnlyGroupsUnits && !unit.IsSocketOf(running))
            .Select(static unit => unit.MayBeFrozen ? unit.FindCgroup() : null)
            .ToList();
        return groups.Contains(null) ? [] : [.. groups.OfType<ControlGroup>().OrderBy(static group => group.Path, StringComparer.Ordinal)];
    }

    /// <summary>Returns whether a member's main process runs outside its cgroup, as in a login session of its own.</summary>
    public bool HasEscapedMainProcess() =>
        _members.Any(static unit => unit is { MainPid: not 0 and var main }
            && unit.FindCgroup()?.ListProcessIds().Contains(main) != true && ProcessEntry.Read(main) is { IsZombie: false });

    private async Task<SystemdUnitSnapshot?> QueryAsync(string name, CancellationToken cancellationToken) =>
        await commands.QueryTextAsync(SystemdUnitSnapshot.BuildQuery(name), cancellationToken) is { } text
        && new SystemdUnitSnapshot(name, text) is { ActiveState.Length: > 0 } unit
            ? unit
            : null;
}
