using Membership.Links;
using Membership.Totem;

namespace Membership.Quorum;

/// <content>
/// <para>
/// Counts the votes of the witness, an arbitrator on a third site. Each member announces in the total order whether it holds a grant for
/// this view. The votes count while at least one member does. A grant expires by this node's clock even if the code that renews it hangs.
/// The expiry is announced before any other input is handled, so all members reach the same quorum state (I32), and a lease that depends
/// only on this node's grant ends with that grant. A full send queue can delay the announcement. If it is not delivered within the failure
/// detection time (link_down), the ring is re-formed, because the witness may give its votes to another partition once it has waited for
/// that detection.
/// </para>
/// <para>
/// Two consecutive primary views that both need the witness may have no node in common. The witness therefore sends each node the latest
/// grant that went to a ring without that node. If no member knows of that grant, an absent node may have started an exclusive resource.
/// Such nodes are recorded until they rejoin or an operator confirms that they are down.
/// </para>
/// </content>
public sealed partial class QuorumNode
{
    /// <summary>Marks a grant number that no member has reported, or that the witness does not know.</summary>
    private const uint UnknownGrant = uint.MaxValue;

    private SortedSet<NodeId> _grantHolders = [];
    private uint _grantNumber;
    private uint _minimumEra;
    private uint _lastGrantWithoutMembers = UnknownGrant;
    private (WitnessGrantId? Own, WitnessGrantId? LastWithoutSelf) _announcedGrant;
    private bool _dependsOnWitness;
    private bool _hasAnnouncedGrant;
    private Instant _grantExpiresAt = Instant.Never;
    private Instant _grantWithdrawalDeadline = Instant.Never;
    private Instant _lastWitnessPromiseOutsideView;
    private Instant? _lastPrimaryAt;   // the latest time at which all members were still in this daemon's last primary view

    /// <summary>The time until which the witness gives its votes to no other node, even if this daemon ends; null if it may.</summary>
    public Instant? GrantKeptUntil { get; private set; }

    /// <summary>
    /// The time at which this partition loses the witness's votes, as far as this node knows. <see cref="Instant.Never"/> if the partition
    /// does not need them, or if another member also holds the grant.
    /// </summary>
    public Instant WitnessVotesExpireAt =>
        _dependsOnWitness && _grantHolders.Count == 1 && _grantHolders.Contains(_self) ? _grantExpiresAt : Instant.Never;

    /// <summary>The witness's promises matter only to a view that needs its votes. Any other shares a node with every quorum.</summary>
    private Instant LastPromiseOutsideView =>
        _dependsOnWitness && _lastWitnessPromiseOutsideView > Promises.LastPromiseOutsideView
            ? _lastWitnessPromiseOutsideView
            : Promises.LastPromiseOutsideView;

    /// <summary>
    /// Handles the witness's response to this node, including each renewal. Null means that the session or its lease has ended.
    /// </summary>
    public void OnWitnessResponse(Instant now, WitnessResponse? response, IQuorumEffects effects)
    {
        // The grant of a removed witness can still be withdrawn.
        if (_view is null || (ActiveOptions.Witness == WitnessAlgorithm.None && response is not null)) return;
        var isGranted = response is { IsGranted: true } && response.Ring == _view.Id.Ring && now < response.ExpiresAt;
        _grantExpiresAt = isGranted ? response!.ExpiresAt : Min(_grantExpiresAt, now);   // isGranted implies a response
        GrantKeptUntil = isGranted ? _grantExpiresAt + response!.KeptAfterExpiry : null;
        var isNewHistory = isGranted && _announcedGrant.Own is { } own && own != IdentifyGrant(response!, own.Number);
        if (isGranted == _hasAnnouncedGrant && !isNewHistory) return;
        _hasAnnouncedGrant = isGranted;
        _grantWithdrawalDeadline = isGranted ? Instant.Never : now + ShortestLeases.LinkDown;
        if (isGranted)
        {
            _announcedGrant = (IdentifyGrant(response!, response!.Epoch), IdentifyGrant(response, response.LastGrantWithoutNode));
            _lastWitnessPromiseOutsideView = now + -response.LastPromiseOutsideRingAge;
            var elsewhere = BeginMessage(QuorumMessageKind.LastGrantElsewhere);
            elsewhere.WriteUInt32(FindLastGrantElsewhere(now, response));
            effects.Submit(elsewhere.ToArray());
        }

        var writer = BeginMessage(QuorumMessageKind.Witness);
        writer.WriteByte(isGranted ? (byte)1 : (byte)0);
        writer.WriteUInt32((uint)(response?.Epoch ?? 0));
        writer.WriteUInt32((uint)(response?.Era ?? 0));
        effects.Submit(writer.ToArray());
    }

    /// <summary>
    /// Withdraws this node's grant if it has expired, without waiting for the witness client to report it. Called before any other input.
    /// </summary>
    public void WithdrawExpiredGrant(Instant now, IQuorumEffects effects)
    {
        if (_hasAnnouncedGrant && now >= _grantExpiresAt) OnWitnessResponse(now, null, effects);
    }

    /// <summary>
    /// Announces that the witness has persisted this configuration number or a higher one. From then on the witness refuses its votes to
    /// partitions that know only older configurations.
    /// </summary>
    public void OnWitnessVotingNumber(ulong number, IQuorumEffects effects)
    {
        if (_view is null || number <= _witnessVotingNumber || number > WitnessVotingNumberMax) return;
        var writer = BeginMessage(QuorumMessageKind.WitnessVotingNumber);
        writer.WriteUInt64(number);
        effects.Submit(writer.ToArray());
    }

