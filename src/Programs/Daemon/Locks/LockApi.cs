using Google.Protobuf;
using Grpc.Core;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Daemon.Streams.FastPath;
using Membership.Dlm;
using Membership.Grpc.Errors;
using Membership.Grpc.Server;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Requests;
using Proto = Membership.V1;

namespace Membership.Daemon.Locks;

/// <summary>Implements LockService from proto/membership/v1/locks.proto.</summary>
internal sealed class LockApi : Proto.LockService.LockServiceBase
{
    /// <summary>The maximum number of concurrent lock clients of one daemon.</summary>
    public const int ClientsMax = 4096;

    /// <summary>An upper bound on the size of a valid request: the maximum number of names, each of maximum length.</summary>
    public const int RequestBytesMax = LockOperation.BatchLocksMax * (LockOperation.NameBytesMax + 64);

    /// <summary>
    /// How long to wait for a disconnected local client to exit. A dying process closes its sockets shortly before it terminates.
    /// </summary>
    private static readonly TimeSpan ProcessExitTimeout = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan ProcessPollInterval = TimeSpan.FromMilliseconds(2);

    private readonly StreamLimiter _clientLimiter = new(ClientsMax, "locks are held by");
    private readonly RingHost _host;
    private readonly LockEventRouter _router;
    private readonly LockSessionNameSigner _sessionNames;
    private readonly LockLeasePolicy _leases;
    private readonly TimeProvider _time;
    private readonly UnaryLockService _unary;
    private readonly LeasedLockService _leased;
    private readonly LockWatchService _watches;
    private readonly IFastPathProvider? _fastPaths;

    /// <param name="host">The ring thread, which owns the lock manager.</param>
    /// <param name="router">Routes lock events to the sessions.</param>
    /// <param name="names">Issues and verifies session names.</param>
    /// <param name="leases">Decides which lease a client gets.</param>
    /// <param name="time">The clock used while waiting for a client process to exit.</param>
    /// <param name="fastPaths">The fast-path sockets for local clients; null if they are not available.</param>
    public LockApi(
        RingHost host, LockEventRouter router, LockSessionNameSigner names, LockLeasePolicy leases, TimeProvider time,
        IFastPathProvider? fastPaths = null)
    {
        (_host, _router, _sessionNames, _leases, _time, _fastPaths) = (host, router, names, leases, time, fastPaths);
        _unary = new UnaryLockService(host, router, names, _clientLimiter, time);
        _leased = new LeasedLockService(host, router, names, leases, _clientLimiter, time);
        _watches = new LockWatchService(host, time);
    }

