using Membership.Daemon.Configuration;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.Problems;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Replication;
using Membership.V1;
using MachineState = Membership.Failover.MachineState;
using Problem = Membership.Daemon.Problems.Problem;
using QuorumMember = Membership.Quorum.QuorumMember;
using ResourceState = Membership.Failover.ResourceState;

namespace Membership.Daemon.Tests.Problems;

/// <summary>Tests the fencing problems that the cluster status reports.</summary>
public sealed class FenceJudgeTests
{
    private static readonly NodeId Second = new(2);

    [Fact]
    public void What_must_never_run_twice_and_has_nothing_to_make_sure_of_is_a_note_about_all_machines()
    {
        var problem = Assert.Single(Judge(Exclusive()));

        Assert.Equal(("fence-missing:lab", ProblemLevel.Note), (problem.Id, problem.Level));
        Assert.Equal("n1, n2 and n3 have no fence device and no usable watchdog. If one of them is lost, web stays blocked until an operator confirms that the node is down.", problem.Text);
    }

    [Fact]
    public void A_device_or_a_watchdog_is_enough_and_older_rules_know_of_neither()
    {
        MachineState[] safe = [Machine(1) with { Watchdog = TimeSpan.FromSeconds(10) }, Machine(2, Means(1)), Machine(3, Means(1))];

        Assert.Empty(Judge(Exclusive(safe)));
        Assert.Empty(Judge(Exclusive(), rules: 1));
    }

    [Fact]
    public void A_device_that_does_not_answer_is_told_before_it_is_needed()
    {
        var silent = Machine(2, Means(1, "no route to 10.0.9.12."), Means(3, "no route to 10.0.9.12."));

        var problem = Assert.Single(Judge(Scene.Table() with { Machines = [silent] }));

        Assert.Equal(("fence-device:n2", ProblemLevel.Warning, "mbr fence test n2", "n1"), (problem.Id, problem.Level, problem.Command, problem.RunOnNode));
        Assert.Equal("The fence devices of n2 do not respond to n1 and n3: no route to 10.0.9.12.", problem.Text);
        Assert.Empty(Judge(Scene.Table() with { Machines = [silent] }, isMissing: true));   // a missing node's BMC may have lost power too
    }

    [Fact]
    public void One_silent_device_beside_others_that_answer_is_told_by_who_has_asked()
    {
        var problem = Assert.Single(new Scene(3) { Resources = Scene.Table() with { Machines = [Machine(2, Means(1))] } }.Judge(static facts => facts with
        {
            Quorum = facts.Quorum! with { ProtocolVersion = 2 },   // the scenario always has a quorum state
            UnresponsiveDevices = new Dictionary<string, string> { ["n2"] = "fence_apc 10.0.9.2 has not answered in 10 s." },
        }));

        Assert.Equal(("fence-device:n2", true, "A fence device of n2 failed a check from n1: fence_apc 10.0.9.2 has not answered in 10 s."), (problem.Id, problem.IsObservedLocally, problem.Text));
    }

    [Fact]
    public void A_device_failure_from_before_a_reload_is_not_reported()
    {
        var notAsked = KeyValuePair.Create(Scene.Id(0), new PowerMeans(Second, MayShoot: true, Answers: true, Reason: ""));

        Assert.Empty(JudgeWithFaultyDevice(Machine(2, notAsked), isMissing: false));
    }

