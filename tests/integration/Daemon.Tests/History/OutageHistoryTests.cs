using Membership.Daemon.History;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.Tests.Problems;
using Membership.Daemon.Timeline;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Tests;
using Membership.V1;
using ResourceAction = Membership.Failover.ResourceAction;

namespace Membership.Daemon.Tests.History;

/// <summary>Tests the recorded length and cause of outages, with the real resource table.</summary>
public sealed class OutageHistoryTests
{
    private const string WebBehindAddress = "web-ip prefer=3; web with=web-ip";

    [Fact]
    public void Outage_lasts_across_failed_starts_on_all_nodes()
    {
        using var lab = RunBrokenConfiguration();

        var end = lab.LastState(1, "web");

        Assert.Equal(("web is running on n3", 41_000, OutageCause.Failed), (end.Text, end.SilentMs, end.Cause));
        Assert.StartsWith("it failed on n3: exit status 1; ", end.Reason, StringComparison.Ordinal);
        Assert.Contains(" starts failed on n3, n1 and n2; ", end.Reason, StringComparison.Ordinal);
        Assert.Equal(
            ["web failed on n3", "web failed to start on n3", "web failed to start on n1", "web failed to start on n2"],
            lab.History(1).Where(static entry => entry.Kind == "failure").Select(static entry => entry.Text));
        Assert.All([2, 3], node => Assert.Equal(GetSharedIds(lab, 1), GetSharedIds(lab, node)));
    }

    /// <summary>Cli.Tests runs <c>mbr why --at</c> on this recording. The reasons are left out, so that they can be reworded.</summary>
    [Fact]
    public void Recording_of_the_failed_starts_is_current()
    {
        using var lab = RunBrokenConfiguration();

        GoldenFile.AssertMatches([.. lab.History(1).Select(static entry => (entry with { Reason = "", Id = "" }).ToProto().ToString())]);
    }

    [Fact]
    public void Default_listing_has_only_the_transitions_that_took_long()
    {
        using var lab = RunBrokenConfiguration();
        using var history = new ScratchHistory(lab.History(1), lab.Now);

        Assert.Equal(["web is starting on n1", "web is starting on n2"], ListTransitions(new GetHistoryRequest()));
        Assert.Contains("web-ip is stopping on n3", ListTransitions(new GetHistoryRequest { AllTransitions = true }));
        Assert.Contains("web-ip is stopping on n3", ListTransitions(new GetHistoryRequest { TransitionsOf = "web-ip" }));
        Assert.DoesNotContain("web-ip is stopping on n3", ListTransitions(new GetHistoryRequest { TransitionsOf = "web" }));

        IEnumerable<string> ListTransitions(GetHistoryRequest request) => history.Read(request).Events
            .Where(static entry => entry.Kind == HistoryEntry.TransitionKind)
            .Select(static entry => entry.Text);
    }

    [Fact]
    public void Retries_of_a_resource_that_fails_everywhere_add_no_entries()
    {
        using var lab = new RecordingCluster("web");
        FailEverywhere(lab);
        var (entries, starts) = (lab.History(1).Count, lab.Cluster.KeeperActionLog.Count);

        lab.RunUntil(60);

        Assert.True(lab.Cluster.KeeperActionLog.Count > starts);
        Assert.Equal(entries, lab.History(1).Count);
    }

    [Fact]
    public void Outage_continues_across_a_restart_of_the_recording_daemon()
    {
        using var lab = new RecordingCluster("web");
        FailEverywhere(lab);
        lab.RunUntil(10);
        lab.RestartDaemon(2);
        lab.FormViews([1, 2, 3]);
        lab.RunUntil(12);

        Repair(lab);

        var (witnessed, resumed) = (lab.LastState(1, "web"), lab.LastState(2, "web"));
        Assert.Equal((10_000, OutageCause.Failed), (witnessed.SilentMs, resumed.Cause));
        Assert.InRange(resumed.SilentMs, 10_000, 10_001);   // a recorded length is at least 1 ms, because 0 means unknown
    }

