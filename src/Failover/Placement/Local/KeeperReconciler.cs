namespace Membership.Failover.Local;

/// <summary>Compares this node's grants with what its keeper holds, and sends the keeper the commands that close the gap.</summary>
internal sealed class KeeperReconciler(LocalContext context, KeeperTracker keeper, FencingReporter fencing, StartCheck startCheck)
{
    private readonly HashSet<ulong> _refusedStartNumbers = [];
    private readonly SortedSet<string> _unmanagedToStop = new(StringComparer.Ordinal);
    private HashSet<string> _surplus = [];   // Surplus copies whose stop was requested. A failed stop is not retried.
    private bool _isLeaseExpired;
    private bool _awaitsLease;

    /// <summary>
    /// Starts wait while the lease is expired, as it is when a lone node has just gained quorum. The keeper would refuse each of them, and
    /// each refusal would cause a new grant.
    /// </summary>
    public void OnLeaseState(bool isExpired)
    {
        _isLeaseExpired = isExpired;
        if (!isExpired && _awaitsLease) (_awaitsLease, context.HasChanged) = (false, true);
    }

    public void OnApplied(Operation operation)
    {
        if (operation is Operation.ResourceCommand { Action: ResourceAction.StopUnmanaged } command && command.Node == context.Self
            && keeper.State == KeeperState.Answering && !keeper.IsDisconnected)
            _unmanagedToStop.Add(command.Name);
    }

    /// <summary>Starts, updates and stops resources. The view must be live, and the keeper must be known and connected.</summary>
    public void Reconcile(IReadOnlyList<InstanceView> instances, IFailoverEffects effects)
    {
        startCheck.ForgetEndedGrants();
        HashSet<string> surplus = [.. instances.Where(static each => each.IsSurplusHere).Select(static each => each.Name)];
        _unmanagedToStop.UnionWith(surplus.Except(_surplus));
        _surplus = surplus;
        foreach (var name in _unmanagedToStop) StopUnmanaged(name, effects);
        _unmanagedToStop.Clear();
        foreach (var name in context.Table.ListSuperseded(context.Self)) KillSuperseded(name, effects);
        HashSet<string> wanted = new(StringComparer.Ordinal);
        foreach (var instance in instances)
        {
            if (instance.Grant is { } granted) CarryOut(instance, granted, effects);
            if (!keeper.Entries.TryGetValue(instance.Name, out var entry)) continue;
            if (!instance.Spec.Capabilities.RunsInClient) SetHold(instance.Name, entry, instance.IsHeld, effects);
            if (instance.Grant is not { } grant || grant.StartNumber != entry.StartNumber) continue;
            ReportExclusivity(instance, grant, entry, effects);
            if (!IsStopping(grant)) UpdateChecks(instance.WithCheckInEffect().Spec, entry, effects);
            KeeperTracker.ReportClaims(instance, entry, effects);
            if (grant.IsAbandoned) Abandon(instance.Name, entry, effects);
            if (!IsStopping(grant)) wanted.Add(instance.Name);
        }

        foreach (var (name, entry) in keeper.Entries.ToArray())
        {
            if (wanted.Contains(name)) continue;
            if (entry.IsOnHold && context.FindInstance(name) is null) SetHold(name, entry, false, effects);
            if (!AwaitsDependents(name, wanted) && !AwaitsTransition(name, wanted)) Stop(name, entry, effects);
        }
    }

    /// <summary>Stops everything but what a hold keeps, without waiting for the table.</summary>
    public void StopAll(IFailoverEffects effects) => StopAllBut(context.Table.ListKeptForHolds(context.Self), effects);

    public void StopAllBut(HashSet<string> kept, IFailoverEffects effects)
    {
        foreach (var (name, entry) in keeper.Entries.ToArray())
        {
            if (!kept.Contains(name) && !AwaitsDependents(name, kept) && !AwaitsTransition(name, kept)) Stop(name, entry, effects);
        }
    }

    /// <summary>
    /// Orders the stops that the table has not ordered, such as those of a superseded group. An address that two nodes have goes at once.
    /// </summary>
    private bool AwaitsDependents(string name, HashSet<string> staying) =>
        context.Table.ListDependents(name, context.Self).Any(other => keeper.Entries.ContainsKey(other) && !staying.Contains(other))
        && context.FindInstance(name) is not { Spec.Capabilities.IsAddress: true };

    /// <summary>A notification follows the removal of the addresses of its set, and the notifications before it in the file.</summary>
    private bool AwaitsTransition(string name, HashSet<string> staying) =>
        context.FindInstance(name) is { Spec: { IsIndependent: true, IsNotification: true } }
        && context.Table.ListEarlierMembersOfSet(name).Any(other => (other.Capabilities.IsAddress || other.IsNotification)
            && keeper.Entries.ContainsKey(other.Name) && !staying.Contains(other.Name)
            && context.FindInstance(other.Name) is not { Grant.Phase: GrantPhase.StopFailed });

