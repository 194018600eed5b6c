using Google.Protobuf;
using Grpc.Core;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Daemon.Streams.Lanes;
using Membership.Dlm;
using Membership.Grpc.Errors;
using Membership.Grpc.Server;
using Membership.KeeperContract;
using Proto = Membership.V1;

namespace Membership.Daemon.Locks;

/// <summary>Implements LockService from proto/membership/v1/locks.proto.</summary>
internal sealed class LockApi : Proto.LockService.LockServiceBase
{
    /// <summary>The maximum number of concurrent lock clients of one daemon.</summary>
    public const int ProgramsMax = 4096;

    /// <summary>An upper bound on the size of a valid request: the maximum number of names, each of maximum length.</summary>
    public const int RequestBytesMax = LockOperation.TogetherMax * (LockOperation.NameBytesMax + 64);

    /// <summary>How long to wait for a disconnected local client to exit. A dying process closes its sockets shortly before it terminates.</summary>
    private static readonly TimeSpan EndMax = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan EndPause = TimeSpan.FromMilliseconds(2);

    private readonly StreamGate _programs = new(ProgramsMax, "locks are held by");
    private readonly RingHost _host;
    private readonly LockFeed _feed;
    private readonly SessionNames _names;
    private readonly TimeProvider _time;
    private readonly CalledLocks _called;
    private readonly ILanes? _lanes;

    /// <param name="host">The ring thread, which owns the lock manager.</param>
    /// <param name="feed">Routes lock events to the sessions.</param>
    /// <param name="names">Issues and verifies session names.</param>
    /// <param name="time">The clock used while waiting for a client process to exit.</param>
    /// <param name="lanes">The fast-path sockets for local clients; null if they are not available.</param>
    public LockApi(RingHost host, LockFeed feed, SessionNames names, TimeProvider time, ILanes? lanes = null)
    {
        (_host, _feed, _names, _time, _lanes) = (host, feed, names, time, lanes);
        _called = new CalledLocks(host, feed, names, _programs, time);
    }

    public override async Task Hold(IAsyncStreamReader<Proto.HoldRequest> requestStream, IServerStreamWriter<Proto.HoldResponse> responseStream, ServerCallContext context)
    {
        using var open = _programs.Enter();
        using var lane = _lanes?.Offer(context.GetUnixPeer());
        var program = new StreamedProgram();
        var id = await _host.ActAsync(loop => Open(loop, program), CancellationToken.None).OrStopped();
        var session = id.Number;
        program.Tell(new Proto.HoldResponse { Opened = new Proto.LockOpened { Session = _names.Of(id), Lane = lane?.Ticket ?? ByteString.Empty } });
        using var ends = CancellationTokenSource.CreateLinkedTokenSource(context.CancellationToken);
        var reading = ReadAsync(session, program, requestStream, lane, ends.Token).OrStopped();
        var isInOrder = false;
        var patience = EndMax;
        try
        {
            var writing = program.WriteAllAsync(responseStream, context.CancellationToken);
            writing.LogOnFailure("writing to a lock session");
            await await Task.WhenAny(reading, writing);
            isInOrder = reading.IsCompletedSuccessfully;
            if (program.End is { } why) throw LockErrors.Lost(why);
        }
        catch (Exception failure) when (IsEndedByDaemon(failure, context))
        {
            patience = TimeSpan.Zero;   // the client is not known to be exiting, and waiting would delay the error while its requests go unread
            throw;
        }
        finally
        {
            _feed.Remove(session);
            await ends.CancelAsync();
            await ((Task)reading).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (isInOrder || await IsOverAsync(context.GetUnixPeer()?.ProcessId ?? 0, patience))
                await _host.ActAsync(loop => loop.Node.CloseLocks(loop.Now, session, loop, isLost: !isInOrder), CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);   // a stopped ring holds no locks
        }
    }

    public override async Task<Proto.TryLockResponse> TryLock(Proto.TryLockRequest request, ServerCallContext context)
    {
        var answer = await _called.TryAsync(request, context.CancellationToken);
        if (answer.Granted is not null)
            context.OnUnanswered(() => _called.GiveBackAsync(answer).LogOnFailure("releasing a lock whose grant was not delivered"));
        return answer;
    }

    public override Task<Proto.ExtendLocksResponse> ExtendLocks(Proto.ExtendLocksRequest request, ServerCallContext context) => _called.ExtendAsync(request, context.CancellationToken);

