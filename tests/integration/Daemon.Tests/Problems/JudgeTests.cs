using Membership.Daemon.Configuration;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.Problems;
using Membership.Daemon.Views;
using Membership.KeeperContract;
using Membership.Links;
using Membership.V1;
using Problem = Membership.Daemon.Problems.Problem;
using ResourceState = Membership.Failover.ResourceState;

namespace Membership.Daemon.Tests.Problems;

/// <summary>Tests what each problem detector reports for a cluster with a single fault.</summary>
public sealed class JudgeTests
{
    [Fact]
    public void Where_all_is_well_nothing_is_said() => Assert.Empty(new Scene(3) { Resources = Scene.Table(Scene.Resource(ResourceState.Running)) }.Judge());

    [Theory]
    [InlineData("", "node-lost:n3", "n3 is unreachable: probably the host is down or disconnected from the network.", "")]
    [InlineData("left", "node-lost:n3", "n3 was stopped and left the cluster.", "systemctl start membershipd")]
    [InlineData("ended", "node-lost:n3", "The daemon on n3 is not running: it was killed or has crashed.", "systemctl start membershipd")]
    public void A_lost_node_is_named_with_what_is_known_of_it(string why, string id, string text, string command)
    {
        var problem = Assert.Single(new Scene(3).Lose(3, why).Judge());

        Assert.Equal((id, text, command, ProblemLevel.Warning), (problem.Id, problem.Text, problem.Command, problem.Level));
    }

    [Fact]
    public void A_node_that_was_removed_in_standby_is_no_problem() =>
        Assert.Empty(new Scene(3) { Resources = Scene.Table(Scene.Resource(ResourceState.Running)) with { Standby = [Scene.Id(4)] } }.Judge());

    [Fact]
    public void A_silent_daemon_whose_machine_answers_is_frozen()
    {
        var problem = Assert.Single(new Scene(3) { Wired = NodeSet.Of(2) }.Lose(3).Judge());

        Assert.Equal(("node-frozen:n3", "systemctl restart membershipd", "n3"), (problem.Id, problem.Command, problem.RunOnNode));
    }

    [Fact]
    public void Who_hears_nobody_does_not_blame_the_others()
    {
        var problem = Assert.Single(new Scene(3).Lose(2).Lose(3).Judge());

        Assert.Equal("node-deaf:n1", problem.Id);
    }

    [Fact]
    public void Whoever_hears_a_deaf_node_names_it_too()
    {
        var scene = new Scene(3, self: 2).Change(1, static peer => peer with { State = PeerState.OneWay, Hears = NodeSet.Empty, Links = [Scene.Link(true, false)] }).Change(3, static peer => peer with { Hears = peer.Hears.Without(0) });
        (scene.Standing[0], scene.Reachable) = ((NodeMembershipState.HeldOut, default), scene.Reachable.Without(0));

        Assert.Equal("node-deaf:n1", Assert.Single(scene.Judge()).Id);
    }

    /// <summary>n1 receives packets only from n2, while n3 receives packets from both.</summary>
    [Fact]
    public void A_cut_in_one_direction_has_the_same_name_at_all_three()
    {
        var deaf = new Scene(3).Lose(3).Change(2, static peer => peer with { Hears = peer.Hears.With(2) });
        var between = new Scene(3, self: 2).Change(1, static peer => peer with { Hears = peer.Hears.Without(2) }).Change(3, static peer => peer with { Hears = peer.Hears.Without(0) });
        between.Standing[2] = (NodeMembershipState.HeldOut, default);
        var heard = new Scene(3, self: 3).Change(1, static peer => peer with { State = PeerState.OneWay, Hears = peer.Hears.Without(2), Links = [Scene.Link(true, false)] });
        (heard.Standing[0], heard.Standing[1], heard.Reachable) = ((NodeMembershipState.HeldOut, default), (NodeMembershipState.HeldOut, default), heard.Reachable.Without(0));

        Problem[] said = [.. deaf.Judge(), .. between.Judge(), .. heard.Judge()];

        Assert.Equal(["node-unheard:n1-n3", "node-unheard:n1-n3", "node-unheard:n1-n3"], said.Select(static problem => problem.Id));
        Assert.Equal(["n1 receives no packets from n3, although n2 can reach both.", "n1 receives no packets from n3, but n3 receives packets from n1."], said.Where(static problem => problem.IsObservedLocally).Select(static problem => problem.Text));
    }