    private static bool IsStopping(LocalGrant grant) => grant.Phase is GrantPhase.Stopping or GrantPhase.StopFailed;

    /// <summary>
    /// Passes a new grant to the keeper. A grant that was withdrawn before it could start still gets a stop command, because the other
    /// members wait for the report that nothing is left.
    /// </summary>
    private void CarryOut(InstanceView instance, LocalGrant grant, IFailoverEffects effects)
    {
        if (grant.Phase == GrantPhase.Starting && MustWait(instance.Spec, grant)) return;
        if (context.IsDeparting && !IsStopping(grant)) return;
        var last = keeper.GetLastStartNumber(instance.Name);
        if (grant.StartNumber < last) Refuse(instance.Name, grant, last, effects);
        if (grant.StartNumber == last) UpdateExclusivity(instance, grant, effects);
        if (grant.StartNumber <= last) return;
        if (_isLeaseExpired && grant.Phase == GrantPhase.Starting)
        {
            _awaitsLease = true;
            return;
        }

        var verdict = startCheck.Judge(instance, grant);
        if (verdict == StartVerdict.Wait) return;
        if (verdict == StartVerdict.GiveBack) grant = grant with { Phase = GrantPhase.Stopping };

        instance = instance.WithCheckInEffect();

        // A service that is adopted only to be stopped may never pass its health check without its mount.
        if (instance.IsUnmanagedHere && context.Table.BlocksMount(instance.Name, context.Self))
            instance = instance with { Spec = instance.Spec.WithoutHealthCheck() };

        var spec = instance.Spec;
        bool? isExclusive = spec.Capabilities.RunsInClient ? null : spec.Exclusive;
        var expiry = new EntryLeaseExpiry();
        if (grant.ContinuedNumber > 0
            && keeper.Entries.Values.FirstOrDefault(each => each.StartNumber == grant.ContinuedNumber) is { } former)
        {
            // The service keeps its policy, and the keeper would confirm one that is on its way under the former name.
            if (former.LeaseExpiry.Sent != former.LeaseExpiry.Confirmed) return;
            var (sent, unprovenAt) = (former.LeaseExpiry.Sent, former.LeaseExpiry.UnprovenAt);
            expiry = new EntryLeaseExpiry
            {
                Sent = sent,
                Confirmed = sent,
                UnprovenAt = unprovenAt,
                ExternalStopLimit = former.LeaseExpiry.ExternalStopLimit,
            };
        }

        keeper.Add(instance.Name, new KeeperEntry(grant.StartNumber, isExclusive)
        {
            IsStopping = IsStopping(grant),
            LeaseExpiry = expiry,
            Checks = grant.ContinuedNumber > 0 ? null : (spec.Settings, spec.StopTimeout),
        });
        if (IsStopping(grant)) effects.Keeper.Send(CreateStop(instance.Name, grant.StartNumber, spec));
        else effects.Keeper.Send(startCheck.AddMountPoints(CreateStart(instance, grant), instance));
    }

    /// <summary>
    /// A start waits for disks and for the watchdog to be known. It also waits in a transitional view, because the next primary view may
    /// lack the grant and give the resource to another node.
    /// </summary>
    private bool MustWait(ResourceSpec spec, LocalGrant grant) =>
        context.IsSuspended || grant.AwaitsDisks || (spec.Exclusive && !fencing.IsWatchdogKnown);

    /// <summary>Refuses a start number that the keeper has passed. Numbers restart if a cluster loses all its state directories.</summary>
    private void Refuse(string name, LocalGrant grant, ulong last, IFailoverEffects effects)
    {
        if (grant.Phase != GrantPhase.Starting) return;
        if (keeper.Entries.ContainsKey(name) || !_refusedStartNumbers.Add(grant.StartNumber)) return;
        effects.Submit(new Operation.StartNumberUsed(name, grant.StartNumber, last));
    }

    /// <summary>
    /// Tells the keeper that a resource's exclusivity has changed, by repeating the start command, which changes nothing else there. After
    /// its lease has ended, the keeper feeds the watchdog only if no exclusive resource is left.
    /// </summary>
    private void UpdateExclusivity(in InstanceView instance, LocalGrant grant, IFailoverEffects effects)
    {
        var spec = instance.Spec;
        if (context.IsDeparting || spec.Capabilities.RunsInClient) return;
        if (!keeper.Entries.TryGetValue(instance.Name, out var entry) || entry.StartNumber != grant.StartNumber) return;
        if (entry.RequestedExclusivity is not { } requested || requested == spec.Exclusive) return;
        entry.RequestedExclusivity = spec.Exclusive;
        effects.Keeper.Send(CreateStart(instance, grant));
    }