    public override async Task<Proto.UnlockResponse> Unlock(Proto.UnlockRequest request, ServerCallContext context)
    {
        await _called.UnlockAsync(request);
        return new Proto.UnlockResponse();
    }

    public override Task<Proto.ListLocksResponse> ListLocks(Proto.ListLocksRequest request, ServerCallContext context) =>
        _host.QueryAsync(ring => LockHearing.List(ring.Node, request), context.CancellationToken).OrStopped();

    public override async Task<Proto.RevokeLocksResponse> RevokeLocks(Proto.RevokeLocksRequest request, ServerCallContext context)
    {
        var isTaken = await _host.ActAsync(loop => Revoke(loop, request), context.CancellationToken).OrStopped();
        return isTaken ? new Proto.RevokeLocksResponse() : throw LockErrors.TooManyUnderWay();
    }

    /// <summary>
    /// Returns true if the daemon ended the call, and false if the client may have disconnected. An internal error must reach the client before its lease expires, or the client just retries.
    /// </summary>
    private static bool IsEndedByDaemon(Exception failure, ServerCallContext context) => failure switch
    {
        RpcException status => status.StatusCode != StatusCode.Cancelled,
        OperationCanceledException or IOException => false,
        _ => !context.CancellationToken.IsCancellationRequested,
    };

    private static bool Revoke(RingLoop loop, Proto.RevokeLocksRequest request)
    {
        var asked = loop.Node.Locks.Lines.FirstOrDefault(line => line.Session.Node.Value == request.Node && line.Session.Number == request.Session);
        if (asked.Name is null) throw RichError.Of(StatusCode.NotFound, "LOCKS_NOT_FOUND", $"session {request.Session} on node {request.Node} does not hold or wait for any lock").ToException();
        return loop.Node.RevokeLocks(loop.Now, asked.Session, loop);
    }

    private SessionId Open(RingLoop loop, StreamedProgram program)
    {
        var session = loop.Node.OpenLocks(loop.Now, loop);
        _feed.Add(session, program);
        return loop.Node.Locks.IdOf(session);
    }

    private async Task ReadAsync(uint session, StreamedProgram program, IAsyncStreamReader<Proto.HoldRequest> requests, LaneOffer? offer, CancellationToken cancellationToken)
    {
        var inbox = new LockInbox(_host, session, program);
        SessionLane<Proto.HoldRequest>? lane = null;
        var next = requests.MoveNext(cancellationToken);
        if (offer is not null && await Task.WhenAny(next, offer.Taken) != next)
        {
            requests = lane = await offer.OpenAsync(StreamedProgram.Requests);
            program.GoesOn(lane);
            next = requests.MoveNext(cancellationToken);
        }
        else offer?.Dispose();   // the client stays on the gRPC stream

        for (; await next; next = requests.MoveNext(cancellationToken))
        {
            var request = requests.Current;
            if (request.Resume is { } resume) await ResumeAsync(session, program, resume);
            else if (LockRequests.Mistake(request) is { } mistake) program.Refuse(LockRequests.NumberOf(request), Proto.LockRefusal.Invalid, mistake);
            else await inbox.AddAsync(request, cancellationToken);
        }

        if (lane is { IsComplete: false }) throw new RpcException(Status.DefaultCancelled);   // not a clean close: the client may still be using its locks
    }

    private async Task ResumeAsync(uint session, StreamedProgram program, Proto.LockResume resume)
    {
        var former = _names.Read(resume.Session) ?? throw LockErrors.UnknownSession();
        if (!await _host.ActAsync(Resume, CancellationToken.None).OrStopped()) throw LockErrors.TooManyUnderWay();

        bool Resume(RingLoop loop)
        {
            program.ExpectAnswersFor(loop.Node.Locks.CountOf(former));
            return loop.Node.ResumeLocks(loop.Now, session, former, loop);
        }
    }

    /// <summary>Returns true if a local client process exits within the timeout, so that its locks can be released at once. Any other client keeps its locks until its lease expires.</summary>
    private async Task<bool> IsOverAsync(int process, TimeSpan patience)
    {
        if (process == 0) return false;
        for (var began = _time.GetTimestamp(); !ProcessLife.IsOver(process); await Task.Delay(EndPause, _time))
        {
            if (_time.GetElapsedTime(began) >= patience) return false;
        }

        return true;
    }
}
