using Membership.Failover.Activity;
using Membership.Links;

namespace Membership.Failover.Legacy;

/// <content>
/// What an operator vouches for: an absent node runs nothing. Such a word is about one absence, for who came back may have begun something. It is on no disk: after a stop the node may have been
/// switched on, and the operator is asked anew. Only a daemon that goes on with all that its keeper had says it again.
/// </content>
internal sealed partial class LegacyResourceTable
{
    private readonly SortedSet<NodeId> _confirmedDown = [];
    private readonly SortedSet<NodeId> _goneForGood = [];   // of those: who could act alone by earlier terms only
    private Absences _absences = new();

    /// <summary>Absent nodes of which an operator vouches that they run nothing.</summary>
    public IReadOnlySet<NodeId> ConfirmedDown => _confirmedDown;

    /// <summary>Of those, who can act alone by earlier terms only: nobody waits for it again, also after a stop of all nodes.</summary>
    public IReadOnlySet<NodeId> GoneForGood => _goneForGood;

    /// <summary>Names the absence of a node that is no member.</summary>
    public ulong MissingSince(NodeId node) => _absences.Of(node);

    /// <summary>From here on it decides by the rules of this number.</summary>
    /// <param name="rules">The number.</param>
    /// <param name="isLive">In the middle of a primary view.</param>
    public void GoBy(uint rules, bool isLive)
    {
        Rules = rules;
        if (!isLive) return;
        NoteWhoIsHere();
        if (_entries.Exists(static entry => entry is { Spec.Exclusive: true, LegacyPhase: LegacyPhase.Starting })) AwaitDisks();   // what was given by other rules, and has not started, waits for disks from here on
    }

    private void NoteWhoIsHere()
    {
        _confirmedDown.ExceptWith(Members.Keys);
        _goneForGood.ExceptWith(Members.Keys);
        if (Rules == 0) return;
        if (_absences.AreUnknown) _confirmedDown.IntersectWith(_goneForGood);   // what was said by the first rules was about any absence
        _absences.Begin(Now.Era, Members.Keys);
    }

    private void Confirm(NodeId node, bool isForGood = false)
    {
        _confirmedDown.Add(node);
        if (isForGood) _goneForGood.Add(node);
        RunsNothing(node);
    }
}
