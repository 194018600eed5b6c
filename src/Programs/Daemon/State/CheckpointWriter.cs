using Membership.Checkpoints;

namespace Membership.Daemon.State;

/// <summary>Stores checkpoints on a thread of their own, so that no other write waits for them. A failed write is repeated.</summary>
internal sealed class CheckpointWriter : IDisposable
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(1);

    private readonly object _gate = new();
    private readonly Thread _thread;
    private StoredCheckpoints? _next;
    private bool _isDisposed;

    public CheckpointWriter(CheckpointFile file, IPersistenceResultSink sink)
    {
        _thread = new Thread(() => Run(file, sink)) { Name = "checkpoints", IsBackground = true };
        _thread.Start();
    }

    /// <summary>Begins a write without blocking. The previous one must have been reported as durable.</summary>
    public void Write(StoredCheckpoints stored)
    {
        lock (_gate)
        {
            _next = stored;
            Monitor.Pulse(_gate);
        }
    }

    /// <summary>Stops the thread. It abandons a write that hangs, on which no answer can have depended.</summary>
    public void Dispose()
    {
        lock (_gate)
        {
            _isDisposed = true;
            Monitor.Pulse(_gate);
        }

        _thread.Join(StopTimeout);
    }

    private void Run(CheckpointFile file, IPersistenceResultSink sink)
    {
        while (Take() is { } stored)
        {
            try
            {
                file.Write(stored);
                sink.CheckpointsPersisted();
            }
            catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
            {
                sink.CheckpointWriteFailed(failure.Message);
                lock (_gate)
                {
                    if (_isDisposed) return;
                    _next = stored;
                    Monitor.Wait(_gate, RetryInterval);
                }
            }
        }
    }

    private StoredCheckpoints? Take()
    {
        lock (_gate)
        {
            while (_next is null && !_isDisposed) Monitor.Wait(_gate);
            (var next, _next) = (_next, null);
            return next;
        }
    }
}