    [Fact]
    public void A_device_that_did_not_confirm_the_power_on_is_named_while_the_node_is_missing()
    {
        var problem = Assert.Single(JudgeWithFaultyDevice(Machine(2, Means(1)) with { IsStarting = true }, isMissing: true));

        Assert.Equal("fence-device:n2", problem.Id);
        Assert.Contains("fence_apc", problem.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void The_survivor_of_a_pair_still_has_its_fence_device()
    {
        FenceDevice device = new("fence_apc", new Dictionary<string, string>(), null, TimeSpan.FromSeconds(10), false);

        var problems = new Scene(2) { Resources = Exclusive() }.Judge(facts => facts with
        {
            Configuration = facts.Configuration with { Nodes = [.. facts.Configuration.Nodes.Select(node => node with { Fence = [[device]] })] },
            Quorum = facts.Quorum! with { ProtocolVersion = 2, Members = [new QuorumMember(Scene.Id(0), 1, true), new QuorumMember(Second, 1, false)] },
        });

        Assert.DoesNotContain(problems, static problem => problem.Id == "fence-missing:lab");
    }

    [Fact]
    public void A_machine_that_is_being_switched_off_says_by_whom()
    {
        var problem = Assert.Single(Judge(Scene.Table() with { Machines = [Machine(2, Means(1)) with { Shooter = new NodeId(1) }] }, isMissing: true));

        Assert.Equal(("fence-running:n2", "n1 is fencing n2."), (problem.Id, problem.Text));
    }

    [Theory]
    [InlineData(true, "n2 was fenced by an operator and stays powered off.")]
    [InlineData(false, "n2 was fenced by the cluster and stays powered off.")]
    public void One_that_stays_off_says_how_it_is_switched_on(bool byOperator, string text)
    {
        var machine = Machine(2, Means(1)) with { IsWantedOff = byOperator, Shots = [new LogPosition(1, 1)] };
        var table = Scene.Table() with { Machines = [machine], ConfirmedDown = [Second] };

        var problem = Assert.Single(Judge(table, isMissing: true));

        Assert.Equal(("machine-off:n2", ProblemLevel.Note, text, "mbr fence on n2"), (problem.Id, problem.Level, problem.Text, problem.Command));
        Assert.Empty(Judge(table with { Machines = [machine with { IsStarting = true }] }, isMissing: true));   // the node is booting
    }

    [Fact]
    public void Three_times_within_an_hour_are_told()
    {
        var machine = Machine(2, Means(1)) with { Shots = [new LogPosition(1, 1), new LogPosition(1, 2), new LogPosition(1, 3)] };

        Assert.Equal("fence-limit:n2", Assert.Single(Judge(Scene.Table() with { Machines = [machine] })).Id);
        Assert.Equal("fence-running:n2", Assert.Single(Judge(Scene.Table() with { Machines = [machine with { IsWantedOff = true }] })).Id);   // the limit does not apply to fencing requested by an operator
    }

    [Fact]
    public void A_watchdog_that_proves_nothing_says_why()
    {
        IReadOnlyList<Problem> Said(long milliseconds) => new Scene(3).Judge(facts => facts with
        {
            Configuration = facts.Configuration with { Nodes = [.. facts.Configuration.Nodes.Select(static node => node with { Watchdog = new WatchdogConfiguration("/dev/null", false) })] },
            Keeper = new KeeperFacts(true, DaemonVersion.Text) { Watchdog = new KeeperEvent.WatchdogStatus(milliseconds, "softdog is kept by the kernel alone") },
        });

        var problem = Assert.Single(Said(0));

        Assert.Equal(("watchdog:n1", true, "The watchdog of n1 cannot be used for self-fencing: softdog is kept by the kernel alone."), (problem.Id, problem.IsObservedLocally, problem.Text));
        Assert.Empty(Said(10_000));
    }

    [Fact]
    public void Where_nothing_says_that_a_machine_is_off_somebody_has_to_look()
    {
        var web = Scene.Resource(ResourceState.Blocked, null, "its power devices do not answer") with { LostWith = Second, NeedsOperator = true };

        var problem = Assert.Single(Judge(Scene.Table(web) with { Machines = [Machine(2, Means(1)) with { IsAwaited = true, NeedsOperator = true }] }, isMissing: true));

        Assert.Equal("mbr node confirm-down n2", problem.Command);
        Assert.StartsWith("Check the host of n2", problem.NextStep, StringComparison.Ordinal);
    }

    private static IReadOnlyList<Problem> JudgeWithFaultyDevice(MachineState machine, bool isMissing) =>
        new Scene(3) { Resources = Scene.Table() with { Machines = [machine] } }.Judge(facts => facts with
        {
            Quorum = facts.Quorum! with { ProtocolVersion = 2, Members = [new QuorumMember(Second, 1, !isMissing)] },   // the scenario always has a quorum state
            UnresponsiveDevices = new Dictionary<string, string> { ["n2"] = "fence_apc says off" },
        });

    private static MachineState Machine(int node, params KeyValuePair<NodeId, PowerMeans>[] means) => new(Scene.Id(node - 1), means);

    private static KeyValuePair<NodeId, PowerMeans> Means(int by, string? trouble = null) => KeyValuePair.Create(Scene.Id(by - 1), new PowerMeans(Second, true, trouble is null, trouble ?? "it is on"));

    private static FailoverState Exclusive(params MachineState[] machines)
    {
        var web = Scene.Resource(ResourceState.Running);
        return Scene.Table(web with { Spec = web.Spec with { Exclusive = true } }) with { Machines = machines };
    }

    private static IReadOnlyList<Problem> Judge(FailoverState state, bool isMissing = false, uint rules = 2) => new Scene(3) { Resources = state }.Judge(facts => facts with
    {
        Quorum = facts.Quorum! with { ProtocolVersion = rules, Members = [new QuorumMember(Second, 1, !isMissing)] },   // the scenario always has a quorum state
    });
}
