using Membership.Configuration;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.Problems;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Replication;
using Membership.V1;
using MachineState = Membership.Failover.NodeFencingState;
using Problem = Membership.Daemon.Problems.Problem;
using QuorumMember = Membership.Quorum.QuorumMember;
using ResourceState = Membership.Failover.ResourceState;

namespace Membership.Daemon.Tests.Problems;

/// <summary>Tests the fencing problems that the cluster status reports.</summary>
public sealed class FenceProblemsTests
{
    private static readonly NodeId Second = new(2);

    [Fact]
    public void Exclusive_resource_without_fencing_is_a_note_that_lists_all_unprotected_nodes()
    {
        var problem = Assert.Single(Detect(StateWithExclusiveResource()));

        Assert.Equal(("fence-missing:lab", ProblemLevel.Note), (problem.Id, problem.Level));
        Assert.Equal(
            "n1, n2 and n3 have no fence device and no usable watchdog. "
            + "If one of them is lost, web stays blocked until an operator confirms that the node is down.",
            problem.Text);
    }

    [Fact]
    public void Missing_fencing_is_not_reported_with_a_device_or_a_watchdog()
    {
        MachineState[] safe =
            [Machine(1) with { Watchdog = TimeSpan.FromSeconds(10) }, Machine(2, Capability(1)), Machine(3, Capability(1))];

        Assert.Empty(Detect(StateWithExclusiveResource(safe)));
    }

    [Fact]
    public void Unresponsive_fence_device_is_reported_before_it_is_needed()
    {
        var unresponsive = Machine(2, Capability(1, "no route to 10.0.9.12."), Capability(3, "no route to 10.0.9.12."));

        var problem = Assert.Single(Detect(ProblemFactsBuilder.CreateFailoverState() with { Fencing = [unresponsive] }));

        Assert.Equal(
            ("fence-device:n2", ProblemLevel.Warning, "mbr fence test n2", "n1"),
            (problem.Id, problem.Level, problem.SuggestedCommand, problem.NodeToRunCommandOn));
        Assert.Equal("The fence devices of n2 do not respond to n1 and n3: no route to 10.0.9.12.", problem.Text);
        // A missing node's BMC may have lost power too.
        Assert.Empty(Detect(ProblemFactsBuilder.CreateFailoverState() with { Fencing = [unresponsive] }, isMissing: true));
    }

    [Fact]
    public void One_unresponsive_device_among_several_is_reported_by_the_node_that_checked_it()
    {
        var problem = Assert.Single(
            new ProblemFactsBuilder(3)
            {
                Resources = ProblemFactsBuilder.CreateFailoverState() with { Fencing = [Machine(2, Capability(1))] },
            }
                .DetectProblems(static facts => facts with
                {
                    UnresponsiveFenceDevices = new Dictionary<string, string> { ["n2"] = "fence_apc 10.0.9.2 has not answered in 10 s." },
                }));

        Assert.Equal(
            ("fence-device:n2", true, "A fence device of n2 failed a check from n1: fence_apc 10.0.9.2 has not answered in 10 s."),
            (problem.Id, problem.IsObservedLocally, problem.Text));
    }

    [Fact]
    public void A_device_failure_from_before_a_reload_is_not_reported()
    {
        var notAsked = KeyValuePair.Create(
            ProblemFactsBuilder.NodeIdAt(0), new FenceCapability(Second, MayFence: true, DevicesRespond: true, Reason: ""));

        Assert.Empty(DetectWithFaultyDevice(Machine(2, notAsked), isMissing: false));
    }

