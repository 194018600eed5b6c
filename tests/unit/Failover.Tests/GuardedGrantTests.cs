using Membership.Failover.Activity;
using Membership.Links;
using Membership.Replication;

namespace Membership.Failover.Tests;

/// <summary>Tests that a view keeps the guarded grant of an instance that is not exclusive while its keeper is silent (I79).</summary>
public sealed class GuardedGrantTests
{
    private static readonly NodeId Owner = new(1), Other = new(2);

    [Theory]
    [InlineData(null, false)]
    [InlineData(null, true)]
    [InlineData(LeaseExpiryKind.Lease, false)]
    [InlineData(LeaseExpiryKind.Lease, true)]
    [InlineData(LeaseExpiryKind.Unlimited, false)]
    [InlineData(LeaseExpiryKind.Unlimited, true)]
    public void Grant_stays_guarded_whatever_the_adopted_table_knows(LeaseExpiryKind? adoptedKind, bool wasOwnerAbsent)
    {
        var adopted = CreateTable(adoptedKind is { } kind ? new LeaseExpiryTerms(kind, 0) : null);
        if (wasOwnerAbsent) BeginView(adopted, 2, CreateAnsweringMember(Other));

        BeginView(adopted, 3, CreateSilentOwner(CreateTable(LeaseExpiryTerms.Unlimited)), CreateAnsweringMember(Other));
        AbsenceEvidence.OnClear(adopted);

        Assert.Equal(LeaseExpiryTerms.Unlimited, FindLostTerms(adopted));
    }

    [Fact]
    public void Restart_of_the_daemon_leaves_the_terms_that_a_watchdog_can_end()
    {
        var terms = new LeaseExpiryTerms(LeaseExpiryKind.Guarded, 8000);
        var table = CreateTable(terms);

        BeginView(table, 2, CreateSilentOwner(table), CreateAnsweringMember(Other));

        Assert.Equal(terms, FindLostTerms(table));
    }

    [Fact]
    public void Merge_brings_in_the_guarded_grant_of_an_absent_node()
    {
        var (adopted, member) = (CreateTable(null), CreateAnsweringMember(Other));
        var memory = TableMemories.Collect(CreateTable(LeaseExpiryTerms.Unlimited)) with { ViewEra = 2 };

        BeginView(adopted, 3, member with { Report = member.Report with { Memory = memory } });
        AbsenceEvidence.OnClear(adopted);

        Assert.Equal(LeaseExpiryTerms.Unlimited, FindLostTerms(adopted));
    }

    private static ActivityTable CreateTable(LeaseExpiryTerms? ownerTerms)
    {
        var table = TestTable.CreateCatalog("web").Activity;
        if (ownerTerms is { } terms) table.Instances.Single().SetGrant(new Grant(Owner, 1, GrantPhase.Running, false) { Terms = terms });
        return table;
    }

    private static ReportingMember CreateAnsweringMember(NodeId node) =>
        new(node, 1, new MemberReport(KeeperState.Answering, false, 1, []) { KeeperSession = 1 });

    private static ReportingMember CreateSilentOwner(ActivityTable own) =>
        new(Owner, 2, new MemberReport(KeeperState.Starting, false, 1, []) { MayHave = TableMemories.GetGrantedTo(own, Owner) });

    private static void BeginView(ActivityTable table, ulong era, params ReportingMember[] members) => ViewReconciliation
        .Install(table, new ViewStart(new LogPosition(era, 0), members, IsClear: false))
        .ApplyReports();

    private static LeaseExpiryTerms? FindLostTerms(ActivityTable table) =>
        table.Instances.Single().FindDoubt(Owner, DoubtCause.LostGrant)?.Terms;
}
