using System.Collections.Concurrent;
using Grpc.Core;
using Membership.V1;

namespace Membership.Client;

/// <summary>Writes the requests of one <see cref="LockSessionCall"/> in order, and a lease renewal whenever one is due.</summary>
/// <remarks>
/// On the fast path, the caller or the <see cref="TimerThread"/> writes, so neither a lock request nor a renewal needs the thread pool. The
/// gRPC stream is written on the thread pool, which HTTP/2 needs anyway.
/// </remarks>
internal sealed class LockRequestWriter
{
    private static readonly WriteOptions BufferedWriteOptions = new(WriteFlags.BufferHint);

    private readonly IClientStreamWriter<HoldRequest> _stream;
    private readonly Func<long, TimeSpan> _getTimeUntilRenewal;
    private readonly bool _canMigrate;
    private readonly TimeProvider _time;
    private readonly Action<Exception> _onFailure;
    private readonly ITimer _renewalTimer;
    private readonly ConcurrentQueue<HoldRequest> _requests = new();
    private readonly SingleWorkerGate _writerGate = new(startsBusy: true);   // Held until Start, so that nothing is written earlier.
    private readonly TaskCompletionSource _finished = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile FastPathSocket? _fastPath;
    private volatile bool _isComplete;
    private volatile bool _isAborted;
    private int _isStarted;
    private long _renewedAt;
    private bool _hasJustRenewed;

    /// <param name="stream">The gRPC request stream, used unless there is a fast-path socket.</param>
    /// <param name="untilRenewal">
    /// Returns the time until the next renewal, given the timestamp of the last. See <see cref="LockSession.GetTimeUntilRenewal"/>.
    /// </param>
    /// <param name="canMigrate">Whether the session can migrate to another node.</param>
    /// <param name="time">The client's clock.</param>
    /// <param name="onFailure">Called with an unexpected exception, after which nothing is written.</param>
    public LockRequestWriter(
        IClientStreamWriter<HoldRequest> stream,
        Func<long, TimeSpan> untilRenewal,
        bool canMigrate,
        TimeProvider time,
        Action<Exception> onFailure)
    {
        (_stream, _getTimeUntilRenewal, _canMigrate, _time, _onFailure) = (stream, untilRenewal, canMigrate, time, onFailure);
        _renewalTimer = TimerThread.ForShortCallbacks(time)
            .CreateTimer(_ => Wake(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Completes when the writer has stopped. Never faults.</summary>
    public Task Finished => _finished.Task;

    /// <summary>Starts writing to the fast-path socket, or to the gRPC stream if there is none. Later calls have no effect.</summary>
    public void Start(FastPathSocket? socket)
    {
        if (Interlocked.Exchange(ref _isStarted, 1) != 0) return;
        _fastPath = socket;
        Write();
    }

    /// <summary>Queues a request without blocking. Ignored after <see cref="Complete"/> or <see cref="Abort"/>.</summary>
    public void Send(HoldRequest request)
    {
        if (_isComplete || _isAborted) return;
        _requests.Enqueue(request);
        Wake();
    }

    /// <summary>Creates a request that renews the lease from the given timestamp.</summary>
    public HoldRequest CreateRenewal(long now) =>
        new() { Ask = new LockAsk { Sent = (ulong)now, Moves = _canMigrate, Reclaims = !_canMigrate } };

    /// <summary>Wakes the writer to send queued requests and a renewal if one is due.</summary>
    public void Wake()
    {
        if (_writerGate.SignalAndTryEnter()) Write();
    }

    /// <summary>Writes the queued requests and then closes the session gracefully.</summary>
    public void Complete()
    {
        _isComplete = true;
        Wake();
    }

    /// <summary>Stops writing without closing the session. The daemon keeps the locks until the lease expires.</summary>
    public void Abort()
    {
        _isAborted = true;
        Start(null);
        Wake();
    }

    private void Write()
    {
        if (_fastPath is not null || _isAborted) _ = WriteAllAsync();
        else ThreadPool.UnsafeQueueUserWorkItem(static writer => _ = writer.WriteAllAsync(), this, preferLocal: false);
    }

    /// <summary>
    /// The write loop. Runs on one thread at a time and never faults. It is not entered again after completion or an error.
    /// </summary>
    private async Task WriteAllAsync()
    {
        try
        {
            while (true)
            {
                long round = _writerGate.BeginRound();
                if (_isAborted) break;
                bool isLast = _isComplete;   // Read before the queue, so that everything sent before Complete is written.
                if (NextRequest(out bool othersFollow) is { } request)
                {
                    if (_fastPath is not { } socket) await WriteToStreamAsync(request, othersFollow).ConfigureAwait(false);
                    else if (!socket.TryWrite(request, othersFollow))
                    {
                        // Awaited here and not in a helper: a task that completes early resumes its caller on the pool.
                        await default(DedicatedThreadAwaiter);
                        socket.SendRemaining();
                    }
                }
                else if (isLast)
                {
                    await CompleteAsync().ConfigureAwait(false);
                    break;
                }
                else if (_writerGate.TryReturnToIdle(round)) return;
            }
        }
        catch (Exception ended) when (CallTermination.IsIndicatedBy(ended))
        {
            // The reader gets the call's status and reports it.
        }
        catch (Exception exception)
        {
            BackgroundWork.RunAndReportFailure(() => _onFailure(exception));
        }

        _renewalTimer.Dispose();
        _finished.TrySetResult();
    }

    /// <summary>
    /// Returns a due renewal, or else the oldest request. If there is neither, sets the timer for the next renewal and returns null.
    /// </summary>
    private HoldRequest? NextRequest(out bool othersFollow)
    {
        othersFollow = false;
        var untilRenewal = _getTimeUntilRenewal(_renewedAt);
        _hasJustRenewed = untilRenewal == TimeSpan.Zero && !_hasJustRenewed;   // Never two renewals in a row, or requests could starve.
        if (_hasJustRenewed) return CreateRenewal(_renewedAt = _time.GetTimestamp());
        if (_requests.TryDequeue(out var request))
        {
            othersFollow = !_requests.IsEmpty;
            return request;
        }

        // Round up, because some timers truncate to milliseconds and would fire repeatedly during the remaining fraction.
        if (untilRenewal != Timeout.InfiniteTimeSpan)
            _renewalTimer.Change(TimeSpan.FromMilliseconds(Math.Ceiling(untilRenewal.TotalMilliseconds)), Timeout.InfiniteTimeSpan);
        return null;
    }

    private Task WriteToStreamAsync(HoldRequest request, bool othersFollow)
    {
        _stream.WriteOptions = othersFollow ? BufferedWriteOptions : WriteOptions.Default;
        return _stream.WriteAsync(request, CancellationToken.None);
    }

    private ValueTask CompleteAsync() => _fastPath is { } socket ? socket.CompleteAsync() : CloseStreamAsync();

    private async ValueTask CloseStreamAsync()
    {
        await WriteToStreamAsync(new HoldRequest { Close = new LockClose() }, othersFollow: false).ConfigureAwait(false);
        await _stream.CompleteAsync().ConfigureAwait(false);
    }
}