    [Fact]
    public void A_device_that_did_not_confirm_the_power_on_is_named_while_the_node_is_missing()
    {
        var problem = Assert.Single(DetectWithFaultyDevice(Machine(2, Capability(1)) with { IsBooting = true }, isMissing: true));

        Assert.Equal("fence-device:n2", problem.Id);
        Assert.Contains("fence_apc", problem.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void Surviving_node_of_two_is_not_reported_as_lacking_a_fence_device()
    {
        FenceDevice device = new("fence_apc", new Dictionary<string, string>(), null, TimeSpan.FromSeconds(10), false);

        var problems = new ProblemFactsBuilder(2) { Resources = StateWithExclusiveResource() }.DetectProblems(facts => facts with
        {
            Configuration = facts.Configuration with
            {
                Nodes = [.. facts.Configuration.Nodes.Select(node => node with { FencingLevels = [[device]] })],
            },
            Quorum = facts.Quorum! with
            {
                Members = [new QuorumMember(ProblemFactsBuilder.NodeIdAt(0), 1, true), new QuorumMember(Second, 1, false)],
            },
        });

        Assert.DoesNotContain(problems, static problem => problem.Id == "fence-missing:lab");
    }

    [Fact]
    public void Fencing_in_progress_is_reported_with_the_executing_node()
    {
        var problem = Assert.Single(Detect(
            ProblemFactsBuilder.CreateFailoverState() with { Fencing = [Machine(2, Capability(1)) with { Executor = new NodeId(1) }] },
            isMissing: true));

        Assert.Equal(("fence-running:n2", "n1 is fencing n2."), (problem.Id, problem.Text));
    }

    [Theory]
    [InlineData(true, "n2 was fenced by an operator and stays powered off.")]
    [InlineData(false, "n2 was fenced by the cluster and stays powered off.")]
    public void Node_that_stays_powered_off_is_reported_with_the_power_on_command(bool byOperator, string text)
    {
        var machine =
            Machine(2, Capability(1)) with { IsWantedOff = byOperator, OutcomeCode = "off", RecentAttempts = [new LogPosition(1, 1)] };
        var table = ProblemFactsBuilder.CreateFailoverState() with { Fencing = [machine], ConfirmedDown = [Second] };

        var problem = Assert.Single(Detect(table, isMissing: true));

        Assert.Equal(
            ("machine-off:n2", ProblemLevel.Note, text, "mbr fence on n2"),
            (problem.Id, problem.Level, problem.Text, problem.SuggestedCommand));
        Assert.Empty(Detect(table with { Fencing = [machine with { IsBooting = true }] }, isMissing: true));   // the node is booting
        Assert.Empty(Detect(table with { Fencing = [machine with { IsWantedOff = false, OutcomeCode = "failed" }] }, isMissing: true));
    }

    [Fact]
    public void Fencing_request_is_reported_until_it_has_a_proof()
    {
        var open = new FencingRequestStatus(new NodeId(1), new FencingRequest(1, new NodeId(2), "dlm@n2"), null);
        var state = ProblemFactsBuilder.CreateFailoverState();

        Assert.Equal("fence-requested:n2", Assert.Single(Detect(state with { FencingRequests = [open] })).Id);
        Assert.Empty(Detect(state with { FencingRequests = [open with { Proof = FencingProof.NodeDown }] }));
    }

    [Fact]
    public void Fencing_limit_is_reported_after_three_operations_within_an_hour()
    {
        var machine =
            Machine(2, Capability(1)) with { RecentAttempts = [new LogPosition(1, 1), new LogPosition(1, 2), new LogPosition(1, 3)] };

        Assert.Equal("fence-limit:n2", Assert.Single(Detect(ProblemFactsBuilder.CreateFailoverState() with { Fencing = [machine] })).Id);
        // The limit does not apply to fencing requested by an operator.
        Assert.Equal(
            "fence-running:n2",
            Assert.Single(Detect(ProblemFactsBuilder.CreateFailoverState() with { Fencing = [machine with { IsWantedOff = true }] })).Id);
    }

    [Fact]
    public void Watchdog_that_is_unusable_for_self_fencing_is_reported_with_the_reason()
    {
        IReadOnlyList<Problem> DetectWithTimeout(long milliseconds) => new ProblemFactsBuilder(3).DetectProblems(facts => facts with
        {
            Configuration = facts.Configuration with
            {
                Nodes =
                [
                    .. facts.Configuration.Nodes.Select(
                        static node => node with { Watchdog = new WatchdogConfiguration("/dev/null", false) }),
                ],
            },
            Keeper = new KeeperFacts(true, DaemonVersion.Text)
            {
                Watchdog = new KeeperEvent.WatchdogStatus(milliseconds, "softdog is kept by the kernel alone"),
            },
        });

        var problem = Assert.Single(DetectWithTimeout(0));

        Assert.Equal(
            ("watchdog:n1", true, "The watchdog of n1 cannot be used for self-fencing: softdog is kept by the kernel alone."),
            (problem.Id, problem.IsObservedLocally, problem.Text));
        Assert.Empty(DetectWithTimeout(10_000));
    }

    private static IReadOnlyList<Problem> DetectWithFaultyDevice(MachineState machine, bool isMissing) =>
        new ProblemFactsBuilder(3) { Resources = ProblemFactsBuilder.CreateFailoverState() with { Fencing = [machine] } }
            .DetectProblems(facts => facts with
            {
                // The scenario always has a quorum state.
                Quorum = facts.Quorum! with { Members = [new QuorumMember(Second, 1, !isMissing)] },
                UnresponsiveFenceDevices = new Dictionary<string, string> { ["n2"] = "fence_apc says off" },
            });

    private static MachineState Machine(int node, params KeyValuePair<NodeId, FenceCapability>[] capabilities) =>
        new(ProblemFactsBuilder.NodeIdAt(node - 1), capabilities);

    private static KeyValuePair<NodeId, FenceCapability> Capability(int executor, string? failure = null) =>
        KeyValuePair.Create(
            ProblemFactsBuilder.NodeIdAt(executor - 1), new FenceCapability(Second, true, failure is null, failure ?? "it is on"));

    private static FailoverState StateWithExclusiveResource(params MachineState[] machines)
    {
        var web = ProblemFactsBuilder.CreateResourceStatus(ResourceState.Running);
        return ProblemFactsBuilder.CreateFailoverState(web with { Spec = web.Spec with { Exclusive = true } }) with { Fencing = machines };
    }

    private static IReadOnlyList<Problem> Detect(FailoverState state, bool isMissing = false) =>
        new ProblemFactsBuilder(3) { Resources = state }.DetectProblems(facts => facts with
        {
            // The scenario always has a quorum state.
            Quorum = facts.Quorum! with { Members = [new QuorumMember(Second, 1, !isMissing)] },
        });
}
