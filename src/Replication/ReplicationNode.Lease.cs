using Membership.Links;
using Membership.Totem;

namespace Membership.Replication;

/// <content>
/// <para>Leases keep two partitions from using the same resource or lock at the same time.</para>
/// <para>
/// Renewal. In a primary view, when the token returns, this node's lease is extended to one lease duration after the time at which it
/// forwarded that token. Every other member has handled the token since that time. While the token is late, the promises of a quorum extend
/// a lease that is still valid (<see cref="PromiseCollector"/>).
/// </para>
/// <para>
/// Expiry. Each member of a new primary view waits for one lease plus a clock drift margin, counted from the last time it handled a token
/// of an earlier ring or gave a promise to an absent node, and then sends LeasesExpired. When the last such message is delivered, no node
/// outside the view holds a lease. docs/internals/protocol/leases.md has the proof for promises.
/// For tokens, let H be an outside holder. The first primary view after H's shares a member M with H's view (I30). M handled a token after
/// the instant from which H's lease counts, so M's wait ends after H's lease. Every member must confirm, because a member that was
/// disconnected earlier than M finishes waiting too soon.
/// </para>
/// <para>
/// Indefinite partition. If an absent node can be quorate alone (two nodes without a witness), it can renew its own lease, so expiry cannot
/// be proved. After the same wait, members send IndefinitePartition instead: an absent node has released everything unless it is running as
/// its own partition. That suffices for services that may run on both sides of a partition. When an operator or a fence device confirms
/// that the node is down, its clients on other hosts may still use its grants for one more lease.
/// </para>
/// <para>
/// Continuation. If all members of a primary view move to the next view together, no holder was lost, so they keep their existing
/// deadlines. A joining node starts a wait only if it could have been quorate alone.
/// </para>
/// </content>
public sealed partial class ReplicationNode
{
    private readonly SortedSet<NodeId> _pendingExpiryConfirmers = [];   // members that have not yet sent LeasesExpired
    // Members that have sent neither LeasesExpired nor IndefinitePartition.
    private readonly SortedSet<NodeId> _awaitingAnyConfirmation = [];
    private Instant _startedAt;
    private Instant _lastTokenAt;      // the last token handled before this ring, or the startup time if that is later
    private Instant _quorateSince;
    private QuorumGainCause _quorumGain;
    private uint _lastWitnessGrant;         // the latest witness grant to a primary view that included this node
    private Instant _confirmExpiryAt = Instant.Never;
    // Restart the wait when a solo-quorate node is confirmed down: it may have issued grants until then.
    private bool _waitsAfterConfirmedDown;
    private bool _mustConfirmExpiry;
    private bool _hasStoppedRenewing;
    private bool _hasSentExpiryConfirmation;
    private bool _hasSentPartitionConfirmation;
    private (RingId Ring, Instant Until) _lastRingConfirmation;

    /// <summary>
    /// Handles the return of the token, which proves that every member has handled it since this node forwarded it. In a quorate view,
    /// extends the lease to <paramref name="until"/>.
    /// </summary>
    public void OnRingConfirmed(RingId ring, Instant until, IReplicationEffects effects)
    {
        _lastRingConfirmation = (ring, until);
        if (_view is null || ring != _view.Id.Ring) return;
        RenewLease(effects);
    }

    /// <summary>
    /// Extends the lease because a quorum has promised. An expired lease starts again only through the token, because another view may
    /// have reassigned what this node held.
    /// </summary>
    public void OnPromised(Instant now, Instant until, IReplicationEffects effects)
    {
        if (now < LeaseExpiresAt) ExtendLease(until, effects);
    }

    /// <summary>Stops renewing this node's lease for good. The current lease runs until <see cref="LeaseExpiresAt"/>.</summary>
    public void StopRenewingLease() => _hasStoppedRenewing = true;

    private void RenewLease(IReplicationEffects effects)
    {
        if (_quorum is { IsQuorate: true } && _lastRingConfirmation.Ring == _view!.Id.Ring)
            ExtendLease(_lastRingConfirmation.Until, effects);
    }

    private void ExtendLease(Instant until, IReplicationEffects effects)
    {
        if (_hasStoppedRenewing || until <= LeaseExpiresAt) return;
        LeaseExpiresAt = until;
        if (Position != default) effects.LeaseRenewed(LeaseExpiresAt);   // the default position means that no table is in use
    }

    /// <summary>The way in which a view that started without quorum gained it.</summary>
    private enum QuorumGainCause
    {
        /// <summary>The view was quorate as soon as the quorum layer had synchronised its members.</summary>
        None,

        /// <summary>The witness granted its votes to the view later.</summary>
        ByWitness,

        /// <summary>The view became quorate through a vote change or an operator command.</summary>
        Other,
    }

    // Not null in a primary view.
    private void RecordWitnessGrant() => _lastWitnessGrant = Math.Max(_lastWitnessGrant, _quorum!.WitnessGrantNumber);

    /// <summary>
    /// Returns true if no other partition can have been quorate since the primary view that had the given witness grant. Quorums made only
    /// of nodes intersect, but quorums that rely on the witness need not share a node, so their grant numbers must be equal or consecutive.
    /// If this returns false, the time of a member's last token is no bound on earlier leases.
    /// </summary>
    private bool IsQuorumContinuous(uint lastGrant) => _quorumGain switch
    {
        QuorumGainCause.Other => false,
        QuorumGainCause.None when !_quorum!.WitnessGranted => true,
        _ => lastGrant > 0 && _quorum!.WitnessGrantNumber - lastGrant <= 1,
    };