    [Fact]
    public void A_node_with_another_key_was_not_stopped()
    {
        var scene = new Scene(3).Lose(3, "left").Change(3, static peer => peer with { SinceKeyMismatch = TimeSpan.FromSeconds(1) });

        Assert.Equal("wrong-key:n3", Assert.Single(scene.Judge()).Id);
        Assert.Equal("wrong-key:n1", Assert.Single(scene.Lose(2).Change(2, static peer => peer with { SinceKeyMismatch = TimeSpan.FromSeconds(1) }).Judge()).Id);
    }

    [Fact]
    public void A_link_that_is_down_beside_another_one_is_told_the_same_at_both_ends()
    {
        static PeerStatus OneDown(PeerStatus peer) => peer with { Links = [Scene.Link(true, true), Scene.Link(false, false) with { Link = new LinkId(1) }] };

        Problem[] said = [.. new Scene(2).Change(2, OneDown).Judge(), .. new Scene(2, self: 2).Change(1, OneDown).Judge()];

        Assert.Equal(["link-down:B:n1-n2", "link-down:B:n1-n2"], said.Select(static problem => problem.Id));
    }

    [Theory]
    [InlineData(ResourceState.Starting, "resource-moving:web", ProblemLevel.Warning)]
    [InlineData(ResourceState.Stopping, "resource-moving:web", ProblemLevel.Warning)]
    [InlineData(ResourceState.Blocked, "resource-down:web", ProblemLevel.Critical)]
    [InlineData(ResourceState.Failed, "resource-down:web", ProblemLevel.Critical)]
    public void A_service_that_should_be_served_and_is_not_is_never_under_the_word_healthy(ResourceState state, string id, ProblemLevel level)
    {
        var problem = Assert.Single(new Scene(3) { Resources = Scene.Table(Scene.Resource(state)) }.Judge());

        Assert.Equal((id, level), (problem.Id, problem.Level));
    }

    [Fact]
    public void What_failed_says_where_and_in_the_last_words_of_the_program()
    {
        var failed = Scene.Resource(ResourceState.Failed, null, "it can run nowhere", (1, 4, "bind: address in use"), (2, 5, "no such file: /srv/data"));

        var problem = Assert.Single(new Scene(3) { Resources = Scene.Table(failed) }.Judge());

        Assert.Equal(("web is not running on any node. It failed on n1 and n2. Last error on n2: no such file: /srv/data.", "mbr resource clear web"), (problem.Text, problem.Command));
    }

    [Theory]
    [InlineData(1, ProblemLevel.Note)]
    [InlineData(4, ProblemLevel.Warning)]
    public void Failures_left_behind_count_where_they_keep_a_service_away(int count, ProblemLevel level)
    {
        var problem = Assert.Single(new Scene(3) { Resources = Scene.Table(Scene.Resource(ResourceState.Running, 1, "", (2, count, "gone"))) }.Judge());

        Assert.Equal(("resource-failures:web", level), (problem.Id, problem.Level));
    }

