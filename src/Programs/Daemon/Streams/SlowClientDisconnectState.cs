using Membership.Requests;

namespace Membership.Daemon.Streams;

/// <summary>Records whether and why the daemon disconnected a slow client. Thread-safe.</summary>
/// <param name="signal">Wakes the task that writes to the client.</param>
internal sealed class SlowClientDisconnectState(BatchSignal signal)
{
    private readonly TaskCompletionSource _disconnected = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private string? _reason;

    /// <summary>Completes when the client is disconnected.</summary>
    public Task Task => _disconnected.Task;

    /// <summary>The reason for the disconnection, or null if the client has not been disconnected.</summary>
    public string? Reason => Volatile.Read(ref _reason);

    /// <summary>Disconnects the client. Only the first call has an effect.</summary>
    /// <param name="reason">The reason for the disconnection, as one sentence.</param>
    public void Disconnect(string reason)
    {
        if (Interlocked.CompareExchange(ref _reason, reason, null) is not null) return;
        _disconnected.TrySetResult();
        signal.Raise();
    }
}

/// <summary>A client stream that is disconnected if the client stops reading.</summary>
internal interface IStallMonitoredStream
{
    /// <summary>The bytes of the log that have not been sent to the client yet. Can be read on any thread.</summary>
    long UnreadBytes { get; }

    /// <summary>Disconnects the client if it has not read anything for too long. Thread-safe.</summary>
    void DisconnectIfStalled();
}
