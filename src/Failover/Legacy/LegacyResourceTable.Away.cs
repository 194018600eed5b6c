using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Legacy;

/// <content>
/// Restart leases. A daemon announces its restart and extends its keeper's lease only once enough disks have the announcement, so every
/// quorum without that node knows that its resources are still running.
/// The lease ends when it expires by a member's clock, or when the next daemon reports that the keeper has a normal lease again. The
/// keeper's inventory alone is not enough: a daemon that crashed at that moment would leave a long lease that no member waits for.
/// </content>
internal sealed partial class LegacyResourceTable
{
    private readonly SortedDictionary<NodeId, RestartLease> _away = [];
    private readonly Dictionary<NodeId, LogPosition> _awaySaid = [];   // the position of each announcement in this view

    /// <summary>The nodes whose resources keep running without a daemon.</summary>
    public IReadOnlyDictionary<NodeId, RestartLease> WhoIsAway => _away;

    /// <summary>Returns true if all members have stored the node's announcement and the absent nodes cannot act without a member.</summary>
    public bool IsAwayKnown(NodeId node) =>
        _awaySaid.TryGetValue(node, out var position) && Members.Keys.All(member => HasStored(member, position)) && !CanAbsentAct;

    /// <summary>True if absent nodes could be quorate without any member: alone in two-node mode, or with the witness.</summary>
    public bool CanAbsentAct =>
        Verdict is { } quorum
            && (quorum.NodesQuorateAlone.Any(node => !Members.ContainsKey(node)) || IsEnoughWithout([.. Members.Keys], quorum));

    /// <summary>Returns true if the node has a finite restart lease.</summary>
    public bool IsExpected(NodeId node) => _away.TryGetValue(node, out var away) && away.Milliseconds > 0;

    /// <summary>Returns the incarnation whose restart lease the member's current daemon must end, or null.</summary>
    public ulong? OwesReturn(NodeId node) =>
        Rules >= ProtocolVersions.V3 && _away.TryGetValue(node, out var away) && Members.TryGetValue(node, out var facts)
            && facts.Incarnation != away.Incarnation ? away.Incarnation : null;

    private void BeginRestartLease(NodeId node, uint milliseconds)
    {
        _away[node] = new RestartLease(Members[node].Incarnation, milliseconds);
        _awaySaid[node] = LastAwaited = Now;
    }

    /// <summary>Ends a restart lease. Ordinary resources may then start elsewhere; exclusive ones keep waiting.</summary>
    private void EndRestartLease(NodeId node)
    {
        _away.Remove(node);
        if (IsClear) MarkAbsentLeasesExpired();
        foreach (var entry in _entries)
        {
            if (!entry.Spec.Exclusive) entry.LostWith.Remove(node);
            if (Rules >= ProtocolVersions.V3 && !Members.ContainsKey(node)) entry.ForgetMove(node);
        }
    }

    /// <summary>Carries the announcements of daemons that are still members into a new view.</summary>
    private void CarryOverRestartLeases()
    {
        _awaySaid.Clear();
        foreach (var (node, away) in _away.ToArray())
        {
            if (!Members.TryGetValue(node, out var facts)) continue;
            if (facts.Incarnation == away.Incarnation) _awaySaid[node] = LastAwaited = Now;
            else if (facts.Keeper == KeeperState.Answering) EndRestartLeaseOnAnswer(node);
        }
    }

    /// <summary>Before version 3 the restart lease ends when the keeper answers. From version 3 the next daemon ends it.</summary>
    private void EndRestartLeaseOnAnswer(NodeId node)
    {
        if (Rules < ProtocolVersions.V3 && _away.TryGetValue(node, out var away) && Members[node].Incarnation != away.Incarnation)
            _away.Remove(node);
    }

    private bool HasRestartLease(LegacyResourceEntry entry) => entry.Holder is { } holder && _away.ContainsKey(holder);

    private void WriteRestartLeases(StateWriter writer)
    {
        writer.WriteUInt16((ushort)_away.Count);
        foreach (var (node, away) in _away)
        {
            writer.WriteNodeId(node);
            writer.WriteUInt64(away.Incarnation);
            writer.WriteUInt32(away.Milliseconds);
        }
    }

    private static SortedDictionary<NodeId, RestartLease> ReadRestartLeases(ref StateReader reader)
    {
        SortedDictionary<NodeId, RestartLease> away = [];
        for (var left = reader.ReadCount(sizeof(ushort) + sizeof(ulong) + sizeof(uint)); left > 0; left--)
            away[reader.ReadNodeId()] = new RestartLease(reader.ReadUInt64(), reader.ReadUInt32());
        return away;
    }
}
