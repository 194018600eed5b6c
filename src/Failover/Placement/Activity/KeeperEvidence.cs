using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Activity;

/// <summary>
/// Applies what a member's keeper reports. While its node is a member, only the keeper ends a grant that may have reached it.
/// </summary>
internal static class KeeperEvidence
{
    /// <summary>The keeper runs the instance under this grant, and has thereby taken over any copy that was running there.</summary>
    public static void OnRunning(InstanceActivity instance, NodeId node, ulong number)
    {
        if (instance.FindGrant(node) is not { Phase: not GrantPhase.Reserved } grant || grant.Number != number) return;
        instance.SetGrant(grant with { Phase = grant.IsStopping ? GrantPhase.Stopping : GrantPhase.Running, HasRun = true });

        // A grant for an earlier definition says nothing about the current one.
        if (instance.IsOutdated(grant)) return;
        instance.IsNew = false;
        instance.EndDoubt(node, DoubtCause.Unmanaged);
        instance.EndDoubt(node, DoubtCause.NotProbed);
    }

    /// <summary>Nothing that was started under this grant is left. Returns false if the node has no such grant.</summary>
    /// <param name="table">The table.</param>
    /// <param name="instance">The instance.</param>
    /// <param name="node">The keeper's node.</param>
    /// <param name="number">The number of the grant.</param>
    /// <param name="hasLeaseEnded">The lease was broken, so another partition may have granted the instance since.</param>
    public static bool OnEnded(ActivityTable table, InstanceActivity instance, NodeId node, ulong number, bool hasLeaseEnded)
    {
        if (instance.FindGrant(node) is not { } grant || grant.Number != number) return false;
        instance.RemoveGrant(node);
        if (!grant.IsSuperseded) instance.IsReleasedInView = !hasLeaseEnded;
        if (instance.IsHeld) ProbeEvidence.RequireProbeForHold(table, instance, node);
        return true;
    }

    /// <summary>The keeper cannot stop the instance. The grant stays.</summary>
    public static void OnStopFailed(InstanceActivity instance, NodeId node, ulong number, bool requestsFencing)
    {
        if (instance.FindGrant(node) is not { } grant || grant.Number != number) return;
        instance.SetGrant(grant with { Phase = GrantPhase.StopFailed, RequestsFencing = grant.RequestsFencing || requestsFencing });
    }

    /// <summary>An operator confirms that nothing of the instance is running on a member, whatever its keeper or a probe says.</summary>
    public static void OnStopConfirmed(InstanceActivity instance, NodeId node)
    {
        instance.EndDoubts(doubt => doubt.Node == node && !doubt.IsAboutGrant);
        if (instance.FindGrant(node) is { Phase: GrantPhase.StopFailed } grant)
            instance.SetGrant(grant with { Phase = GrantPhase.Stopping, RequestsFencing = false });
    }

    public static void OnExclusivityConfirmed(InstanceActivity instance, NodeId node, ulong number, bool isExclusive)
    {
        if (instance.FindGrant(node) is { } grant && grant.Number == number)
            instance.SetGrant(grant with { IsExclusiveInKeeper = isExclusive });
    }

    /// <summary>Records a member's new terms. Its keeper gets a guarded or timed policy only once they are on enough disks.</summary>
    public static void OnTermsChanged(ActivityTable table, NodeId node, IReadOnlyList<GrantTerms> changes)
    {
        foreach (var (name, number, terms) in changes)
        {
            if (table.Find(name) is not { } instance || instance.FindGrant(node) is not { } grant || grant.Number != number) continue;
            instance.SetGrant(grant with { Terms = terms });
            if (terms.MustBeDurable) table.Disks.Await(table.Position);
        }
    }

    /// <summary>
    /// The node refuses a grant because its keeper has seen a higher number, from a history that all state directories have lost. The
    /// next grant gets a number above that one.
    /// </summary>
    public static void OnNumberRefused(ActivityTable table, InstanceActivity instance, NodeId node, ulong number, ulong highest)
    {
        if (OnEnded(table, instance, node, number, hasLeaseEnded: false))
            instance.LastGrantNumber = Math.Max(instance.LastGrantNumber, highest);
    }

    /// <summary>A member's keeper is silent, or takes no more starts. Its grants and doubts stay: silence proves nothing.</summary>
    public static void OnKeeperMissing(ActivityTable table, NodeId node)
    {
        table.Nodes.Members[node] = KeeperState.None;

        // A mere voter loses its doubts. If a view is the first to show its keeper again, that must count as a start, to require a probe.
        if (table.Nodes.RunsNoResources(node)) RecordIdentity(table, node, table.Nodes.Keepers[node] with { Session = 0 });
        foreach (var instance in table.Instances) ProbeEvidence.DropNeedlessDoubts(table, instance);
    }

