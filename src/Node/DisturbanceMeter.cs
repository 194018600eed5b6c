using Membership.Links;
using Membership.Totem;

namespace Membership.Node;

/// <summary>Recognizes the disturbances that this node has ridden out from the renewals of its lease.</summary>
internal sealed class DisturbanceMeter
{
    /// <summary>Within this time after a report, only a disturbance that came closer is reported.</summary>
    private static readonly TimeSpan QuietPeriod = TimeSpan.FromSeconds(10);

    private (Instant At, Instant Until, IReadOnlyList<ViewMember> Members)? _lastRenewal;
    private (Instant At, TimeSpan LeaseLeft)? _lastReport;

    /// <summary>Returns the disturbance that this renewal ends, or null if the renewal was on time or came after the grace.</summary>
    /// <remarks>A renewal in a view that has lost a member ends no disturbance: its cause may last much longer.</remarks>
    public NodeLogEvent.Disturbance? OnLeaseRenewed(Instant now, Instant until, TimeSpan grace, IReadOnlyList<ViewMember> members)
    {
        if (until <= now || until <= _lastRenewal?.Until) return null;
        (var previous, _lastRenewal) = (_lastRenewal, (now, until, members));
        if (previous is not var (renewedAt, leaseEnd, earlierMembers)) return null;
        var left = leaseEnd - now;
        if (left >= (leaseEnd - renewedAt) / 3 || left + grace <= TimeSpan.Zero) return null;
        if (earlierMembers.ExceptBy(members.Select(static each => each.Node), static each => each.Node).Any()) return null;
        if (_lastReport is { } last && now - last.At < QuietPeriod && left >= last.LeaseLeft) return null;
        _lastReport = (now, left);
        return new NodeLogEvent.Disturbance(now - renewedAt, left, grace);
    }
}
