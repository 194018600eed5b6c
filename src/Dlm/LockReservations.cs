namespace Membership.Dlm;

/// <summary>The sessions of a lock table whose locks are reserved under a restart lease, by <see cref="LockOwner.ReservedFor"/>.</summary>
internal sealed class LockReservations
{
    private readonly Dictionary<DaemonRunId, Dictionary<uint, LockOwner>> _byDaemon = [];

    /// <summary>All such sessions, in no particular order.</summary>
    public IEnumerable<LockOwner> Owners => _byDaemon.Values.SelectMany(static owners => owners.Values);

    public bool Contains(DaemonRunId daemon) => _byDaemon.ContainsKey(daemon);

    public LockOwner? Find(SessionId former) => _byDaemon.GetValueOrDefault(DaemonRunId.Of(former))?.GetValueOrDefault(former.Number);

    /// <summary>Returns the sessions that are covered by the leases of the selected daemons.</summary>
    public List<LockOwner> FindAll(Func<DaemonRunId, bool> isSelected) =>
        [.. _byDaemon.Where(pair => isSelected(pair.Key)).SelectMany(static pair => pair.Value.Values)];

    /// <summary>Reserves a session's locks. Returns false if the session or the id already has a reservation.</summary>
    public bool TryAdd(SessionId former, LockOwner owner)
    {
        if (owner.ReservedFor is not null || Find(former) is not null) return false;
        if (!_byDaemon.TryGetValue(DaemonRunId.Of(former), out var owners)) _byDaemon[DaemonRunId.Of(former)] = owners = [];
        (owners[former.Number], owner.ReservedFor) = (owner, former);
        return true;
    }

    public void Remove(SessionId former)
    {
        var owners = _byDaemon[DaemonRunId.Of(former)];
        if (owners.Remove(former.Number, out var owner)) owner.ReservedFor = null;
        if (owners.Count == 0) _byDaemon.Remove(DaemonRunId.Of(former));
    }
}
