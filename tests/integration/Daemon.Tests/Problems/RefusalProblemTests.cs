using Membership.Daemon.Problems;
using Membership.V1;
using static Membership.Daemon.Tests.Problems.ProblemFactsBuilder;

namespace Membership.Daemon.Tests.Problems;

/// <summary>Tests the problems of a node that refuses older daemons.</summary>
public sealed class RefusalProblemTests
{
    [Theory]
    [InlineData(true, "Stop all nodes together, upgrade them and start them again. Or reinstall the older release on every upgraded node")]
    [InlineData(false, "Stop the daemon on n2 and n3")]
    public void Refusal_names_the_way_out_and_is_reported_to_the_older_daemons(bool isBeforeConversion, string nextStep)
    {
        var cluster = new ProblemFactsBuilder(3);
        cluster.Quorum = cluster.Quorum with
        {
            IsQuorate = false,
            IsSynchronizing = isBeforeConversion,
            RefusedMembers = [NodeIdAt(1), NodeIdAt(2)],
        };

        var problems = QuorumProblems.Detect(cluster.Facts).ToList();

        Assert.Equal([ProblemKind.NoQuorum, ProblemKind.UpgradeIncomplete], problems.Select(static problem => problem.Kind));
        Assert.Equal((ProblemLevel.Warning, true), (problems[1].Level, problems[1].IsObservedLocally));
        Assert.Contains("cannot work with the older release on n2 and n3", problems[1].Text, StringComparison.Ordinal);
        Assert.StartsWith(nextStep, problems[1].NextStep, StringComparison.Ordinal);
    }
}
