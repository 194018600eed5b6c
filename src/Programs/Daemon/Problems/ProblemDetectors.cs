namespace Membership.Daemon.Problems;

/// <summary>The list of problem detectors. Each detector covers one area and is a pure function of <see cref="ProblemFacts"/>.</summary>
internal static class ProblemDetectors
{
    private static readonly Func<ProblemFacts, IEnumerable<Problem>>[] Detectors =
    [
        QuorumProblems.Detect,
        OverrideProblems.Detect,
        IdentityProblems.Detect,
        NodeProblems.Detect,
        ConnectivityProblems.Detect,
        LinkProblems.Detect,
        HostNameProblems.Detect,
        OutageProblems.Detect,
        SuccessorProblems.Detect,
        ResourceProblems.Detect,
        CheckTrialProblems.Detect,
        WeightedProbeProblems.Detect,
        CopyProblems.Detect,
        HazardProblems.Detect,
        BalancerProblems.Detect,
        LockProblems.Detect,
        CheckpointProblems.Detect,
        ReplicatedStateProblems.Detect,
        KeeperProblems.Detect,
        FenceProblems.Detect,
        FenceSetupProblems.Detect,
        HostProblems.Detect,
        ClusterProblems.Detect,
        DistributionProblems.Detect,
        ManagementProblems.Detect,
        NextStartProblems.Detect,
        DisturbanceProblems.Detect,
        AlertProblems.Detect,
        BridgeProblems.Detect,
    ];

    /// <summary>Runs all detectors. Of several problems with the same id, returns the first of the gravest.</summary>
    public static IReadOnlyList<Problem> DetectAll(ProblemFacts facts) => KeepGravest(Detectors.SelectMany(detect => detect(facts)));

    internal static IReadOnlyList<Problem> KeepGravest(IEnumerable<Problem> problems) =>
    [
        .. problems.GroupBy(static problem => problem.Id)
            .Select(static same => same.MaxBy(static problem => problem.Level)!),   // not null: a group is never empty
    ];
}