    [Theory]
    [InlineData("crash", OutageCause.Failed, "it failed on n1: exit status 1")]
    [InlineData("move", StopCodes.OperatorMove, "an operator moved it to node n3")]
    [InlineData("restart", StopCodes.OperatorRestart, "an operator restarted it")]
    [InlineData("stop and start", StopCodes.OperatorStop, "an operator stopped it")]
    [InlineData("standby", StopCodes.Standby, "node n1 was put in standby")]
    [InlineData("shutdown", OutageCause.NodeLeft, "node n1 was shutting down")]
    [InlineData("power loss", OutageCause.NodeLost, "n1 is lost")]
    [InlineData("only", StopCodes.Configuration, "the configuration changed: node n1 may no longer run it")]
    [InlineData("prefer", StopCodes.Failback, "it failed back to a preferred node")]
    [InlineData("type", StopCodes.Configuration, "its settings changed")]
    [InlineData("keeper stop", StopCodes.NodeIneligible, "no keeper answers on node n1")]
    public void Move_is_recorded_with_its_cause(string incident, string cause, string reason)
    {
        using var lab = new RecordingCluster("web prefer=1 failback=always");
        switch (incident)
        {
            case "crash": lab[1].FailResource("web"); break;
            case "move": lab.Cluster.ActOnResource("web", ResourceAction.Move, 3); break;
            case "restart": lab.Cluster.ActOnResource("web", ResourceAction.Restart); break;
            case "stop and start":
                lab.Cluster.ActOnResource("web", ResourceAction.Stop);
                lab.Cluster.ActOnResource("web", ResourceAction.Start);
                break;
            case "standby": lab.Cluster.SetStandby(1); break;
            case "shutdown": lab[1].Depart(); break;
            case "power loss": lab.FormViews([2, 3]); break;
            case "only": lab.Cluster.ReloadResources("web only=2,3"); break;
            case "prefer": lab.Cluster.ReloadResources("web prefer=2 failback=always"); break;
            case "type": lab.Cluster.ReloadResources("web prefer=1 failback=always type=script"); break;
            default: lab[1].StopKeeper(); break;
        }

        lab.RunUntil(5);

        var end = lab.LastState(2, "web");
        Assert.Equal(("running", cause, reason), (end.State, end.Cause, end.Reason.Split("; ")[0]));
        Assert.NotEqual(0, end.SilentMs);
    }

    [Fact]
    public void Failback_is_recorded_as_such_and_the_returning_node_claims_no_cause()
    {
        using var lab = new RecordingCluster("web prefer=1 failback=always");
        lab.FormViews([1], [2, 3]);
        lab.RunUntil(60);

        lab.FormViews([1, 2, 3]);
        lab.RunUntil(62);

        var end = lab.LastState(2, "web");
        Assert.Equal(("web is running on n1, moved from n2", StopCodes.Failback), (end.Text, end.Cause));
        Assert.Equal(0, lab.LastState(1, "web").SilentMs);   // n1 did not see where web ran meanwhile
        Assert.Null(lab.LastState(1, "web").Cause);
    }

    [Fact]
    public void Follower_names_its_leader_and_the_cause_of_the_leaders_move()
    {
        using var lab = new RecordingCluster(WebBehindAddress);

        lab.Cluster.ActOnResource("web-ip", ResourceAction.Move, 1);

        Assert.Equal(StopCodes.Leader, lab.LastState(2, "web").Cause);
        Assert.StartsWith(
            "it runs with web-ip, which had to stop (an operator moved it)", lab.LastState(2, "web").Reason, StringComparison.Ordinal);
    }

    [Fact]
    public void Expired_lease_is_the_cause_and_the_beginning_of_the_outage()
    {
        using var lab = new RecordingCluster("web prefer=3");
        var expiry = lab.Now + Failover.Tests.FailoverTestCluster.LeaseDuration;

        lab.Cluster.InstallTransitionalViews([1, 2, 3]);
        lab.LoseToken(3);
        lab.FormViews([1, 2, 3]);
        lab.RunUntil(8);

        var end = lab.LastState(1, "web");
        Assert.Equal(("running", OutageCause.LeaseExpired), (end.State, end.Cause));
        Assert.StartsWith("it was stopped on n3 because that node's lease expired", end.Reason, StringComparison.Ordinal);
        Assert.Equal(expiry, end.At.AddMilliseconds(-end.SilentMs));
    }

