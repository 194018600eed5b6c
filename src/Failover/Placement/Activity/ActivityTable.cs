using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Activity;

/// <summary>Knows where each instance may be running. It holds the instances and makes the grants; evidence changes it.</summary>
/// <remarks>
/// The evidence is applied by <see cref="ViewReconciliation"/>, <see cref="KeeperEvidence"/>, <see cref="ProbeEvidence"/> and
/// <see cref="AbsenceEvidence"/>. Nothing in this folder knows of preferences, resource types or fence devices.
/// </remarks>
internal sealed class ActivityTable(NodeEvidence nodes)
{
    private readonly SortedDictionary<string, InstanceActivity> _instances = new(StringComparer.Ordinal);
    private readonly List<InstanceActivity> _removed = [];   // ordered by name
    private ClaimIndex? _claims;

    public ActivityTable()
        : this(new NodeEvidence())
    {
    }

    public NodeEvidence Nodes => nodes;

    public DiskAcknowledgements Disks { get; private set; } = new();

    /// <summary>The version by which the table decides. It is not stored, because each view sets it.</summary>
    public uint ProtocolVersion { get; set; } = ProtocolVersions.Newest;

    public ClaimIndex Claims => _claims ??= new ClaimIndex(_instances.Values);

    /// <summary>The current log position.</summary>
    public LogPosition Position { get; set; }

    /// <summary>The number of grants made in this view.</summary>
    public ulong GrantsInView { get; set; }

    /// <summary>All instances, ordered by name.</summary>
    public IEnumerable<InstanceActivity> Instances => _instances.Values;

    public IReadOnlyList<InstanceActivity> RemovedInstances => _removed;

    /// <summary>The highest number that the counter of this view has produced.</summary>
    public ulong LastNumberInView => nodes.ViewBeganAt.Era << 32 | GrantsInView;

    public InstanceActivity? Find(string name) => _instances.GetValueOrDefault(name);

    public void OnClaimsChanged() => _claims = null;

    /// <summary>Grants an instance to a node, or confirms the node's reserved grant, if the safety rule allows it.</summary>
    /// <param name="instance">The instance.</param>
    /// <param name="node">The node.</param>
    /// <param name="phase">Either <see cref="GrantPhase.Reserved"/> or <see cref="GrantPhase.Starting"/>.</param>
    public bool TryGrant(InstanceActivity instance, NodeId node, GrantPhase phase)
    {
        if (SafetyRule.Check(this, instance, node) is not null) return false;

        AddGrant(instance, new Grant(node, 0, phase, instance.Traits.IsExclusive));
        return true;
    }

    /// <summary>
    /// Grants an instance the running service of its former name. The keeper starts nothing for such a grant, so the safety rule does not
    /// apply. The former grant stays until the keeper reports that the service has the new name.
    /// </summary>
    public void ContinueGrant(InstanceActivity instance, InstanceActivity former, in Grant running)
    {
        var grant = new Grant(running.Node, 0, GrantPhase.Starting, running.IsExclusiveInKeeper);
        AddGrant(instance, grant with { Terms = running.Terms, ContinuedNumber = running.Number });

        // If the keeper does not take the service over, the next grant must still wait for the former name.
        instance.IsNew = true;
        instance.ResolvedClaims = former.ResolvedClaims;
        OnClaimsChanged();
    }

    /// <summary>Asks a node to give up its grant. A reserved grant never reached a keeper, so it ends at once.</summary>
    public static void Revoke(InstanceActivity instance, NodeId node)
    {
        if (instance.FindGrant(node) is not { IsStopping: false } grant) return;
        if (grant.Phase == GrantPhase.Reserved) instance.RemoveGrant(node);
        else instance.SetGrant(grant with { Phase = GrantPhase.Stopping });
    }

    /// <summary>Lets one of several grants prevail after both partitions have served an instance. The others must stop.</summary>
    public static void KeepOnly(InstanceActivity instance, NodeId node)
    {
        foreach (var grant in instance.Grants.Where(grant => grant.Node != node && !grant.IsSuperseded).ToList())
        {
            instance.SetGrant(grant with { IsSuperseded = true });
            Revoke(instance, grant.Node);
        }
    }

