using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Local;

/// <summary>Handles the end of this daemon: releasing its resources, keeping them across a restart, and the clean departure.</summary>
internal sealed class ShutdownCoordinator(LocalContext context, KeeperTracker keeper, ActivityProber prober)
{
    private static readonly TimeSpan FinalProbeTimeout = TimeSpan.FromSeconds(2);

    private ulong _endedIncarnation;   // the earlier daemon whose restart lease this one has ended in this view
    private DepartureStage _stage;
    private bool _restartsWithinGrace;
    private bool _canOthersTakeOver;
    private bool _hasAskedWitness;
    private bool _hasInheritedLease;   // the keeper may still have the previous daemon's lease

    private enum DepartureStage
    {
        None,
        Probing,
        Submitted,
        AppliedInTransitionalView,
        Complete,
    }

    /// <summary>This node is releasing all its resources in order to stop.</summary>
    public bool IsLeaving { get; private set; }

    /// <summary>The resources that a restart without a restart lease leaves to the grace; null unless such a restart has begun.</summary>
    public HashSet<string>? LeftToGrace => _restartsWithinGrace ? ListLeftToGrace() : null;

    /// <summary>This daemon, or one that it continues, has been in a primary view.</summary>
    public bool HasBeenQuorate { get; private set; }

    /// <inheritdoc cref="FailoverState.KeepsWitnessGrant"/>
    public bool KeepsWitnessGrant => _hasInheritedLease || (_hasAskedWitness && !IsLeaving);

    public bool HasDeparted => _stage == DepartureStage.Complete;

    /// <summary>True while the quorum is ending, and a member that leaves too has not announced its departure.</summary>
    public bool AreOtherDeparturesDue =>
        context.IsLive && context.Table.State is { EndingQuorum.Count: > 0 } state
        && state.Members.Any(member => member.Value.IsLeaving && !state.Nodes.Departures.ContainsKey(member.Key));

    /// <summary>The time at which the departure stops waiting for its final probe.</summary>
    public Instant NextDeadline { get; private set; } = Instant.Never;

    public void Inherit(bool hasBeenQuorate, bool isLeaseValid) => (HasBeenQuorate, _hasInheritedLease) = (hasBeenQuorate, isLeaseValid);

    public void BeginLeaving(IFailoverEffects effects)
    {
        (IsLeaving, context.IsRestarting, context.HasChanged) = (true, false, true);
        effects.Submit(new Operation.Leaving());
    }

    public bool AnnounceRestart(TimeSpan? time, IFailoverEffects effects)
    {
        if (!context.IsLive || !keeper.IsKnown || keeper.IsDisconnected) return false;
        if (time is null ? context.Table.CanAbsentNodesAct : context.Table.CouldRestartBeIgnored) return false;
        effects.Submit(new Operation.RestartAnnounced((uint)(time?.TotalMilliseconds ?? 0)));
        (context.IsRestarting, context.HasChanged) = (time is not null, true);
        return true;
    }

    /// <summary>Asks the witness to keep its grant once a restart needs that, which may be in a later view than its announcement.</summary>
    public void Settle() => _hasAskedWitness |= context.IsRestarting && context.IsLive && context.Table.DoesRestartNeedWitness;

    /// <inheritdoc cref="FailoverNode.BeginRestartWithinGrace"/>
    public bool BeginRestartWithinGrace(bool canOthersTakeOver)
    {
        _canOthersTakeOver = canOthersTakeOver;
        var isReleaseBetter = WouldNextDaemonWait() || (canOthersTakeOver && !keeper.Entries.Keys.Any(ContinuesAfterCrash));
        if (keeper.AcceptsCommands && isReleaseBetter) return false;
        _restartsWithinGrace = context.HasChanged = true;
        return true;
    }

