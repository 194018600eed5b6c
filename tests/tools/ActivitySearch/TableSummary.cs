using Membership.Failover;
using Membership.Failover.Activity;
using Membership.Replication;

namespace Membership.ActivitySearch;

/// <summary>What a table says about one node: a hash of the plain facts, and the numbers that matter only by comparison.</summary>
internal struct NodeSummary
{
    public Hash Facts;
    public KeeperIdentity Keeper;
    public ulong DepartedIncarnation;
    public ulong RestartingIncarnation;
    public ulong SharedEra;
    public ulong AbsenceId;
    public Pair<ulong> GrantNumbers;
    public Pair<LogPosition> GrantedAt;
    public Pair<LogPosition> UnmanagedSince;
    public Pair<LogPosition> NotProbedSince;
}

/// <summary>The contents of a table, prepared for <see cref="Fingerprint"/>. Every field that influences a decision must be here.</summary>
internal sealed class TableSummary
{
    public TableSummary(TableVersion version)
    {
        var (table, nodes) = (version.Table, version.Table.Nodes);
        Hash facts = default;
        facts.Add(version.IsReloaded, version.IsFromDisk, nodes.Absences.AreUnknown);
        for (var node = 0; node < Nodes.Length; node++)
        {
            Summarize(ref Nodes[node], nodes, node);
            ViewEra = Math.Max(ViewEra, Nodes[node].SharedEra);
        }

        for (var index = 0; index < 2; index++)
        {
            if (version.Find(index) is not { } instance) continue;
            facts.Add(index == 0, instance.IsHeld, instance.IsRemoved, instance.IsNew, instance.IsReleasedInView && !nodes.IsClear);
            (Numbers[2 * index], Numbers[(2 * index) + 1]) = (instance.LastGrantNumber, instance.OutdatedThrough);
            foreach (var grant in instance.Grants)
            {
                ref var node = ref Nodes[grant.Node.Value - 1];
                node.Facts.Add((ulong)grant.Phase);
                node.Facts.Add(index == 0, grant.IsExclusiveInKeeper, grant.HasRun, grant.IsSuperseded, grant.GrantedAt is null);
                node.Facts.Add(grant.GrantedAt?.IsAfter(table.Disks.LastAwaited) == true);
                (node.GrantNumbers[index], node.GrantedAt[index]) = (grant.Number, grant.GrantedAt ?? default);
            }

            foreach (var doubt in instance.Doubts)
            {
                ref var node = ref Nodes[doubt.Node.Value - 1];
                node.Facts.Add(0x100 + (ulong)doubt.Cause);
                node.Facts.Add(index == 0, doubt.IsExclusiveInKeeper);
                if (doubt.Cause == DoubtCause.Unmanaged) node.UnmanagedSince[index] = doubt.Since;
                if (doubt.Cause == DoubtCause.NotProbed) node.NotProbedSince[index] = doubt.Since;
            }
        }

        Facts = facts.Value;
    }

    public ulong Facts { get; }

    public ulong ViewEra { get; }

    /// <summary>The last and the last outdated grant number of each instance.</summary>
    public ulong[] Numbers { get; } = new ulong[4];

    public NodeSummary[] Nodes { get; } = new NodeSummary[3];

    private static void Summarize(ref NodeSummary summary, NodeEvidence nodes, int node)
    {
        var id = NodeSets.Id(node);
        var isMember = nodes.Members.TryGetValue(id, out var keeper);
        summary.Facts.Add(
            isMember, keeper == KeeperState.Answering, nodes.PossiblyActive.Contains(id), nodes.HaveHadGrants.Contains(id),
            nodes.ConfirmedDown.Contains(id), nodes.Departures.TryGetValue(id, out summary.DepartedIncarnation),
            nodes.RestartLeases.TryGetValue(id, out var lease), lease.Milliseconds > 0);
        nodes.Keepers.TryGetValue(id, out summary.Keeper);
        nodes.LastSharedEras.TryGetValue(id, out summary.SharedEra);
        (summary.RestartingIncarnation, summary.AbsenceId) = (lease.Incarnation, isMember ? 0 : nodes.Absences.Of(id));
    }
}
