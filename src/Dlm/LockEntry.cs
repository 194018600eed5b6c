using Membership.Links;

namespace Membership.Dlm;

/// <summary>The cluster-wide id of a client's lock session.</summary>
/// <param name="Node">The node whose daemon the client is connected to.</param>
/// <param name="Incarnation">The daemon's incarnation. A restarted daemon does not know the sessions of its predecessor.</param>
/// <param name="Number">The session's number within that daemon.</param>
public readonly record struct SessionId(NodeId Node, ulong Incarnation, uint Number);

/// <summary>One run of a node's daemon.</summary>
public readonly record struct DaemonRunId(NodeId Node, ulong Incarnation)
{
    /// <summary>Returns the daemon run that opened a session.</summary>
    public static DaemonRunId Of(SessionId session) => new(session.Node, session.Incarnation);
}

/// <summary>A session in the lock table, with all the locks that it holds or waits for.</summary>
internal sealed class LockOwner(SessionId id)
{
    private readonly Dictionary<ulong, LockEntry> _locks = [];
    private readonly Dictionary<ulong, AdditionalWorkUnitLocks> _additionalLocks = [];   // only for work units with more than one lock
    // The state at the start of the snapshot with this number.
    private (int Copy, SessionId Id, bool IsRevoked, bool HasEnded, SessionId? ReservedFor) _snapshotState;

    /// <summary>The session's id. It changes when the client migrates to another node.</summary>
    public SessionId Id { get; set; } = id;

    /// <summary>The session's lock entries, keyed by request number.</summary>
    public IReadOnlyDictionary<ulong, LockEntry> Locks => _locks;

    public bool HoldsAnyLock => _locks.Values.Any(static entry => entry.HeldMode is not null);

    /// <summary>
    /// True if the session's node has left the view. The client may use its locks until its lease expires, but no member represents it.
    /// </summary>
    public bool HasNodeLeftView { get; set; }

    /// <summary>
    /// True if an operator revoked the session. It keeps its locks until its lease expires, and cannot migrate to another node.
    /// </summary>
    public bool IsRevoked { get; set; }

    /// <summary>True if the session has ended. Its remaining locks count as held until they are swept.</summary>
    public bool HasEnded { get; set; }

    /// <summary>True if the client closed the session itself, so its lock values are not in doubt.</summary>
    public bool IsClosedCleanly { get; set; }

    /// <summary>
    /// The session's id at the time when its client chose a lease, or its daemon announced a restart. Null unless the client may be relying
    /// on such a long lease.
    /// </summary>
    public SessionId? ReservedFor { get; set; }

    /// <summary>The duration of the client's chosen lease, or 0 if it has none.</summary>
    public uint ChosenMilliseconds { get; set; }

    /// <summary>The id of the long lease under which the locks are reserved, or null.</summary>
    public SessionId? Lease => ChosenMilliseconds == 0 && ReservedFor is { } former ? former with { Number = 0 } : ReservedFor;

    /// <summary>The session's client. Null for a moment after the session's first request.</summary>
    public ClientProfile? Profile { get; set; }

    /// <summary>True if the session stays in the table without locks, so that its daemon need not describe it again.</summary>
    public bool IsKeptWithoutLocks { get; set; }

    /// <summary>
    /// Saves the session's state for a snapshot in progress. Call this before a change: the receiver gets the state at the start of the
    /// snapshot and then replays later operations.
    /// </summary>
    public void SaveForSnapshot(int snapshot)
    {
        if (_snapshotState.Copy != snapshot) _snapshotState = GetStateAtSnapshotStart(snapshot);
    }

    /// <summary>Returns the session's state at the start of the given snapshot, which must be the latest one.</summary>
    public (int Copy, SessionId Id, bool IsRevoked, bool HasEnded, SessionId? ReservedFor) GetStateAtSnapshotStart(int snapshot) =>
        _snapshotState.Copy == snapshot ? _snapshotState : (snapshot, Id, IsRevoked, HasEnded, ReservedFor);

    public void Add(LockEntry entry)
    {
        _locks[entry.RequestNumber] = entry;
        if (entry.FirstRequestOfWorkUnit == 0) return;
        if (!_additionalLocks.TryGetValue(entry.FirstRequestOfWorkUnit, out var additional))
            _additionalLocks[entry.FirstRequestOfWorkUnit] = additional = new AdditionalWorkUnitLocks();
        additional.Add(entry);
    }

