using Membership.Configuration;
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
public sealed class ProblemDetectorsTests
{
    [Fact]
    public void Healthy_cluster_has_no_problems() =>
        Assert.Empty(
            new ProblemFactsBuilder(3)
            {
                Resources = ProblemFactsBuilder.CreateFailoverState(ProblemFactsBuilder.CreateResourceStatus(ResourceState.Running)),
            }.DetectProblems());

    [Theory]
    [InlineData("", "node-lost:n3", "n3 is unreachable: probably the host is down or disconnected from the network.", "")]
    [InlineData("left", "node-lost:n3", "n3 was stopped and left the cluster.", "systemctl start membershipd")]
    [InlineData(
        "ended", "node-lost:n3", "The daemon on n3 is not running: it was killed, has crashed or has stopped after an error.",
        "systemctl start membershipd")]
    public void Lost_node_is_reported_with_the_known_or_likely_cause(string absenceReason, string id, string text, string command)
    {
        var problem = Assert.Single(new ProblemFactsBuilder(3).MakeNodeUnreachable(3, absenceReason).DetectProblems());

        Assert.Equal((id, text, command, ProblemLevel.Warning), (problem.Id, problem.Text, problem.SuggestedCommand, problem.Level));
    }

    [Theory]
    [InlineData(0, "install the release")]
    [InlineData(2, "Copy the configuration file")]
    public void Incompatible_node_needs_another_release_or_another_file(byte wireVersion, string advice)
    {
        var cluster = new ProblemFactsBuilder(3).MakeNodeUnreachable(3, "configuration");
        cluster.ChangePeerStatus(3, peer => peer with { WireVersion = wireVersion });

        Assert.Contains(advice, Assert.Single(cluster.DetectProblems()).NextStep, StringComparison.Ordinal);
    }

    [Fact]
    public void Node_removed_while_in_standby_is_not_reported() =>
        Assert.Empty(
            new ProblemFactsBuilder(3)
            {
                Resources = ProblemFactsBuilder.CreateFailoverState(
                    ProblemFactsBuilder.CreateResourceStatus(ResourceState.Running)) with
                { Standby = [ProblemFactsBuilder.NodeIdAt(4)] },
            }.DetectProblems());

    [Fact]
    public void Unresponsive_daemon_on_a_responding_host_is_reported_as_frozen()
    {
        var problem = Assert.Single(
            new ProblemFactsBuilder(3) { ConnectedTripwires = NodeSet.FromPosition(2) }.MakeNodeUnreachable(3).DetectProblems());

        Assert.Equal(
            ("node-frozen:n3", "systemctl restart membershipd", "n3"), (problem.Id, problem.SuggestedCommand, problem.NodeToRunCommandOn));
    }

    [Fact]
    public void Isolated_node_reports_itself_instead_of_its_peers()
    {
        var problem = Assert.Single(new ProblemFactsBuilder(3).MakeNodeUnreachable(2).MakeNodeUnreachable(3).DetectProblems());

        Assert.Equal("node-deaf:n1", problem.Id);
    }

    [Fact]
    public void Peers_also_report_a_node_that_can_send_but_not_receive()
    {
        var scenario = new ProblemFactsBuilder(3, self: 2)
            .ChangePeerStatus(1, static peer =>
                peer with { State = PeerState.OneWay, Hears = NodeSet.Empty, Links = [ProblemFactsBuilder.CreateLinkStatus(true, false)] })
            .ChangePeerStatus(3, static peer => peer with { Hears = peer.Hears.Without(0) });
        (scenario.NodeStates[0], scenario.ReachableNodes) = ((NodeMembershipState.HeldOut, default), scenario.ReachableNodes.Without(0));

        Assert.Equal("node-deaf:n1", Assert.Single(scenario.DetectProblems()).Id);
    }

