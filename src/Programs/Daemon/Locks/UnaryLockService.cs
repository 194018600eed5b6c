using System.Collections.Concurrent;
using Grpc.Core;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Dlm;
using Membership.Grpc.Errors;
using Membership.Grpc.Unix;
using Membership.Links;
using Membership.Requests;
using Proto = Membership.V1;

namespace Membership.Daemon.Locks;

/// <summary>
/// Serves locks to clients that use unary calls instead of a stream. Their sessions live as long as they renew their leases, at this node
/// or another one.
/// </summary>
/// <param name="host">The ring thread, which owns the lock manager.</param>
/// <param name="router">Routes lock events to the sessions.</param>
/// <param name="names">Issues and verifies session names.</param>
/// <param name="clientGate">Limits the number of lock clients.</param>
/// <param name="time">The clock for timeouts.</param>
internal sealed class UnaryLockService(
    RingHost host, LockEventRouter router, LockSessionNameSigner names, StreamLimiter clientGate, TimeProvider time)
{
    /// <summary>The interval at which the daemon renews a session on the client's behalf while a call waits for its lock.</summary>
    private static readonly TimeSpan RenewInterval = TimeSpan.FromMilliseconds(50);

    private const string LocksLostMessage = "this node was partitioned from the cluster, or an operator revoked the locks";

    private readonly ConcurrentDictionary<string, Lazy<Task<UnaryLockClient>>> _migrations = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, UnaryLockClient> _sessions = new(StringComparer.Ordinal);
    private readonly SessionsEndedWithoutLocks _emptySessions = new();

    /// <exception cref="RpcException">The request is invalid.</exception>
    public static Proto.LockAcquire CreateAcquire(Proto.TryLockRequest request)
    {
        var acquire = new Proto.LockAcquire
        {
            Request = Math.Max(request.Request, 1),
            Name = request.Name,
            Mode = request.Mode,
            Slots = request.Slots,
            NoWait = request.WaitMs == 0,
        };
        if (LockRequests.Validate(new Proto.HoldRequest { Acquire = acquire }) is { } error)
            throw RichError.Of(StatusCode.InvalidArgument, "LOCK_INVALID", error).ToException();
        return acquire;
    }

    /// <summary>Refuses a request whose wait has ended. A node without quorum cannot know whether the lock is busy.</summary>
    public static Proto.LockRefused CreateTimeoutRefusal(RingLoop loop, ulong request, string busyMessage) => new()
    {
        Request = request,
        Reason = loop.Node.Quorum.IsQuorate ? Proto.LockRefusal.Busy : Proto.LockRefusal.NotQuorate,
        Message = loop.Node.Quorum.IsQuorate ? busyMessage : $"this node cannot grant locks without quorum: {loop.Node.Quorum.Reason}",
    };

    public async Task<Proto.TryLockResponse> TryLockAsync(
        Proto.TryLockRequest request, UnixPeer? peer, CancellationToken cancellationToken)
    {
        var acquire = CreateAcquire(request);
        var profile = peer is null ? null : new ClientProfile(ClientIdentities.FromProto(null, ObservedClient.Describe(peer)), []);
        var (client, response, began) = await SubmitAcquireAsync(request.Session, request.Request, acquire, profile);
        try
        {
            var outcome = await WaitForLockResponseAsync(
                client, acquire.Request, response, TimeSpan.FromMilliseconds(request.WaitMs), cancellationToken);
            if (outcome?.Granted is { } granted)
            {
                var (run, left) = await GetLeaseTimesAsync(client, acquire.Request, began, cancellationToken);
                return new Proto.TryLockResponse
                {
                    Session = client.Name,
                    Request = acquire.Request,
                    Granted = granted,
                    RunMs = run,
                    LeftMs = left,
                };
            }

            if (outcome is null) await ReleaseAsync(client, acquire.Request);
            client.RemoveRequest(acquire.Request);
            // A client that only polls must not leave sessions behind.
            if (request.Session.Length == 0) await CloseSessionAsync(client, keepsName: true);
            var refused = outcome?.Refused
                ?? await host.InvokeAsync(
                    loop => CreateTimeoutRefusal(loop, acquire.Request, DescribeLockUnavailable(client, request.WaitMs)),
                    CancellationToken.None).WithStoppedAsRpcError();
            return new Proto.TryLockResponse { Session = client.Name, Request = acquire.Request, Refused = refused };
        }
        catch (OperationCanceledException)
        {
            await ReleaseAsync(client, acquire.Request);   // the caller is gone and would never learn of a grant
            throw;
        }
    }

    /// <summary>
    /// Releases a lock whose grant could not be delivered, because the caller of <see cref="TryLockAsync"/> has disconnected.
    /// </summary>
    public async Task ReleaseUndeliveredAsync(Proto.TryLockResponse undelivered)
    {
        if (_sessions.TryGetValue(undelivered.Session, out var client)) await ReleaseAsync(client, undelivered.Request);
    }

    public async Task<Proto.ExtendLocksResponse> ExtendLeaseAsync(Proto.ExtendLocksRequest request, CancellationToken cancellationToken)
    {
        var client = await FindOrMigrateSessionAsync(request.Session);
        var left = await host
            .InvokeAsync(loop => TryRenew(loop, client) ? client.LeaseExpiresAt - loop.Now : TimeSpan.Zero, cancellationToken)
            .WithStoppedAsRpcError();
        return left.TotalMilliseconds >= 1
            ? new Proto.ExtendLocksResponse { Session = client.Name, RunMs = (uint)left.TotalMilliseconds }
            : throw LockErrors.LocksLost(client.EndReason ?? LocksLostMessage);
    }

    public async Task UnlockAsync(Proto.UnlockRequest request)
    {
        var client = await FindOrMigrateSessionAsync(request.Session);
        if (request.Request > 0) await ReleaseAsync(client, request.Request);
        else await CloseSessionAsync(client, keepsName: false);
    }

    /// <summary>
    /// Renews the named session and submits the request to the total order. Opens a new session if none is named, or if the named one ended
    /// without holding locks.
    /// </summary>
    private async Task<(UnaryLockClient Program, Task<Proto.HoldResponse> Response,
        Instant Began)> SubmitAcquireAsync(string session, ulong number, Proto.LockAcquire acquire, ClientProfile? profile)
    {
        while (true)
        {
            var client = session.Length == 0 ? await OpenSessionAsync() : await FindOrMigrateSessionAsync(session);
            (acquire.Request, var response) = client.RegisterRequest(number);
            var began = await host.InvokeAsync(
                loop =>
                {
                    if (!TryRenew(loop, client)) return (Instant?)null;
                    if (profile is not null) loop.Node.DescribeLockClient(client.SessionNumber, profile, lease: TimeSpan.Zero);
                    if (number > 0 && client.WasReleasedEarly(number))
                        client.RejectRequest(number, Proto.LockRefusal.Invalid, $"lock {number} was released before its request arrived");
                    else
                        LockRequestHandler.HandleRequest(
                            loop.Node, loop.Now, loop, client.SessionNumber, client, new Proto.HoldRequest { Acquire = acquire });
                    return loop.Now;
                },
                CancellationToken.None).WithStoppedAsRpcError();
            if (began is { } known) return (client, response, known);
            client.RemoveRequest(acquire.Request);
            if (client.EndReason is null || client.HoldsAnyLock) throw LockErrors.LocksLost(client.EndReason ?? LocksLostMessage);
        }
    }

    /// <summary>Renews the client's session. Returns false if the session has ended.</summary>
    private static bool TryRenew(RingLoop loop, UnaryLockClient client)
    {
        if (loop.Node.ExtendLocks(loop.Now, client.SessionNumber, loop) is not { } until) return false;
        client.RecordRenewal(loop.Now, until);
        return true;
    }

    /// <summary>
    /// Waits for the response to a lock request, and returns null on timeout. A try-lock has no timeout and is answered once it is known
    /// whether the lock is free. A client without locks is renewed automatically while it waits. A client that holds other locks must renew
    /// them itself, because it may be frozen.
    /// </summary>
    private async Task<Proto.HoldResponse?> WaitForLockResponseAsync(
        UnaryLockClient client, ulong request, Task<Proto.HoldResponse> response, TimeSpan limit, CancellationToken cancellationToken)
    {
        for (var began = time.GetTimestamp(); !response.IsCompleted;)
        {
            if (limit > TimeSpan.Zero && time.GetElapsedTime(began) >= limit) return null;
            await ((Task)response).WaitAsync(RenewInterval, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellationToken.ThrowIfCancellationRequested();
            var mayWait = await host
                .InvokeAsync(
                    loop => client.HoldsOtherLockThan(request) ? loop.Now < client.ResponseDeadline : TryRenew(loop, client),
                    cancellationToken)
                .WithStoppedAsRpcError();
            if (!mayWait && !response.IsCompleted && client.EndReason is null) return null;
        }

        return await response;
    }

    /// <summary>
    /// Returns how long the client may use a newly granted lock, in milliseconds: counted from the arrival of its request, and counted from
    /// now.
    /// </summary>
    private async Task<(uint Run, uint Left)> GetLeaseTimesAsync(
        UnaryLockClient client, ulong request, Instant began, CancellationToken cancellationToken)
    {
        var (run, left) = await host.InvokeAsync(
            loop =>
            {
                if (!client.HoldsOtherLockThan(request)) TryRenew(loop, client);
                return client.IsClosed ? default : (client.LeaseExpiresAt - began, client.LeaseExpiresAt - loop.Now);
            },
            cancellationToken).WithStoppedAsRpcError();
        return client.EndReason is null && left.TotalMilliseconds >= 1
            ? ((uint)run.TotalMilliseconds, (uint)left.TotalMilliseconds)
            : throw LockErrors.LocksLost(
                client.EndReason ?? (client.IsClosed ? "another call of this client has released all its locks" : LocksLostMessage));
    }

    private static string DescribeLockUnavailable(UnaryLockClient client, uint waitMs) =>
        client.HoldsAnyLock
            ? "the lock was not free, and the wait ended because the session's other locks were not renewed (call ExtendLocks)"
            : $"the lock was not free within {waitMs} ms";

    /// <summary>
    /// Releases a lock and drops its request in one step on the ring thread. With two steps, a grant could arrive in between and be held
    /// without anyone knowing.
    /// </summary>
    private Task ReleaseAsync(UnaryLockClient client, ulong request) => host.InvokeAsync(
        loop =>
        {
            loop.Node.ReleaseLock(loop.Now, client.SessionNumber, request, loop);
            client.RecordRelease(request);
        },
        CancellationToken.None).WithStoppedAsRpcError();

    /// <summary>Returns the session with this name, and migrates it from another node first if necessary.</summary>
    private async Task<UnaryLockClient> FindOrMigrateSessionAsync(string name)
    {
        if (_sessions.TryGetValue(name, out var known)) return known;
        var former = names.Verify(name) ?? throw LockErrors.UnknownSession();
        try
        {
            // Concurrent calls of one client share a single migration.
            return await _migrations.GetOrAdd(name, _ => new Lazy<Task<UnaryLockClient>>(() => MigrateSessionAsync(name, former))).Value;
        }
        finally
        {
            _migrations.TryRemove(name, out _);
        }
    }

    private async Task<UnaryLockClient> MigrateSessionAsync(string name, SessionId former)
    {
        if (_sessions.TryGetValue(name, out var known)) return known;   // another call has just migrated it
        if (_emptySessions.TryTake(name)) return RegisterFormerName(name, await OpenSessionAsync(name));
        var client = await OpenSessionAsync(name);
        var isAccepted = await host
            .InvokeAsync(loop => loop.Node.ResumeLocks(loop.Now, client.SessionNumber, former, loop), CancellationToken.None)
            .WithStoppedAsRpcError();
        if (isAccepted)
        {
            await client.MigrationCompleted;
            await host.InvokeAsync(
                loop =>
                {
                    // No call on this node is waiting for these requests.
                    foreach (var asked in loop.Node.ForgetAskedElsewhere(loop.Now, client.SessionNumber, loop)) client.RemoveRequest(asked);
                },
                CancellationToken.None).WithStoppedAsRpcError();
        }

        if (client is { EndReason: null, HoldsAnyLock: true }) return RegisterFormerName(name, client);
        Unregister(client);
        throw isAccepted
            ? LockErrors.LocksLost("this session no longer holds any locks: they were released or lost, or its daemon has left the cluster")
            : LockErrors.TooManyRequestsInFlight();
    }

    /// <summary>
    /// Makes a migrated session available to other calls under its former name. This must not happen before its locks are known, or those
    /// calls would wrongly assume that no lock was lost.
    /// </summary>
    private UnaryLockClient RegisterFormerName(string formerName, UnaryLockClient client)
    {
        _sessions[formerName] = client;
        if (client.EndReason is not { } reason) return client;
        _sessions.TryRemove(formerName, out _);
        throw LockErrors.LocksLost(reason);
    }

    private async Task<UnaryLockClient> OpenSessionAsync(string? formerName = null)
    {
        var client = new UnaryLockClient(RemoveEndedSession) { ClientLimitSlot = clientGate.AdmitStream(), FormerName = formerName };
        var id = await host.InvokeAsync(
            loop =>
            {
                client.SessionNumber = loop.Node.OpenLocks(loop.Now, loop);
                router.AddClient(client.SessionNumber, client);
                return loop.Node.Locks.GetSessionId(client.SessionNumber);
            },
            CancellationToken.None).WithStoppedAsRpcError();
        client.Name = names.Issue(id);
        _sessions[client.Name] = client;
        return client;
    }

    /// <summary>Closes a session and releases all its locks.</summary>
    private async Task CloseSessionAsync(UnaryLockClient client, bool keepsName)
    {
        await host.InvokeAsync(
            loop =>
            {
                loop.Node.CloseLocks(loop.Now, client.SessionNumber, loop);
                client.IsClosed = true;
            },
            CancellationToken.None).WithStoppedAsRpcError();
        if (keepsName) RemoveEndedSession(client);
        else Unregister(client);
    }

    /// <summary>
    /// Removes a session that has ended. Its name stays usable only if it held no locks, so that a returning client always learns of lost
    /// locks.
    /// </summary>
    private void RemoveEndedSession(UnaryLockClient client)
    {
        // A session that ends during its migration has not learned which locks the client holds under its former name.
        var hasMigrated = client.FormerName is not null && _sessions.GetValueOrDefault(client.FormerName) == client;
        Unregister(client);
        if (client.HoldsAnyLock) return;
        _emptySessions.Add(client.Name);
        if (hasMigrated && client.FormerName is { } former) _emptySessions.Add(former);
    }

    private void Unregister(UnaryLockClient client)
    {
        _sessions.TryRemove(client.Name, out _);
        if (client.FormerName is { } former) _sessions.TryRemove(former, out _);
        router.RemoveClient(client.SessionNumber);
        client.ClientLimitSlot.Dispose();
    }
}
