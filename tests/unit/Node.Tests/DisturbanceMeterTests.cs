using Membership.Links;
using Membership.Totem;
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

    [Fact]
    public void Renewal_without_the_peer_is_not_the_end_of_the_disturbance()
    {
        Renew(0);

        Assert.Null(Renew(1800, members: 1));
    }

    private NodeLogEvent.Disturbance? Renew(int milliseconds, int members = 2)
    {
        var now = default(Instant) + TimeSpan.FromMilliseconds(milliseconds);
        return _meter.OnLeaseRenewed(
            now, now + Lease, Grace, [.. Enumerable.Range(1, members).Select(static id => new ViewMember(new((ushort)id), 1))]);
    }
}
