using Membership.Failover.Activity;
using Membership.Failover.Fencing;
using Membership.Links;
using Membership.Replication;

namespace Membership.Failover.Legacy;

/// <content>Access to the private state for <see cref="LegacyConversion"/>. Nothing here takes part in a decision of this table.</content>
internal sealed partial class LegacyResourceTable
{
    public Absences Absences => _absences;

    /// <summary>The state that belongs to the current primary view and is not serialized.</summary>
    public (LogPosition BeganAt, ulong Starts, bool IsParted) View => (_place, _starts, IsParted);

    public IReadOnlyDictionary<NodeId, LogPosition> StoredPositions => _stored;

    public IReadOnlyDictionary<NodeId, LogPosition> RestartAnnouncements => _awaySaid;

    public IReadOnlyDictionary<NodeId, HashSet<string>> AppliedFailedProbes => _failedProbes;

    /// <summary>Fills a new table with the state that survives a restart of all nodes.</summary>
    public void Restore(
        ulong digest, IEnumerable<NodeId> standby, NodeEvidence nodes, FencingRecords power, List<LegacyResourceEntry> entries)
    {
        (Digest, Power, _absences) = (digest, power, nodes.Absences);
        _standby.UnionWith(standby);
        _goneForGood.UnionWith(nodes.PermanentlyDown);
        _confirmedDown.UnionWith(nodes.PermanentlyDown);
        foreach (var (node, lease) in nodes.RestartLeases) _away.Add(node, lease);
        _entries.AddRange(entries);
        _relations = new LegacyRelations(_entries);
    }
}
