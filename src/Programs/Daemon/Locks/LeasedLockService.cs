using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Dlm;
using Membership.Links;
using Membership.Requests;
using Proto = Membership.V1;

namespace Membership.Daemon.Locks;

/// <summary>Serves unary locks with a chosen lease. The daemon that gets a call reclaims the lock as a streaming client would.</summary>
/// <param name="host">The ring thread, which owns the lock manager.</param>
/// <param name="router">Routes lock events to the sessions.</param>
/// <param name="names">Issues session names.</param>
/// <param name="leases">Limits the lease.</param>
/// <param name="clientLimiter">Limits the number of lock clients.</param>
/// <param name="time">The clock for timeouts.</param>
internal sealed class LeasedLockService(
    RingHost host, LockEventRouter router, LockSessionNameSigner names, LockLeasePolicy leases, StreamLimiter clientLimiter,
    TimeProvider time)
{
    private static readonly TimeSpan WaiterRenewalInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>How long a call waits for the chosen lease, before it returns the ordinary one.</summary>
    private static readonly TimeSpan CoverageTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan ReleaseTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(5);

    private readonly Dictionary<SessionId, LeasedLockClient> _clientsByLease = [];   // used only on the ring thread

    public async Task<Proto.TryLockResponse> TryLockAsync(
        Proto.TryLockRequest request, ClientDescription caller, CancellationToken cancellationToken)
    {
        if (request.Session.Length > 0)
            throw ApiErrors.InvalidArgument("LOCK_INVALID", "a lock with lease_ms has a session of its own; leave session empty");
        var acquire = UnaryLockService.CreateAcquire(request);
        var duration = leases.Choose(request.LeaseMs, defaultMilliseconds: 0, isWatched: false, hasResumed: false);
        var (client, began) = await InvokeAsync(loop =>
        {
            var opened = Open(loop, null, caller, duration);
            Handle(loop, opened, new Proto.HoldRequest { Acquire = acquire });
            return (opened, loop.Now);
        });
        var response = new Proto.TryLockResponse { Request = acquire.Request };
        try
        {
            await WaitForDecisionAsync(client, TimeSpan.FromMilliseconds(request.WaitMs), cancellationToken);
            if (client.Grant is not { } grant)
            {
                response.Refused = client.Refusal ?? await InvokeAsync(loop =>
                    UnaryLockService.CreateTimeoutRefusal(loop, acquire.Request, $"the lock was not free within {request.WaitMs} ms"));
                return response;
            }

            var (now, left) = await RenewAsync(client, cancellationToken);
            (response.RunMs, response.LeftMs) = ((uint)(now - began + left).TotalMilliseconds, (uint)left.TotalMilliseconds);
            var claim = new Proto.LockClaim { Lock = acquire, Token = grant.Token };
            (response.Session, response.Granted) = (new LeasedLockName(client.Lease, request.LeaseMs, claim).Format(names), grant);
            grant.ChosenLease = left >= duration ? Proto.LockCoverage.Covered : Proto.LockCoverage.Unavailable;
            return response;
        }
        finally
        {
            if (response.Granted is null) await ReleaseAsync(client);
        }
    }

    public async Task<Proto.ExtendLocksResponse> ExtendAsync(
        LeasedLockName name, ClientDescription caller, CancellationToken cancellationToken)
    {
        var (_, left) = await RenewAsync(await FindOrReclaimAsync(name, caller).WaitAsync(cancellationToken), cancellationToken);
        return new Proto.ExtendLocksResponse { Session = name.Format(names), RunMs = (uint)left.TotalMilliseconds };
    }

    public async Task UnlockAsync(LeasedLockName name, ClientDescription caller, CancellationToken cancellationToken)
    {
        var client = await FindOrReclaimAsync(name, caller).WaitAsync(cancellationToken);
        var lossReason = client.EndReason;
        if (client.IsReclaimable) client.ThrowIfEnded();
        await ReleaseAsync(client);   // also after a loss, because a revoked lock stays reserved until its lease ends
        var began = time.GetTimestamp();

        // A node that has just been cut off applies its own release in the transitional view, although no other node has received it.
        while (await InvokeAsync(loop => loop.Node.Locks.FindLongLease(client.Lease) is not null
            || (lossReason is null && loop.Node.Quorum is not { IsQuorate: true, IsSynchronizing: false })))
        {
            if (time.GetElapsedTime(began) >= ReleaseTimeout)
                throw LockErrors.LocksReserved("the cluster has not confirmed the release; try another node");
            await Task.Delay(PollInterval, time, cancellationToken);
        }

        if (lossReason is not null) throw LockErrors.LocksLost(lossReason);
    }

    private static void Handle(RingLoop loop, LeasedLockClient client, Proto.HoldRequest request) =>
        LockRequestHandler.HandleRequest(loop.Node, loop.Now, loop, client.Number, client, request);

    private LeasedLockClient Open(RingLoop loop, SessionId? lease, ClientDescription caller, TimeSpan duration)
    {
        var slot = clientLimiter.AdmitStream();
        var number = loop.Node.OpenLocks(loop.Now, loop);
        var client = new LeasedLockClient(number, lease ?? loop.Node.Locks.GetSessionId(number), Unregister) { HasChosenLease = true };
        var ordinary = loop.Node.LeaseDuration;
        loop.Node.DescribeLockClient(number, new ClientProfile(caller, []), duration > ordinary ? duration : ordinary);
        router.AddClient(number, client);
        return _clientsByLease[client.Lease] = client;

        void Unregister(LeasedLockClient ended)
        {
            if (_clientsByLease.GetValueOrDefault(ended.Lease) != ended) return;
            _clientsByLease.Remove(ended.Lease);
            router.RemoveClient(ended.Number);
            slot.Dispose();
        }
    }

    /// <summary>Keeps the session alive while its request waits. A try-lock has no timeout, and is decided by the cluster.</summary>
    private async Task WaitForDecisionAsync(LeasedLockClient client, TimeSpan limit, CancellationToken cancellationToken)
    {
        var began = time.GetTimestamp();
        while (!client.Decided.IsCompleted && (limit == TimeSpan.Zero || time.GetElapsedTime(began) < limit))
        {
            await InvokeAsync(loop => loop.Node.ExtendLocks(loop.Now, client.Number, loop));
            await client.Decided.WaitAsync(WaiterRenewalInterval, time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellationToken.ThrowIfCancellationRequested();
        }

        client.ThrowIfEnded();
    }

    /// <summary>Not cancellable, because a session that has been asked for its lock never ends without the answer.</summary>
    private async Task<LeasedLockClient> FindOrReclaimAsync(LeasedLockName name, ClientDescription caller)
    {
        var duration = leases.Choose(name.Milliseconds, defaultMilliseconds: 0, isWatched: false, hasResumed: true);
        var client = await InvokeAsync(loop =>
        {
            if (_clientsByLease.TryGetValue(name.Lease, out var known)) return known;
            var opened = Open(loop, name.Lease, caller, duration);
            loop.Node.ReclaimChosenLease(loop.Now, opened.Number, name.Lease, loop);
            return opened;
        });
        if (await Task.WhenAny(client.Decided, client.Unlisted) == client.Unlisted)
            await host.InvokeAsync(loop => Handle(loop, client, name.CreateRestoreRequest()), CancellationToken.None)
                .WithStoppedAsRpcError();
        await client.Decided;
        return client;
    }

    private async Task<(Instant Now, TimeSpan Left)> RenewAsync(LeasedLockClient client, CancellationToken cancellationToken)
    {
        for (var began = time.GetTimestamp(); ; await Task.Delay(PollInterval, time, cancellationToken))
        {
            client.ThrowIfEnded();
            var (now, until, chosen) = await InvokeAsync(loop => (
                loop.Now, loop.Node.ExtendLocks(loop.Now, client.Number, loop),
                loop.Node.ExtendChosenLease(loop.Now, client.Number, loop)));
            client.ThrowIfEnded();
            if (chosen.State == ChosenLeaseState.Valid && chosen.Id == client.Lease) return (now, chosen.Duration);
            if (chosen.State == ChosenLeaseState.Pending && time.GetElapsedTime(began) < CoverageTimeout) continue;
            return ((until ?? now) - now) is { TotalMilliseconds: >= 1 } left
                ? (now, left)
                : throw LockErrors.LocksReserved("this node cannot renew the lease at present; try another node");
        }
    }

    private Task ReleaseAsync(LeasedLockClient client) => host.InvokeAsync(
        loop =>
        {
            if (client.EndReason is null) loop.Node.EndLockReservation(loop.Now, client.Number, loop);
            else loop.Node.EndLockLease(loop.Now, client.Lease, loop);
            loop.Node.CloseLocks(loop.Now, client.Number, loop);
            client.End();
        },
        CancellationToken.None).WithStoppedAsRpcError();

    private Task<T> InvokeAsync<T>(Func<RingLoop, T> work) => host.InvokeAsync(work, CancellationToken.None).WithStoppedAsRpcError();
}