    public override async Task Hold(
        IAsyncStreamReader<Proto.HoldRequest> requestStream,
        IServerStreamWriter<Proto.HoldResponse> responseStream,
        ServerCallContext context)
    {
        using var open = _clientLimiter.AdmitStream();
        using var fastPath = _fastPaths?.CreateOffer(context.GetUnixPeer());
        var client = new StreamingLockClient();
        var observed = DescribeCaller(context);
        var (id, name) = await _host.InvokeAsync(loop => OpenSession(loop, client, observed), CancellationToken.None)
            .WithStoppedAsRpcError();
        var session = id.Number;
        client.Send(new Proto.HoldResponse
        {
            Opened = new Proto.LockOpened { Session = name, Lane = fastPath?.Ticket ?? ByteString.Empty, ChosenLeases = true },
        });
        using var ends = CancellationTokenSource.CreateLinkedTokenSource(context.CancellationToken);
        var reading = ReadRequestsAsync(id, client, observed, requestStream, fastPath, ends.Token).WithStoppedAsRpcError();
        var isClosedCleanly = false;
        var exitTimeout = ProcessExitTimeout;
        try
        {
            var writing = client.WriteResponsesAsync(responseStream, context.CancellationToken);
            writing.LogOnFailure("writing to a lock session");
            await await Task.WhenAny(reading, writing);
            isClosedCleanly = reading.IsCompletedSuccessfully;
            if (client.EndReason is { } reason) throw client.MayReclaim ? LockErrors.LocksReserved(reason) : LockErrors.LocksLost(reason);
        }
        catch (Exception failure) when (IsEndedByDaemon(failure, context))
        {
            // The client is not known to be exiting, and waiting would delay the error while its requests go unread.
            exitTimeout = TimeSpan.Zero;
            throw;
        }
        finally
        {
            _router.RemoveClient(session);
            client.OnCallCompleting();
            await ends.CancelAsync();
            await ((Task)reading).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            var hasEnded = isClosedCleanly
                || (client.EndsWithSocketPeer && await WaitForProcessExitAsync(context.GetUnixPeer()?.ProcessId ?? 0, exitTimeout));
            // A stopped ring holds no locks.
            await _host.InvokeAsync(loop => OnCallEnded(loop, session, hasEnded, isClosedCleanly), CancellationToken.None)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    public override async Task<Proto.EndLeaseResponse> EndLease(Proto.EndLeaseRequest request, ServerCallContext context)
    {
        var lease = _sessionNames.Verify(request.Lease) ?? throw LockErrors.UnknownSession();
        await _host.InvokeAsync(loop => loop.Node.EndLockLease(loop.Now, lease, loop), context.CancellationToken).WithStoppedAsRpcError();
        return new Proto.EndLeaseResponse();
    }

    public override async Task<Proto.TryLockResponse> TryLock(Proto.TryLockRequest request, ServerCallContext context)
    {
        var response = request.LeaseMs > 0
            ? await _leased.TryLockAsync(request, DescribeCaller(context), context.CancellationToken)
            : await _unary.TryLockAsync(request, context.GetUnixPeer(), context.CancellationToken);
        if (response.Granted is not null)
            context.OnUnanswered(() => ReleaseUndeliveredAsync(response).LogOnFailure("releasing a lock whose grant was not delivered"));
        return response;
    }

    public override Task<Proto.ExtendLocksResponse> ExtendLocks(Proto.ExtendLocksRequest request, ServerCallContext context) =>
        LeasedLockName.Parse(request.Session, _sessionNames) is { } leased
            ? _leased.ExtendAsync(leased, DescribeCaller(context), context.CancellationToken)
            : _unary.ExtendLeaseAsync(request, context.CancellationToken);

    public override async Task<Proto.UnlockResponse> Unlock(Proto.UnlockRequest request, ServerCallContext context)
    {
        if (LeasedLockName.Parse(request.Session, _sessionNames) is not { } leased) await _unary.UnlockAsync(request);
        else if (request.Request == 0 || request.Request == leased.Claim.Lock.Request)
            await _leased.UnlockAsync(leased, DescribeCaller(context), context.CancellationToken);
        return new Proto.UnlockResponse();
    }

    public override Task<Proto.ListLocksResponse> ListLocks(Proto.ListLocksRequest request, ServerCallContext context) =>
        _host.QueryAsync(ring => LockListing.List(ring.Node, request, ring.Now), context.CancellationToken).WithStoppedAsRpcError();

    public override Task WatchLock(
        Proto.WatchLockRequest request, IServerStreamWriter<Proto.ListLocksResponse> responseStream, ServerCallContext context) =>
        _watches.WatchAsync(request, responseStream, context.CancellationToken);

    public override async Task<Proto.RevokeLocksResponse> RevokeLocks(Proto.RevokeLocksRequest request, ServerCallContext context)
    {
        var isAccepted = await _host.InvokeAsync(loop => RevokeClientLocks(loop, request), context.CancellationToken)
            .WithStoppedAsRpcError();
        return isAccepted ? new Proto.RevokeLocksResponse() : throw LockErrors.TooManyRequestsInFlight();
    }

    /// <summary>
    /// Returns true if the daemon ended the call, and false if the client may have disconnected. An internal error must reach the client
    /// before its lease expires, or the client just retries.
    /// </summary>
    private static bool IsEndedByDaemon(Exception failure, ServerCallContext context) => failure switch
    {
        RpcException status => status.StatusCode != StatusCode.Cancelled,
        OperationCanceledException or IOException => false,
        _ => !context.CancellationToken.IsCancellationRequested,
    };

    private static ClientDescription DescribeCaller(ServerCallContext context) =>
        ClientIdentities.FromProto(null, ObservedClient.Describe(context.GetUnixPeer()));

    private Task ReleaseUndeliveredAsync(Proto.TryLockResponse response) =>
        LeasedLockName.Parse(response.Session, _sessionNames) is { } leased
            ? _leased.UnlockAsync(leased, new ClientDescription("", 0, "", ""), CancellationToken.None)
            : _unary.ReleaseUndeliveredAsync(response);

    private static bool RevokeClientLocks(RingLoop loop, Proto.RevokeLocksRequest request)
    {
        var entry = loop.Node.Locks.Entries.FirstOrDefault(
            line => line.Session.Node.Value == request.Node && line.Session.Number == request.Session);
        if (entry.Name is null)
            throw RichError
                .Of(
                    StatusCode.NotFound, "LOCKS_NOT_FOUND",
                    $"session {request.Session} on node {request.Node} does not hold or wait for any lock")
                .ToException();
        return loop.Node.RevokeLocks(loop.Now, entry.Session, loop);
    }

    private (SessionId Id, string Name) OpenSession(RingLoop loop, StreamingLockClient client, ClientDescription observed)
    {
        var session = loop.Node.OpenLocks(loop.Now, loop);
        loop.Node.DescribeLockClient(session, new ClientProfile(observed, []), lease: TimeSpan.Zero);
        _router.AddClient(session, client);
        var id = loop.Node.Locks.GetSessionId(session);
        client.Names = new LockSessionNames(_sessionNames, id);
        return (id, client.Names.IssueSessionName());
    }

    private static void OnCallEnded(RingLoop loop, uint session, bool hasClientEnded, bool isClosedCleanly)
    {
        if (!hasClientEnded)
        {
            loop.Node.OnLockClientDisconnected(loop.Now, session, loop);
            return;
        }

        loop.Node.EndLockReservation(loop.Now, session, loop);
        loop.Node.CloseLocks(loop.Now, session, loop, isLost: !isClosedCleanly);
    }

    private async Task ReadRequestsAsync(
        SessionId session,
        StreamingLockClient client,
        ClientDescription observed,
        IAsyncStreamReader<Proto.HoldRequest> requests,
        FastPathOffer? offer,
        CancellationToken cancellationToken)
    {
        var inbox = new LockRequestQueue(_host, session.Number, client);
        FastPathConnection<Proto.HoldRequest>? fastPath = null;
        var next = requests.MoveNext(cancellationToken);
        if (offer is not null && await Task.WhenAny(next, offer.Accepted) != next)
        {
            requests = fastPath = await offer.OpenAsync(StreamingLockClient.RequestFormat);
            client.SwitchToFastPath(fastPath);
            next = requests.MoveNext(cancellationToken);
        }
        else offer?.Dispose();   // the client stays on the gRPC stream

        for (; await next; next = requests.MoveNext(cancellationToken))
        {
            var request = requests.Current;
            if (request.Close is not null) return;
            if (request.Resume is { } resume) await ResumeSessionAsync(session.Number, client, resume);
            else if (request.Hello is { } hello) await GreetAsync(session, client, observed, hello);
            else if (LockRequests.Validate(request) is { } error)
                client.RejectRequest(LockRequests.RequestNumberOf(request), Proto.LockRefusal.Invalid, error);
            else await inbox.AddAsync(request, cancellationToken);
        }

        // Not a clean close: the client may still be using its locks. Some gRPC libraries half-close a call when they cancel it.
        if (fastPath is not { HasClientCompletedStream: true }) throw new RpcException(Status.DefaultCancelled);
    }

    private Task GreetAsync(SessionId session, StreamingLockClient client, ClientDescription observed, Proto.LockHello hello)
    {
        if (ClientIdentities.Validate(hello.Client) is { } error) throw ApiErrors.InvalidArgument("CLIENT_INVALID", error);
        client.IsSocketPeer = ProcessStart.Matches(observed.ProcessId, hello.Client?.Pid ?? 0, hello.StartTicks);
        var processes = client.IsSocketPeer is true ? ClientProcesses.Capture(session.Node, (int)observed.ProcessId, hello.GuardPid) : null;
        var profile = new ClientProfile(ClientIdentities.FromProto(hello.Client, observed), processes?.ToBytes() ?? []);
        var lease = _leases.Choose(
            hello.HasLeaseMs ? hello.LeaseMs : null, hello.DefaultLeaseMs, isWatched: processes is not null, client.HasResumed);
        return _host.InvokeAsync(
            loop =>
            {
                var isLong = lease > loop.Node.LeaseDuration;
                client.HasChosenLease |= isLong;
                loop.Node.DescribeLockClient(session.Number, profile, isLong ? lease : TimeSpan.Zero);
            },
            CancellationToken.None).WithStoppedAsRpcError();
    }

    private async Task ResumeSessionAsync(uint session, StreamingLockClient client, Proto.LockResume resume)
    {
        var former = _sessionNames.Verify(resume.Session) ?? throw LockErrors.UnknownSession();
        if (!await _host.InvokeAsync(Resume, CancellationToken.None).WithStoppedAsRpcError()) throw LockErrors.TooManyRequestsInFlight();

        bool Resume(RingLoop loop)
        {
            client.UpdatePeakLockCount(loop.Node.Locks.CountSessionLocks(former));
            (client.HasDependents, client.HasResumed) = (resume.HasDependents, true);
            if (resume is { Reclaims: false, ChosenLease: false }) return loop.Node.ResumeLocks(loop.Now, session, former, loop);

            // A daemon that has just started cannot count the locks yet, and the name of a chosen lease is not that of its session.
            if (resume.ChosenLease || !loop.Node.Locks.HasCurrentTableInPrimaryView) client.UpdatePeakLockCount(LockNode.LockEntriesMax);
            if (!resume.ChosenLease) return loop.Node.ReclaimLocks(loop.Now, session, former, loop);
            client.HasChosenLease = true;
            loop.Node.ReclaimChosenLease(loop.Now, session, former, loop);
            return true;
        }
    }

    /// <summary>
    /// Returns true if a local client process exits within the timeout, so that its locks can be released at once. Any other client keeps
    /// its locks until its lease expires.
    /// </summary>
    private async Task<bool> WaitForProcessExitAsync(int process, TimeSpan exitTimeout)
    {
        if (process == 0) return false;
        for (var began = _time.GetTimestamp(); !ProcessLiveness.HasExited(process); await Task.Delay(ProcessPollInterval, _time))
        {
            if (_time.GetElapsedTime(began) >= exitTimeout) return false;
        }

        return true;
    }
}