    [Fact]
    public void Stop_of_a_suspended_resource_is_put_down_to_the_lease_and_is_no_failure()
    {
        var n3 = new NodeId(3);
        var configuration = new CurrentConfiguration(new ProblemFactsBuilder(3).Facts.Configuration);
        var web = new Failover.ResourceStatus(
            new("web", "process", "{}"), Failover.ResourceState.Running, n3, n3, "", 1, false, false, null, [], [], null,
            Quorum.Outlook.Serving.Plain);
        (NodeId Sender, Operation.Ended Report)[] ends =
            [(n3, new("web", 1, HasFailed: false, LeaseEnded: true, "stopped on request"))];
        var causes = new OutageCauseFinder(
            default, new Dictionary<string, TrackedResource>(), new(n3, configuration), configuration)
        {
            Ends = ends.ToLookup(static end => end.Report.Name),
            Resources = [web],
            IsNewEra = false,
        };

        Assert.Equal(OutageCause.LeaseExpired, causes.Refine(OutageCause.None, web).Code);
    }

    [Fact]
    public void Outage_begins_only_when_the_lease_that_promises_have_extended_expires()
    {
        using var lab = new RecordingCluster("web prefer=3");
        var expiry = lab.Now.AddSeconds(2.5);

        lab.Cluster.InstallTransitionalViews([1, 2, 3]);
        lab.Report(1, new Node.NodeLogEvent.LeaseExtended(TimeSpan.FromSeconds(2.5)));
        lab.LoseToken(3);
        lab.FormViews([1, 2, 3]);
        lab.RunUntil(8);

        var end = lab.LastState(1, "web");
        Assert.Equal(expiry, end.At.AddMilliseconds(-end.SilentMs));
    }

    [Fact]
    public void Cause_is_kept_if_the_lost_node_returns_before_the_resource_runs_again()
    {
        using var lab = new RecordingCluster("web prefer=3");
        lab[1].ResourcesThatHangOnStart.Add("web");
        lab.FormViews([1, 2], [3]);
        lab.RunUntil(5);
        lab.FormViews([1, 2, 3]);

        lab[1].ReportResourceRecovered("web");
        lab.Cluster.Settle();

        var end = lab.LastState(2, "web");
        Assert.Equal(("web is running on n1, moved from n3", OutageCause.LeaseExpired, 3600), (end.Text, end.Cause, end.SilentMs));
    }

    [Fact]
    public void Outage_without_any_quorum_begins_when_the_lease_expires()
    {
        using var lab = new RecordingCluster("web prefer=1");
        lab.FormViews([1], [2], [3]);
        lab.RunUntil(30);

        lab.FormViews([1, 2, 3]);
        lab.RunUntil(35);

        var end = lab.LastState(1, "web");
        Assert.Equal((OutageCause.QuorumLost, RecordingCluster.Start.AddSeconds(2.9)), (end.Cause, end.At.AddMilliseconds(-end.SilentMs)));
    }

    [Fact]
    public void Node_that_was_cut_off_invents_no_outage()
    {
        using var lab = new RecordingCluster("web prefer=1; mail prefer=3");
        lab.FormViews([1, 2], [3]);
        lab.RunUntil(30);

        lab.FormViews([1, 2, 3]);
        lab.RunUntil(35);

        var (web, mail) = (lab.LastState(3, "web"), lab.LastState(3, "mail"));
        Assert.Equal((lab.LastState(1, "web").Id, lab.LastState(1, "web").At), (web.Id, web.At));
        Assert.Equal((lab.LastState(1, "mail").Id, true, 0), (mail.Id, mail.LearnedLate, mail.SilentMs));
    }

    [Fact]
    public void Daemon_restart_is_no_loss_and_no_outage()
    {
        using var lab = new RecordingCluster("web prefer=1");
        var before = lab.History(2).Count;

        Assert.True(lab[1].AnnounceRestart(TimeSpan.FromSeconds(10)));
        lab.FormViews([2, 3]);
        lab.RunUntil(4);
        lab.RestartDaemon(1);
        lab.FormViews([1, 2, 3]);
        lab.RunUntil(20);

        Assert.Equal(["n1 left the cluster", "n1 has joined the cluster"], lab.History(2).Skip(before).Select(static entry => entry.Text));
        Assert.Single(lab.History(1), static entry => entry.State == "running");
    }

