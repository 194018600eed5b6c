using Grpc.Core;
using Membership.Links;
using Membership.Requests;
using Membership.V1;

namespace Membership.Testing;

/// <summary>The in-memory lock service of one test node, equivalent to the daemon's.</summary>
internal sealed class InMemoryLockService(TestNode node, TestApplication? application, TimeSpan? lease) : LockService.LockServiceBase
{
    public override async Task Hold(
        IAsyncStreamReader<HoldRequest> requestStream, IServerStreamWriter<HoldResponse> responseStream, ServerCallContext context)
    {
        var session = new TestLockSession(node, application);
        // The client disposes the call once it has received the final status, which is after this method returns.
        context.CancellationToken.Register(session.ClientNotifiedOfLockLoss.SetResult);
        lock (node.World.Gate)
        {
            if (lease is { } duration) (session.Lease = new TestChosenLease(node, session, duration)).Start();
            node.OpenLockSession(session);
        }

        try
        {
            var reading = ReadRequestsAsync(session, requestStream, context.CancellationToken);
            var writing = WriteResponsesAsync(session, responseStream, context.CancellationToken);
            await (await Task.WhenAny(reading, writing).ConfigureAwait(false)).ConfigureAwait(false);
            if (session.EndReason is { } why) throw new RpcException(new Status(StatusCode.Aborted, why));
        }
        finally
        {
            lock (node.World.Gate) node.CloseLockSession(session);
        }
    }

    public override Task<ListLocksResponse> ListLocks(ListLocksRequest request, ServerCallContext context)
    {
        lock (node.World.Gate) return Task.FromResult(List(node, request, node.World.Now));
    }

    public override async Task WatchLock(
        WatchLockRequest request, IServerStreamWriter<ListLocksResponse> responseStream, ServerCallContext context)
    {
        ListLocksResponse? sent = null;
        while (true)
        {
            ListLocksResponse state;
            Task changed;
            lock (node.World.Gate)
            {
                state = List(node, new ListLocksRequest { Name = request.Name, Prefix = request.Prefix });
                changed = node.LockChanges.WaitForChange(node.ProtocolStack);
            }

            if (!state.Equals(sent)) await responseStream.WriteAsync(sent = state).ConfigureAwait(false);
            await changed.WaitAsync(context.CancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Omits the recovery period, because a test that waits for a current state does not advance the virtual time.</summary>
    public static ListLocksResponse List(TestNode node, ListLocksRequest request, Instant? now = null)
    {
        var list = LockListing.List(node.ProtocolStack, request, now);
        list.Recovering = false;
        return list;
    }

    private async Task ReadRequestsAsync(
        TestLockSession session, IAsyncStreamReader<HoldRequest> requests, CancellationToken cancellationToken)
    {
        while (await requests.MoveNext(cancellationToken).ConfigureAwait(false) && requests.Current.Close is null)
        {
            lock (node.World.Gate)
            {
                if (!node.Serves(session) && session.Lease is not { IsInterrupted: true })
                    throw new RpcException(new Status(StatusCode.Unavailable, $"node {node.Id} is not running"));
                session.HandleRequest(requests.Current);
            }
        }
    }

    private static async Task WriteResponsesAsync(
        TestLockSession session, IServerStreamWriter<HoldResponse> responses, CancellationToken cancellationToken)
    {
        await foreach (var response in session.Responses.ReadAllAsync(cancellationToken).ConfigureAwait(false))
            await responses.WriteAsync(response, cancellationToken).ConfigureAwait(false);
    }
}
