using Membership.Daemon.Problems;
using Membership.Failover;
using Membership.Failover.Tests;
using Membership.Links;
using static Membership.Daemon.Tests.Problems.ProblemFactsBuilder;
using ProblemLevel = Membership.V1.ProblemLevel;

namespace Membership.Daemon.Tests.Problems;

/// <summary>Tests the problem of a resource that has failed, over a series of states. The restart limit is 3.</summary>
public sealed class FailureProblemsTests
{
    private readonly ServiceObserver _observer = new();
    private Instant _now;

    [Fact]
    public void One_crash_is_a_note_that_does_not_ask_for_a_fix()
    {
        Publish(ResourceState.Running, failures: 0, seconds: 3);
        Publish(ResourceState.Starting, failures: 1, seconds: 1);
        Publish(ResourceState.Running, failures: 1, seconds: 1);

        Assert.Equal(ProblemLevel.Note, Detect()?.Level);
        Assert.StartsWith("It is running again. If the cause has gone,", Detect()?.NextStep, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(3)]
    [InlineData(30)]
    public void Service_that_keeps_crashing_is_a_warning_after_a_retry_has_cleared_its_failures(int uptime)
    {
        CrashUntilRetry(uptime);
        CrashUntilRetry(uptime);
        Publish(ResourceState.Running, failures: 0, seconds: uptime);

        Assert.Equal(ProblemLevel.Warning, Detect()?.Level);
        Assert.Equal("web failed on n1: exit 1. It has failed at least 8 times.", Detect()?.Text);
    }

    [Fact]
    public void Crashes_stay_a_warning_through_the_failovers_and_retries_of_the_real_table_until_they_are_cleared()
    {
        var cluster = new FailoverTestCluster(2, "web");
        cluster[2].StatePublished = state => _observer.Add(state, cluster.Now);
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(5);

        for (var crashes = 1; crashes <= 24; crashes++)
        {
            cluster[cluster.StatusOf("web").Owner!.Value.Value].CrashOnce("web");   // not null: it is running
            cluster.Settle();
            if (cluster.StatusOf("web").State == ResourceState.Failed) cluster.RunForSeconds(1 << (crashes / 8));   // the retry pause
            cluster.RunForSeconds(3);
            _now = cluster.Now;
            Assert.Equal(crashes < 3 ? ProblemLevel.Note : ProblemLevel.Warning, Detect()?.Level);
        }

        Assert.Empty(cluster.StatusOf("web").Failures);
        Assert.EndsWith("It has failed at least 24 times.", Detect()?.Text, StringComparison.Ordinal);
        cluster.ActOnResource("web", ResourceAction.Clear);
        Assert.Null(Detect());
    }

    [Fact]
    public void Start_after_a_repair_ends_the_warning()
    {
        var cluster = new FailoverTestCluster(2, "data device=/dev/a:/a prefer=1; web with=data");
        cluster[2].StatePublished = state => _observer.Add(state, cluster.Now);
        cluster.FormViews([1, 2]);
        cluster.RunForSeconds(15);
        while (cluster.StatusOf("web").Owner is { } owner)
        {
            cluster[owner.Value].CrashOnce("web");
            cluster.RunForSeconds(1);
        }

        cluster.ActOnResource("web", ResourceAction.Stop);
        cluster.ActOnResource("web", ResourceAction.Start);

        _now = cluster.Now;
        Assert.Null(Detect());
    }

    [Theory]
    [InlineData(89, ProblemLevel.Warning)]
    [InlineData(90, ProblemLevel.Note)]
    [InlineData(600, null)]
    public void Warning_ends_when_the_service_has_run_much_longer_than_between_its_crashes(int seconds, ProblemLevel? level)
    {
        CrashUntilRetry(uptime: 30);
        Publish(ResourceState.Running, failures: 0, seconds);

        Assert.Equal(level, Detect()?.Level);
    }

    [Fact]
    public void Move_after_a_recovery_does_not_bring_the_warning_back()
    {
        CrashUntilRetry(uptime: 3);
        Publish(ResourceState.Running, failures: 0, seconds: 60);
        Publish(ResourceState.Starting, failures: 0, seconds: 1);
        Publish(ResourceState.Running, failures: 0, seconds: 1);

        Assert.Equal(ProblemLevel.Note, Detect()?.Level);
    }

    [Fact]
    public void Successful_start_after_failed_ones_is_healthy_at_once()
    {
        for (var failures = 0; failures <= 4; failures++) Publish(ResourceState.Starting, failures, seconds: 1);
        Publish(ResourceState.Running, failures: 0, seconds: 0);

        Assert.Null(Detect());
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void Operator_clears_the_crashes_that_the_table_has_forgotten(ushort node)
    {
        CrashUntilRetry(uptime: 3);
        Publish(ResourceState.Running, failures: 0, seconds: 1);

        var clear = new Operation.ResourceCommand("web", ResourceAction.Clear, node == 0 ? default : new NodeId(node));
        Publish(ResourceState.Running, failures: 0, seconds: 1, new AppliedOperation(NodeIdAt(0), clear));

        Assert.Null(Detect());
    }

    [Fact]
    public void Failures_of_a_stopped_or_held_resource_are_a_note()
    {
        var (facts, web) = (new ProblemFactsBuilder(2).Facts, CreateResourceStatus(ResourceState.Stopped, null, "", (1, 4, "exit 1")));

        Assert.Equal(ProblemLevel.Note, FailureProblems.Detect(facts, web with { IsStopped = true })?.Level);
        Assert.Equal(ProblemLevel.Note, FailureProblems.Detect(facts, web with { IsHeld = true })?.Level);
    }

    [Fact]
    public void Node_over_the_restart_limit_is_not_said_to_be_excluded_for_good() =>
        Assert.EndsWith(
            "It has exceeded its restart limit on n2, so other nodes are tried first.",
            FailureProblems.Detect(
                new ProblemFactsBuilder(2).Facts, CreateResourceStatus(ResourceState.Running, 1, "", (2, 4, "gone")))?.Text,
            StringComparison.Ordinal);

    [Fact]
    public void Quoted_error_is_the_newest_even_if_another_node_has_failed_more_often()
    {
        _observer.Add(CreateFailoverState(CreateResourceStatus(ResourceState.Running, 2, "", (3, 4, "old"))), _now);
        _observer.Add(CreateFailoverState(CreateResourceStatus(ResourceState.Running, 2, "", (2, 1, "new"), (3, 4, "old"))), _now);

        Assert.StartsWith("web failed on n3 and n2. Last error on n2: new.", Detect()?.Text, StringComparison.Ordinal);
    }

    private void CrashUntilRetry(int uptime)
    {
        for (var failures = 0; failures < 4; failures++)
        {
            Publish(ResourceState.Running, failures, uptime);
            Publish(failures < 3 ? ResourceState.Starting : ResourceState.Failed, failures + 1, seconds: 1);
        }

        Publish(ResourceState.Starting, failures: 0, seconds: 1);
    }

    /// <summary>Publishes a state, and lets it last for some seconds.</summary>
    private void Publish(ResourceState state, int failures, int seconds, params AppliedOperation[] applied)
    {
        var web = CreateResourceStatus(state, 1, "", failures == 0 ? [] : [(1, failures, "exit 1")]);
        _observer.Add(CreateFailoverState(web with { Spec = new("web", "process", "{}") }) with { Applied = applied }, _now);
        _now += TimeSpan.FromSeconds(seconds);
    }

    private Problem? Detect() => FailureProblems.Detect(_observer.GetFacts(_now), _observer.State.Resources[^1]);
}