    [Theory]
    [InlineData("running", true)]
    [InlineData("running", false)]
    [InlineData("starting", true)]
    [InlineData("restarted outside", true)]
    public void Daemon_restart_is_no_recovery(string state, bool isKeeperPrompt)
    {
        using var lab = new RecordingCluster("web prefer=1; mail with=web");
        if (state == "starting")
        {
            lab[1].ResourcesThatHangOnStart.Add("mail");
            lab.Cluster.ActOnResource("mail", ResourceAction.Restart);
        }

        if (state == "restarted outside") lab[1].ReportTrouble("mail", Trouble.Starting, "systemd restarts it");
        lab.RunUntil(3);
        var before = lab.History(2).Count;

        Assert.True(lab[1].AnnounceRestart(TimeSpan.FromSeconds(10)));
        lab.FormViews([2, 3]);
        lab.RunUntil(4);
        if (isKeeperPrompt) lab.RestartDaemon(1);
        else lab[1].RestartDaemon();
        if (isKeeperPrompt && state == "restarted outside") lab[1].ReportTrouble("mail", Trouble.Starting, "systemd restarts it");
        lab.FormViews([1, 2, 3]);
        lab.RunUntil(4.5);
        if (!isKeeperPrompt) lab[1].SendKeeperReport();
        lab.RunUntil(6);

        Assert.Empty(lab.History(2).Skip(before).Where(static entry => entry.Kind != "view").Select(static entry => entry.Text));
    }

    [Fact]
    public void Trouble_outlasts_the_restart_of_another_daemon_without_a_recovery()
    {
        using var lab = new RecordingCluster("web prefer=1");
        lab[1].ReportTrouble("web", Trouble.Starting, "systemd restarts it");
        lab.RunUntil(3);

        lab.FormViews([1, 2]);
        lab.RestartDaemon(3);
        lab.FormViews([1, 2, 3]);
        lab.RunUntil(10);

        Assert.Single(lab.History(2), static entry => entry.State == "running");
    }

    [Fact]
    public void Recovery_during_the_restart_of_the_owners_daemon_is_recorded_at_its_return()
    {
        using var lab = new RecordingCluster("web prefer=1");
        lab[1].ReportTrouble("web", Trouble.Starting, "systemd restarts it");
        lab.RunUntil(3);

        Assert.True(lab[1].AnnounceRestart(TimeSpan.FromSeconds(10)));
        lab.FormViews([2, 3]);
        lab.RunUntil(4);
        lab.RestartDaemon(1);
        lab.FormViews([1, 2, 3]);
        lab.RunUntil(10);

        Assert.Equal(("running", RecordingCluster.Start.AddSeconds(4)), (lab.LastState(2, "web").State, lab.LastState(2, "web").At));
    }

    [Theory]
    [InlineData("ip type=ip prefer=1; web with=ip")]
    [InlineData("web prefer=1; ip type=ip with=web")]
    public void Service_that_moves_with_its_address_names_the_lost_carrier(string resources)
    {
        using var lab = new RecordingCluster(resources);
        lab.RunUntil(700);   // a new follower does not move its group

        lab[1].ReportNotReady([new NotReadyResource("ip", NotReadyCause.NoCarrier)]);
        lab.RunUntil(701);
        lab[1].FailResource("ip");
        lab.RunUntil(705);

        var end = lab.LastState(2, "web");
        Assert.Equal("running", end.State);
        Assert.Contains("no carrier", end.Reason, StringComparison.Ordinal);
    }

    [Fact]
    public void Outage_after_a_restart_that_never_came_begins_when_the_restart_lease_expires()
    {
        using var lab = new RecordingCluster("web prefer=1");

        Assert.True(lab[1].AnnounceRestart(TimeSpan.FromSeconds(10)));
        lab.FormViews([2, 3]);
        lab.RunUntil(20);

        var end = lab.LastState(2, "web");
        Assert.Equal((OutageCause.NodeLeft, RecordingCluster.Start.AddSeconds(12)), (end.Cause, end.At.AddMilliseconds(-end.SilentMs)));
    }

