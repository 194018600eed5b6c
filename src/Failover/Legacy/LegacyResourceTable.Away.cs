using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Legacy;

/// <content>
/// The daemon of a node ends, and the next one goes on with what it had. It says so in the order, and gives its keeper a lease for that time only when enough disks have the word: whoever can become quorate without
/// that node knows then that its resources run there. The word is over when the next daemon says that the lease of its keeper is as short as any other again: were it over with what the keeper has, a daemon that is lost
/// in that moment would leave the long lease behind, and nobody would wait for it. Else it is over when the time is, at every member's clock.
/// </content>
internal sealed partial class LegacyResourceTable
{
    private readonly SortedDictionary<NodeId, RestartLease> _away = [];
    private readonly Dictionary<NodeId, LogPosition> _awaySaid = [];   // in this view

    /// <summary>Nodes without a daemon whose resources go on.</summary>
    public IReadOnlyDictionary<NodeId, RestartLease> WhoIsAway => _away;

    /// <summary>Nobody who could start what this node has is without the word that its daemon ends and it goes on: each member has it on disk, and those who are absent cannot act without one of them.</summary>
    public bool IsAwayKnown(NodeId node) =>
        _awaySaid.TryGetValue(node, out var place) && Members.Keys.All(member => HasStored(member, place)) && !CanAbsentAct;

    /// <summary>Nodes that are absent could be quorate without anybody who is here: each alone in mode two-node, or by the votes of the witness.</summary>
    public bool CanAbsentAct => Verdict is { } verdict && (verdict.NodesQuorateAlone.Any(node => !Members.ContainsKey(node)) || IsEnoughWithout([.. Members.Keys], verdict));

    /// <summary>Its daemon is expected back.</summary>
    public bool IsExpected(NodeId node) => _away.TryGetValue(node, out var away) && away.Milliseconds > 0;

    /// <summary>The daemon before this one of a member said that it would be away, and that still counts. Null: it does not, or the rules do not ask this one to end it.</summary>
    public ulong? OwesReturn(NodeId node) =>
        Rules >= ProtocolVersions.V3 && _away.TryGetValue(node, out var away) && Members.TryGetValue(node, out var facts) && facts.Incarnation != away.Incarnation ? away.Incarnation : null;

    private void GoAway(NodeId node, uint milliseconds)
    {
        _away[node] = new RestartLease(Members[node].Incarnation, milliseconds);
        _awaySaid[node] = LastAwaited = Now;
    }

    /// <summary>The keeper's lease is over by any clock: what is ordinary may start elsewhere. What must never run twice waits on.</summary>
    private void EndAway(NodeId node)
    {
        _away.Remove(node);
        if (IsClear) NoteClearOfMissing();
        foreach (var entry in _entries)
        {
            if (!entry.Spec.Exclusive) entry.LostWith.Remove(node);
            if (Rules >= ProtocolVersions.V3 && !Members.ContainsKey(node)) entry.ForgetMove(node);
        }
    }

    /// <summary>A view begins. Who said so and is still here says it to this view too.</summary>
    private void NoteWhoIsAway()
    {
        _awaySaid.Clear();
        foreach (var (node, away) in _away.ToArray())
        {
            if (!Members.TryGetValue(node, out var facts)) continue;
            if (facts.Incarnation == away.Incarnation) _awaySaid[node] = LastAwaited = Now;
            else if (facts.Keeper == KeeperState.Answering) NoteBack(node);
        }
    }

    /// <summary>By older rules its word is over as soon as its keeper answers; from the third on the next daemon itself ends it.</summary>
    private void NoteBack(NodeId node)
    {
        if (Rules < ProtocolVersions.V3 && _away.TryGetValue(node, out var away) && Members[node].Incarnation != away.Incarnation) _away.Remove(node);
    }

    private bool IsWithAbsentDaemon(LegacyResourceEntry entry) => entry.Holder is { } holder && _away.ContainsKey(holder);

    private void WriteAway(StateWriter writer)
    {
        writer.WriteUInt16((ushort)_away.Count);
        foreach (var (node, away) in _away)
        {
            writer.WriteNodeId(node);
            writer.WriteUInt64(away.Incarnation);
            writer.WriteUInt32(away.Milliseconds);
        }
    }

    private static SortedDictionary<NodeId, RestartLease> ReadAway(ref StateReader reader)
    {
        SortedDictionary<NodeId, RestartLease> away = [];
        for (var left = reader.ReadCount(sizeof(ushort) + sizeof(ulong) + sizeof(uint)); left > 0; left--) away[reader.ReadNodeId()] = new RestartLease(reader.ReadUInt64(), reader.ReadUInt32());
        return away;
    }
}
