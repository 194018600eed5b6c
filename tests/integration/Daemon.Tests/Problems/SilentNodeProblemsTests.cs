using Membership.Daemon.Problems;
using Membership.Links;

namespace Membership.Daemon.Tests.Problems;

/// <summary>Tests the diagnosis of nodes that are unreachable without a known cause.</summary>
public sealed class SilentNodeProblemsTests
{
    [Fact]
    public void Minority_reports_one_partition_and_does_not_advise_restarting_the_majority()
    {
        var minority = new ProblemFactsBuilder(5, self: 5) { ConnectedTripwires = NodeSet.FromPosition(0) }.Silence(20, 1, 2, 3);
        minority.Quorum = minority.Quorum with { IsQuorate = false };

        var problems = minority.DetectProblems();

        Assert.Equal(["no-quorum:lab", "partition:lab"], problems.Select(static problem => problem.Id));
        Assert.Equal("n1, n2 and n3 became unreachable together: probably a network partition or firewall.", problems[1].Text);
        Assert.Contains("The host of n1 still responds", problems[1].NextStep, StringComparison.Ordinal);
        Assert.All(problems, AssertNoRestart);
    }

    [Fact]
    public void Majority_reports_one_partition()
    {
        var problem = Assert.Single(
            new ProblemFactsBuilder(5) { ConnectedTripwires = NodeSet.FromPosition(4) }.Silence(20, 4).Silence(19, 5).DetectProblems());

        Assert.Equal(
            ("partition:lab", "n4 and n5 became unreachable together: probably a network partition or firewall."),
            (problem.Id, problem.Text));
        AssertNoRestart(problem);
    }

    [Fact]
    public void Node_that_was_lost_earlier_or_has_left_is_not_part_of_the_partition()
    {
        var problems = new ProblemFactsBuilder(9).Silence(600, 6).MakeNodeUnreachable(7, "left").Silence(20, 8, 9).DetectProblems();

        Assert.Equal(["node-lost:n6", "node-lost:n7", "partition:lab"], problems.Select(static problem => problem.Id).Order());
        Assert.StartsWith(
            "n8 and n9 became", problems.Single(static each => each.Kind == ProblemKind.Partition).Text, StringComparison.Ordinal);
    }

    [Fact]
    public void Daemon_that_started_during_a_partition_does_not_claim_to_know_when_the_nodes_were_lost() =>
        Assert.Equal(
            "n4 and n5 have been unreachable since the daemon on n1 started: probably a network partition or firewall.",
            Assert.Single(new ProblemFactsBuilder(5).MakeNodeUnreachable(4).MakeNodeUnreachable(5).DetectProblems()).Text);

    [Fact]
    public void Isolated_node_reports_a_partition_once_although_the_other_hosts_respond()
    {
        var isolated = new ProblemFactsBuilder(3) { ConnectedTripwires = NodeSet.FromPosition(1).With(2) }.Silence(20, 2, 3);

        var problem = Assert.Single(isolated.DetectProblems());

        Assert.Contains("(n2 and n3): network partition or firewall", problem.Text, StringComparison.Ordinal);
        AssertNoRestart(problem);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Node_of_a_pair_does_not_advise_restarting_its_silent_peer(bool hostResponds) =>
        AssertNoRestart(
            Assert.Single(
                new ProblemFactsBuilder(2) { ConnectedTripwires = hostResponds ? NodeSet.FromPosition(1) : NodeSet.Empty }
                    .Silence(20, 2)
                    .DetectProblems()));

    [Fact]
    public void Report_of_a_frozen_node_is_not_listed_beside_the_partition_that_includes_it()
    {
        var problems = MergeWithFrozenReport(new ProblemFactsBuilder(5).Silence(20, 4, 5));

        Assert.Equal("partition:lab", Assert.Single(problems).Id);
    }

    [Fact]
    public void Member_without_a_tripwire_to_a_frozen_node_adopts_the_diagnosis_of_its_neighbour()
    {
        var problem = Assert.Single(MergeWithFrozenReport(new ProblemFactsBuilder(5).Silence(20, 4)));

        Assert.Equal("node-frozen:n4", problem.Id);
        Assert.Equal([1u, 3u], problem.ToldBy.Order());
    }

    [Fact]
    public void Peer_that_had_stopped_before_this_daemon_started_is_described_as_stopped()
    {
        var cluster = new ProblemFactsBuilder(3).MakeNodeUnreachable(3);
        cluster.Resources = ProblemFactsBuilder.CreateFailoverState() with { LeftCleanly = [new NodeId(3)] };

        Assert.Equal("n3 was stopped and left the cluster.", Assert.Single(cluster.DetectProblems()).Text);
    }

    [Fact]
    public void Stopped_peer_that_has_been_heard_since_is_unreachable()
    {
        var cluster = new ProblemFactsBuilder(3).Silence(20, 3);
        cluster.Resources = ProblemFactsBuilder.CreateFailoverState() with { LeftCleanly = [new NodeId(3)] };

        Assert.StartsWith("n3 is unreachable", Assert.Single(cluster.DetectProblems()).Text, StringComparison.Ordinal);
    }

    /// <summary>Returns the problem list of n1 after n3 has reported that n4 is frozen.</summary>
    private static IReadOnlyList<V1.Problem> MergeWithFrozenReport(ProblemFactsBuilder local)
    {
        var neighbour = new ProblemFactsBuilder(5, self: 3) { ConnectedTripwires = NodeSet.FromPosition(3) }.Silence(20, 4);
        var member = new ReportingMember(new NodeId(1), TimeProvider.System);
        member.Reports.Receive(
            new NodeId(3), new ReportingMember(new NodeId(3), TimeProvider.System).BuildReport(neighbour.DetectProblems())!);
        return member.Registry.RebuildProblemList(local.DetectProblems());
    }

    private static void AssertNoRestart(Problem problem) =>
        Assert.DoesNotContain("restart", $"{problem.NextStep} {problem.SuggestedCommand}", StringComparison.OrdinalIgnoreCase);
}
