using Membership.Daemon.Problems;
using Membership.Failover;
using Membership.Quorum;
using static Membership.Daemon.Tests.Problems.ProblemFactsBuilder;
using ProblemLevel = Membership.V1.ProblemLevel;

namespace Membership.Daemon.Tests.Problems;

/// <summary>Tests that an operator's override is a warning for as long as it lasts, with the command that ends it.</summary>
public sealed class OverrideProblemsTests
{
    private const QuorumConditions Votes = QuorumConditions.VotesChanged, Expected = QuorumConditions.ExpectedVotesChanged;

    /// <summary>The votes of three nodes are given as digits. An x is an absent node without votes.</summary>
    [Theory]
    [InlineData("211", 4, Votes, "votes: mbr quorum set-votes n1 1")]
    [InlineData("201", 3, Votes, "votes: mbr quorum set-votes n2 1 && mbr quorum set-votes n1 1")]
    [InlineData("11x", 2, Votes, "votes: mbr quorum set-votes n3 1")]
    [InlineData("1xx", 1, Expected, "expected-votes: mbr node remove n2")]
    [InlineData("2xx", 2, Votes | Expected, "votes: mbr quorum set-votes n1 1; expected-votes: mbr node remove n2")]
    [InlineData("11x", 2, default(QuorumConditions), "expected-votes: mbr node remove n3")]
    [InlineData("111", 5, Expected, "expected-votes: mbr quorum set-expected 3")]
    [InlineData("111", 3, Expected, "")]
    [InlineData("11x", 2, QuorumConditions.LastManStanding, "")]
    public void Votes_that_differ_from_the_file_are_a_warning(string votes, ulong expected, QuorumConditions conditions, string advice)
    {
        var cluster = new ProblemFactsBuilder(3);
        cluster.Quorum = cluster.Quorum with
        {
            Expected = expected,
            Conditions = conditions,
            Members = [.. votes.Select(static (each, at) => new QuorumMember(NodeIdAt(at), each == 'x' ? 0 : each - 48UL, each != 'x'))],
        };

        var problems = cluster.DetectProblems();

        Assert.Equal(advice, string.Join("; ", problems.Select(static problem => $"{problem.Subject}: {problem.SuggestedCommand}")));
        Assert.All(problems, static problem => Assert.Equal(ProblemLevel.Warning, problem.Level));
    }

    [Fact]
    public void Hold_of_a_running_service_is_a_warning()
    {
        var held = CreateResourceStatus(ResourceState.Running) with { IsHeld = true };

        var problem = Assert.Single(new ProblemFactsBuilder(3) { Resources = CreateFailoverState(held) }.DetectProblems());

        Assert.Equal((ProblemLevel.Warning, "mbr resource release web"), (problem.Level, problem.SuggestedCommand));
    }

    [Theory]
    [InlineData(false, ProblemLevel.Warning)]
    [InlineData(true, ProblemLevel.Note)]
    public void Stopped_copy_is_a_warning_while_its_data_is_in_use(bool isRoleStopped, ProblemLevel level)
    {
        var spec = new ResourceSpec("db", "postgres", "{}") { Replication = new ReplicationSpec() };
        var role = CreateResourceStatus(ResourceState.Running) with { Spec = spec, IsStopped = isRoleStopped };
        var copy =
            CreateResourceStatus(ResourceState.Stopped) with { Spec = spec with { Name = "db@n2", CopyOf = "db" }, IsStopped = true };

        var problems = ResourceProblems.Detect(new ProblemFactsBuilder(2) { Resources = CreateFailoverState(role, copy) }.Facts);

        var problem = Assert.Single(problems, static each => each.Subject == "db@n2");
        Assert.Equal((level, "mbr resource start db@n2"), (problem.Level, problem.SuggestedCommand));
    }
}