    /// <summary>
    /// The time after which every earlier lease has expired, under any configuration in which it was granted. Valid only in a primary view.
    /// </summary>
    // Not null in a primary view.
    public TimeSpan LeaseExpiryWait =>
        ReplicationOptions.GetLeaseExpiryWait(ReplicationOptions.LeaseDurationFor(_quorum!.LongestLeases.LinkDown));

    private void StartLeaseExpiryWait(SortedSet<NodeId> continuing, NodeId newest)
    {
        _pendingExpiryConfirmers.Clear();
        var hasContinuing = continuing.Count > 0;
        NodeId[] startingWait = [.. _reports.Keys.Where(node => !hasContinuing || MayHaveBeenQuorateAlone(node, continuing))];
        _pendingExpiryConfirmers.UnionWith(continuing.Where(node => _reports[node].Report.MustConfirmExpiry));
        _pendingExpiryConfirmers.UnionWith(startingWait);
        if (startingWait.Contains(_options.Self)) _confirmExpiryAt = FindLastOutsideRenewal(newest) + LeaseExpiryWait;
        _waitsAfterConfirmedDown = _options.ServesRemoteClients && !AreSoloQuorateNodesAccountedFor;
        EarlierLeasesExpired = startingWait.Length == 0 && _reports[continuing.Min].Report.EarlierLeasesExpired;
        _awaitingAnyConfirmation.Clear();
        _awaitingAnyConfirmation.UnionWith(_pendingExpiryConfirmers);
        _hasSentPartitionConfirmation = false;
        _mustConfirmExpiry = _pendingExpiryConfirmers.Contains(_options.Self);
        _hasSentExpiryConfirmation = EarlierLeasesExpired || !_mustConfirmExpiry;   // no confirmation is needed from this node
    }

    /// <summary>Returns the latest time from which the lease of an absent node can count, as far as this node can tell.</summary>
    private Instant FindLastOutsideRenewal(NodeId newest)
    {
        var byToken = IsQuorumContinuous(_lastWitnessGrant) && !WasInOtherPrimaryView(newest) ? _lastTokenAt : _quorateSince;
        var byPromise = _quorum!.LastPromiseOutsideView;   // not null in a primary view
        return byPromise > byToken ? byPromise : byToken;
    }

    /// <summary>
    /// Returns true if this node comes from a different primary view than the member whose state is adopted, so that state lacks this
    /// node's grants.
    /// </summary>
    private bool WasInOtherPrimaryView(NodeId newest) =>
        _reports[_options.Self].Report.PreviousRing is var from && from != default && from != _reports[newest].Report.PreviousRing;

    /// <summary>
    /// Returns true if a node that joins the continuing members must confirm lease expiry. It must if it can be quorate alone under the
    /// current or previous voting configuration, because it may have held leases until now and lost track of them in a restart.
    /// </summary>
    // Not null in a primary view.
    private bool MayHaveBeenQuorateAlone(NodeId node, SortedSet<NodeId> continuing) =>
        !continuing.Contains(node) && (_quorum!.NodesQuorateAlone.Contains(node) || _reports[node].Report.MustConfirmExpiry);

    /// <summary>True if every node that can be quorate alone is present or confirmed down.</summary>
    private bool AreSoloQuorateNodesAccountedFor =>
        // Both not null in a primary view.
        _quorum!.NodesQuorateAlone.All(
            node => _view!.Members.Any(member => member.Node == node) || _tables.Any(table => table.ConfirmedDown.Contains(node)));

    private void SendExpiryConfirmation(IReplicationEffects effects)
    {
        (_hasSentExpiryConfirmation, _hasSentPartitionConfirmation) = (AreSoloQuorateNodesAccountedFor, true);
        effects.SubmitSafe(
            BeginMessage(_hasSentExpiryConfirmation ? MessageKind.LeasesExpired : MessageKind.IndefinitePartition).ToArray());
    }

    // Both kinds of confirmation also count in a transitional view. Members that delivered them in the regular view may already have
    // started resources, and the table must reflect that.
    private bool OnPartitionConfirmation(NodeId sender)
    {
        if (!IsPrimary || EarlierLeasesExpired || !_awaitingAnyConfirmation.Remove(sender) || _awaitingAnyConfirmation.Count > 0)
            return true;
        AdvanceLogPosition();
        _hasChanged |= _inlineTables.Count > 0;
        foreach (var table in _tables) table.OnIndefinitePartition(Position);
        return true;
    }

    private bool OnExpiryConfirmation(NodeId sender)
    {
        if (!IsPrimary || EarlierLeasesExpired) return true;
        _awaitingAnyConfirmation.Remove(sender);
        _pendingExpiryConfirmers.Remove(sender);
        if (_pendingExpiryConfirmers.Count > 0) return true;
        (EarlierLeasesExpired, _isProvisional) = (true, false);
        AdvanceLogPosition();
        _hasChanged |= _inlineTables.Count > 0;
        foreach (var table in _tables) table.OnEarlierLeasesExpired(Position);
        return true;
    }
}
