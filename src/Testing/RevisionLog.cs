namespace Membership.Testing;

/// <summary>
/// An append-only list of records, numbered from 1, that readers can follow. Written under the world's lock and readable from any thread.
/// </summary>
internal sealed class RevisionLog<T>
{
    private readonly Lock _gate = new();
    private readonly List<T> _records = [];
    private TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public T? Last
    {
        get
        {
            lock (_gate) return _records.LastOrDefault();
        }
    }

    public void Add(Func<ulong, T> create)
    {
        TaskCompletionSource changed;
        lock (_gate)
        {
            _records.Add(create((ulong)_records.Count + 1));
            changed = _changed;
            _changed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        }
        changed.TrySetResult();
    }

    /// <summary>
    /// Streams the records after a revision until canceled. Starts with the latest record if the revision is 0 or from another incarnation.
    /// </summary>
    /// <param name="afterRevision">The revision after which the client asked to resume.</param>
    /// <param name="requestedIncarnation">The incarnation id that the client sent with the revision. Empty means the current one.</param>
    /// <param name="incarnation">The node's current incarnation id.</param>
    /// <param name="onRecord">Receives each record. The next one follows when its task completes.</param>
    /// <param name="cancellationToken">Ends the stream.</param>
    public async Task FollowAsync(
        ulong afterRevision, string requestedIncarnation, string incarnation, Func<T, Task> onRecord, CancellationToken cancellationToken)
    {
        bool isSameIncarnation = requestedIncarnation.Length == 0 || requestedIncarnation == incarnation;
        int next = afterRevision > 0 && isSameIncarnation ? (int)afterRevision : -1;
        while (true)
        {
            List<T> fresh;
            Task changed;
            lock (_gate)
            {
                if (next < 0) next = Math.Max(_records.Count - 1, 0);
                fresh = _records[Math.Min(next, _records.Count)..];
                next = _records.Count;
                changed = _changed.Task;
            }
            foreach (var record in fresh) await onRecord(record).ConfigureAwait(false);
            await changed.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }
}
