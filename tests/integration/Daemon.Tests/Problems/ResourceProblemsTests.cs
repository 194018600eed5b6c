using Membership.Daemon.Problems;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;
using Microsoft.Extensions.Time.Testing;
using static Membership.Daemon.Tests.Problems.ProblemFactsBuilder;
using ProblemLevel = Membership.V1.ProblemLevel;

namespace Membership.Daemon.Tests.Problems;

/// <summary>Tests the problems of resources that are held, stopped by an operator, failing their checks, or waiting for probes.</summary>
public sealed class ResourceProblemsTests
{
    private static readonly NodeId N2 = new(2);
    private static readonly NodeId N3 = new(3);

    [Fact]
    public void Start_that_waits_for_a_dead_service_is_one_critical_outage()
    {
        var problem = Assert.Single(Detect(CreateResourceStatus(ResourceState.Starting, owner: 2, "its health check fails there") with
        {
            Code = ReasonCodes.ServiceDown,
            NotReady = [new NotReadyNode(N2, NotReadyCause.ServiceDown)],
            Outlook = new Outlook.Needs(new Remedy(RemedyKind.PrepareNode, N2, "web")),
        }));

        Assert.Equal((ProblemLevel.Critical, "web cannot start on n2: its health check fails there."), (problem.Level, problem.Text));
    }

    [Theory]
    [InlineData(ResourceState.Stopped, ReasonCodes.HeldNotRunning)]
    [InlineData(ResourceState.Stopped, ReasonCodes.Unspecified)]
    [InlineData(ResourceState.Unknown, ReasonCodes.Unspecified)]
    [InlineData(ResourceState.Unknown, ReasonCodes.HeldCheckFails)]
    public void Held_resource_that_is_not_working_is_a_warning(ResourceState state, string code)
    {
        var problems = Detect(CreateResourceStatus(state) with { IsHeld = true, Code = code });

        Assert.Equal(
            [("resource-held:web", ProblemLevel.Note), ("resource-held-faulty:web", ProblemLevel.Warning)],
            problems.Select(static problem => (problem.Id, problem.Level)));
    }

    [Theory]
    [InlineData(ResourceState.Stopped, ReasonCodes.HeldNotRunning, "is on hold and has stopped: NUMA node 1")]
    [InlineData(ResourceState.Unknown, ReasonCodes.HeldCheckFails, "is on hold and fails its check: timeout")]
    public void Warning_about_a_held_resource_names_the_cause(ResourceState state, string code, string reason) =>
        Assert.Equal(
            $"web: it {reason}. The cluster does not recover it during the hold.",
            Detect(CreateResourceStatus(state, reason: $"it {reason}") with { IsHeld = true, Code = code })[^1].Text);

