using Membership.Failover.Activity;
using Membership.Links;

namespace Membership.Failover.Legacy;

/// <content>
/// Confirmations that an absent node is down. Each applies to one absence, because a node that returned may have started resources. They
/// are not stored on disk, because the node may be powered on while the cluster is stopped.
/// Only a daemon that takes over all resources of its predecessor repeats them.
/// </content>
internal sealed partial class LegacyResourceTable
{
    private readonly SortedSet<NodeId> _confirmedDown = [];
    private readonly SortedSet<NodeId> _goneForGood = [];   // a subset of _confirmedDown
    private Absences _absences = new();

    /// <summary>The absent nodes that are confirmed to run nothing.</summary>
    public IReadOnlySet<NodeId> ConfirmedDown => _confirmedDown;

    /// <summary>
    /// The confirmed nodes that can be quorate alone only under an earlier voting configuration. They are never waited for again.
    /// </summary>
    public IReadOnlySet<NodeId> GoneForGood => _goneForGood;

    /// <summary>Returns the id of a node's current absence.</summary>
    public ulong MissingSince(NodeId node) => _absences.Of(node);

    /// <summary>Switches the table to a protocol version.</summary>
    /// <param name="version">The protocol version.</param>
    /// <param name="isLive">The switch happens within a primary view.</param>
    public void GoBy(uint version, bool isLive)
    {
        Rules = version;
        if (!isLive) return;
        UpdateAbsences();
        // Exclusive starts from before the switch now wait for disks too.
        if (_entries.Exists(static entry => entry is { Spec.Exclusive: true, LegacyPhase: LegacyPhase.Starting })) AwaitDisks();
    }

    private void UpdateAbsences()
    {
        _confirmedDown.ExceptWith(Members.Keys);
        _goneForGood.ExceptWith(Members.Keys);
        if (Rules == 0) return;
        if (_absences.AreUnknown) _confirmedDown.IntersectWith(_goneForGood);   // confirmations under version 0 named no absence
        _absences.Begin(Now.Era, Members.Keys);
    }

    private void Confirm(NodeId node, bool isPermanent = false)
    {
        _confirmedDown.Add(node);
        if (isPermanent) _goneForGood.Add(node);
        ClearLostWith(node);
    }
}
