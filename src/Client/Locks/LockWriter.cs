using System.Collections.Concurrent;
using Grpc.Core;
using Membership.V1;

namespace Membership.Client;

/// <summary>Writes the requests of one <see cref="LockCall"/> in order, and a lease renewal whenever one is due.</summary>
/// <remarks>
/// On a lane the caller or the <see cref="TimerThread"/> writes, so neither a lock nor a renewal needs the thread pool. The gRPC stream
/// is written on the pool, which HTTP/2 needs in any case.
/// </remarks>
internal sealed class LockWriter
{
    private static readonly WriteOptions MoreFollows = new(WriteFlags.BufferHint);

    private readonly IClientStreamWriter<HoldRequest> _stream;
    private readonly Func<long, TimeSpan> _untilRenewal;
    private readonly bool _moves;
    private readonly TimeProvider _time;
    private readonly Action<Exception> _failed;
    private readonly ITimer _nextRenewal;
    private readonly ConcurrentQueue<HoldRequest> _requests = new();
    private readonly WorkCalls _writes = new(isTaken: true);   // until Start
    private readonly TaskCompletionSource _finished = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile Lane? _lane;
    private volatile bool _isComplete;
    private volatile bool _isAborted;
    private int _isStarted;
    private long _renewedAt;
    private bool _hasJustRenewed;

    /// <param name="stream">Used unless there is a lane.</param>
    /// <param name="untilRenewal">Takes the timestamp of the last renewal: see <see cref="LockSession.UntilAsk"/>.</param>
    /// <param name="moves">The session can move to another node.</param>
    /// <param name="time">The client's clock.</param>
    /// <param name="failed">Called with an unexpected exception, after which nothing is written.</param>
    public LockWriter(
        IClientStreamWriter<HoldRequest> stream, Func<long, TimeSpan> untilRenewal, bool moves, TimeProvider time, Action<Exception> failed)
    {
        (_stream, _untilRenewal, _moves, _time, _failed) = (stream, untilRenewal, moves, time, failed);
        _nextRenewal = TimerThread.ForShortCallbacks(time)
            .CreateTimer(_ => Wake(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Completes when nothing is written any more. Never fails.</summary>
    public Task Finished => _finished.Task;

    /// <summary>Begins to write: to the lane, or to the gRPC stream if there is none. Only the first call counts.</summary>
    public void Start(Lane? lane)
    {
        if (Interlocked.Exchange(ref _isStarted, 1) != 0) return;
        _lane = lane;
        Write();
    }

    /// <summary>Never blocks. Ignored after <see cref="Complete"/> or <see cref="Abort"/>.</summary>
    public void Send(HoldRequest request)
    {
        if (_isComplete || _isAborted) return;
        _requests.Enqueue(request);
        Wake();
    }

    /// <summary>The request that renews the lease from this timestamp on.</summary>
    public HoldRequest Renewal(long now) => new() { Ask = new LockAsk { Sent = (ulong)now, Moves = _moves } };

    /// <summary>Checks for requests and for a due renewal.</summary>
    public void Wake()
    {
        if (_writes.Call()) Write();
    }

    /// <summary>Writes what is queued and ends the session in good order.</summary>
    public void Complete()
    {
        _isComplete = true;
        Wake();
    }

    /// <summary>Stops without ending the session: the daemon keeps its locks until the lease has expired.</summary>
    public void Abort()
    {
        _isAborted = true;
        Start(null);
        Wake();
    }

    private void Write()
    {
        if (_lane is not null || _isAborted) _ = WriteAllAsync();
        else ThreadPool.UnsafeQueueUserWorkItem(static writer => _ = writer.WriteAllAsync(), this, preferLocal: false);
    }

    /// <summary>Runs on one thread at a time, and never fails. After the last request or an error nobody enters it again.</summary>
    private async Task WriteAllAsync()
    {
        try
        {
            while (true)
            {
                long round = _writes.BeginRound();
                if (_isAborted) break;
                bool isLast = _isComplete;   // read before the queue: everything sent before Complete is written
                if (Next(out bool othersFollow) is { } request)
                {
                    if (_lane is not { } lane) await WriteToStreamAsync(request, othersFollow).ConfigureAwait(false);
                    else if (!lane.TryWrite(request, othersFollow))
                    {
                        // Awaited here and not in a helper: a task that completes early resumes its caller on the pool.
                        await default(NewThread);
                        lane.SendRest();
                    }
                }
                else if (isLast)
                {
                    await CompleteAsync().ConfigureAwait(false);
                    break;
                }
                else if (_writes.TryEnd(round)) return;
            }
        }
        catch (Exception ended) when (CallEnd.IsSeenIn(ended))
        {
            // The reader gets the status of the call.
        }
        catch (Exception defect)
        {
            BackgroundWork.Run(() => _failed(defect));
        }

        _nextRenewal.Dispose();
        _finished.TrySetResult();
    }

    /// <summary>A due renewal, else the oldest request. Null: there is neither, and the timer is set for the next renewal.</summary>
    private HoldRequest? Next(out bool othersFollow)
    {
        othersFollow = false;
        var untilRenewal = _untilRenewal(_renewedAt);
        _hasJustRenewed = untilRenewal == TimeSpan.Zero && !_hasJustRenewed;   // never two in a row: requests must get their turn
        if (_hasJustRenewed) return Renewal(_renewedAt = _time.GetTimestamp());
        if (_requests.TryDequeue(out var request))
        {
            othersFollow = !_requests.IsEmpty;
            return request;
        }

        // Some timers drop fractions of a millisecond, and would fire again and again until that has passed.
        if (untilRenewal != Timeout.InfiniteTimeSpan)
            _nextRenewal.Change(TimeSpan.FromMilliseconds(Math.Ceiling(untilRenewal.TotalMilliseconds)), Timeout.InfiniteTimeSpan);
        return null;
    }

    private Task WriteToStreamAsync(HoldRequest request, bool othersFollow)
    {
        _stream.WriteOptions = othersFollow ? MoreFollows : WriteOptions.Default;
        return _stream.WriteAsync(request, CancellationToken.None);
    }

    private ValueTask CompleteAsync() => _lane is { } lane ? lane.CompleteAsync() : new ValueTask(_stream.CompleteAsync());
}
