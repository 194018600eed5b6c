namespace Membership.Daemon.Problems;

/// <summary>Reports that a cluster with quorum grants no lock, because it has lost its lock table while clients had long leases.</summary>
internal static class LockProblems
{
    /// <summary>Live clients return sooner.</summary>
    private static readonly TimeSpan ListedAfter = TimeSpan.FromSeconds(5);

    public static IEnumerable<Problem> Detect(ProblemFacts facts)
    {
        if (facts.Ring is not { HasUnlistedLeases: true }) yield break;
        yield return new Problem(
            ProblemKind.LocksBlocked, facts.Configuration.ClusterName,
            "No lock is granted, because a client with a long lease has not returned since all daemons restarted.",
            "Let the client reconnect, or wait until its lease has expired.")
        { SuggestedCommand = "mbr lock list", ListedAfter = ListedAfter };
    }
}