    private HashSet<string> ListLeftToGrace()
    {
        HashSet<string> kept = [];
        foreach (var (name, entry) in keeper.Entries)
        {
            if (ContinuesAfterCrash(name) || entry.IsOnHold || entry.LeaseExpiry.Sent.Action == LeaseExpiryAction.Silence) Keep(name);
        }

        return kept;

        void Keep(string name)
        {
            if (!kept.Add(name) || !keeper.Entries.TryGetValue(name, out var entry)) return;
            foreach (var support in entry.LeaseExpiry.Sent.StandsOn) Keep(support);
        }
    }

    /// <summary>A frozen process is killed if another node has run it (invariant I80), so it stops in order if that is likely.</summary>
    private bool ContinuesAfterCrash(string name) => keeper.Entries[name].LeaseExpiry.Sent.Action switch
    {
        LeaseExpiryAction.Run => true,
        LeaseExpiryAction.Freeze => !_canOthersTakeOver || context.FindInstance(name) is { Spec.Only.Count: 1 },
        _ => false,
    };

    /// <summary>Returns true if the next daemon would wait for a node that is not expected back, so that the grace would pass.</summary>
    private bool WouldNextDaemonWait() =>
        context.IsLive && context.Table.Quorum is { NeedsMajority: false } quorum && quorum.Conditions.HasFlag(QuorumConditions.WaitForAll)
        && quorum.Members.Any(member => !member.IsPresent && !context.Table.State.Nodes.IsRestarting(member.Node));

    /// <summary>Takes over the keeper's lease, for good even if the connection is lost again, and ends an earlier restart lease.</summary>
    /// <remarks>The operation is sent with a token, and each token renews the keeper's lease before anything is sent.</remarks>
    public void TakeOverKeeper(bool hasLease, IFailoverEffects effects)
    {
        effects.Keeper.KeeperKnown();
        _hasInheritedLease &= !hasLease;
        if (context.Table.FindRestartLeaseToEnd(context.Self) is not { } incarnation || incarnation == _endedIncarnation) return;
        _endedIncarnation = incarnation;
        effects.Submit(new Operation.RestartLeaseEnded(context.Self, incarnation));
    }

    /// <summary>
    /// Returns the timers that end finite restart leases. Each member counts from when it learned of the lease or from its own start, which
    /// is later than the keeper does.
    /// </summary>
    public IEnumerable<(Operation Operation, TimeSpan Delay)> GetTimers()
    {
        foreach (var (node, lease) in context.Table.RestartLeases)
        {
            if (lease.Milliseconds == 0) continue;
            var wait = ReplicationOptions.GetLeaseExpiryWait(TimeSpan.FromMilliseconds(lease.Milliseconds));
            yield return (new Operation.RestartLeaseEnded(node, lease.Incarnation), wait);
        }
    }

    public void BeginDeparture(Instant now)
    {
        if (_stage != DepartureStage.None) return;
        (_stage, NextDeadline, context.IsDeparting) = (DepartureStage.Probing, now + FinalProbeTimeout, true);
    }

    /// <summary>Submits the departure once the final probe has finished or timed out.</summary>
    public void ContinueDeparture(Instant now, IFailoverEffects effects)
    {
        if (_stage != DepartureStage.Probing || (prober.FinalReport is null && now < NextDeadline)) return;
        (_stage, NextDeadline) = (DepartureStage.Submitted, Instant.Never);
        var finalProbe = prober.Stop();

        // A keeper that does not answer may still hold whatever the table places on this node.
        var unconfirmed = keeper.State == KeeperState.Answering ? [] : context.Table.ListResourcesOutlastingLease(context.Self);
        effects.StopRenewingLeases();
        effects.Submit(new Operation.Departure([.. keeper.Entries.Keys.Union(unconfirmed)], finalProbe));
    }

    public void OnOwnOperation(Operation operation)
    {
        if (operation is not Operation.Departure || _stage != DepartureStage.Submitted) return;
        _stage = context.IsSuspended ? DepartureStage.AppliedInTransitionalView : DepartureStage.Complete;
    }

    public void OnView()
    {
        (_endedIncarnation, HasBeenQuorate) = (0, true);
        if (_stage == DepartureStage.AppliedInTransitionalView) _stage = DepartureStage.Complete;
    }
}