    /// <summary>n1 receives packets only from n2, while n3 receives packets from both.</summary>
    [Fact]
    public void One_way_partition_has_the_same_problem_id_on_all_three_nodes()
    {
        var receiver = new ProblemFactsBuilder(3)
            .MakeNodeUnreachable(3)
            .ChangePeerStatus(2, static peer => peer with { Hears = peer.Hears.With(2) });
        var middle = new ProblemFactsBuilder(3, self: 2)
            .ChangePeerStatus(1, static peer => peer with { Hears = peer.Hears.Without(2) })
            .ChangePeerStatus(3, static peer => peer with { Hears = peer.Hears.Without(0) });
        middle.NodeStates[2] = (NodeMembershipState.HeldOut, default);
        var sender = new ProblemFactsBuilder(3, self: 3)
            .ChangePeerStatus(
                1,
                static peer => peer with
                {
                    State = PeerState.OneWay,
                    Hears = peer.Hears.Without(2),
                    Links = [ProblemFactsBuilder.CreateLinkStatus(true, false)],
                });
        (sender.NodeStates[0], sender.NodeStates[1], sender.ReachableNodes) =
            ((NodeMembershipState.HeldOut, default), (NodeMembershipState.HeldOut, default), sender.ReachableNodes.Without(0));

        Problem[] problems = [.. receiver.DetectProblems(), .. middle.DetectProblems(), .. sender.DetectProblems()];

        Assert.Equal(["node-unheard:n1-n3", "node-unheard:n1-n3", "node-unheard:n1-n3"], problems.Select(static problem => problem.Id));
        Assert.Equal(
            [
                "n1 receives no packets from n3, although n2 can reach both.",
                "n1 receives no packets from n3, but n3 receives packets from n1.",
            ],
            problems.Where(static problem => problem.IsObservedLocally).Select(static problem => problem.Text));
    }

    [Fact]
    public void Node_with_a_different_key_is_reported_as_wrong_key_and_not_as_stopped()
    {
        var scenario = new ProblemFactsBuilder(3)
            .MakeNodeUnreachable(3, "left")
            .ChangePeerStatus(3, static peer => peer with { TimeSinceKeyMismatch = TimeSpan.FromSeconds(1) });

        Assert.Equal("wrong-key:n3", Assert.Single(scenario.DetectProblems()).Id);
        Assert.Equal(
            "wrong-key:n1",
            Assert.Single(
                scenario.MakeNodeUnreachable(2)
                    .ChangePeerStatus(2, static peer => peer with { TimeSinceKeyMismatch = TimeSpan.FromSeconds(1) })
                    .DetectProblems()).Id);
    }

    [Fact]
    public void Failed_redundant_link_has_the_same_problem_id_at_both_ends()
    {
        static PeerStatus OneDown(PeerStatus peer) =>
            peer with
            {
                Links =
                [
                    ProblemFactsBuilder.CreateLinkStatus(true, true),
                    ProblemFactsBuilder.CreateLinkStatus(false, false) with { Link = new LinkId(1) },
                ],
            };

        Problem[] problems =
        [
            .. new ProblemFactsBuilder(2).ChangePeerStatus(2, OneDown).DetectProblems(),
            .. new ProblemFactsBuilder(2, self: 2).ChangePeerStatus(1, OneDown).DetectProblems(),
        ];

        Assert.Equal(["link-down:B:n1-n2", "link-down:B:n1-n2"], problems.Select(static problem => problem.Id));
    }

    [Theory]
    [InlineData(ResourceState.Starting, "resource-moving:web", ProblemLevel.Warning)]
    [InlineData(ResourceState.Stopping, "resource-moving:web", ProblemLevel.Warning)]
    [InlineData(ResourceState.Blocked, "resource-down:web", ProblemLevel.Critical)]
    [InlineData(ResourceState.Failed, "resource-down:web", ProblemLevel.Critical)]
    public void Resource_that_should_run_but_does_not_is_a_warning_or_critical(ResourceState state, string id, ProblemLevel level)
    {
        var problem = Assert.Single(
            new ProblemFactsBuilder(3)
            {
                Resources = ProblemFactsBuilder.CreateFailoverState(ProblemFactsBuilder.CreateResourceStatus(state)),
            }.DetectProblems());

        Assert.Equal((id, level), (problem.Id, problem.Level));
    }