    /// <summary>
    /// With its first grant, a witness cannot tell whether it has lost the record of earlier ones. But those would precede its start. If it
    /// has been running since this node's last primary view, this node has missed none.
    /// </summary>
    private uint FindLastGrantElsewhere(Instant now, WitnessResponse grant) =>
        grant.LastGrantWithoutNode is { } number ? (uint)Math.Min(number, UnknownGrant)
        : _lastPrimaryAt is { } at && grant.LastPromiseOutsideRingAge > AddDriftMargin(now - at) ? 0
        : UnknownGrant;

    private static WitnessGrantId? IdentifyGrant(WitnessResponse response, ulong? number) =>
        number < UnknownGrant ? new WitnessGrantId(response.HistoryId, (uint)number) : null;

    private void ResetWitnessState()
    {
        _grantHolders.Clear();
        GrantKeptUntil = null;
        _hasAnnouncedGrant = _dependsOnWitness = false;
        (_grantWithdrawalDeadline, _announcedGrant, _lastWitnessPromiseOutsideView) = (Instant.Never, default, default);
        (_grantNumber, _minimumEra, _lastGrantWithoutMembers, _witnessVotingNumber) = (0, 0, UnknownGrant, 0);
    }

    private bool OnWitnessMessage(Instant now, NodeId sender, RingId ring, ref StateReader reader, IQuorumEffects effects)
    {
        var granted = reader.ReadByte();
        var (grant, era) = (reader.ReadUInt32(), reader.ReadUInt32());
        if (!reader.IsComplete || granted > 1) return false;
        if (!IsCurrentRing(ring) || _isInTransitionalView) return true;
        if (granted == 0)
        {
            if (sender == _self) _grantWithdrawalDeadline = Instant.Never;
            _grantHolders.Remove(sender);
            if (_grantHolders.Count == 0) _lastGrantWithoutMembers = UnknownGrant;   // another partition may get the votes now
        }
        else
        {
            _grantHolders.Add(sender);
            (_grantNumber, _minimumEra) = (Math.Max(_grantNumber, grant), Math.Max(_minimumEra, era));
        }

        if (_isSynchronizing) return true;
        DecideQuorum(now, effects);
        StartNextChange(now, effects);
        return true;
    }

    /// <summary>
    /// Handles a member's report of the latest grant that excluded it. The minimum is kept and one report is enough, because a grant that
    /// no member knows of excluded all of them.
    /// </summary>
    private bool OnLastGrantElsewhereMessage(RingId ring, ref StateReader reader)
    {
        var number = reader.ReadUInt32();
        if (!reader.IsComplete) return false;
        if (!IsCurrentRing(ring) || _isInTransitionalView) return true;
        _lastGrantWithoutMembers = Math.Min(_lastGrantWithoutMembers, number);
        return true;
    }

    private bool IsQuorateWithoutWitness(QuorumRecord record) =>
        QuorumRule.Decide(new QuorumInput(
            ActiveOptions, record, _presentNodes, IsWitnessGranted: false)
        { NodesInConfigurationFiles = NodesInConfigFiles }).IsQuorate;

    /// <summary>
    /// Returns the record for a view that is about to become primary. It holds the latest grant that any member knows of, and the absent
    /// nodes that may have been in a primary view unknown to the members.
    /// </summary>
    private QuorumRecord WithGrantHistory(QuorumRecord record)
    {
        var newest = _presentNodes.Max(static node => node.WitnessGrantNumber);
        // Members with an older grant may list nodes that others have met since.
        var unaccounted = _presentNodes.Where(node => node.WitnessGrantNumber == newest).SelectMany(static node => node.UnaccountedNodes);
        if (_lastGrantWithoutMembers > newest && !IsQuorateWithoutWitness(record))
            unaccounted = unaccounted.Concat(
                ActiveAndPendingOptions.SelectMany(static options => options.Voters).Select(static voter => voter.Node));
        return record with
        {
            WitnessGrantNumber = Math.Max(newest, _grantNumber),
            UnaccountedNodes = [.. unaccounted.Distinct().Where(IsAbsentOrOutdated).Order()],
        };
    }

    /// <summary>Copies the record's grant history to all members, because the members of a primary view share it.</summary>
    private void ShareGrantHistory() =>
        _presentNodes =
        [
            .. _presentNodes.Select(
                node => node with { WitnessGrantNumber = Record.WitnessGrantNumber, UnaccountedNodes = Record.UnaccountedNodes }),
        ];

    /// <summary>Persists the number of a grant that the witness gave to a view that was already primary.</summary>
    private void PersistWitnessGrant(IQuorumEffects effects)
    {
        if (_grantNumber <= Record.WitnessGrantNumber) return;
        PersistRecord(Record with { WitnessGrantNumber = _grantNumber }, effects);
        ShareGrantHistory();
    }

    private void RemoveUnaccountedNode(NodeId node, IQuorumEffects effects)
    {
        if (!Record.UnaccountedNodes.Contains(node)) return;
        PersistRecord(Record with { UnaccountedNodes = [.. Record.UnaccountedNodes.Where(other => other != node)] }, effects);
        ShareGrantHistory();
        PublishState(State with { PossiblyActiveAbsentNodes = Record.UnaccountedNodes }, effects);
    }
}
