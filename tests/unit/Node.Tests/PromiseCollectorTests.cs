using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Xunit;

namespace Membership.Node.Tests;

/// <summary>Tests when node 1 asks for promises, and which answers extend its lease of 900 ms.</summary>
public sealed class PromiseCollectorTests
{
    private const ulong Voting = 7;
    private static readonly NodeId One = new(1), Two = new(2), Three = new(3), Four = new(4);

    [Fact]
    public void Requests_begin_with_two_thirds_of_the_lease_left_repeat_every_eighth_and_end_with_the_lease()
    {
        var collector = Create(Majority(3));
        List<double> requests = [];

        while (collector.NextDeadline is var due && due != Instant.Never)
        {
            if (collector.TryBeginRequest(due)) requests.Add(due.Nanoseconds / 1e6);
        }

        Assert.Equal([1300, 1412.5, 1525, 1637.5, 1750, 1862.5], requests);
    }

    [Fact]
    public void Large_cluster_begins_two_pacing_rounds_later_and_repeats_after_two_more()
    {
        var collector = Create(Majority(64));
        Assert.Equal(At(1524), collector.NextDeadline);

        Assert.True(collector.TryBeginRequest(At(1524)));

        Assert.Equal(At(1748), collector.NextDeadline);
    }

    [Fact]
    public void Lease_counts_from_the_latest_request_that_a_quorum_has_answered()
    {
        var collector = Create(Majority(5));
        Assert.Null(collector.OnOwnPromise(At(1500)));
        Assert.Null(collector.OnPromise(Two, At(1300), Voting));

        Assert.Equal(At(2200), collector.OnPromise(Three, At(1500), Voting));
        Assert.Equal(At(2300), collector.OnPromise(Four, At(1400), Voting));
    }

    [Fact]
    public void Promise_counts_only_if_its_voting_configuration_is_committed_here()
    {
        // Another view may have committed something else under the number that is pending here.
        var collector = Create(Majority(3), pendingVotes: new Voter(One, 2));
        collector.OnOwnPromise(At(1300));

        Assert.Null(collector.OnPromise(Two, At(1300), Voting + 1));
        Assert.Equal(At(2200), collector.OnPromise(Three, At(1300), Voting - 1));
    }

    [Fact]
    public void Promises_must_be_a_quorum_under_a_pending_configuration_too()
    {
        var collector = Create(Majority(3), pendingVotes: new Voter(Three, 3));
        collector.OnOwnPromise(At(1300));

        Assert.Null(collector.OnPromise(Two, At(1300), Voting));
        Assert.Equal(At(2200), collector.OnPromise(Three, At(1300), Voting));
    }

    [Fact]
    public void In_two_node_mode_the_peer_must_promise()
    {
        var collector = Create(Majority(2) with { Mode = QuorumMode.TwoNode });

        Assert.Null(collector.OnOwnPromise(At(1300)));
        Assert.Equal(At(2200), collector.OnPromise(Two, At(1300), Voting));
    }

    [Theory]
    [InlineData("current", Voting, true)]
    [InlineData("replaced", Voting, false)]
    [InlineData("current", Voting + 1, false)]
    public void Witness_counts_if_it_is_the_configured_one_and_its_configuration_is_committed(string name, ulong voting, bool counts)
    {
        var collector = Create(Majority(2) with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1, WitnessName = "current" });
        collector.OnOwnPromise(At(1300));

        Assert.Equal(counts ? At(2200) : null, collector.OnWitnessPromise(new WitnessPromise(name, At(1300), voting)));
    }

    private static Instant At(int milliseconds) => new(milliseconds * 1_000_000L);

    private static QuorumOptions Majority(int nodes) => new()
    {
        Self = One,
        Voters = [.. Enumerable.Range(1, nodes).Select(static id => new Voter(new NodeId((ushort)id), 1))],
        LeaseDuration = TimeSpan.FromMilliseconds(2200),
        LinkDownTimeout = TimeSpan.FromMilliseconds(600),
    };

    /// <summary>Creates the collector of a node whose lease the token last renewed at 1000 ms.</summary>
    private static PromiseCollector Create(QuorumOptions options, Voter? pendingVotes = null)
    {
        var voting = VotingConfiguration.Initial with
        {
            Number = Voting,
            VoterSet = new VoterSet(options, ""),
            ProtocolVersion = ProtocolVersions.Newest,
        };
        VotingConfiguration[] pending = pendingVotes is { } votes ? [voting with { Number = Voting + 1, Votes = [votes] }] : [];
        var collector = new PromiseCollector(One, new QuorumNode(options, 1, new QuorumRecord(1, [One], voting, pending, 0)));
        collector.OnLeaseRenewed(At(1900));
        return collector;
    }
}