    /// <summary>Adds an instance to the table, or updates it from a new configuration.</summary>
    /// <param name="name">The instance name.</param>
    /// <param name="traits">Its traits from now on.</param>
    /// <param name="isRedefined">The name now stands for another service or other settings.</param>
    public InstanceActivity Define(string name, InstanceTraits traits, bool isRedefined)
    {
        var before = Find(name);
        var instance = before ?? Add(new InstanceActivity(name, traits) { IsNew = true });

        // A name that returns may have passed its service to another meanwhile.
        instance.IsNew |= instance.IsRemoved;
        var (earlier, isUnknown) = (instance.Traits, before is null || before.IsRemoved || isRedefined);
        (instance.Traits, instance.IsRemoved) = (traits, false);
        _removed.Remove(instance);
        instance.IsForgotten = false;
        if (isUnknown || !traits.AwaitsProtection) instance.ProbedInView = [];
        if (traits is { IsExclusive: true, CanProbe: true }) instance.ExpectDoubts(nodes.AllNodes.Length);
        OnClaimsChanged();
        if (isRedefined && ClaimEvidence.OnRedefined(instance, earlier)) ProbeEvidence.EndDoubtsOfHolders(instance);
        else if (isRedefined) instance.OutdatedThrough = Math.Max(instance.LastGrantNumber, LastNumberInView);

        foreach (var node in traits.IsExclusive ? nodes.AllNodes : [])
        {
            var becameExclusive = traits.IsExclusive && !earlier.IsExclusive;
            if (isUnknown || becameExclusive || !earlier.MayRunOn(node)) ProbeEvidence.RequireProbe(this, instance, node);

            // The lease ended its grant there, but a frozen keeper may have left its processes running.
            if (becameExclusive && !traits.CanProbe) ProbeEvidence.RequireInventory(this, instance, node);
        }

        if (traits.IsExclusive && !earlier.IsExclusive) AwaitDisksAgain(instance);
        if (traits.IsExclusive && (before is null || !earlier.IsExclusive) && instance.Grants.Count == 0)
            DoubtPossiblyActiveNodes(instance);
        if (before is not null) ProbeEvidence.DropNeedlessDoubts(this, instance);
        AbsenceEvidence.ExpireLeases(this, instance);
        return instance;
    }

    /// <summary>
    /// Marks an instance as removed. What runs of it without a grant is no longer the cluster's business, and a successor is probed itself.
    /// </summary>
    public void MarkRemoved(InstanceActivity instance)
    {
        instance.EndDoubts(static doubt => doubt.Cause is DoubtCause.NotProbed or DoubtCause.Unmanaged);
        if (instance.IsRemoved) return;
        instance.IsRemoved = true;
        OnClaimsChanged();
        ListAsRemoved(instance);
    }

    /// <summary>Drops the removed instances that are inactive everywhere. Returns true if there were any.</summary>
    public bool DropInactiveRemovedInstances()
    {
        foreach (var instance in _removed)
        {
            if (instance.IsInactive && _instances.Remove(instance.Name)) OnClaimsChanged();
        }

        return _removed.RemoveAll(static instance => instance.IsInactive) > 0;
    }

    /// <summary>Adds an instance exactly as it was read or converted.</summary>
    public InstanceActivity Add(InstanceActivity instance)
    {
        _instances.Add(instance.Name, instance);
        OnClaimsChanged();
        if (instance.IsRemoved) ListAsRemoved(instance);
        return instance;
    }

    public ActivityTable Copy()
    {
        var copy = new ActivityTable(nodes.Copy())
        {
            Disks = Disks.Copy(),
            Position = Position,
            GrantsInView = GrantsInView,
            ProtocolVersion = ProtocolVersion,
        };
        foreach (var instance in Instances) copy.Add(instance.Copy());
        return copy;
    }

    private void AddGrant(InstanceActivity instance, in Grant grant)
    {
        // A confirmed reservation keeps its position, so that a group waits for the disks only once.
        var grantedAt = instance.FindGrant(grant.Node)?.GrantedAt ?? Position;
        GrantsInView++;
        var number = Math.Max(LastNumberInView, Math.Max(instance.LastGrantNumber, instance.OutdatedThrough) + 1);
        instance.SetGrant(grant with { Number = number, GrantedAt = grantedAt });
        (instance.LastGrantNumber, instance.Earlier) = (number, null);
        // A reservation starts nothing, and another change may replace an instance before it is confirmed.
        instance.IsNew &= grant.Phase == GrantPhase.Reserved;

        // IsReleasedInView stays set, because the view after a departure drops this grant if the keeper does not have it yet.
        nodes.HaveHadGrants.Add(grant.Node);
        if (instance.Traits.IsExclusive && grantedAt == Position) Disks.Await(Position);
    }

    /// <summary>The disks did not get the grants of an instance that was not exclusive, so those not yet carried out wait again.</summary>
    private void AwaitDisksAgain(InstanceActivity instance)
    {
        foreach (var grant in instance.Grants.Where(static grant => grant.GrantedAt is not null).ToList())
            instance.SetGrant(grant with { GrantedAt = Position });
        Disks.Await(Position);
    }

    /// <summary>A node that may have had the witness's votes may have added this instance before this view did.</summary>
    private void DoubtPossiblyActiveNodes(InstanceActivity instance)
    {
        foreach (var node in nodes.PossiblyActive.Where(node => !nodes.IsAccountedFor(node) && instance.Traits.MayRunOn(node)))
            instance.SetDoubt(new Doubt(node, DoubtCause.MayHaveActed, Position));
    }

    private void ListAsRemoved(InstanceActivity instance) =>
        _removed.Insert(_removed.FindLastIndex(other => string.CompareOrdinal(other.Name, instance.Name) < 0) + 1, instance);
}
