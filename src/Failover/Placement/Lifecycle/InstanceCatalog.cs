using Membership.Failover.Activity;
using Membership.Failover.Copies;
using Membership.Failover.Planner;
using Membership.Links;

namespace Membership.Failover.Lifecycle;

/// <summary>One instance in the table: its configuration, its activity, its record and its latest wish.</summary>
internal sealed class InstanceEntry(Instance instance, InstanceActivity activity, InstanceRecord record)
{
    public Instance Instance => instance;

    public InstanceActivity Activity => activity;

    public InstanceRecord Record => record;

    public Wish Wish { get; set; } = Wish.NotDecided;

    public string Name => instance.Name;

    public ResourceSpec Spec => instance.Spec;

    /// <summary>The member that is starting, running or stopping the instance.</summary>
    public NodeId? Holder => activity.ActiveGrant?.Node;

    /// <summary>The number of the holder's grant, or else of the latest grant.</summary>
    public ulong StartNumber => activity.ActiveGrant?.Number ?? activity.LastGrantNumber;

    public bool IsRunning => activity.CurrentGrant is { Phase: GrantPhase.Running };

    /// <summary>The instance has failed, and its keeper stops it only on command, so that its followers can stop first.</summary>
    public bool AwaitsStopAfterFailure => record.Trouble is { Trouble: Trouble.Stopping } && Spec.Capabilities.AwaitsStopAfterFailure;

    /// <summary>A router outside the cluster serves the instance's address.</summary>
    public bool IsBackup => record.Trouble is { Trouble: Trouble.Backup };

    /// <summary>The instance should run, and no member has it.</summary>
    public bool IsWaiting => activity.ActiveGrant is null && !activity.IsHeld && Wish.Target is not null;

    /// <summary>Returns the latest observation on a node: the keeper's report under a grant, and otherwise the probe's result.</summary>
    public Observation Observe(NodeId node)
    {
        if (activity.FindGrant(node) is { Phase: not GrantPhase.Reserved } grant)
        {
            if (record.Trouble is { } report && report.StartNumber == grant.Number)
                return report.Trouble is Trouble.StoppedOnHold or Trouble.Backup ? Observation.Inactive : Observation.Unknown;
            return grant.Phase == GrantPhase.Running ? Observation.Active : Observation.Unknown;
        }

        if (activity.HasDoubt(node, DoubtCause.Unmanaged)) return Observation.Active;
        return activity.Doubts.Any(doubt => doubt.Node == node) ? Observation.Unknown : Observation.Inactive;
    }

    /// <summary>Returns true if the grant must be replaced by a new one, for new settings or because an operator has asked.</summary>
    public bool IsRestartDue(in Grant grant) => activity.IsOutdated(grant) || record.Restart == (grant.Node, grant.Number);

    /// <summary>Returns true if the node holds the instance under this number and with the settings that are configured now.</summary>
    public bool IsCurrentHolder(NodeId node, ulong number) =>
        activity.ActiveGrant is { } grant && (grant.Node, grant.Number) == (node, number) && !activity.IsOutdated(grant);

    public bool HasFailedOn(NodeId node) => record.Failures.TryGetValue(node, out var failure) && failure.IsFinalFor(Spec);
}

/// <summary>The instances of the active configuration, followed by the removed ones that may still be running.</summary>
internal sealed class InstanceCatalog(ActivityTable activity)
{
    private InstanceEntry[] _entries = [];
    private Dictionary<string, int> _indexes = [];

    public ActivityTable Activity => activity;

    public IReadOnlyList<InstanceEntry> Entries => _entries;

    public CopyTable CopyTable { get; init; } = new();

    public InstanceEntry this[Instance instance] => _entries[instance.Index];

    /// <summary>Translates a resource's configuration into what the Activity part needs to know.</summary>
    public static InstanceTraits GetTraits(ResourceSpec spec) => new()
    {
        IsExclusive = spec.Exclusive,
        AwaitsProtection = spec.AwaitsProtection,
        ServesBothPartitions = spec.ServesBothPartitions,
        CanProbe = spec.CanProbe,
        IsRunByKeeper = !spec.Capabilities.RunsInClient,
        RenameKey = spec.Capabilities.RunsInClient ? null : spec.Type,
        Only = spec.Only,
        Resource = spec.CopyOf,
        Supports = [.. spec.Supports],
        Claims = spec.ListClaims(),
    };

