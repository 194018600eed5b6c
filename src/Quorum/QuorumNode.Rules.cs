using Membership.Links;
using Membership.Totem;

namespace Membership.Quorum;

/// <content>
/// <para>Negotiates the cluster protocol version, which determines how all members decide about quorum, resources and locks. A release that decides differently introduces a higher version,
/// and keeps the old behaviour until that version is committed.</para>
/// <para>In each view that has new members, every member announces its highest supported version before it sends its report. A member whose report arrives without an announcement supports only version 0.
/// When all voters are present and all members support a higher version, it is committed as a change of the voting configuration. Every node has then persisted it, so no later partition can miss it.
/// A node that is downgraded afterwards cannot parse the reports, and its votes do not count.</para>
/// </content>
public sealed partial class QuorumNode
{
    private readonly uint _knowsRules;
    private readonly SortedDictionary<NodeId, uint> _rulesKnown = [];   // as announced by the members of this view
    private uint _rulesOfOthers;                                        // a version that a member uses and this node does not support
    private bool _raisesRules;                                          // this view started the upgrade, so no other partition can have committed it

    /// <summary>True if another member uses a protocol version that this node does not support.</summary>
    private bool IsOutdated => _rulesOfOthers > _knowsRules;

    private void SayRules(IQuorumEffects effects)
    {
        _rulesKnown.Clear();
        _rulesOfOthers = 0;
        if (_knowsRules == 0) return;
        var writer = Begin(QuorumMessageKind.Rules);
        writer.UInt32(_knowsRules);
        writer.UInt32(Record.RulesNumber);
        effects.Submit(writer.ToArray());
    }

    /// <summary>Handles a member's protocol version announcement. Any bytes after the two version numbers come from a newer release and are ignored.</summary>
    private bool OnRulesTold(NodeId sender, RingId ring, ref StateReader reader, IQuorumEffects effects)
    {
        var (known, inForce) = (reader.UInt32(), reader.UInt32());
        if (reader.HasFailed || known < inForce) return false;
        if (!IsLive(ring) || !_isSynchronizing || _isInTransition) return true;
        _rulesKnown[sender] = known;
        if (IsOutdated || inForce <= _knowsRules) return true;
        _rulesOfOthers = inForce;
        Show(State with { View = _view, IsQuorate = false, Lease = null, IsSynchronizing = true, Reason = $"node {sender} uses protocol version {inForce}, but this daemon supports only versions up to {_knowsRules}: upgrade this daemon" }, effects);
        return true;
    }

    /// <summary>Returns the configuration with the highest protocol version that all nodes support. Returns null if that version is already active, if a voter is absent, or if the cluster would lose quorum under it. In the last case an operator must change the votes first.</summary>
    private QuorumTerms? NewerRules()
    {
        if (Rules.Voters.Any(voter => !IsPresent(voter.Node))) return null;
        var known = _present.Min(node => _rulesKnown.GetValueOrDefault(node.Node));
        if (known <= Record.Terms.RulesNumber) return null;
        var next = Record.Terms with { Counter = NextCounter, RulesNumber = known };
        return CeasesToBeQuorate(next) is null ? next : null;
    }

    private NodeId[] RulesAwait(View? view) => view is null || Record.Terms.RulesNumber >= _knowsRules
        ? []
        : [.. Rules.Voters.Select(static voter => voter.Node).Union(view.Members.Select(static member => member.Node)).Where(node => !Contains(view, node) || _rulesKnown.GetValueOrDefault(node) < _knowsRules).Order()];
}