    public void Remove(LockEntry entry)
    {
        _locks.Remove(entry.RequestNumber);
        if (entry.FirstRequestOfWorkUnit == 0 || !_additionalLocks.TryGetValue(entry.FirstRequestOfWorkUnit, out var additional)) return;
        additional.Remove(entry);
        if (additional.Count == 0) _additionalLocks.Remove(entry.FirstRequestOfWorkUnit);
    }

    /// <summary>Returns the locks of a work unit other than its first, or null if there are none.</summary>
    /// <param name="workUnit">The work unit's id; see <see cref="LockEntry.WorkUnit"/>.</param>
    public AdditionalWorkUnitLocks? AdditionalLocksOf(ulong workUnit) => _additionalLocks.GetValueOrDefault(workUnit);

    /// <summary>Returns all locks of a work unit, oldest first.</summary>
    public IEnumerable<LockEntry> GetWorkUnitLocks(ulong workUnit)
    {
        if (_locks.TryGetValue(workUnit, out var first)) yield return first;
        if (AdditionalLocksOf(workUnit) is not { } additional) yield break;
        foreach (var entry in additional.All) yield return entry;
    }
}

/// <summary>The locks of a work unit other than its first, in arrival order. Removal takes amortized constant time.</summary>
internal sealed class AdditionalWorkUnitLocks
{
    private readonly List<LockEntry?> _entries = [];   // null marks a removed entry

    public int Count { get; private set; }

    public IEnumerable<LockEntry> All => _entries.OfType<LockEntry>();

    public void Add(LockEntry entry)
    {
        entry.IndexInWorkUnit = _entries.Count;
        _entries.Add(entry);
        Count++;
    }

    public void Remove(LockEntry entry)
    {
        _entries[entry.IndexInWorkUnit] = null;
        if (--Count >= _entries.Count / 2) return;
        _entries.RemoveAll(static one => one is null);
        for (var index = 0; index < _entries.Count; index++) _entries[index]!.IndexInWorkUnit = index;   // the nulls were just removed
    }
}

/// <summary>One session's hold on, or request for, one named lock. There can be a million entries, so every field costs memory.</summary>
internal sealed class LockEntry(LockQueue queue, LockOwner owner, ulong request)
{
    public LockQueue Queue { get; } = queue;

    public LockOwner Owner { get; } = owner;

    /// <summary>The request number, which identifies the entry within its session.</summary>
    public ulong RequestNumber { get; } = request;

    /// <summary>The request number of the first lock of this entry's work unit; 0 if this entry is the first.</summary>
    public ulong FirstRequestOfWorkUnit { get; init; }

    /// <summary>
    /// The id of the work unit that this entry belongs to. A work unit is a client task that can finish only after it has acquired all its
    /// locks. Work units are the nodes of the wait-for graph.
    /// </summary>
    public ulong WorkUnit => FirstRequestOfWorkUnit > 0 ? FirstRequestOfWorkUnit : RequestNumber;

    /// <summary>The entry's index in the <see cref="AdditionalWorkUnitLocks"/> of its work unit.</summary>
    public int IndexInWorkUnit { get; set; }

    /// <summary>The fencing token of the entry's latest grant in a mode that has tokens; 0 if there was none.</summary>
    public ulong FencingToken { get; set; }

    /// <summary>The next entry in the lock's list of holders or waiters. An entry is in exactly one of these lists.</summary>
    public LockEntry? Next { get; set; }

    /// <summary>The previous entry in the same list as <see cref="Next"/>. The first entry points to the last.</summary>
    public LockEntry? Previous { get; set; }

    /// <summary>The granted mode; null if the lock has not been granted yet.</summary>
    public LockMode? HeldMode { get; set; }

    /// <summary>The mode that the entry waits for; null if it is not waiting.</summary>
    public LockMode? WantedMode { get; set; }

    /// <summary>
    /// The number of exclusive holders allowed at once, including this one. A value above 1 makes the lock a counting semaphore.
    /// </summary>
    public ushort SemaphoreSlots { get; set; } = 1;

    /// <summary>
    /// True if the client may cache the lock while not using it. When another session wants it, the client releases it or reports that it
    /// is in use.
    /// </summary>
    public bool IsCached { get; set; }

    /// <summary>True for a try-lock, which waits only until it is known whether the lock is free.</summary>
    public bool IsTryLock { get; init; }

    /// <summary>
    /// True if the holder has been notified of a waiter. This is not replicated state, so the notification is repeated when the holder's
    /// node reloads the table.
    /// </summary>
    public bool IsNotifiedOfWaiter { get; set; }
}
