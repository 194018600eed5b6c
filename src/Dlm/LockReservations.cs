namespace Membership.Dlm;

/// <summary>The sessions of a lock table whose locks are reserved under a long lease, by <see cref="LockOwner.ReservedFor"/>.</summary>
internal sealed class LockReservations
{
    private readonly Dictionary<SessionId, LockOwner> _owners = [];
    private readonly Dictionary<SessionId, int> _countsByLease = [];

    /// <summary>All such sessions, in no particular order.</summary>
    public IEnumerable<LockOwner> Owners => _owners.Values;

    /// <summary>The number of long leases that have reservations.</summary>
    public int LeaseCount => _countsByLease.Count;

    /// <summary>The leases whose reservations have changed since the reader last cleared the set.</summary>
    public HashSet<SessionId> ChangedLeases { get; } = [];

    public bool Contains(SessionId lease) => _countsByLease.ContainsKey(lease);

    public LockOwner? Find(SessionId former) => _owners.GetValueOrDefault(former);

    /// <summary>Returns the sessions that are covered by the selected leases.</summary>
    // Every owner here has a lease.
    public List<LockOwner> FindAll(Func<SessionId, bool> isSelected) => [.. Owners.Where(owner => isSelected(owner.Lease!.Value))];

    /// <summary>Reserves a session's locks. Returns false if the session or the id already has a reservation.</summary>
    /// <param name="chosenMilliseconds">The duration of a chosen lease, or 0 for the restart lease of the session's daemon.</param>
    public bool TryAdd(SessionId former, LockOwner owner, uint chosenMilliseconds = 0)
    {
        if (owner.ReservedFor is not null || !_owners.TryAdd(former, owner)) return false;
        (owner.ReservedFor, owner.ChosenMilliseconds) = (former, chosenMilliseconds);
        var lease = owner.Lease!.Value;   // set by the line above
        _countsByLease[lease] = _countsByLease.GetValueOrDefault(lease) + 1;
        ChangedLeases.Add(lease);
        return true;
    }

    public void Remove(SessionId former)
    {
        if (!_owners.Remove(former, out var owner) || owner.Lease is not { } lease) return;
        (owner.ReservedFor, owner.ChosenMilliseconds) = (null, 0);
        if (--_countsByLease[lease] == 0) _countsByLease.Remove(lease);
        ChangedLeases.Add(lease);
    }
}
