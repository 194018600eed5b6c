namespace Membership.Quorum;

/// <summary>Shows <see cref="QuorumConditions"/> as the keywords of the API's field <c>flags</c>. No decision reads them.</summary>
public static class QuorumKeywords
{
    private static readonly (QuorumConditions Condition, string Keyword)[] Keywords =
    [
        (QuorumConditions.TwoNode, "two-node"),
        (QuorumConditions.LastManStanding, "last-man-standing"),
        (QuorumConditions.WaitForAll, "wait-for-all"),
        (QuorumConditions.TieBreaker, "tie-breaker"),
        (QuorumConditions.AllowDownscale, "allow-downscale"),
        (QuorumConditions.ExpectedVotesTracking, "expected-votes-tracking"),
        (QuorumConditions.Witness, "witness"),
        (QuorumConditions.WitnessGranted, "witness-granted"),
        (QuorumConditions.VotesChanged, "votes-changed"),
        (QuorumConditions.ExpectedVotesChanged, "expected-votes-changed"),
        (QuorumConditions.TieBroken, "tie-broken"),
        (QuorumConditions.NoRecord, "no-record"),
        (QuorumConditions.WaitingForAll, "waiting-for-all"),
    ];

    public static IReadOnlyList<string> ToKeywords(this QuorumConditions conditions) =>
        [.. Keywords.Where(entry => conditions.HasFlag(entry.Condition)).Select(static entry => entry.Keyword)];
}
