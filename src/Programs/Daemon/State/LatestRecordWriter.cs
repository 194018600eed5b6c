namespace Membership.Daemon.State;

/// <summary>Persists records of one kind on the persistence thread. If several are queued, only the newest is written.</summary>
internal sealed class LatestRecordWriter<T>(PersistenceThread thread, MirroredFile<T> files)
    where T : class
{
    private T? _newest;

    /// <summary>Queues a record without blocking. It replaces any record that is still queued.</summary>
    /// <param name="record">The record to write.</param>
    /// <param name="onWritten">Called on the persistence thread once the record, which supersedes all earlier ones, is durable.</param>
    /// <param name="sink">Notified if the write fails.</param>
    public void Write(T record, Action<T> onWritten, IPersistenceResultSink sink)
    {
        if (Interlocked.Exchange(ref _newest, record) is null) thread.Enqueue(() => WriteNewest(onWritten), sink);
    }

    private void WriteNewest(Action<T> onWritten)
    {
        var record = Interlocked.Exchange(ref _newest, null)!;   // not null: only this thread takes the record, once per queued write
        files.Write(record);
        onWritten(record);
    }
}