    /// <summary>A run with outdated settings keeps its checks, because the new ones may suit only the new service.</summary>
    private void UpdateChecks(ResourceSpec spec, KeeperEntry entry, IFailoverEffects effects)
    {
        if (entry.Checks == (spec.Settings, spec.StopTimeout) || spec.Capabilities.RunsInClient) return;
        if (!context.Table.IsCurrentHolder(spec.Name, context.Self, entry.StartNumber)) return;
        if (context.Table.BlocksMount(spec.Name, context.Self)) return;
        entry.Checks = (spec.Settings, spec.StopTimeout);
        effects.Keeper.Send(new KeeperCommand.SetChecks(
            entry.StartNumber, new(spec.Name, spec.Type, spec.Settings), (long)spec.StopTimeout.TotalMilliseconds));
    }

    private static void ReportExclusivity(in InstanceView instance, LocalGrant grant, KeeperEntry entry, IFailoverEffects effects)
    {
        if (entry.GetConfirmedExclusivity(instance.Spec) is not { } confirmed) return;
        if (grant.IsExclusiveInKeeper == confirmed)
        {
            entry.ReportedExclusivity = null;
        }
        else if (entry.ReportedExclusivity != confirmed)
        {
            entry.ReportedExclusivity = confirmed;
            effects.Submit(new Operation.ExclusivityConfirmed(instance.Name, grant.StartNumber, confirmed));
        }
    }

    private void SetHold(string name, KeeperEntry entry, bool isOnHold, IFailoverEffects effects)
    {
        if (entry.IsOnHold == isOnHold) return;
        entry.IsOnHold = isOnHold;
        var active = !isOnHold && context.FindInstance(name)?.Spec is { } spec
            ? new KeeperCommand.AddScanTarget(name, spec.Type, spec.Settings)
            : null;
        effects.Keeper.Send(new KeeperCommand.SetHold(name, entry.StartNumber, isOnHold, active));
    }

    /// <summary>Stops a copy that the cluster did not start, unless it has been adopted or a managed resource relies on it.</summary>
    private void StopUnmanaged(string name, IFailoverEffects effects)
    {
        if (context.FindInstance(name) is not { IsUnmanagedHere: true, Grant: null, Spec: var spec }) return;
        if (context.Table.ListDependents(name, context.Self).Any(keeper.Entries.ContainsKey)) return;
        effects.Keeper.Send(new KeeperCommand.StopUnmanaged(new(name, spec.Type, spec.Settings), (long)spec.StopTimeout.TotalMilliseconds));
    }

    /// <summary>Waits for no dependent, and also cuts an orderly stop short (invariant I122).</summary>
    private void KillSuperseded(string name, IFailoverEffects effects)
    {
        if (keeper.Entries.GetValueOrDefault(name) is not { IsSuperseded: false, IsAbandoned: false } entry) return;
        (entry.IsSuperseded, entry.IsStopping) = (true, true);
        effects.Keeper.Send(new KeeperCommand.Stop(name, entry.StartNumber, StopTimeoutMs: 0) { IsSuperseded = true });
    }

    private static void Abandon(string name, KeeperEntry entry, IFailoverEffects effects)
    {
        if (entry.IsAbandoned) return;
        (entry.IsAbandoned, entry.IsStopping) = (true, true);
        effects.Keeper.Send(new KeeperCommand.Abandon(name, entry.StartNumber));
    }

    private void Stop(string name, KeeperEntry entry, IFailoverEffects effects)
    {
        if (entry.IsStopping) return;
        entry.IsStopping = true;
        effects.Keeper.Send(CreateStop(name, entry.StartNumber, context.FindInstance(name)?.Spec));
    }

    private static KeeperCommand.Start CreateStart(in InstanceView instance, LocalGrant grant)
    {
        var spec = instance.Spec;
        return new KeeperCommand.Start(spec.Name, grant.StartNumber, spec.Type, spec.Settings, (long)spec.StopTimeout.TotalMilliseconds)
        {
            Exclusive = spec.Exclusive,
            Claims = instance.ResolvedClaims?.Select(static claim => claim.ToString()).ToList(),
            Continues = grant.ContinuedNumber,
        };
    }

    /// <param name="spec">The resource as it is configured now, or null if it no longer is.</param>
    private static KeeperCommand.Stop CreateStop(string name, ulong startNumber, ResourceSpec? spec) =>
        new(name, startNumber, (long?)spec?.StopTimeout.TotalMilliseconds);
}
