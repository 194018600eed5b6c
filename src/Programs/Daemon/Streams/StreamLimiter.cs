using System.Globalization;
using Grpc.Core;
using Membership.Grpc.Errors;

namespace Membership.Daemon.Streams;

/// <summary>Limits the number of open streams of one kind, and lets shutdown wait until all of them have ended.</summary>
internal sealed class StreamLimiter(int max, string usageDescription)
{
    private readonly TaskCompletionSource _drained = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _count;
    private long _closedCount;
    private long _disconnectedAsSlowCount;
    private string? _closeReason;

    /// <summary>The number of streams that are currently open.</summary>
    public int OpenCount => Volatile.Read(ref _count);

    /// <summary>The number of streams that have ended since the daemon started, excluding those disconnected for slowness.</summary>
    public long ClosedCount => Volatile.Read(ref _closedCount);

    /// <summary>The number of streams that were disconnected for slowness since the daemon started.</summary>
    public long DisconnectedAsSlowCount => Volatile.Read(ref _disconnectedAsSlowCount);

    /// <summary>
    /// Admits a stream and counts it as open until the result is disposed. It then counts as either closed or disconnected for slowness.
    /// </summary>
    /// <exception cref="RpcException">
    /// RESOURCE_EXHAUSTED if the limit is reached, or UNAVAILABLE if new streams are no longer accepted.
    /// </exception>
    public OpenStream AdmitStream()
    {
        var count = Interlocked.Increment(ref _count);
        var closeReason = Volatile.Read(ref _closeReason);
        if (count <= max && closeReason is null) return new OpenStream(this);
        ReleaseStreamSlot();
        if (closeReason is not null) throw ApiErrors.NodeLeaving(closeReason);
        var limit = max.ToString(CultureInfo.InvariantCulture);
        throw RichError
            .Of(
                StatusCode.ResourceExhausted, "STREAMS_LIMIT",
                $"too many open streams: {usageDescription} {limit} streams, which is the limit. Close one of them and try again.",
                ("limit", limit))
            .ToException();
    }

    /// <summary>Rejects all new streams. The returned task completes when the last open stream has ended.</summary>
    /// <param name="reason">The error message for clients that try to open a stream afterwards.</param>
    public Task CloseAndDrainAsync(string reason)
    {
        // Written before the count is read. Enter does the reverse, so at least one of them sees the other.
        Interlocked.Exchange(ref _closeReason, reason);
        if (OpenCount == 0) _drained.TrySetResult();
        return _drained.Task;
    }

    private void ReleaseStreamSlot()
    {
        // Check the count again after seeing the closed flag, because another stream may have been admitted between the decrement and the
        // close.
        if (Interlocked.Decrement(ref _count) == 0 && Volatile.Read(ref _closeReason) is not null && OpenCount == 0)
            _drained.TrySetResult();
    }

    /// <summary>The registration of one admitted stream.</summary>
    public sealed class OpenStream(StreamLimiter limiter) : IDisposable
    {
        private int _isDisposed;
        private bool _isDisconnectedAsSlow;

        /// <summary>
        /// Marks the stream so that it counts as disconnected for slowness when it ends. Must be called by the task that disposes the
        /// stream.
        /// </summary>
        public void MarkDisconnectedAsSlow() => _isDisconnectedAsSlow = true;

        /// <summary>Records that the stream has ended and frees its slot.</summary>
        public void Dispose()
        {
            if (Interlocked.Exchange(ref _isDisposed, 1) != 0) return;
            Interlocked.Increment(ref (_isDisconnectedAsSlow ? ref limiter._disconnectedAsSlowCount : ref limiter._closedCount));
            limiter.ReleaseStreamSlot();
        }
    }
}
