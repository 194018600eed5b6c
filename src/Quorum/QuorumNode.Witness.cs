using Membership.Links;
using Membership.Totem;

namespace Membership.Quorum;

/// <content>
/// <para>Counts the votes of the witness, an arbitrator on a third site. Each member announces in the total order whether it holds a grant for this view. The votes count while at least one member does.
/// A grant expires by this node's clock even if the code that renews it hangs. The expiry is announced before any other input is handled, so all members reach the same quorum state (I32),
/// and a lease that depends only on this node's grant ends with that grant. A full send queue can delay the announcement. If it is not delivered within the failure detection time (link_down),
/// the ring is re-formed, because the witness may give its votes to another partition once it has waited for that detection.</para>
/// <para>Two consecutive primary views that both need the witness may have no node in common. The witness therefore tells each node the latest grant that went to a ring without that node.
/// If no member knows of that grant, an absent node may have started an exclusive resource. Such nodes are recorded until they rejoin or an operator confirms that they are down.</para>
/// </content>
public sealed partial class QuorumNode
{
    /// <summary>Marks a grant number that no member has reported, or that the witness does not know.</summary>
    private const uint UnknownGrant = uint.MaxValue;

    private SortedSet<NodeId> _granted = [];
    private uint _grant;
    private uint _leastEra;
    private uint _elsewhere = UnknownGrant;
    private bool _restsOnWitness;
    private bool _hasToldGrant;
    private Instant _grantEnds = Instant.Never;
    private Instant _mustBeHeardBy = Instant.Never;

    /// <summary>The time at which this partition loses the witness's votes, as far as this node knows. <see cref="Instant.Never"/> if the partition does not need them, or if another member also holds the grant.</summary>
    public Instant VotesEnd => _restsOnWitness && _granted.Count == 1 && _granted.Contains(_self) ? _grantEnds : Instant.Never;

    /// <summary>Handles the witness's response to this node, including each renewal. Null means that the session or its lease has ended.</summary>
    public void OnWitness(Instant now, WitnessAnswer? answer, IQuorumEffects effects)
    {
        if (_view is null || (Rules.Witness == WitnessAlgorithm.None && answer is not null)) return;   // the grant of a removed witness can still be withdrawn
        var isGranted = answer is { IsGranted: true } && answer.Ring == _view.Id.Ring && now < answer.Until;
        _grantEnds = isGranted ? answer!.Until : Earlier(_grantEnds, now);   // isGranted implies a response
        if (isGranted == _hasToldGrant) return;
        _hasToldGrant = isGranted;
        _mustBeHeardBy = isGranted ? Instant.Never : now + ShortestLeases.LinkDown;
        if (isGranted && Record.Terms.RulesNumber > 0)
        {
            var elsewhere = Begin(QuorumMessageKind.Elsewhere);
            elsewhere.UInt32(answer!.Elsewhere is { } number ? (uint)Math.Min(number, UnknownGrant) : UnknownGrant);
            effects.Submit(elsewhere.ToArray());
        }

        var writer = Begin(QuorumMessageKind.Witness);
        writer.Byte(isGranted ? (byte)1 : (byte)0);
        writer.UInt32((uint)(answer?.Epoch ?? 0));
        writer.UInt32((uint)(answer?.Era ?? 0));
        effects.Submit(writer.ToArray());
    }

    /// <summary>Withdraws this node's grant if it has expired, without waiting for the witness client to report it. Called before any other input.</summary>
    public void EndGrant(Instant now, IQuorumEffects effects)
    {
        if (_hasToldGrant && now >= _grantEnds) OnWitness(now, null, effects);
    }

    /// <summary>Announces that the witness has persisted this configuration number or a higher one. From then on the witness refuses its votes to partitions that know only older configurations.</summary>
    public void OnWitnessTerms(ulong number, IQuorumEffects effects)
    {
        if (_view is null || number <= _witnessTerms || number > WitnessTermsMax) return;
        var writer = Begin(QuorumMessageKind.WitnessTerms);
        writer.UInt64(number);
        effects.Submit(writer.ToArray());
    }

    private void ForgetWitness()
    {
        _granted.Clear();
        _hasToldGrant = _restsOnWitness = false;
        _mustBeHeardBy = Instant.Never;
        (_grant, _leastEra, _elsewhere, _witnessTerms) = (0, 0, UnknownGrant, 0);
    }

    private bool OnWitnessTold(Instant now, NodeId sender, RingId ring, ref StateReader reader, IQuorumEffects effects)
    {
        var granted = reader.Byte();
        var (grant, era) = (reader.UInt32(), reader.UInt32());
        if (!reader.IsComplete || granted > 1) return false;
        if (!IsLive(ring) || _isInTransition) return true;
        if (granted == 0)
        {
            if (sender == _self) _mustBeHeardBy = Instant.Never;
            _granted.Remove(sender);
            if (_granted.Count == 0) _elsewhere = UnknownGrant;   // another partition may get the votes now
        }
        else
        {
            _granted.Add(sender);
            (_grant, _leastEra) = (Math.Max(_grant, grant), Math.Max(_leastEra, era));
        }

        if (_isSynchronizing) return true;
        Decide(now, effects);
        StartWork(now, effects);
        return true;
    }

    /// <summary>Handles a member's report of the latest grant that excluded it. The minimum is kept and one report is enough, because a grant that no member knows of excluded all of them.</summary>
    private bool OnElsewhereTold(RingId ring, ref StateReader reader)
    {
        var number = reader.UInt32();
        if (!reader.IsComplete) return false;
        if (IsLive(ring) && !_isInTransition) _elsewhere = Math.Min(_elsewhere, number);
        return true;
    }

    private bool IsQuorateWithoutWitness(QuorumRecord record) =>
        QuorumRule.Decide(new QuorumQuestion(Rules, record, _present, IsWitnessGranted: false) { InFiles = InFiles }).IsQuorate;

    /// <summary>Returns the record for a view that is about to become primary. It holds the latest grant that any member knows of, and the absent nodes that may have been in a primary view unknown to the members.</summary>
    private QuorumRecord WithPast(QuorumRecord record)
    {
        if (record.Terms.RulesNumber == 0) return record;
        var newest = _present.Max(static node => node.Grant);
        var unmet = _present.Where(node => node.Grant == newest).SelectMany(static node => node.Unmet);   // members with an older grant may list nodes that others have met since
        if (_elsewhere > newest && !IsQuorateWithoutWitness(record)) unmet = unmet.Concat(KnownRules.SelectMany(static rules => rules.Voters).Select(static voter => voter.Node));
        return record with { Grant = Math.Max(newest, _grant), Unmet = [.. unmet.Distinct().Where(IsAway).Order()] };
    }

    /// <summary>Copies the record's grant history to all members, because the members of a primary view share it.</summary>
    private void SharePast() => _present = [.. _present.Select(node => node with { Grant = Record.Grant, Unmet = Record.Unmet })];

    /// <summary>Persists the number of a grant that the witness gave to a view that was already primary.</summary>
    private void NoteGrant(IQuorumEffects effects)
    {
        if (Record.Terms.RulesNumber == 0 || _grant <= Record.Grant) return;
        Persist(Record with { Grant = _grant }, effects);
        SharePast();
    }

    private void MissNoLonger(NodeId node, IQuorumEffects effects)
    {
        if (!Record.Unmet.Contains(node)) return;
        Persist(Record with { Unmet = [.. Record.Unmet.Where(other => other != node)] }, effects);
        SharePast();
        Show(State with { MayHaveActed = Record.Unmet }, effects);
    }
}
