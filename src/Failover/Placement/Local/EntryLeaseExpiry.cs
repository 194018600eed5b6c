using Membership.Links;
using Membership.Replication;

namespace Membership.Failover.Local;

/// <summary>What the keeper and the table know about one start's behaviour without a lease, and whether it is suspended.</summary>
internal sealed class EntryLeaseExpiry
{
    /// <summary>The policy that the keeper was last sent. The next is sent only when the keeper has confirmed this one.</summary>
    public LeaseExpiryPolicy Sent { get; set; } = LeaseExpiryPolicy.Stop;

    public LeaseExpiryPolicy Confirmed { get; set; } = LeaseExpiryPolicy.Stop;

    /// <summary>The terms that cover whichever policy the keeper has.</summary>
    public LeaseExpiryTerms TermsInKeeper => Sent.RequiredTerms.Union(Confirmed.RequiredTerms);

    /// <summary>The time that the stop may take, if the keeper can neither freeze nor kill the workload. Otherwise zero.</summary>
    public TimeSpan ExternalStopLimit { get; set; }

    /// <summary>The position at which this node set the grant's terms in this view; null if it has not.</summary>
    public LogPosition? TermsSetAt { get; set; }

    /// <summary>While the start is suspended and its grant unconfirmed, the last time at which the lease certainly covered it.</summary>
    public Instant? SuspendedAfter { get; set; }

    /// <summary>The start of the last view whose table could not show that no other node has had a grant since this one.</summary>
    public Instant? UnprovenAt { get; set; }
}