    [Fact]
    public void Failed_resource_is_reported_with_the_nodes_and_the_last_error()
    {
        var failed = ProblemFactsBuilder.CreateResourceStatus(
            ResourceState.Failed, null, "it can run nowhere", (1, 4, "bind: address in use"), (2, 5, "no such file: /srv/data"));

        var problem = Assert.Single(
            new ProblemFactsBuilder(3) { Resources = ProblemFactsBuilder.CreateFailoverState(failed) }.DetectProblems());

        Assert.Equal(
            ("web is not running on any node. It failed on n1 and n2. Last error on n2: no such file: /srv/data.",
                "mbr resource clear web"),
            (problem.Text, problem.SuggestedCommand));
    }

    [Theory]
    [InlineData(1, ProblemLevel.Note)]
    [InlineData(4, ProblemLevel.Warning)]
    public void Past_failures_are_a_note_and_become_a_warning_above_the_restart_limit(int count, ProblemLevel level)
    {
        var problem = Assert.Single(
            new ProblemFactsBuilder(3)
            {
                Resources = ProblemFactsBuilder.CreateFailoverState(
                    ProblemFactsBuilder.CreateResourceStatus(ResourceState.Running, 1, "", (2, count, "gone"))),
            }.DetectProblems());

        Assert.Equal(("resource-failures:web", level), (problem.Id, problem.Level));
    }

    [Fact]
    public void Suggested_command_unmasks_a_masked_unit_and_otherwise_only_clears_failures()
    {
        Problem Detect(string reason, params Failover.NotReadyNode[] notReady) =>
            Assert.Single(
                new ProblemFactsBuilder(3)
                {
                    Resources = ProblemFactsBuilder.CreateFailoverState(
                        ProblemFactsBuilder.CreateResourceStatus(ResourceState.Failed, null, "", (2, 4, reason)) is var failed
                            ? failed with { Spec = failed.Spec with { Settings = "{\"unit\":\"web.service\"}" }, NotReady = notReady }
                            : failed),
                }.DetectProblems());

        var masked = Detect("it failed to start", new Failover.NotReadyNode(new(2), KeeperContract.NotReadyCause.UnitMasked));

        Assert.Equal(
            ("systemctl unmask web.service && mbr resource clear web", "n2"), (masked.SuggestedCommand, masked.NodeToRunCommandOn));
        Assert.Equal("mbr resource clear web", Detect("the signal is masked").SuggestedCommand);
        Assert.Equal(("mbr resource clear web", ""), (Detect("exit code 1").SuggestedCommand, Detect("exit code 1").NodeToRunCommandOn));
        Assert.Contains("`journalctl -n 20 -u web.service` shows on n2", Detect("exit code 1").NextStep, StringComparison.Ordinal);
    }

    [Fact]
    public void Differing_resources_sections_are_a_note_but_critical_if_none_is_active()
    {
        ProblemLevel Detect(ulong section) =>
            Assert.Single(
                new ProblemFactsBuilder(3)
                {
                    Resources =
                        ProblemFactsBuilder.CreateFailoverState() with
                        {
                            NodesWithOtherConfiguration = [ProblemFactsBuilder.NodeIdAt(1)],
                            ConfigurationDigest = section,
                        },
                }.DetectProblems()).Level;

        Assert.Equal((ProblemLevel.Note, ProblemLevel.Critical), (Detect(7), Detect(0)));
    }

    [Fact]
    public void Resource_state_that_is_not_yet_synchronized_is_reported() =>
        Assert.Equal(
            "ring-forming:lab",
            Assert.Single(
                new ProblemFactsBuilder(3)
                {
                    Resources = ProblemFactsBuilder.CreateFailoverState(
                        ProblemFactsBuilder.CreateResourceStatus(ResourceState.Running)) with
                    { IsPrimary = false },
                }.DetectProblems()).Id);