    [Fact]
    public void A_masked_unit_is_unmasked_where_it_failed_and_other_failures_are_cleared()
    {
        Problem Said(string reason) => Assert.Single(new Scene(3) { Resources = Scene.Table(Scene.Resource(ResourceState.Failed, null, "", (2, 4, reason)) is var failed ? failed with { Spec = failed.Spec with { Settings = "{\"unit\":\"web.service\"}" } } : failed) }.Judge());

        Assert.Equal(("systemctl unmask web.service && mbr resource clear web", "n2"), (Said("Unit web.service is masked.").Command, Said("Unit web.service is masked.").RunOnNode));
        Assert.Equal(("mbr resource clear web", ""), (Said("exit code 1").Command, Said("exit code 1").RunOnNode));
        Assert.Contains("Find the cause in the journal on n2: journalctl -n 20 -u web.service.", Said("exit code 1").NextStep, StringComparison.Ordinal);
    }

    [Fact]
    public void Files_that_differ_are_a_note_unless_no_section_has_ever_been_in_force()
    {
        ProblemLevel Said(ulong section) => Assert.Single(new Scene(3) { Resources = Scene.Table() with { Differing = [Scene.Id(1)], Section = section } }.Judge()).Level;

        Assert.Equal((ProblemLevel.Note, ProblemLevel.Critical), (Said(7), Said(0)));
    }

    [Fact]
    public void Services_of_which_nobody_decides_are_not_healthy() =>
        Assert.Equal("ring-forming:lab", Assert.Single(new Scene(3) { Resources = Scene.Table(Scene.Resource(ResourceState.Running)) with { IsPrimary = false } }.Judge()).Id);

    [Fact]
    public void What_a_keeper_sees_on_its_machine_all_are_told()
    {
        ScanWarning[] remarks = [new("web-ip", "claimed", "another machine, aa:bb:cc:00:11:22, says that it has 10.0.0.100", ""), new("web", "starts-by-itself", "web.service is enabled at boot", "systemctl disable web.service")];

        var problems = new Scene(3).Judge(facts => facts with { Keeper = new KeeperFacts(true, DaemonVersion.Text) { Findings = remarks } });

        Assert.Equal([("resource-elsewhere:web-ip", "", true), ("starts-by-itself:web:n1", "systemctl disable web.service", true)], problems.Select(static problem => (problem.Id, problem.Command, problem.IsObservedLocally)));
        Assert.Equal("web-ip on n1: another machine, aa:bb:cc:00:11:22, says that it has 10.0.0.100.", problems[0].Text);
    }

    [Fact]
    public void What_runs_on_two_machines_is_told_with_both()
    {
        var web = Scene.Resource(ResourceState.Running) with { Beside = [Scene.Id(1)], MayRunOutside = true };

        var problems = new Scene(2) { Resources = Scene.Table(web) }.Judge();

        Assert.Equal(["web is also running on n2, where the cluster did not start it.", "Possible split brain: web may be running on both n1 and n2. They cannot reach each other, and split: serve-both allows both to run it."], problems.Select(static problem => problem.Text));
    }

    [Fact]
    public void What_an_operator_has_done_is_a_note()
    {
        var table = Scene.Table(Scene.Resource(ResourceState.Stopped, null) with { IsStopped = true, IsHandsOff = true }) with { Standby = [Scene.Id(1)] };

        var problems = new Scene(3) { Resources = table }.Judge();

        Assert.Equal(["resource-held:web", "resource-stopped:web", "node-standby:n2"], problems.Select(static problem => problem.Id));
        Assert.All(problems, static problem => Assert.Equal(ProblemLevel.Note, problem.Level));
    }

    [Fact]
    public void A_stop_that_an_operator_waits_for_is_not_told_as_done() =>
        Assert.Equal(["resource-moving:web"], new Scene(3) { Resources = Scene.Table(Scene.Resource(ResourceState.Stopping) with { IsStopped = true }) }.Judge().Select(static problem => problem.Id));

    [Fact]
    public void Who_cannot_take_over_is_told_before_it_has_to()
    {
        var table = Scene.Table(Scene.Resource(ResourceState.Running)) with { WithoutKeeper = [Scene.Id(1)] };

        var problems = new Scene(3) { Resources = table }.Judge();

        Assert.Equal(["keeper-missing:n2"], problems.Select(static problem => problem.Id));
    }

