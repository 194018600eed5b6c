using Membership.Failover.Activity;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Tests;

/// <summary>Tests that the merge of a pair keeps the longer leases that one node took while it was alone (I41).</summary>
public sealed class MergedLeaseTests
{
    private const ulong EarlierRun = 1, CurrentRun = 2;
    private static readonly NodeId Owner = new(1), Peer = new(2);
    private static readonly LeaseExpiryTerms Timed = new(LeaseExpiryKind.Timed, 20_000);

    [Fact]
    public void Grant_of_a_silent_keeper_stands_until_the_restart_lease_ends()
    {
        var merged = Merge(CreateSilentOwner(CreateOwnTable(default, isRestarting: true)));
        Assert.Equal(new Refusal(RefusalKind.Doubted, Owner, DoubtCause.LostGrant), CheckPeer(merged));

        Assert.True(AbsenceEvidence.OnRestartLeaseEnded(merged, Owner, EarlierRun));
        Assert.Null(CheckPeer(merged));
    }

    [Fact]
    public void Grant_of_a_silent_keeper_stands_until_its_own_grace_ends()
    {
        var merged = Merge(CreateSilentOwner(CreateOwnTable(Timed, isRestarting: false)));
        Assert.Equal(Timed, merged.Instances.Single().FindDoubt(Owner, DoubtCause.LostGrant)?.Terms);

        AbsenceEvidence.OnResourceGraceEnded(merged, merged.Instances.Single(), Owner);
        Assert.Null(CheckPeer(merged));
    }

    [Fact]
    public void Keeper_that_answers_with_an_empty_list_delays_nothing()
    {
        var own = CreateOwnTable(Timed, isRestarting: true);

        Assert.Null(CheckPeer(Merge(CreateOwner(own, CurrentRun, CreateAnsweringReport()))));
    }

    [Fact]
    public void Restart_lease_of_a_daemon_that_has_not_exited_yet_is_kept()
    {
        var own = CreateOwnTable(default, isRestarting: true);

        var merged = Merge(CreateOwner(own, EarlierRun, CreateAnsweringReport()));

        Assert.Equal(own.Nodes.RestartLeases, merged.Nodes.RestartLeases);
    }

    [Fact]
    public void Lease_that_the_adopted_table_has_seen_end_does_not_return()
    {
        var own = CreateOwnTable(default, isRestarting: true);
        var adopted = own.Copy();
        BeginView(adopted, 3, new ReportingMember(Peer, 1, CreateAnsweringReport()));
        AbsenceEvidence.OnRestartLeaseEnded(adopted, Owner, EarlierRun);

        BeginView(adopted, 4, CreateSilentOwner(own), new ReportingMember(Peer, 1, CreateAnsweringReport()));
        AbsenceEvidence.OnClear(adopted);

        Assert.Null(CheckPeer(adopted));
    }

    private static ActivityTable CreateOwnTable(LeaseExpiryTerms terms, bool isRestarting)
    {
        var table = TestTable.CreateCatalog("web").Activity;
        BeginView(table, 2, new ReportingMember(Owner, EarlierRun, CreateAnsweringReport()));
        table.Instances.Single().SetGrant(new Grant(Owner, 1, GrantPhase.Running, false) { Terms = terms });
        if (isRestarting) AbsenceEvidence.OnRestartAnnounced(table, Owner, 30_000);
        return table;
    }

    private static ActivityTable Merge(ReportingMember owner)
    {
        var adopted = TestTable.CreateCatalog("web").Activity;
        BeginView(adopted, 4, owner, new ReportingMember(Peer, 1, CreateAnsweringReport()));
        AbsenceEvidence.OnClear(adopted);
        return adopted;
    }

    private static MemberReport CreateAnsweringReport() => new(KeeperState.Answering, false, 1, []) { KeeperSession = 1 };

    private static ReportingMember CreateSilentOwner(ActivityTable own) =>
        CreateOwner(own, CurrentRun, new MemberReport(KeeperState.None, false, 1, []));

    /// <summary>The report passes through its serialized form, as it does in the state exchange.</summary>
    private static ReportingMember CreateOwner(ActivityTable own, ulong incarnation, MemberReport report)
    {
        var writer = new StateWriter { ProtocolVersion = ProtocolVersions.Newest };
        (report with { Memory = TableMemories.Collect(own), Extensions = LeaseExtensions.Collect(own, Owner) }).Write(writer);
        var reader = new StateReader(writer.ToArray()) { ProtocolVersion = ProtocolVersions.Newest };
        return new ReportingMember(Owner, incarnation, MemberReport.Read(Owner, ref reader));
    }

    private static void BeginView(ActivityTable table, ulong era, params ReportingMember[] members) => ViewReconciliation
        .Install(table, new ViewStart(new LogPosition(era, 0), members, IsClear: false))
        .ApplyReports();

    private static Refusal? CheckPeer(ActivityTable table) => SafetyRule.Check(table, table.Instances.Single(), Peer);
}
