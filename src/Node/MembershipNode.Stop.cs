using Membership.Failover;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Node;

/// <content>The steps of a daemon's stop or restart that depend on the quorum.</content>
public sealed partial class MembershipNode
{
    private Instant _witnessDoubtEndsAt;
    private ulong _eraOfClusterStop;
    private NodeId[] _unaccountedAtClusterStop = [];

    public NodeId Self => _resources.Failover.Self;

    /// <inheritdoc cref="FailoverNode.DoesRestartNeedWitness"/>
    public bool DoesRestartNeedWitness => _resources.Failover.DoesRestartNeedWitness;

    /// <summary>True if a daemon has announced a restart that is not over yet.</summary>
    public bool IsAnyDaemonRestarting => _resources.Failover.RestartingNodes.Count > 0;

    /// <summary>Returns true if another daemon is restarting, and no member could tell it later what this one has announced.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="restartLease">The time for which that daemon is expected back.</param>
    public bool IsAloneDuringRestart(Instant now, TimeSpan restartLease) =>
        _resources.Failover.IsOtherDaemonRestarting(restartLease)
        && (Resources.IsPrimary
            ? Resources.Members.Count == 1
            : Resources.ViewEndedAt != default && now < Resources.ViewEndedAt + restartLease);

    /// <summary>Returns false once waiting for <see cref="RestartAcknowledgedUntil"/> would only use up the grace.</summary>
    /// <remarks>The lease bridges the witness's decision about a new view.</remarks>
    public bool CanRestartBeAcknowledged(Instant now) =>
        (Quorum.IsQuorate || now < Replication.LeaseExpiresAt) && !_resources.Failover.CouldRestartBeIgnored;

    /// <inheritdoc cref="FailoverNode.IsAboutToFence"/>
    public bool IsAboutToFence(Instant now) => _resources.Failover.IsAboutToFence(now);

    /// <summary>Returns true if the view would keep its quorum after these members have left.</summary>
    public bool IsQuorateWithout(IReadOnlyCollection<NodeId> leaving) =>
        LastQuorumDecisionInput.WithoutMembers(leaving) is { Present.Count: > 0 } remaining && QuorumRule.IsQuorate(remaining);

    /// <summary>Reports that the session with the witness has ended or begun.</summary>
    /// <param name="doubtEndsAt">
    /// By this time every member has lost its grant if the witness is gone. The present for a new session.
    /// </param>
    public void OnWitnessSessionChanged(Instant doubtEndsAt) => _witnessDoubtEndsAt = doubtEndsAt;

    /// <summary>Returns true if the other members would need a witness that may be gone. A new view does not inherit its grant.</summary>
    public bool DoOthersNeedDoubtfulWitness(Instant now) =>
        now < _witnessDoubtEndsAt && IsQuorateWithout([Self])
        && !QuorumRule.IsQuorate(LastQuorumDecisionInput.WithoutMembers([Self]) with { IsWitnessGranted = false });

    /// <summary>Asks the daemons of all members to stop. Returns false if a member may be too old to understand that.</summary>
    public bool StopCluster(Instant now, INodeEffects effects)
    {
        if (Quorum is not { OutdatedMembers.Count: 0, RefusedMembers.Count: 0 }) return false;
        BeginInput(now, effects);
        _eraOfClusterStop = Resources.Position.Era;
        _unaccountedAtClusterStop = [.. AbsentNodes.ListUnaccounted(Quorum, Resources)];
        _wiring.SubmitClusterStop();
        EndInput();
        return true;
    }

    /// <summary>
    /// Returns the nodes that this one has seen stop after <see cref="StopCluster"/>. The request has reached them, they run only what a
    /// hold keeps, and they have not vanished from the view without a clean departure.
    /// </summary>
    public IEnumerable<NodeId> ListStoppedNodes()
    {
        var state = Resources;
        var occupied = state.Resources.Where(static each => each is { IsHeld: false, PinnedBy: null })
            .SelectMany(static each => each.ListOccupiedNodes());
        var showsDepartures = state.Resources.Count > 0 && state.Position.Era > _eraOfClusterStop;
        return _wiring.ClusterStopMembers.Select(static member => member.Node).Except(occupied)
            .Where(node => !showsDepartures || state.Members.Contains(node) || state.LeftCleanly.Contains(node));
    }

    /// <summary>Returns the nodes that were absent at <see cref="StopCluster"/>, and whose daemons may still be running.</summary>
    public IEnumerable<NodeId> ListNodesMissedByStop() =>
        _unaccountedAtClusterStop.Except(ListStoppedNodes()).Except(Resources.ConfirmedDown);

    /// <summary>
    /// Like <see cref="ReleaseResources"/>, for a daemon that stops for good. If the quorum ends with this node, all members stop their
    /// resources. The node must stay for as long as <see cref="IsVoteNeeded"/> is true.
    /// </summary>
    public void ReleaseResourcesAndVote(Instant now, INodeEffects effects)
    {
        BeginInput(now, effects);
        _resources.Failover.GiveUpVote(leaving => IsQuorateWithout([.. leaving.Union(ListMembersAskedToStop())]));
        EndInput();
    }

    /// <summary>A daemon that has started since the cluster stop is a new member, whose vote stays.</summary>
    private IEnumerable<NodeId> ListMembersAskedToStop() =>
        _wiring.ClusterStopMembers.Intersect(View?.Members ?? []).Select(static member => member.Node);

    /// <inheritdoc cref="FailoverNode.IsVoteNeeded"/>
    /// <remarks>The lease bridges a view change.</remarks>
    public bool IsVoteNeeded(Instant now) =>
        (_resources.Failover.IsVoteNeeded
            || (DoOthersNeedDoubtfulWitness(now) && Resources.Resources.Any(each => each.Owner is { } owner && owner != Self)))
        && (Resources.IsPrimary || now < Replication.LeaseExpiresAt);

    /// <inheritdoc cref="FailoverNode.AreOtherDeparturesDue"/>
    public bool AreOtherDeparturesDue => _resources.Failover.AreOtherDeparturesDue;

    /// <inheritdoc cref="FailoverNode.BeginRestartWithinGrace" path="/summary"/>
    public bool BeginRestartWithinGrace(Instant now, INodeEffects effects)
    {
        BeginInput(now, effects);
        var hasBegun = _resources.Failover.BeginRestartWithinGrace(canOthersTakeOver: IsQuorateWithout([Self]));
        EndInput();
        return hasBegun;
    }

    /// <inheritdoc cref="FailoverNode.IsPreparingRestart"/>
    /// <remarks>Without a lease the grace is running, so the restart waits no longer.</remarks>
    public bool IsPreparingRestart(Instant now) => _resources.Failover.IsPreparingRestart && now < Replication.LeaseExpiresAt;

    private void Inherit(Instant now)
    {
        var (inherited, endedAt) = _predecessor.Inherit(now, _quorum.State.NeedsMajority);
        if (inherited.HasBeenQuorate) _quorum.InheritQuorum();
        _resources.Failover.Inherit(inherited, endedAt, _predecessor.IsLeaseValid);
        _predecessor = default;
    }
}
