using Membership.Requests;

namespace Membership.Daemon.Streams;

/// <summary>A history entry with a consecutive revision number.</summary>
internal interface IRevisioned
{
    /// <summary>The entry's number among the entries of its kind in this daemon, starting at 1.</summary>
    ulong Revision { get; }
}

/// <summary>
/// A bounded history of the most recent entries, indexed by revision. Written by the ring thread and readable on any thread.
/// </summary>
internal abstract class RevisionHistory<T>
    where T : class, IRevisioned
{
    /// <summary>The number of entries that the history retains.</summary>
    public const int Capacity = 1024;

    private readonly T?[] _entries = new T?[Capacity];
    private readonly BatchSignal _signal = new();
    private ulong _lastRevision;

    /// <summary>The revision of the newest entry, or 0 if the history is empty.</summary>
    public ulong LastRevision => Volatile.Read(ref _lastRevision);

    /// <summary>The oldest revision that is still retained, or 0 if the history is empty.</summary>
    public ulong OldestRevision => LastRevision <= Capacity ? Math.Min(1, LastRevision) : LastRevision - Capacity + 1;

    /// <summary>The newest entry, or null if the history is empty.</summary>
    public T? Current => Find(LastRevision);

    /// <summary>Wakes the tasks that are waiting for a new entry. The ring thread calls it once per batch that added entries.</summary>
    public void WakeWaiters() => _signal.Raise();

    /// <summary>Returns the entry with the given revision, or null if it does not exist yet or is no longer retained.</summary>
    public T? Find(ulong revision)
    {
        var entry = Volatile.Read(ref _entries[revision % Capacity]);
        return entry?.Revision == revision ? entry : null;
    }

    /// <summary>Waits until the history has an entry newer than <paramref name="revision"/>.</summary>
    public async ValueTask WaitForNewerRevisionAsync(ulong revision, CancellationToken cancellationToken)
    {
        while (LastRevision <= revision)
        {
            var armed = _signal.WaitForNextRaise();
            if (LastRevision > revision) return;
            await armed.WaitAsync(cancellationToken);
        }
    }

    /// <summary>The revision that the next entry must have. Read only on the ring thread.</summary>
    protected ulong NextRevision => _lastRevision + 1;

    /// <summary>Appends an entry, whose revision must be <see cref="NextRevision"/>. Call only on the ring thread.</summary>
    protected void Append(T entry)
    {
        Volatile.Write(ref _entries[entry.Revision % Capacity], entry);
        Volatile.Write(ref _lastRevision, entry.Revision);
    }
}
