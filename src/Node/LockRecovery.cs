using Membership.Links;

namespace Membership.Node;

/// <summary>Tracks the time from an outage that has cost clients their locks until they have had one lease to acquire them again.</summary>
internal struct LockRecovery
{
    private Instant? _endsAt;

    public readonly bool IsActive => _endsAt is not null;

    public void Begin() => _endsAt = Instant.Never;

    public void Advance(Instant now, bool grantsLocks, TimeSpan lease)
    {
        if (_endsAt is not { } end) return;
        if (now >= end) _endsAt = null;
        else if (grantsLocks && end == Instant.Never) _endsAt = now + lease;
    }
}