    /// <summary>
    /// A member's keeper has connected and holds these instances. The list ends no grant, because a grant may have been made while the
    /// list was on its way.
    /// </summary>
    public static void OnInventory(ActivityTable table, NodeId node, uint session, IReadOnlyList<HeldResource> held)
    {
        var (known, wasExempt) = (table.Nodes.Keepers[node], table.Nodes.RunsNoResources(node));
        table.Nodes.Members[node] = KeeperState.Answering;
        if (wasExempt)
        {
            foreach (var instance in table.Instances) ProbeEvidence.RequireProbe(table, instance, node);
        }

        // A list from before this view is outdated by the member's report. Another partition may have taken over what it names.
        if (session <= known.Session) return;
        RecordIdentity(table, node, known with { Session = session });
        var names = held.Select(static resource => resource.Name).ToHashSet();
        var expected = names.Where(name => table.Find(name)?.HasDoubt(node, DoubtCause.LostGrant) == true).ToHashSet();
        foreach (var instance in table.Instances)
        {
            EndDoubtsOfSilence(instance, each => each == node);

            // A keeper that has lost its records no longer answers for what it was running.
            if (!names.Contains(instance.Name) && instance.FindGrant(node) is { } forgotten)
                instance.SetGrant(forgotten with { HasRun = false });
            ProbeEvidence.RequireProbe(table, instance, node);
        }

        foreach (var resource in held)
        {
            if (table.Find(resource.Name) is { } instance)
                Restore(table, instance, resource with { Node = node }, wasExpected: expected.Contains(resource.Name));
        }
    }

    /// <summary>Records a node's daemon run and keeper connection. Returns true if either has started since the last record.</summary>
    public static bool RecordIdentity(ActivityTable table, NodeId node, KeeperIdentity identity)
    {
        var hasStarted = !table.Nodes.Keepers.TryGetValue(node, out var known) || known != identity;
        table.Nodes.Keepers[node] = identity;
        return hasStarted;
    }

    /// <summary>Ends the doubts that the keepers of some nodes have answered with complete lists of what they hold.</summary>
    public static void EndDoubtsOfSilence(InstanceActivity instance, Predicate<NodeId> hasAnswered) =>
        instance.EndDoubts(doubt =>
            (doubt.IsAboutGrant || (doubt.Cause == DoubtCause.NotProbed && !instance.Traits.CanProbe)) && hasAnswered(doubt.Node));

    /// <summary>
    /// Records a grant that a keeper holds. This makes no new grant: the safety rule allowed it once, and the table has lost sight of it
    /// since. A grant that the table already has prevails over it, and so does a later one that is lost.
    /// </summary>
    /// <param name="wasExpected">The table had a lost grant for the node. If not, any later exclusive grant prevails.</param>
    public static void Restore(ActivityTable table, InstanceActivity instance, HeldResource held, bool wasExpected)
    {
        var (node, number) = (held.Node, held.StartNumber);
        if (instance.FindGrant(node) is not { } known || known.Number < number)
        {
            var hasRival = instance.Grants.Any(other => other.Node != node && !other.IsSuperseded);
            var isWrittenOff = !wasExpected && instance.Traits.IsExclusive && table.ProtocolVersion >= ProtocolFeatures.WrittenOffGrants;
            var isOvertaken = number < instance.LastGrantNumber
                && (isWrittenOff || instance.Doubts.Any(static doubt => doubt.Cause == DoubtCause.LostGrant));
            var isSuperseded = !instance.Traits.ServesBothPartitions && (hasRival || isOvertaken);
            var phase = isSuperseded ? GrantPhase.Stopping : GrantPhase.Starting;
            var grant = new Grant(node, number, phase, held.IsExclusive ?? instance.Traits.IsExclusive);
            instance.SetGrant(grant with { IsSuperseded = isSuperseded });
            instance.LastGrantNumber = Math.Max(instance.LastGrantNumber, number);
            instance.IsNew &= instance.IsOutdated(grant);
            table.Nodes.HaveHadGrants.Add(node);
        }

        if (held.IsExclusive is { } isExclusive) OnExclusivityConfirmed(instance, node, number, isExclusive);
        if (instance.FindGrant(node) is { } restored && restored.Number == number)
            instance.SetGrant(restored with { Terms = restored.Terms.Union(held.Terms) });
        if (held.Runs) OnRunning(instance, node, number);

        // An absent node could have started the instance only after proof that this keeper's host had been off.
        if (instance.FindGrant(node) is { IsSuperseded: false }) instance.EndDoubts(static doubt => doubt.Cause == DoubtCause.MayHaveActed);
    }
}
