using System.Collections.Concurrent;

namespace Membership.Daemon.State;

/// <summary>Performs disk writes in order on a dedicated thread, so that they never block the ring thread.</summary>
internal sealed class PersistenceThread : IDisposable
{
    /// <summary>
    /// The maximum number of queued writes. The ring queues at most one reservation and one record of each kind, so a full queue indicates
    /// a bug.
    /// </summary>
    private const int Capacity = 8;

    private readonly BlockingCollection<(Action Write, IPersistenceResultSink Sink)> _requests = new(Capacity);
    private readonly Action _onFailure;
    private readonly Thread _thread;

    /// <param name="onFailure">Called for each failed write, before its sink is notified.</param>
    public PersistenceThread(Action onFailure)
    {
        _onFailure = onFailure;
        _thread = new Thread(Run) { Name = "persistence", IsBackground = true };
        _thread.Start();
    }

    /// <summary>Queues a write without blocking. A failure is reported to the sink.</summary>
    /// <exception cref="InvalidOperationException">The queue is full or closed.</exception>
    public void Enqueue(Action write, IPersistenceResultSink sink)
    {
        if (!_requests.TryAdd((write, sink))) throw new InvalidOperationException($"more than {Capacity} writes are queued");
    }

    /// <summary>Completes the queued writes, then stops the thread.</summary>
    public void Dispose()
    {
        _requests.CompleteAdding();
        _thread.Join();
        _requests.Dispose();
    }

    private void Run()
    {
        foreach (var (write, sink) in _requests.GetConsumingEnumerable())
        {
            try
            {
                write();
            }
            catch (StateDirectoryException failure)
            {
                _onFailure();
                sink.ReservationFailed(failure.Message);
            }
        }
    }
}
