using Membership.Daemon.Ring;
using Membership.Links;

namespace Membership.Daemon.Fencing;

/// <summary>The latest signs of life of a lost node's daemon, for the incarnation that was last a member.</summary>
/// <param name="HeardAt">When the last authenticated datagram of that daemon arrived.</param>
/// <param name="Tripwire">The connection to the node's listener, or null.</param>
internal readonly record struct LostDaemonEvidence(Instant HeardAt, TripwireState? Tripwire)
{
    /// <summary>True if the tripwire ends in that very daemon. A later connection may lead to a new one.</summary>
    public bool HasOwnTripwire => Tripwire?.ConnectedAt <= HeardAt;

    /// <summary>Returns true if the daemon has existed at or after a time. A connection that is merely open does not show that.</summary>
    public bool ShowsLifeSince(Instant time) => HeardAt >= time || (HasOwnTripwire && Tripwire?.AnsweredAt >= time);
}
