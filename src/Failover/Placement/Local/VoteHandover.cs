using Membership.Links;

namespace Membership.Failover.Local;

/// <summary>Keeps the vote of a daemon that stops for good until the resources that depend on it have stopped (invariant I97).</summary>
/// <remarks>
/// Of two members that leave together, the one whose announcement is ordered later counts the votes without both. The count precedes the
/// release of the node's resources, because their stops have to wait for those of other nodes if the quorum ends.
/// </remarks>
internal sealed class VoteHandover(LocalContext context)
{
    /// <summary>The time that a witness gets to grant its votes to a new view before they count as missing.</summary>
    private static readonly TimeSpan WitnessWait = TimeSpan.FromSeconds(3);

    /// <summary>The time that a quorate view gets to exchange its state before this node stops its resources without the table.</summary>
    private static readonly TimeSpan ExchangeWait = TimeSpan.FromSeconds(3);

    private Func<IReadOnlyCollection<NodeId>, bool>? _isQuorateWithout;
    private Instant? _viewBeganAt;
    private Instant? _undecidedSince;
    private bool _hasAnnouncedInView;
    private (List<NodeId> Leaving, bool IsNeeded)? _lastCount;

    /// <summary>The value of the last <see cref="Operation.QuorumEnding"/> that this node has submitted.</summary>
    public bool EndsQuorum { get; private set; }

    /// <summary>The members have not learned yet that this node leaves, or resources that depend on its vote are still stopping.</summary>
    public bool MustStay { get; private set; }

    /// <summary>The members know whether the quorum ends with this node, or cannot learn that soon.</summary>
    public bool MayRelease { get; private set; }

    /// <summary>A primary view is about to begin, whose table will order the stops.</summary>
    public bool AwaitsView { get; private set; }

    /// <summary>The votes have changed since they were counted. The table is not told when the witness's grant comes or goes.</summary>
    public bool IsCountOutdated => _lastCount is var (leaving, isNeeded) && _isQuorateWithout?.Invoke(leaving) == isNeeded;

    public Instant NextDeadline { get; private set; } = Instant.Never;

    /// <param name="isQuorateWithout">Tells whether the present view would keep its quorum without some of its members.</param>
    public void Begin(Func<IReadOnlyCollection<NodeId>, bool> isQuorateWithout) =>
        (_isQuorateWithout, MustStay, context.HasChanged) = (isQuorateWithout, true, true);

    public void OnView() => (_viewBeganAt, _hasAnnouncedInView) = (null, false);

    public void Settle(Instant now, IFailoverEffects effects)
    {
        var witnessDueAt = (_viewBeganAt ??= now) + WitnessWait;
        (NextDeadline, _lastCount) = (Instant.Never, null);
        if (_isQuorateWithout is null) return;
        _undecidedSince = context.CanDecide ? null : _undecidedSince ?? now;
        var viewDueAt = _undecidedSince + ExchangeWait ?? now;
        AwaitsView = now < viewDueAt && context.Table.Quorum is { IsQuorate: true };
        if (AwaitsView) NextDeadline = viewDueAt;
        var isCounting = context.CanDecide ? !Announce(effects) || !TryCount(now, witnessDueAt, _isQuorateWithout, effects) : AwaitsView;
        MayRelease = !isCounting || context.IsDeparting;
    }

    /// <summary>Announces that this node's vote leaves. Returns true once the members count without it.</summary>
    private bool Announce(IFailoverEffects effects)
    {
        if (IsVoteLeaving(context.Self)) return true;
        if (!_hasAnnouncedInView) effects.Submit(new Operation.VoteLeaving());
        _hasAnnouncedInView = true;
        return false;
    }

    /// <summary>Reports whether the quorum ends. Returns false while the witness's decision is due.</summary>
    private bool TryCount(
        Instant now, Instant witnessDueAt, Func<IReadOnlyCollection<NodeId>, bool> isQuorateWithout, IFailoverEffects effects)
    {
        var state = context.Table.State;
        var leaving = state.Members.Keys.Where(node => node == context.Self || IsVoteLeaving(node)).ToList();
        var restarting = context.Table.RestartLeases.Keys.Where(state.Nodes.IsRestarting).Except(leaving).ToList();

        // A restarting daemon's vote is neither certain nor lost until it is back or its restart lease has ended.
        MustStay = !EndsQuorum && restarting.Count > 0 && leaving.Count < state.Members.Count
            && isQuorateWithout([]) && !isQuorateWithout([.. leaving, .. restarting]);
        if (MustStay) return true;
        var isNeeded = !isQuorateWithout(leaving);
        _lastCount = (leaving, isNeeded);
        var awaitsWitness = isNeeded && !EndsQuorum && now < witnessDueAt && leaving.Count < state.Members.Count
            && context.Table.Quorum is { WitnessVotes: > 0 } quorum && !quorum.WitnessGrantHolders.Except(leaving).Any();
        if (awaitsWitness) NextDeadline = witnessDueAt;
        else if (isNeeded != EndsQuorum) effects.Submit(new Operation.QuorumEnding(EndsQuorum = isNeeded));

        var isAnnounced = state.Members[context.Self].IsLeaving && state.EndingQuorum.Contains(context.Self) == EndsQuorum;
        MustStay = awaitsWitness || !isAnnounced || (isNeeded && (EndsQuorum ? context.Table.Members : leaving).Any(IsReleasing));
        return !awaitsWitness;
    }

    private bool IsVoteLeaving(NodeId node) => context.Table.State.Members[node] is { IsLeaving: true } or { IsVoteLeaving: true };

    /// <summary>Returns true if a member has resources left to stop. A silent keeper stops nothing.</summary>
    private bool IsReleasing(NodeId node) =>
        context.Table.State is var state && (state.Nodes.IsAnswering(node) || state.Members[node].IsKeeperLeaving)
        && !state.HasReleasedAllItCan(node);
}
