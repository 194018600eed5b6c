using Membership.Failover.Activity;
using Membership.Failover.Lifecycle;
using Membership.Failover.Planner;
using Membership.Failover.Table;
using Membership.Links;
using Membership.Replication;

namespace Membership.Failover.Tests;

/// <summary>Builds the resource table, or parts of it, without replication or keepers.</summary>
internal static class TestTable
{
    /// <summary>Creates a table in a clear view of nodes 1 to <paramref name="members"/>.</summary>
    /// <param name="members">The number of members.</param>
    /// <param name="specs">The resources.</param>
    /// <param name="runsOnFirstNode">The keeper of node 1 already runs every resource.</param>
    public static ResourceTable Create(int members, ResourceSpec[] specs, bool runsOnFirstNode = false)
    {
        var (table, digest) = (new ResourceTable(), ResourceSpecCodec.Digest(specs));
        table.AddConfiguration(digest, specs);
        HeldResource[] held = [.. specs.Select(static (spec, i) => new HeldResource(new NodeId(1), spec.Name, (ulong)i + 1, true))];
        table.BeginView(new LogPosition(1, 0), CreateMembers(members, digest, runsOnFirstNode ? held : []), earlierLeasesExpired: true);
        return table;
    }

    /// <summary>Creates a catalog in a clear view of nodes 1 and 2, in which nothing has been placed yet.</summary>
    public static InstanceCatalog CreateCatalog(string resources)
    {
        var catalog = new InstanceCatalog(new ActivityTable());
        var reconciliation = ViewReconciliation.Install(
            catalog.Activity, new ViewStart(new LogPosition(1, 0), CreateMembers(2, 1, []), IsClear: true));
        catalog.Configure(ResourceSpecParser.Parse(resources));
        reconciliation.ApplyReports();
        return catalog;
    }

    /// <summary>Returns nodes 1 to <paramref name="count"/> as candidates without obstacles.</summary>
    public static Candidate[] CreateCandidates(int count) =>
        [.. Enumerable.Range(1, count).Select(static id => new Candidate(new NodeId((ushort)id), null, []))];

    private static ReportingMember[] CreateMembers(int count, ulong digest, HeldResource[] heldByFirstNode) =>
    [
        .. Enumerable.Range(1, count).Select(id => new ReportingMember(
            new NodeId((ushort)id), 1,
            new MemberReport(KeeperState.Answering, false, digest, id == 1 ? heldByFirstNode : []) { KeeperSession = 1 })),
    ];
}
