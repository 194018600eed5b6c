using Membership.Links;
using Xunit;

namespace Membership.Node.Tests;

public class DisturbanceMeterTests
{
    private static readonly TimeSpan Lease = TimeSpan.FromMilliseconds(900), Grace = TimeSpan.FromSeconds(8);

    private readonly DisturbanceMeter _meter = new();

    [Theory]
    [InlineData(600, null)]
    [InlineData(700, "its lease had 200ms left")]
    [InlineData(3900, "its lease had expired, and 5.0s of the grace were left")]
    [InlineData(8900, null)]
    public void Late_renewal_within_the_grace_is_reported_with_its_margin(int milliseconds, string? closeness)
    {
        Assert.Null(Renew(0));

        Assert.Equal(closeness, Renew(milliseconds)?.Closeness);
    }

    [Fact]
    public void Repeated_disturbance_is_reported_only_if_it_comes_closer()
    {
        int[] renewals = [0, 2000, 4000, 7000];

        Assert.Equal([null, 2, null, 3], renewals.Select(at => Renew(at)?.Duration.TotalSeconds).ToList());
    }

    private NodeLogEvent.Disturbance? Renew(int milliseconds)
    {
        var now = default(Instant) + TimeSpan.FromMilliseconds(milliseconds);
        return _meter.OnLeaseRenewed(now, now + Lease, Grace);
    }
}
