namespace Membership.Daemon.Problems;

/// <summary>The list of problem detectors. Each detector covers one area and is a pure function of <see cref="ProblemFacts"/>.</summary>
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

    /// <summary>Runs all detectors and returns their problems without duplicate ids.</summary>
    public static IReadOnlyList<Problem> All(ProblemFacts facts) => [.. Each.SelectMany(judge => judge(facts)).DistinctBy(static problem => problem.Id)];
}
