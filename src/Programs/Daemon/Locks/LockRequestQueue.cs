using System.Threading.Channels;
using Membership.Daemon.Ring;
using Membership.Requests;
using Membership.V1;

namespace Membership.Daemon.Locks;

/// <summary>
/// Queues one client's lock requests for the ring thread. Requests that arrive while that thread is busy are handled as one batch, and
/// callers do not wait for the result.
/// </summary>
internal sealed class LockRequestQueue(RingHost host, uint session, LockClientSession client) : RingCommand
{
    /// <summary>The queue's capacity. A client that sends more waits until some requests have been handled.</summary>
    private const int QueuedRequestsMax = 1024;

    private readonly Channel<HoldRequest> _requests = Channel.CreateBounded<HoldRequest>(
        new BoundedChannelOptions(QueuedRequestsMax) { SingleReader = true, SingleWriter = true });
    private int _isScheduled;
    private volatile RingStoppedException? _stopped;

    /// <summary>Queues one validated request. Calls must not overlap.</summary>
    /// <exception cref="RingStoppedException">The ring thread has stopped.</exception>
    public async ValueTask AddAsync(HoldRequest request, CancellationToken cancellationToken)
    {
        if (_stopped is { } reason) throw reason;
        if (!_requests.Writer.TryWrite(request)) await _requests.Writer.WriteAsync(request, cancellationToken);
        if (Interlocked.Exchange(ref _isScheduled, 1) == 0) await host.PostAsync(this, cancellationToken);
    }

    public override void Run(RingLoop loop)
    {
        Interlocked.Exchange(ref _isScheduled, 0);   // reset before draining, so that a later request schedules another run
        while (_requests.Reader.TryRead(out var request))
            LockRequestHandler.HandleRequest(loop.Node, loop.Now, loop, session, client, request);
    }

    // The client's next lease renewal fails with this exception.
    public override void Abandon(RingStoppedException reason) => _stopped = reason;
}
