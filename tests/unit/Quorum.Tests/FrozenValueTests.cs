namespace Membership.Quorum.Tests;

/// <summary>Checks values that scripts or the daemons of other releases depend on.</summary>
public class FrozenValueTests
{
    [Fact]
    public void Every_condition_has_its_keyword_in_the_order_of_the_API()
    {
        var keywords = Enum.GetValues<QuorumConditions>().Skip(1).Select(static condition => Assert.Single(condition.ToKeywords()));

        Assert.Equal(
            "two-node last-man-standing wait-for-all tie-breaker allow-downscale expected-votes-tracking witness witness-granted "
            + "votes-changed expected-votes-changed tie-broken no-record waiting-for-all",
            string.Join(' ', keywords));
        Assert.Equal(keywords, ((QuorumConditions)(-1)).ToKeywords());
    }

    [Fact]
    public void Protocols_of_the_quorum_service_keep_their_ranges()
    {
        Assert.Equal(
            [1, 14, 15, 16, 32],
            new int[]
            {
                QuorumServiceRanges.Quorum, QuorumServiceRanges.Checkpoints, QuorumServiceRanges.Distribution,
                QuorumServiceRanges.Resources, QuorumServiceRanges.Locks,
            });
        Assert.All(Enum.GetValues<QuorumMessageKind>(), static kind => Assert.InRange((int)kind, 1, QuorumServiceRanges.Checkpoints - 1));
    }
}
