using Membership.Configuration;
using Membership.Failover;
using Membership.Links;
using Membership.Linux;
using Membership.ResourceTypes;
using Membership.Settings;

namespace Membership.Daemon.Trials;

/// <summary>Selects the settings that must be tried. Does no I/O.</summary>
internal static class TrialSelection
{
    /// <summary>Returns the proposed resources that keep running and get a new health check, each with its owner.</summary>
    public static IEnumerable<(ResourceSpec Spec, NodeId? Owner)> ListNewChecks(
        IEnumerable<ResourceStatus> active, IEnumerable<ResourceSpec> proposed) =>
        from spec in proposed
        join now in active on spec.Name equals now.Spec.Name
        where spec.Settings != now.Spec.Settings && now is { Owner: not null, State: ResourceState.Running or ResourceState.Unknown }
            && spec.GetServiceKey() == now.Spec.GetServiceKey() && HealthCheckChange.NeedsTrial(now.Spec.Settings, spec.Settings)
            && (now.ProvenSettings is not { } proven || HealthCheckChange.NeedsTrial(proven, spec.Settings))
        select (spec, now.Owner);

    /// <summary>Returns the running resources whose check stays and reads one of these secrets, each with that secret.</summary>
    public static IEnumerable<(string Name, string Secret)> ListChecksWithSecrets(
        IEnumerable<ResourceStatus> active, ClusterConfiguration proposed, IEnumerable<string> secrets) =>
        from spec in proposed.Resources
        join now in active on spec.Name equals now.Spec.Name
        let check = HealthCheckChange.Read(spec.Settings)
        where now.Owner is not null && check is not null && !HealthCheckChange.NeedsTrial(now.Spec.Settings, spec.Settings)
        // A command also gets the environment of its resource.
        let used = SecretReferences.ListFiles(check.Command is null ? SettingsJson.Write(check) : spec.Settings)
        from secret in secrets
        where used.Any(name => proposed.ResolvePath(name) == proposed.ResolvePath(secret))
        select (spec.ConfiguredName, secret);

    /// <summary>Returns the resources of a node whose configured health check has yet to pass. One that is starting may pass too.</summary>
    public static List<ResourceSpec> ListUnprovenChecks(FailoverState state, NodeId node) =>
    [
        .. from each in state.IsPrimary ? state.Resources : []
           where each is { ProvenSettings: not null, IsRemoved: false, State: not ResourceState.Stopping } && each.Owner == node
           select each.Spec,
    ];

    /// <summary>Returns the proposed mounts whose mount point is new to a node, except those on a file system that it lacks now.</summary>
    public static List<ResourceSpec> ListNewMounts(IReadOnlyList<ResourceStatus> active, IEnumerable<ResourceSpec> proposed, NodeId node)
    {
        var known = ListMounts(active.Select(static each => each.Spec), node).Select(static each => each.At).ToHashSet();
        var mounted = ListMounts(active.Where(each => each.Owner == node).Select(static each => each.Spec), node);
        var mounts = ListMounts(proposed, node);
        var absent = mounts.Select(static each => each.At).Except(mounted.Select(static each => each.At)).ToList();
        return
        [
            .. from mount in mounts
               where !known.Contains(mount.At) && !absent.Exists(outer => outer != mount.At && MountTable.IsWithin(mount.At, outer))
               select mount.Spec,
        ];
    }

    /// <summary>Returns a node's proposed containers of podman and docker that the cluster does not have under their names.</summary>
    public static List<ResourceSpec> ListNewContainers(
        IEnumerable<ResourceStatus> active, IEnumerable<ResourceSpec> proposed, NodeId node) =>
    [
        .. proposed.Where(spec => spec.MayRunOn(node) && spec.FindSettings<ContainerSettings>() is { IsNspawn: false })
            .ExceptBy(active.Select(static each => each.Spec.ConfiguredName), static spec => spec.ConfiguredName),
    ];

    private static List<(ResourceSpec Spec, string At)> ListMounts(IEnumerable<ResourceSpec> resources, NodeId node) =>
    [
        .. from spec in resources
           let settings = spec.MayRunOn(node) ? spec.FindSettings<MountSettings>() : null
           where settings is not null
           select (spec, settings.At),
    ];
}
