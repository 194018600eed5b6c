namespace Membership.Daemon.Problems;

/// <summary>Who judges what is wrong: each one kind of thing, each a pure function of the facts.</summary>
internal static class Judges
{
    private static readonly Func<ProblemFacts, IEnumerable<Problem>>[] Each =
    [
        QuorumProblems.Of,
        NodeProblems.Of,
        HearingProblems.Of,
        LinkProblems.Of,
        ResourceProblems.Of,
        KeeperProblems.Of,
        FenceProblems.Of,
        FenceSetupProblems.Of,
        MachineProblems.Of,
        ClusterProblems.Of,
    ];

    /// <summary>All that is wrong, each problem once.</summary>
    public static IReadOnlyList<Problem> All(ProblemFacts facts) => [.. Each.SelectMany(judge => judge(facts)).DistinctBy(static problem => problem.Id)];
}
