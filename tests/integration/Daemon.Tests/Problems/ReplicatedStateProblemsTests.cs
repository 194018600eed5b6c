using Membership.Checkpoints;
using Membership.Client.Replicas;
using Membership.Daemon.Problems;
using Membership.Daemon.Views;

namespace Membership.Daemon.Tests.Problems;

public sealed class ReplicatedStateProblemsTests
{
    private const long Newcomer = 9;

    [Theory]
    [InlineData(new long[] { 1 }, new long[] { })]
    [InlineData(new long[] { }, new long[] { 1 })]
    public void State_that_only_absent_replicas_hold_is_down(long[] listed, long[] reserves)
    {
        var problem = Assert.Single(Detect("@state/shop carts", listed, reserves, connected: [Newcomer]));

        Assert.Equal(("state-awaits-replicas:shop carts", V1.ProblemLevel.Critical), (problem.Id, problem.Level));
        Assert.Contains("process 1 on web", problem.Text, StringComparison.Ordinal);
        Assert.Contains("mbr state reset 'shop carts'", problem.NextStep, StringComparison.Ordinal);
    }

    [Fact]
    public void State_with_too_few_present_replicas_names_the_absent_one()
    {
        var problem = Assert.Single(Detect("@cache/sessions", listed: [1, 2], reserves: [], connected: [1], minimum: 2));

        Assert.Equal(("state-lacks-replicas:@cache/sessions", "mbr state show @cache/sessions"), (problem.Id, problem.SuggestedCommand));
        Assert.Contains("process 2 on web", problem.NextStep, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(new long[] { 1, 2 }, new long[] { }, new long[] { 1 })]
    [InlineData(new long[] { 1 }, new long[] { 2 }, new long[] { 1 })]
    [InlineData(new long[] { }, new long[] { 2 }, new long[] { 2 })]
    [InlineData(new long[] { }, new long[] { }, new long[] { Newcomer })]
    public void State_that_continues_by_itself_is_no_problem(long[] listed, long[] reserves, long[] connected) =>
        Assert.Empty(Detect("@state/carts", listed, reserves, connected));

    private static IReadOnlyList<Problem> Detect(string name, long[] listed, long[] reserves, long[] connected, int minimum = 1)
    {
        var record = new ReplicaRecord(default, 1, [.. listed.Select(CreateEntry)]) { Reserves = [.. reserves.Select(CreateEntry)] };
        var state = new ReplicatedStateSnapshot(
            new CheckpointEntry(name, record.ToBytes(), 1, 0), [.. connected.Select(static id => ReplicaNames.GetLabel(new(id)))]);
        return new ProblemFactsBuilder(3).DetectProblems(facts =>
            facts with { Ring = facts.Ring! with { Checkpoints = new(1, 0, null, false, 1), ReplicatedStates = [state] } });

        ReplicaEntry CreateEntry(long id) => new(new ReplicaId(id), 1, minimum, new ReplicaProcess("web", (int)id));
    }
}
