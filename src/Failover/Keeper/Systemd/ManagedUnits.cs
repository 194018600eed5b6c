using Membership.Keeper.Resources;
using Membership.KeeperContract;

namespace Membership.Keeper.Systemd;

/// <summary>The units of the daemon, the keeper and this node's resources. None joins another resource's <see cref="UnitSet"/>.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class ManagedUnits
{
    private readonly Lock _gate = new();
    private readonly HashSet<(IResourceType Type, string Unit)> _current = [];
    private readonly HashSet<(IResourceType Type, string Unit)> _previous = [];

    public bool Contains(string unit)
    {
        if (unit is OwnUnits.Daemon or OwnUnits.Keeper) return true;
        lock (_gate) return _current.Concat(_previous).Any(each => each.Unit == unit);
    }

    public void Add(IResourceType type, string unit)
    {
        lock (_gate) _current.Add((type, unit));
    }

    /// <summary>Sets the units of one type. A unit is forgotten once it is missing twice, because a scan can overlap its start.</summary>
    public void Replace(IResourceType type, IEnumerable<string> units)
    {
        lock (_gate)
        {
            _previous.RemoveWhere(each => each.Type == type);
            _previous.UnionWith(_current.Where(each => each.Type == type));
            _current.ExceptWith(_previous.Where(each => each.Type == type));
            _current.UnionWith(units.Select(unit => (type, unit)));
        }
    }
}
