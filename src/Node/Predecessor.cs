using Membership.Failover;
using Membership.Links;

namespace Membership.Node;

/// <summary>The record that the previous daemon has left on this host. The default value means that there is none.</summary>
/// <param name="Page">A copy of its <see cref="InheritancePage"/>.</param>
/// <param name="BootId">Identifies the present boot of the host.</param>
/// <param name="IsLeaseValid">Its lease, or its restart lease, has not expired yet.</param>
public readonly record struct Predecessor(ReadOnlyMemory<byte> Page, ReadOnlyMemory<byte> BootId, bool IsLeaseValid)
{
    /// <summary>After this time, a node that is absent may be in the middle of a boot, whatever was known about it.</summary>
    private static readonly TimeSpan PauseMax = TimeSpan.FromMinutes(2);

    /// <summary>Relates the new daemon's instants to the times in the page.</summary>
    public HostClock Clock { get; init; }

    /// <summary>Returns what still holds, and when that daemon last acted.</summary>
    /// <remarks>
    /// Nothing holds after a boot, or a fenced node would fence its peer in return (invariant I53). After the lease, the other nodes may
    /// have served without this one (I114).
    /// </remarks>
    /// <param name="now">The start of the new daemon.</param>
    /// <param name="needsMajority">Every quorum is a majority of all votes, so waiting for all nodes protects nothing.</param>
    public (Inheritance Inherited, Instant EndedAt) Inherit(Instant now, bool needsMajority)
    {
        if (!InheritancePage.IsFromBoot(Page.Span, BootId.Span)) return (Inheritance.None, now);
        var (inherited, endedAt) = InheritancePage.Read(Page.Span, Clock);
        var isRecent = now - endedAt <= PauseMax;
        if (!isRecent) inherited = inherited.AfterLongPause();
        if (IsLeaseValid) return (inherited, endedAt);
        var hasBeenQuorate = inherited.HasBeenQuorate && isRecent && needsMajority;
        return (inherited with { HasBeenQuorate = hasBeenQuorate, AreRecordsCurrent = false, Confirmed = [] }, endedAt);
    }
}