    [Fact]
    public void Restart_outside_the_cluster_is_an_outage_and_an_unknown_state_is_not()
    {
        using var lab = new RecordingCluster("web prefer=1; mail prefer=1");
        lab[1].ReportTrouble("web", Trouble.Starting, "systemd restarts it");
        lab[1].ReportTrouble("mail", Trouble.Unknown, "systemd does not answer");
        lab.RunUntil(5);

        lab[1].ReportResourceRecovered("web");
        lab[1].ReportResourceRecovered("mail");
        lab.Cluster.Settle();

        Assert.Equal((OutageCause.External, true), (lab.LastState(2, "web").Cause, lab.LastState(2, "web").SilentMs > 2900));
        Assert.Equal(("running", 0), (lab.LastState(2, "mail").State, lab.LastState(2, "mail").SilentMs));
    }

    [Fact]
    public void Outage_begins_at_the_first_failed_check_on_every_member()
    {
        using var lab = new RecordingCluster("web prefer=1");
        lab.RunUntil(60);

        var number = lab.Cluster.StatusOf("web").StartNumber;
        lab[1].Failover.OnKeeperEvent(new KeeperEvent.Stopped("web", number, "no answer", true, false) { FailingMs = 15_000 }, lab[1]);
        lab.RunUntil(61);

        Assert.All([1, 2, 3], node => Assert.InRange(lab.LastState(node, "web").SilentMs, 15_000, 16_000));
    }

    [Fact]
    public void Problem_of_a_service_that_is_down_is_as_old_as_its_outage()
    {
        using var lab = new RecordingCluster("web");
        FailEverywhere(lab);

        lab.RunUntil(62);

        Assert.Equal(TimeSpan.FromSeconds(60), Assert.Single(lab.DetectProblems(2)).Duration);
    }

    [Fact]
    public void Silent_keeper_is_an_outage_of_its_address_only()
    {
        using var lab = new RecordingCluster("ip type=ip prefer=1; mail prefer=1");
        lab[1].Failover.OnKeeperFrozen(true, lab[1]);
        lab.RunUntil(12);
        Assert.True(lab.LastState(2, "ip").ToProto().IsFault);

        lab[1].Failover.OnKeeperFrozen(false, lab[1]);
        lab.RunUntil(13);

        Assert.InRange(lab.LastState(2, "ip").SilentMs, 9_000, 11_000);
        Assert.Equal(("running", 0), (lab.LastState(2, "mail").State, lab.LastState(2, "mail").SilentMs));
    }

    /// <summary>A typing error in the service's configuration takes it down from 11:10:34 to 11:11:15, while its address moves.</summary>
    private static RecordingCluster RunBrokenConfiguration()
    {
        var lab = new RecordingCluster(WebBehindAddress);
        foreach (var node in lab.Cluster.Nodes) node.ResourcesThatHangOnStart.Add("web");
        foreach (var (node, seconds) in new[] { (3, 34), (1, 40), (2, 50) })
        {
            lab.RunUntil(seconds);
            lab[node].FailResource("web");
            lab.Cluster.Settle();
        }

        lab.RunUntil(75);
        Repair(lab, moveTo: 3);
        lab.RunUntil(90);
        return lab;
    }

    private static void FailEverywhere(RecordingCluster lab)
    {
        foreach (var node in lab.Cluster.Nodes) node.FailingResources.Add("web");
        lab[1].FailResource("web");
        lab.Cluster.Settle();
    }

    private static void Repair(RecordingCluster lab, int moveTo = 0)
    {
        foreach (var node in lab.Cluster.Nodes)
        {
            node.FailingResources.Clear();
            node.ResourcesThatHangOnStart.Clear();
        }

        if (moveTo == 0) lab.Cluster.ActOnResource("web", ResourceAction.Clear);
        else lab.Cluster.ActOnResource("web-ip", ResourceAction.Move, moveTo);
    }

    private static IEnumerable<string> GetSharedIds(RecordingCluster lab, int node) =>
        lab.History(node).Select(static entry => entry.Id).Where(static id => id.Length > 0);
}