    [Theory]
    [InlineData(20, false)]
    [InlineData(40, true)]
    public void A_frozen_keeper_is_critical_for_the_addresses_that_it_has_are_silent(int seconds, bool isTold)
    {
        var problems = new Scene(3).Judge(facts => facts with { Keeper = new KeeperFacts(true, DaemonVersion.Text) { TimeSinceLastMessage = TimeSpan.FromSeconds(seconds) } });

        Assert.Equal(isTold ? [("keeper-missing:n1", ProblemLevel.Critical, "systemctl restart membership-keeper")] : [], problems.Select(static problem => (problem.Id, problem.Level, problem.Command)));
    }

    [Fact]
    public void A_mistake_in_the_file_is_told_while_the_daemon_still_runs()
    {
        var mistake = new ConfigurationError("/etc/m.yaml", 7, 3, "timing", "is fats, not a profile.");

        var problem = Assert.Single(new Scene(3).Judge(facts => facts with { Host = HostFacts.Healthy with { ConfigurationError = mistake } }));

        Assert.Equal(("file-mistake:n1", "mbr config check /etc/m.yaml"), (problem.Id, problem.Command));
        Assert.Contains("on line 7", problem.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void What_a_file_leaves_to_a_restart_is_told_by_the_node_that_has_to_be_restarted()
    {
        var own = Assert.Single(new Scene(3).Judge(facts => facts with { SettingsAwaitingRestart = ["nodes.n1.links"] }));
        var ofAll = Assert.Single(new Scene(3).Judge(facts => facts with { SettingsAwaitingRestart = ["api.page", "ring.window"] }));

        Assert.Equal(("restart-needed:n1", true, "systemctl restart membershipd", "n1"), (own.Id, own.IsObservedLocally, own.Command, own.RunOnNode));
        Assert.Contains("To apply ring.window, stop membershipd on all nodes", ofAll.NextStep, StringComparison.Ordinal);
        Assert.Equal("", ofAll.Command);
    }

    [Fact]
    public void A_file_that_nobody_has_read_is_told()
    {
        var problem = Assert.Single(new Scene(3).Judge(facts => facts with { IsReloadNeeded = true }));

        Assert.Equal(("configuration:n1", "mbr config reload"), (problem.Id, problem.Command));
    }

    [Theory]
    [InlineData(3600, 3600, "clock:n1")]   // both other clocks are ahead of n1's
    [InlineData(0, -3600, "clock:n3")]
    [InlineData(2, -2, null)]
    public void The_clock_that_is_wrong_is_the_one_far_from_the_middle(int second, int third, string? id)
    {
        var clocks = new Dictionary<NodeId, TimeSpan> { [Scene.Id(1)] = TimeSpan.FromSeconds(second), [Scene.Id(2)] = TimeSpan.FromSeconds(third) };

        Assert.Equal(id, new Scene(3).Judge(facts => facts with { ClockOffsets = clocks }).SingleOrDefault()?.Id);
    }

    [Fact]
    public void Nodes_of_different_versions_are_a_note()
    {
        var problem = Assert.Single(new Scene(3).Change(3, static peer => peer with { ProductVersion = "9.9" }).Judge());

        Assert.Equal((ProblemKind.Versions, ProblemLevel.Note), (problem.Kind, problem.Level));
        Assert.Contains("n3 9.9", problem.Text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(1, ProblemLevel.Warning)]
    [InlineData(10, ProblemLevel.Note)]
    [InlineData(100, null)]
    public void A_certificate_is_told_before_it_ends(int days, ProblemLevel? level) =>
        Assert.Equal(level, new Scene(3).Judge(facts => facts with { Host = HostFacts.Healthy with { WitnessCertificateLeft = TimeSpan.FromDays(days) } }).SingleOrDefault()?.Level);
}
