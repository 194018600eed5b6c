using Membership.Daemon.Problems;
using Membership.Links;
using Membership.Namespaces;
using Membership.Quorum;
using static Membership.Daemon.Tests.Problems.ProblemFactsBuilder;

namespace Membership.Daemon.Tests.Problems;

/// <summary>Tests that a new cluster reports what it waits for, and nothing that only looks like a fault.</summary>
public sealed class FirstStartTests
{
    [Fact]
    public async Task Two_of_three_new_nodes_report_that_they_wait_for_all_nodes_and_mention_no_upgrade()
    {
        await using var daemons = await InProcessCluster.StartAsync(2, absent: 1);
        var quorum = await WaitForDecisionAsync(daemons);
        var cluster = new ProblemFactsBuilder(3) { Quorum = quorum }.MakeNodeUnreachable(3);

        Assert.Equal(
            ["First start: the cluster waits for all nodes, and has no quorum until then (2 of 3 present).",
                "n3 has not joined the cluster yet."],
            cluster.DetectProblems().Select(static problem => problem.Text));
        Assert.StartsWith(
            "first start (no saved cluster state): waiting for all nodes, 2 of 3 present; node n3 is missing",
            cluster.Facts.Formatter.Format(quorum.Explanation), StringComparison.Ordinal);
        Assert.Equal(["bring-back", "cancel-wait-for-all"], cluster.DetectProblems()[0].Outlook!.Remedies.Select(static each => each.Code));
        Assert.Equal("", cluster.Facts.Formatter.DescribePendingUpgrade(quorum));
    }

    [Fact]
    public void First_node_of_a_new_cluster_does_not_suspect_the_network()
    {
        var cluster = new ProblemFactsBuilder(3).MakeNodeUnreachable(2).MakeNodeUnreachable(3);
        cluster.Quorum = cluster.Quorum with { IsQuorate = false, Epoch = 0 };

        Assert.Equal("n2 and n3 have not joined the cluster yet.", Assert.Single(NodeProblems.Detect(cluster.Facts)).Text);
    }

    [Fact]
    public async Task Wait_for_the_newest_protocol_version_is_called_an_upgrade_at_once_only_if_a_daemon_is_older()
    {
        await using var daemons = await InProcessCluster.StartAsync(2, absent: 1);
        var quorum = await WaitForDecisionAsync(daemons) with { IsQuorate = true, Epoch = 1 };
        Problem Detect(QuorumState state) => Assert.Single(QuorumProblems.Detect(new ProblemFactsBuilder(3) { Quorum = state }.Facts));

        var olderDaemon = Detect(quorum with { NodesBlockingUpgrade = [NodeIdAt(1)] });
        var neverJoined = Detect(quorum with { NodesBlockingUpgrade = [NodeIdAt(2)] });

        Assert.Equal((true, false), (neverJoined.ListedAfter > TimeSpan.Zero, olderDaemon.ListedAfter > TimeSpan.Zero));
        Assert.DoesNotContain("upgrade", neverJoined.Text + neverJoined.NextStep, StringComparison.OrdinalIgnoreCase);
        Assert.Contains("waiting for n3", neverJoined.Text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false, null)]
    [InlineData(true, "link-narrow:A:n1-n2")]
    public void Small_path_MTU_is_reported_only_after_the_search_has_finished(bool isSettled, string? id)
    {
        LinkStatus[] links = [CreateLinkStatus(true, true) with { PathMtuBytes = 1232, IsPathMtuSettled = isSettled }];

        var problems = new ProblemFactsBuilder(2).ChangePeerStatus(2, peer => peer with { Links = links }).DetectProblems();

        Assert.Equal(id, problems.SingleOrDefault()?.Id);
    }

    [Fact]
    public void Node_that_is_not_configured_has_the_name_that_commands_accept() =>
        Assert.Equal("node-9", new ProblemFactsBuilder(2).Facts.NameOf(new NodeId(9)));

    private static async Task<QuorumState> WaitForDecisionAsync(InProcessCluster daemons)
    {
        QuorumState? state = null;
        await Eventually.HoldsAsync(
            "a quorum decision of two members",
            () => (state = daemons[0].QuorumStates.Current?.State) is { IsSynchronizing: false, View.Members.Count: 2 });
        return state!;
    }
}
