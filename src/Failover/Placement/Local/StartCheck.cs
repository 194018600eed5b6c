using Membership.ResourceTypes;

namespace Membership.Failover.Local;

/// <summary>What a node does with a new grant.</summary>
internal enum StartVerdict
{
    Start,

    /// <summary>An observation is still missing.</summary>
    Wait,

    /// <summary>The grant ends untouched. The table gets the newer observation, and decides again.</summary>
    GiveBack,
}

/// <summary>Checks the order of mounts and services (I89) once more on this host, just before a grant goes to the keeper.</summary>
/// <remarks>The table's probe results may be minutes old, and it has no health reports at the start of a view.</remarks>
internal sealed class StartCheck(LocalContext context, KeeperTracker keeper, ActivityProber prober, TroubleReporter troubles)
{
    /// <summary>For each grant that waits, the number of the last probe that began before its check.</summary>
    private readonly Dictionary<(string Name, ulong StartNumber), ulong> _waiting = [];

    public StartVerdict Judge(in InstanceView instance, LocalGrant grant)
    {
        if (grant.Phase != GrantPhase.Starting || grant.ContinuedNumber > 0) return StartVerdict.Start;
        var key = (instance.Name, grant.StartNumber);
        if (!_waiting.Remove(key, out var staleProbe)) staleProbe = prober.LastNumber;
        var verdict = CheckMounts(instance, staleProbe);
        if (verdict == StartVerdict.Start && instance.Spec.MayBeMount) verdict = CheckUsers(instance.Spec, staleProbe);
        if (verdict == StartVerdict.Wait) _waiting.Add(key, staleProbe);
        return verdict;
    }

    /// <summary>Returns the start command with the mount points that the keeper checks, because a mount's last report is old.</summary>
    public KeeperCommand.Start AddMountPoints(KeeperCommand.Start start, in InstanceView instance)
    {
        if (instance.Spec.Capabilities.IsAddress) return start;
        var mounts = context.Table.ListMounts(instance.Name, context.Self).ToList();
        if (instance is { IsUnderRepair: true, IsUnmanagedHere: false } && ListGroupMountPoints(mounts) is [_, ..] idle)
            start = start with { IdleMountPoints = idle };
        List<string> mountPoints = [.. mounts.Select(static mount => mount.FindSettings<MountSettings>()?.At).OfType<string>()];
        return mountPoints.Count == 0 ? start : start with
        {
            MountPoints = mountPoints,
            MayLackMounts = instance.IsUnmanagedHere
                && mounts.Exists(mount => !keeper.Entries.ContainsKey(mount.Name) || troubles.Find(mount.Name) is not null),
        };
    }

    public void ForgetEndedGrants()
    {
        foreach (var key in _waiting.Keys.Where(key => context.FindInstance(key.Name)?.Grant?.StartNumber != key.StartNumber).ToList())
            _waiting.Remove(key);
    }

    /// <summary>A file system with copies is left out, because other processes use it as a matter of course.</summary>
    private static List<string> ListGroupMountPoints(List<ResourceSpec> mounts) =>
    [
        .. from mount in mounts
           let settings = mount.FindSettings<MountSettings>() ?? mount.FindSettings<OcfSettings>()?.FindEquivalentMount()
           where mount.CopyOf is null && settings is not null
           select settings.At,
    ];

    /// <summary>Without its mounts, a service is only taken over, which lets the table stop it.</summary>
    private StartVerdict CheckMounts(in InstanceView service, ulong staleProbe)
    {
        var mounts = context.Table.ListMounts(service.Name, context.Self).Select(mount => ObserveMount(mount, staleProbe)).ToList();
        if (mounts.TrueForAll(static mount => mount == Observation.Active)) return StartVerdict.Start;
        var own = service.IsUnmanagedHere ? Probe(service.Spec, staleProbe) : Observation.Inactive;
        return mounts.Contains(Observation.Inactive) ? AllowOnlyAdoption(own) : StartVerdict.Wait;
    }

    /// <summary>A user whose probe keeps failing does not hold the mount back, because that probe may need the mount's files.</summary>
    private StartVerdict CheckUsers(ResourceSpec mount, ulong staleProbe)
    {
        var users = context.Table.ListUsers(mount.Name, context.Self).Select(user => ObserveUser(user, staleProbe)).ToList();
        if (users.Contains(Observation.Active)) return AllowOnlyAdoption(ProbeMount(mount, staleProbe));
        return users.Contains(null) ? StartVerdict.Wait : StartVerdict.Start;
    }

    private static StartVerdict AllowOnlyAdoption(Observation? own) => own switch
    {
        Observation.Active => StartVerdict.Start,
        Observation.Inactive => StartVerdict.GiveBack,
        _ => StartVerdict.Wait,
    };

    /// <summary>A mount with any trouble is of no use to a service. Null means that an answer is on its way.</summary>
    private Observation? ObserveMount(ResourceSpec mount, ulong staleProbe)
    {
        if (!keeper.Entries.TryGetValue(mount.Name, out var entry)) return ProbeMount(mount, staleProbe);
        if (troubles.Find(mount.Name) is not null) return Observation.Inactive;
        return entry is { Runs: true, IsStopping: false } ? Observation.Active : null;
    }

    private Observation? ObserveUser(ResourceSpec user, ulong staleProbe)
    {
        if (!keeper.Entries.TryGetValue(user.Name, out var entry)) return Probe(user, staleProbe);
        if (troubles.Find(user.Name) == Trouble.StoppedOnHold) return Observation.Inactive;
        return entry.IsStopping ? null : Observation.Active;
    }

    /// <summary>If the probe keeps failing, the table decides: it waits for an exclusive mount, and stops the users of another.</summary>
    private Observation? ProbeMount(ResourceSpec mount, ulong staleProbe) => Probe(mount, staleProbe) switch
    {
        Observation.Unknown when context.FindInstance(mount.Name) is { IsUnmanagedHere: false } => Observation.Inactive,
        var result => result,
    };

    /// <summary>For an instance that is never probed here, the keeper's list of what it holds is the only evidence.</summary>
    private Observation? Probe(ResourceSpec spec, ulong staleProbe) =>
        spec.CanProbe && context.FindInstance(spec.Name) is { } instance && prober.IsProbedHere(instance)
            ? prober.ObserveAfter(spec, staleProbe)
            : Observation.Inactive;
}
