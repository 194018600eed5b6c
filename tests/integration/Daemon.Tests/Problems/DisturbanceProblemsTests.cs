using Membership.Daemon.Views;
using Membership.Links;
using Membership.Node;

namespace Membership.Daemon.Tests.Problems;

public sealed class DisturbanceProblemsTests
{
    [Fact]
    public void Slow_path_is_named_and_a_node_whose_paths_are_all_slow_names_itself()
    {
        var cluster = new ProblemFactsBuilder(3).ChangePeerStatus(3, SlowDown);
        Assert.Equal("Link A between n1 and n3 is slow: a round trip takes 450ms.", Assert.Single(cluster.DetectProblems()).Text);
        var path = cluster.DetectProblems()[0].Id;

        var node = Assert.Single(cluster.ChangePeerStatus(2, SlowDown).DetectProblems());

        Assert.Equal("node-slow:n1", node.Id);
        Assert.Contains(path, node.Supersedes);
    }

    [Theory]
    [InlineData(9, "n1 rode out a disturbance of 3.0s: its lease had expired, and 5.9s of the grace were left.")]
    [InlineData(11, null)]
    public void Disturbance_is_noted_for_ten_minutes(int minutes, string? text)
    {
        var ended = new NodeLogEvent.Disturbance(TimeSpan.FromSeconds(3), TimeSpan.FromSeconds(-2.1), TimeSpan.FromSeconds(8));

        var problems = new ProblemFactsBuilder(3).DetectProblems(facts =>
            facts with { Ring = facts.Ring! with { LastDisturbance = (ended, facts.Ring.Now + TimeSpan.FromMinutes(-minutes)) } });

        Assert.Equal(text, problems.SingleOrDefault()?.Text);
    }

    [Fact]
    public void Node_with_an_outdated_file_is_not_blamed_on_the_firewall()
    {
        var cluster = new ProblemFactsBuilder(4)
            .ChangePeerStatus(3, static peer => peer with { Hears = peer.Hears.Without(3), ConfigurationDigest = 1 })
            .ChangePeerStatus(4, static peer => peer with { Hears = peer.Hears.Without(2) });
        cluster.NodeStates[2].NodeStates = NodeMembershipState.HeldOut;

        var problem = Assert.Single(cluster.DetectProblems());

        Assert.Equal(ProblemKind.NodeFileOutdated.FormatId("n3"), problem.Id);
        Assert.EndsWith("it does not talk to n4.", problem.Text, StringComparison.Ordinal);
    }

    private static PeerStatus SlowDown(PeerStatus peer) =>
        peer with { Links = [peer.Links[0] with { Rtt = TimeSpan.FromMilliseconds(450) }] };
}
