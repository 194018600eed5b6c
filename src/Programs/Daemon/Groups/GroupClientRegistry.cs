using System.Collections.Concurrent;
using Membership.Daemon.Streams;

namespace Membership.Daemon.Groups;

/// <summary>Tracks the open group sessions and watches, and disconnects clients that stop reading. Thread-safe.</summary>
internal sealed class GroupClientRegistry
{
    /// <summary>
    /// The interval between stall checks. Together with <see cref="GroupSession.StallTimeout"/>, it disconnects a stalled client within 5
    /// s.
    /// </summary>
    public static readonly TimeSpan StallCheckInterval = TimeSpan.FromMilliseconds(500);

    private readonly ConcurrentDictionary<IStallMonitoredStream, bool> _streams = new();
    private uint _lastSessionId;

    /// <summary>The total number of event bytes that have not been sent to clients yet.</summary>
    public long UnreadBytes => _streams.Sum(static pair => pair.Key.UnreadBytes);

    /// <summary>Returns a session id that is unique within this run of the daemon.</summary>
    public uint NextSessionId() => Interlocked.Increment(ref _lastSessionId);

    /// <summary>Monitors a session or watch for stalls until the returned registration is disposed.</summary>
    public IDisposable Add(IStallMonitoredStream stream)
    {
        _streams[stream] = true;
        return new Registration(this, stream);
    }

    /// <summary>Periodically disconnects clients that have stopped reading. Runs until cancelled.</summary>
    public async Task MonitorStallsAsync(TimeProvider time, CancellationToken cancellationToken)
    {
        var timer = new HousekeepingTimer(StallCheckInterval, time);
        try
        {
            while (await timer.WaitForNextTickAsync(cancellationToken))
            {
                foreach (var (stream, _) in _streams) stream.DisconnectIfStalled();
            }
        }
        catch (OperationCanceledException)
        {
            // The daemon is shutting down.
        }
    }

    private sealed class Registration(GroupClientRegistry table, IStallMonitoredStream stream) : IDisposable
    {
        public void Dispose()
        {
            table._streams.TryRemove(stream, out _);
        }
    }
}