    [Theory]
    [InlineData(ResourceState.Running, 1, 1, ProblemLevel.Warning)]   // restarted in place
    [InlineData(ResourceState.Running, 2, 4, ProblemLevel.Warning)]   // moved
    [InlineData(ResourceState.Failed, null, 4, ProblemLevel.Critical)]
    public void Failed_health_check_is_at_least_a_warning_that_names_the_cause(
        ResourceState state, int? owner, int failures, ProblemLevel level)
    {
        var failure = new ResourceFailure(1, failures, "health check /bin/ok timed out", RunFailureKind.CheckFailed);

        var problem = Assert.Single(Detect(CreateResourceStatus(state, owner) with { Failures = [new(new NodeId(1), failure)] }));

        Assert.Equal(level, problem.Level);
        Assert.Contains("failed on n1: health check /bin/ok timed out.", problem.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void Output_that_mentions_a_health_check_does_not_raise_the_level()
    {
        var failure = new ResourceFailure(1, 1, "cannot bind the health check port", RunFailureKind.Exited);

        var problem = Assert.Single(Detect(CreateResourceStatus(ResourceState.Running) with { Failures = [new(N2, failure)] }));

        Assert.Equal(ProblemLevel.Note, problem.Level);
    }

    [Fact]
    public void All_nodes_with_an_unmanaged_copy_are_named() =>
        Assert.Equal(
            "web is also running on n2 and n3, where the cluster did not start it.",
            Assert.Single(Detect(CreateResourceStatus(ResourceState.Running) with { UnmanagedOn = [N2, N3] })).Text);

    [Fact]
    public void Held_resource_may_be_started_by_hand_on_one_node_but_not_on_a_second()
    {
        var held = CreateResourceStatus(ResourceState.Running) with { IsHeld = true, Code = ReasonCodes.Unmanaged };

        Assert.Equal("resource-held:web", Assert.Single(Detect(held)).Id);
        Assert.Equal(
            "web is also running on n2, where the cluster did not start it.", Detect(held with { UnmanagedOn = [N2] })[^1].Text);
    }

    [Fact]
    public void Stopped_resource_that_was_started_by_hand_is_a_warning()
    {
        var problem = Detect(CreateResourceStatus(ResourceState.Running) with { IsStopped = true, Code = ReasonCodes.Unmanaged })[^1];

        Assert.Equal(("web is running on n1, where the cluster did not start it.", ProblemLevel.Warning), (problem.Text, problem.Level));
    }

    [Fact]
    public void Stopped_resource_that_may_run_on_an_absent_node_is_a_warning()
    {
        var problem = Assert.Single(Detect(CreateResourceStatus(ResourceState.Unknown, null, "node 3 is lost") with { IsStopped = true }));

        Assert.Equal(("resource-unknown:web", ProblemLevel.Warning), (problem.Id, problem.Level));
        Assert.StartsWith("The state of web is unknown: ", problem.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void Wait_for_the_probe_of_a_member_is_listed_after_a_delay_for_the_resource_and_its_follower()
    {
        var leader =
            CreateResourceStatus(ResourceState.Blocked, null) with { Code = ReasonCodes.NotProbed, Outlook = Within(WaitStep.Probe) };
        var ip = new ResourceSpec("ip", "ip", "{}") { With = "web" };
        var follower = leader with { Spec = ip, Code = ReasonCodes.AwaitsLeader, RootCause = "web" };

        Assert.Equal([true, true], Detect(leader, follower).Select(static problem => problem.ListedAfter > TimeSpan.Zero));
    }

    [Fact]
    public void Running_exclusive_resource_with_an_unprobed_absent_node_cannot_fail_over_unless_it_is_held()
    {
        var running = CreateResourceStatus(ResourceState.Running) with { AwaitedProbes = [N3] };
        running = running with { Spec = running.Spec with { Exclusive = true } };

        var problem = Assert.Single(Detect(running));

        Assert.Equal(("resource-no-failover:web", ProblemLevel.Warning), (problem.Id, problem.Level));
        Assert.Equal("resource-held:web", Assert.Single(Detect(running with { IsHeld = true })).Id);
    }

    [Theory]
    [InlineData(true, true, true)]
    [InlineData(true, false, false)]
    [InlineData(false, true, false)]
    public void Stop_that_can_end_in_fencing_announces_it(bool fencesOnFailure, bool hasDevice, bool isAnnounced)
    {
        var stopping = CreateResourceStatus(ResourceState.Stopping, 2);
        var spec = stopping.Spec with { FencesOnStopFailure = fencesOnFailure };
        NodeFencingState owner = new(N2, hasDevice ? [KeyValuePair.Create(N3, new FenceCapability(N2, true, true, ""))] : []);
        var state = CreateFailoverState(stopping with { Spec = spec }) with { Fencing = [owner] };

        var advice = Assert.Single(OutageProblems.Detect(new ProblemFactsBuilder(3) { Resources = state }.Facts)).Text;

        Assert.Equal(isAnnounced, advice.Contains("n2 may be fenced. A hold on web prevents that.", StringComparison.Ordinal));
    }

    [Fact]
    public void Group_that_is_down_is_shown_and_hidden_as_one_problem()
    {
        var web = CreateResourceStatus(ResourceState.Failed, null, "", (1, 4, "it exited"));
        var other = CreateResourceStatus(ResourceState.Blocked, null) with { Spec = web.Spec with { Name = "other" } };
        var follower = other with { Spec = web.Spec with { Name = "ip", With = "web" }, RootCause = "web" };
        var registry = new ReportingMember(N2, new FakeTimeProvider()).Registry;
        registry.RebuildProblemList(Detect(follower, other, web));

        var group = Assert.Single(registry.ListMerged(), static problem => problem is { About: not "other", ShownWith: "" });
        registry.Hide(group.Id, TimeSpan.FromHours(1));

        Assert.Equal(["resource-down:web", "resource-down:ip"], group.MergedIds);
        Assert.EndsWith("it exited. This also affects ip.", group.Text, StringComparison.Ordinal);
        Assert.Equal("other", Assert.Single(registry.Problems, static problem => problem.HiddenMs == 0).About);
    }

    [Fact]
    public void Last_error_is_quoted_as_written_and_the_advice_names_its_node()
    {
        var web = CreateResourceStatus(ResourceState.Failed, null, "", (1, 4, "it exited"), (2, 4, "no memory on NUMA node 1"));

        var problem = Assert.Single(Detect(web with { Spec = new("web", "systemd", """{"unit":"web.service"}""") }));

        Assert.EndsWith("Last error on n2: no memory on NUMA node 1.", problem.Text, StringComparison.Ordinal);
        Assert.Contains("-u web.service` shows on n2", problem.NextStep, StringComparison.Ordinal);
    }

    private static List<Problem> Detect(params ResourceStatus[] resources) =>
    [
        .. new ProblemFactsBuilder(3) { Resources = CreateFailoverState(resources) }.DetectProblems()
            .Where(static problem => problem.Kind != ProblemKind.FencingNotConfigured).OrderBy(static problem => problem.Level),
    ];
}