    public InstanceEntry? Find(string name) => _indexes.TryGetValue(name, out var index) ? _entries[index] : null;

    /// <summary>Returns the instances that an operator means by a name: one instance, or all copies of a clone.</summary>
    public IEnumerable<InstanceEntry> FindAll(string name) => _entries.Where(entry => entry.Name == name || entry.Spec.CopyOf == name);

    /// <summary>Activates a configuration. An instance that it lacks stays in the table until it is inactive everywhere.</summary>
    public void Configure(IReadOnlyList<ResourceSpec> resources)
    {
        var succession = new Succession(this);
        List<(ResourceSpec, InstanceRecord)> next = [];
        var names = resources.Select(static spec => spec.Name).ToHashSet();
        var dropped = Array.FindAll(_entries, entry => !names.Contains(entry.Name));
        foreach (var configured in resources)
        {
            var before = Find(configured.Name);
            var spec = DefaultProtection.Admit(configured, before ?? Array.Find(dropped, each => each.Spec.IsRenamedAs(configured)));
            var isRedefined = before is not null && IsRedefined(before, spec);
            if (isRedefined && before is { Holder: null }) InstanceEvents.OnResetFailures(this, before);
            if (before is not null) CheckTrials.OnConfigured(before, spec, isRedefined);
            var defined = activity.Define(spec.Name, GetTraits(spec), isRedefined);
            if (before is null && IsCloneHeld(spec.CopyOf)) ProbeEvidence.SetHeld(activity, defined, isHeld: true);
            next.Add((spec, before?.Record ?? new InstanceRecord { IsStopped = IsStoppedEverywhere(spec.ConfiguredName) }));
        }

        foreach (var entry in dropped)
        {
            activity.MarkRemoved(entry.Activity);
            next.Add((entry.Spec, entry.Record));
        }

        Load(next);
        succession.Apply();
        if (Array.Exists(_entries, static entry => entry.Record.FormerSupports.Count > 0)) Load(next);
    }

    public void DropInactiveRemovedInstances()
    {
        if (activity.DropInactiveRemovedInstances())
            Load([.. _entries.Where(entry => activity.Find(entry.Name) is not null).Select(static entry => (entry.Spec, entry.Record))]);
    }

    /// <summary>Replaces the entries. The activity must already have an instance for each.</summary>
    public void Load(IReadOnlyList<(ResourceSpec Spec, InstanceRecord Record)> resources)
    {
        var instances = ResourceRelations.Build(resources.Select(static resource => resource.Spec));

        // Not null: see the summary.
        _entries = Array.ConvertAll(instances, each => new InstanceEntry(each, activity.Find(each.Name)!, resources[each.Index].Record));
        _indexes = instances.ToDictionary(static instance => instance.Name, static instance => instance.Index);
        DependencyGraph.LinkFormerSupports(this);
    }

    /// <summary>A keeper takes over new checks and timeouts for what it runs, so those alone outdate no grant.</summary>
    private static bool IsRedefined(InstanceEntry before, ResourceSpec spec) =>
        (before.Spec.Type, before.Spec.Settings) != (spec.Type, spec.Settings)
        && (before.Activity is not { MayBeGranted: true, Earlier: null } || before.Spec.GetServiceKey() != spec.GetServiceKey());

    /// <summary>A stopped clone stays stopped on a node that is added, and so does a resource that gains or loses its copies.</summary>
    private bool IsStoppedEverywhere(string name) =>
        FindAll(name).Where(static entry => !entry.Activity.IsRemoved).ToList() is { Count: > 0 } entries
        && entries.TrueForAll(static entry => entry.Record.IsStopped);

    /// <summary>A hold on a clone also covers a copy that is added or that returns.</summary>
    private bool IsCloneHeld(string? name) =>
        name is not null && Array.FindAll(_entries, entry => entry.Spec.CopyOf == name) is [_, ..] copies
        && Array.TrueForAll(copies, static copy => copy.Activity.IsHeld);

    public InstanceCatalog Copy()
    {
        var copy = new InstanceCatalog(activity.Copy()) { _indexes = _indexes, CopyTable = CopyTable.Copy() };

        // Not null: the copy has the same instances.
        copy._entries = Array.ConvertAll(
            _entries, each => new InstanceEntry(each.Instance, copy.Activity.Find(each.Name)!, each.Record.Copy()) { Wish = each.Wish });
        return copy;
    }
}
