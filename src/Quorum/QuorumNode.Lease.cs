using Membership.Links;
using Membership.Totem;

namespace Membership.Quorum;

/// <content>
/// <para>
/// The lease of a primary view (invariant I31; docs/internals/protocol/deviations.md, D19). The hazard is that this node still acts after a
/// later primary view has formed without it.
/// </para>
/// <para>
/// Let T be the time at which this node forwarded a token that later came back. Every member handled that token after T. By quorum
/// intersection, a later primary view contains one of these members, so it forms after T. This node's lease ends at T plus the lease
/// duration. The new view waits for the lease duration plus the clock drift margin before it is exclusive. The two intervals therefore
/// cannot overlap.
/// </para>
/// </content>
public sealed partial class QuorumNode
{
    private QuorumLease? _lease;
    private RingId _confirmedRing;
    private Instant _confirmedSince;
    private bool _allMembersContinued;
    private Instant? _carriedExclusiveFrom;

    /// <summary>The time that a new primary view waits before it may act exclusively.</summary>
    private TimeSpan ExclusiveAccessDelay => AddDriftMargin(LongestLeases.Lease);

    /// <summary>
    /// Adds the clock drift margin. After the returned time on this node's clock, the lease has expired on every other clock.
    /// </summary>
    private static TimeSpan AddDriftMargin(TimeSpan lease) => lease + (lease / QuorumOptions.ClockDriftDivisor);

    /// <summary>
    /// Records that every member of the ring has handled the token after <paramref name="since"/>, and renews the view's lease from that
    /// time.
    /// </summary>
    public void OnRingConfirmed(RingId ring, Instant since)
    {
        (_confirmedRing, _confirmedSince) = (ring, since);
        if (_lease is not null) RenewLease(_lease);
        if (_lease?.View.Id.Ring == ring) _lastPrimaryAt = since;
    }

    /// <summary>Records, when a regular view ends, whether all its members move to the next view together.</summary>
    private void RecordTransition(View transitional) => _allMembersContinued = transitional.Left.Count == 0;

    /// <summary>
    /// Resets the lease for a new regular view. The wait for exclusivity is skipped only if all members of the previous primary view move
    /// directly to this one, because then none of them can have been in another primary view. The exception is a view that depended on the
    /// witness while a voter is absent: the witness may have given its votes to that voter's partition, which shares no member with this
    /// one.
    /// </summary>
    private void ResetLease(View view, bool wasQuorate)
    {
        var mayOthersHaveActed = _dependsOnWitness
            && ActiveAndPendingOptions.Any(options => options.Voters.Any(voter => !Contains(view, voter.Node)));
        _carriedExclusiveFrom = _allMembersContinued && wasQuorate && !_isSynchronizing && !mayOthersHaveActed
            ? _lease?.ExclusiveFrom
            : null;
        _lease = null;
    }

    /// <summary>
    /// Creates or drops the lease after a quorum decision. A view that loses quorum and regains it (through the witness or a vote change)
    /// waits again, because another partition may have had quorum in between.
    /// </summary>
    private void UpdateLease(Instant now, View view, bool isQuorate)
    {
        if (!isQuorate || !MayBeExclusive(view)) _lease = null;
        else if (_lease is null)
        {
            _lease = new QuorumLease(view, _carriedExclusiveFrom ?? now + ExclusiveAccessDelay);
            RenewLease(_lease);
        }

        _carriedExclusiveFrom = null;
    }

    /// <summary>
    /// Returns false if an absent node can be quorate alone, as in two-node mode. That node may be acting too, so this view never gets an
    /// exclusive lease.
    /// </summary>
    private bool MayBeExclusive(View view) => NodesQuorateAlone.All(node => Contains(view, node));

    private void RenewLease(QuorumLease lease)
    {
        if (lease.View.Id.Ring == _confirmedRing) lease.Renew(Min(_confirmedSince + ShortestLeases.Lease, WitnessVotesExpireAt));
    }
}
