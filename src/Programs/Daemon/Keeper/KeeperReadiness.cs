using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.ResourceTypes;
using Membership.Settings;

namespace Membership.Daemon.Keeper;

/// <summary>Tells the keeper the resources whose prerequisites it must watch.</summary>
internal static class KeeperReadiness
{
    /// <summary>Returns the commands that make the keeper watch the resources that it may have to run.</summary>
    /// <param name="resolvePath">Makes a path in the configuration absolute. If null, secret files are not watched.</param>
    public static IEnumerable<KeeperCommand> CreateCommands(
        IReadOnlyList<ResourceSpec> resources, NodeId self, Func<string, string>? resolvePath = null) =>
        ListTargets(resources, self, static _ => true)
            .Select(KeeperCommand (target) => resolvePath is null ? target : AddSecretFiles(target, resolvePath))
            .Append(new KeeperCommand.WatchReadiness());

    /// <summary>Returns a command that adds each selected resource that the keeper may have to run.</summary>
    public static IEnumerable<KeeperCommand.AddReadinessTarget> ListTargets(
        IReadOnlyList<ResourceSpec> resources, NodeId self, Func<ResourceSpec, bool> isSelected)
    {
        var byName = resources.ToDictionary(static spec => spec.Name);
        var mounts = new ConfiguredMounts(resources, self);
        var addresses = new AddressGroups(resources, self);
        return resources.Where(spec => spec.MayRunOn(self) && !spec.Capabilities.RunsInClient && isSelected(spec))
            .Where(spec => spec.FindSettings<HookSettings>()?.RunsOn(self.Value) != false)
            .Select(spec => new KeeperCommand.AddReadinessTarget(spec.Name, spec.Type, spec.Settings, StartsAfterOthers(spec, byName))
            {
                StopTimeoutMs = (long?)spec.ConfiguredStopTimeout?.TotalMilliseconds,
                MountPoints = mounts.ListMountPoints(spec) is [_, ..] mountPoints ? mountPoints : null,
                HasStandbyCheck = addresses.HasStandbyCheck(spec),
                GroupUnits = addresses.ListUnits(spec) is [_, ..] units ? units : null,
            });
    }

    /// <summary>An earlier resource may mount a file that has an absolute path.</summary>
    private static KeeperCommand.AddReadinessTarget AddSecretFiles(
        KeeperCommand.AddReadinessTarget target, Func<string, string> resolvePath) =>
        SecretReferences.ListFiles(target.Settings).Where(file => !target.StartsAfterOthers || !Path.IsPathRooted(file))
            .Select(resolvePath).ToList() is [_, ..] files
            ? target with { SecretFiles = files }
            : target;

    /// <summary>Returns true if something other than an address starts before the resource. Constraints have no cycles.</summary>
    private static bool StartsAfterOthers(ResourceSpec spec, Dictionary<string, ResourceSpec> byName)
    {
        for (var current = spec; current is not null; current = byName.GetValueOrDefault(current.With ?? ""))
        {
            if ((current != spec && !current.Capabilities.IsAddress) || current.WithCopy.Count > 0
                || current.After.Any(name => byName.GetValueOrDefault(name) is not { Capabilities.IsAddress: true }))
                return true;
        }

        return false;
    }
}
