using Membership.Keeper.Scans;
using Membership.KeeperContract;
using UnitValues = System.Collections.Generic.IReadOnlyDictionary<string, string>;

namespace Membership.Keeper.Systemd;

/// <summary>A unit that belongs to the unit of a resource: that unit under its real name, or one of its parts.</summary>
/// <param name="IsRunning">The unit is running, starting or about to start.</param>
internal sealed record UnitGroupMember(string Unit, ClusterUnit Owner, bool IsRunning);

/// <summary>Finds the units that run a resource's workload, such as postgresql@17-main.service for postgresql.service.</summary>
internal static class UnitGroups
{
    public const string Properties = "Id,ActiveState,Job,ConsistsOf,Wants,Requires,BindsTo,Upholds";

    private static readonly string[] StartProperties = ["Wants", "Requires", "BindsTo", "Upholds"];

    /// <summary>
    /// Returns the members of the given units, or null if systemd does not respond. A part counts only if it starts and stops with its
    /// unit, because the cluster would not start another. It does not count if it is a resource itself, or if several resources share it.
    /// </summary>
    /// <param name="show">Returns the <see cref="Properties"/> of units as <c>systemctl show</c> prints them, or null.</param>
    public static async Task<IReadOnlyList<UnitGroupMember>?> FindMembersAsync(
        IReadOnlyList<ClusterUnit> units, Func<IEnumerable<string>, Task<string?>> show)
    {
        List<UnitGroupMember> found = [];
        HashSet<string>? resources = null;
        for (List<(string Name, ClusterUnit Owner)> level = [.. units.Select(static each => (each.Unit, each))]; level.Count > 0;)
        {
            var reports = UnitProperties.Parse(await show(level.Select(static each => each.Name)) ?? "", level.Count);
            if (reports.Any(static report => !report.ContainsKey("Id"))) return null;
            List<(string Name, ClusterUnit Owner)> parts = [];
            foreach (var ((_, owner), report) in level.Zip(reports))
            {
                var id = GetNames(report, "Id")[0];
                if (resources?.Contains(id) == true || found.Exists(member => member.Unit == id && member.Owner == owner)) continue;
                found.Add(new UnitGroupMember(id, owner, UnitScanner.GetState(report) != ScannedState.Inactive));
                var started = StartProperties.SelectMany(property => GetNames(report, property));
                parts.AddRange(GetNames(report, "ConsistsOf").Intersect(started).Select(part => (part, owner)));
            }

            resources ??= [.. found.Select(static member => member.Unit)];
            level = parts;
        }

        return [.. found.GroupBy(static member => member.Unit).Where(static same => same.Count() == 1).SelectMany(static one => one)];
    }

    private static string[] GetNames(UnitValues report, string property) =>
        UnitProperties.SplitNames(report.GetValueOrDefault(property, ""));
}