    [Fact]
    public void Withdrawn_node_reports_that_it_has_no_quorum_and_names_its_disk()
    {
        var problem = Assert.Single(
            new ProblemFactsBuilder(3).DetectProblems(static facts => facts with { Quorum = facts.Quorum!.AsWithdrawn() }));

        Assert.Equal(("no-quorum:lab", ProblemLevel.Critical), (problem.Id, problem.Level));
        Assert.Contains("state directory", problem.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void First_of_the_gravest_problems_with_one_id_is_kept()
    {
        var warning = new Problem(ProblemKind.RingForming, "n1", "warning", "");
        var critical = warning with { Level = ProblemLevel.Critical, Text = "critical" };

        Assert.Equal([critical], ProblemDetectors.KeepGravest([warning, critical, critical with { Text = "later" }, warning]));
    }

    [Fact]
    public void Keeper_scan_warnings_become_locally_observed_problems()
    {
        ScanWarning[] warnings =
        [
            new("web-ip", "claimed", "another machine, aa:bb:cc:00:11:22, says that it has 10.0.0.100", ""),
            new("web", "starts-by-itself", "web.service is enabled at boot", "systemctl disable web.service"),
        ];

        var problems = new ProblemFactsBuilder(3)
            .DetectProblems(facts => facts with { Keeper = new KeeperFacts(true, DaemonVersion.Text) { ScanWarnings = warnings } });

        Assert.Equal(
            [("resource-elsewhere:web-ip", "", true), ("starts-by-itself:web:n1", "systemctl disable web.service", true)],
            problems.Select(static problem => (problem.Id, problem.SuggestedCommand, problem.IsObservedLocally)));
        Assert.Equal("web-ip on n1: another machine, aa:bb:cc:00:11:22, says that it has 10.0.0.100.", problems[0].Text);
    }

    [Fact]
    public void Overdue_check_is_a_warning_that_the_checks_of_the_resource_fail()
    {
        ScanWarning[] warnings = [new("web", "check-overdue", "a check has not finished after 151 s", "")];

        var problem = Assert.Single(new ProblemFactsBuilder(3)
            .DetectProblems(facts => facts with { Keeper = new KeeperFacts(true, DaemonVersion.Text) { ScanWarnings = warnings } }));

        Assert.Equal(("resource-checks-fail:web", ProblemLevel.Warning), (problem.Id, problem.Level));
        Assert.Equal("web on n1: a check has not finished after 151 s.", problem.Text);
    }

    [Fact]
    public void Silent_service_manager_is_a_warning_about_its_node()
    {
        ScanWarning[] warnings = [new("systemd", "manager-silent", "it has not responded for over a minute", "")];

        var problem = Assert.Single(new ProblemFactsBuilder(3)
            .DetectProblems(facts => facts with { Keeper = new KeeperFacts(true, DaemonVersion.Text) { ScanWarnings = warnings } }));

        Assert.Equal(("service-manager-silent:n1", ProblemLevel.Warning), (problem.Id, problem.Level));
        Assert.StartsWith("systemd on n1: it has not responded for over a minute.", problem.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void Resource_running_on_two_nodes_is_reported_with_both_nodes()
    {
        var web = ProblemFactsBuilder.CreateResourceStatus(ResourceState.Running) with
        {
            UnmanagedOn = [ProblemFactsBuilder.NodeIdAt(1)],
            MayRunOutside = true,
        };

        var problems = new ProblemFactsBuilder(2) { Resources = ProblemFactsBuilder.CreateFailoverState(web) }.DetectProblems();

        Assert.Equal(
            [
                "web is also running on n2, where the cluster did not start it.",
                "Possible split brain: web may be running on both n1 and n2. They cannot reach each other, and split: "
                + "serve-both allows both to run it.",
            ],
            problems.Select(static problem => problem.Text));
    }

    [Fact]
    public void Absent_node_that_may_have_acknowledged_commands_is_a_note()
    {
        var table = ProblemFactsBuilder.CreateFailoverState(ProblemFactsBuilder.CreateResourceStatus(ResourceState.Running)) with
        { NodesWithUnknownCommands = [ProblemFactsBuilder.NodeIdAt(1), ProblemFactsBuilder.NodeIdAt(7)] };

        var problem = Assert.Single(new ProblemFactsBuilder(3) { Resources = table }.DetectProblems());

        Assert.Equal(("commands-unknown:n2", ProblemLevel.Note), (problem.Id, problem.Level));
    }

    [Fact]
    public void Stopped_resource_that_runs_during_a_hold_is_not_reported_as_just_stopped()
    {
        var web = ProblemFactsBuilder.CreateResourceStatus(ResourceState.Running) with { IsStopped = true, IsHeld = true };

        var problems = new ProblemFactsBuilder(3) { Resources = ProblemFactsBuilder.CreateFailoverState(web) }.DetectProblems();

        Assert.Equal("mbr resource release web", problems.Single(static problem => problem.Id == "resource-stopped:web").SuggestedCommand);
    }

    [Fact]
    public void Hold_stop_and_standby_by_an_operator_are_notes()
    {
        var table = ProblemFactsBuilder.CreateFailoverState(
            ProblemFactsBuilder.CreateResourceStatus(
                ResourceState.Stopped,
                null) with
            { IsStopped = true, IsHeld = true }) with
        { Standby = [ProblemFactsBuilder.NodeIdAt(1)] };

        var problems = new ProblemFactsBuilder(3) { Resources = table }.DetectProblems();

        Assert.Equal(["resource-held:web", "resource-stopped:web", "node-standby:n2"], problems.Select(static problem => problem.Id));
        Assert.All(problems, static problem => Assert.Equal(ProblemLevel.Note, problem.Level));
    }

    [Fact]
    public void Operator_stop_in_progress_is_not_reported_as_stopped() =>
        Assert.Equal(
            ["resource-moving:web"],
            new ProblemFactsBuilder(3)
            {
                Resources = ProblemFactsBuilder.CreateFailoverState(
                    ProblemFactsBuilder.CreateResourceStatus(ResourceState.Stopping) with { IsStopped = true }),
            }
                .DetectProblems()
                .Select(static problem => problem.Id));

    [Fact]
    public void Missing_keeper_is_reported_before_a_failover_needs_it()
    {
        var table = ProblemFactsBuilder.CreateFailoverState(
            ProblemFactsBuilder.CreateResourceStatus(ResourceState.Running)) with
        { WithoutKeeper = [ProblemFactsBuilder.NodeIdAt(1)] };

        var problems = new ProblemFactsBuilder(3) { Resources = table }.DetectProblems();

        Assert.Equal(["keeper-missing:n2"], problems.Select(static problem => problem.Id));
    }

    [Fact]
    public void Frozen_keeper_stays_critical_once_the_table_lists_it_as_missing()
    {
        var table = ProblemFactsBuilder.CreateFailoverState(ProblemFactsBuilder.CreateResourceStatus(ResourceState.Running));

        var problems = new ProblemFactsBuilder(3) { Resources = table with { WithoutKeeper = [ProblemFactsBuilder.NodeIdAt(0)] } }
            .DetectProblems(facts => facts with { Keeper = new KeeperFacts(true, DaemonVersion.Text) { IsFrozen = true } });

        Assert.Equal(ProblemLevel.Critical, Assert.Single(problems, static problem => problem.Id == "keeper-missing:n1").Level);
    }

    [Fact]
    public void Refused_keeper_is_reported_with_the_command_that_replaces_it()
    {
        var problems = new ProblemFactsBuilder(3)
            .DetectProblems(facts => facts with { Keeper = new KeeperFacts(false, null) { IsRefused = true } });

        Assert.Equal(
            [("keeper-version:n1", ProblemLevel.Note, "systemctl restart membership-keeper")],
            problems.Select(static problem => (problem.Id, problem.Level, problem.SuggestedCommand)));
    }

    [Fact]
    public void Configuration_file_error_is_reported_while_the_daemon_is_still_running()
    {
        var error = new ConfigurationError("/etc/m.yaml", 7, 3, "timing", "is fats, not a profile.");

        var problem = Assert.Single(
            new ProblemFactsBuilder(3)
                .DetectProblems(facts => facts with { ConfigurationState = facts.ConfigurationState with { FileError = error } }));

        Assert.Equal(("file-mistake:n1", "mbr config check /etc/m.yaml"), (problem.Id, problem.SuggestedCommand));
        Assert.Contains("on line 7", problem.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void Settings_that_need_a_restart_are_reported_by_the_affected_node()
    {
        var nodeLocal = Assert.Single(new ProblemFactsBuilder(3).DetectProblems(
            facts => facts with { ConfigurationState = facts.ConfigurationState with { AwaitingRestart = ["nodes.n1.links"] } }));
        var clusterWide = Assert.Single(new ProblemFactsBuilder(3).DetectProblems(
            facts => facts with { ConfigurationState = facts.ConfigurationState with { AwaitingRestart = ["api.page", "ring.window"] } }));

        Assert.Equal(
            ("restart-needed:n1", true, "systemctl restart membershipd", "n1"),
            (nodeLocal.Id, nodeLocal.IsObservedLocally, nodeLocal.SuggestedCommand, nodeLocal.NodeToRunCommandOn));
        Assert.Contains("To apply ring.window, stop membershipd on all nodes", clusterWide.NextStep, StringComparison.Ordinal);
        Assert.Equal("", clusterWide.SuggestedCommand);
    }

    [Fact]
    public void Changed_configuration_file_that_was_not_reloaded_is_reported()
    {
        var problem = Assert.Single(new ProblemFactsBuilder(3).DetectProblems(
            facts => facts with { ConfigurationState = facts.ConfigurationState with { IsReloadNeeded = true } }));

        Assert.Equal(("configuration:n1", "mbr config reload"), (problem.Id, problem.SuggestedCommand));
    }

    [Theory]
    [InlineData(3600, 3600, "clock:n1")]   // both other clocks are ahead of n1's
    [InlineData(0, -3600, "clock:n3")]
    [InlineData(2, -2, null)]
    public void Clock_skew_is_attributed_to_the_node_far_from_the_median(int second, int third, string? id)
    {
        var clocks = new Dictionary<NodeId, TimeSpan>
        {
            [ProblemFactsBuilder.NodeIdAt(1)] = TimeSpan.FromSeconds(second),
            [ProblemFactsBuilder.NodeIdAt(2)] = TimeSpan.FromSeconds(third),
        };

        Assert.Equal(id, new ProblemFactsBuilder(3).DetectProblems(facts => facts with { ClockOffsets = clocks }).SingleOrDefault()?.Id);
    }

    [Fact]
    public void Nodes_of_different_versions_are_a_note()
    {
        var problem = Assert.Single(
            new ProblemFactsBuilder(3).ChangePeerStatus(3, static peer => peer with { ProductVersion = "9.9" }).DetectProblems());

        Assert.Equal((ProblemKind.MixedVersions, ProblemLevel.Note), (problem.Kind, problem.Level));
        Assert.Contains("n3 9.9", problem.Text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true, "9.9", "the witness 9.9")]
    [InlineData(true, null, null)]
    [InlineData(false, "", null)]
    public void Witness_of_another_release_is_a_note(bool isConnected, string? version, string? text)
    {
        var witness = new WitnessState { Connected = isConnected, Version = version ?? DaemonVersion.Text };

        var problems = new ProblemFactsBuilder(2) { Witness = witness }.DetectProblems();

        Assert.Equal(text is null ? [] : ["versions:lab"], problems.Select(static problem => problem.Id));
        Assert.All(problems, problem => Assert.Contains(text ?? "", problem.Text, StringComparison.Ordinal));
    }

    [Fact]
    public void Refused_witness_is_a_warning_that_asks_for_its_upgrade()
    {
        const string yaml =
            "quorum: { witness: { address: \"10.0.0.9:5403\", algorithm: ffsplit, ca_file: a, certificate_file: b, key_file: c } }\n";
        var witness = new WitnessState { Address = "10.0.0.9:5403", Outdated = true, Reason = "why" };

        var problems = new ProblemFactsBuilder(2, extraYaml: yaml) { Witness = witness }.DetectProblems();

        var problem = Assert.Single(problems, static problem => problem.Kind == ProblemKind.Witness);
        Assert.Equal(
            "The witness 10.0.0.9:5403 is older than release 0.3.0, so n1 does not use its votes; the next failure may cost this "
            + "partition its quorum.", problem.Text);
        Assert.Equal(
            (ProblemLevel.Warning, "Upgrade the witness and restart it.", ""), (problem.Level, problem.NextStep, problem.SuggestedCommand));
    }

    [Theory]
    [InlineData(1, ProblemLevel.Warning)]
    [InlineData(10, ProblemLevel.Note)]
    [InlineData(100, null)]
    public void Certificate_is_reported_before_it_expires(int days, ProblemLevel? level) =>
        Assert.Equal(
            level,
            new ProblemFactsBuilder(3)
                .DetectProblems(facts => facts with { Host = HostFacts.Healthy with { WitnessCertificateLeft = TimeSpan.FromDays(days) } })
                .SingleOrDefault()?.Level);
}
