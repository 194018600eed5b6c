using Grpc.Core;
using Membership.Daemon.Locks;
using Membership.V1;

namespace Membership.Testing;

/// <summary>The in-memory lock service of one test node, equivalent to the daemon's.</summary>
internal sealed class NodeLocks(TestNode node) : LockService.LockServiceBase
{
    public override async Task Hold(IAsyncStreamReader<HoldRequest> requestStream, IServerStreamWriter<HoldResponse> responseStream, ServerCallContext context)
    {
        var program = new TestLocks(node);
        context.CancellationToken.Register(program.HasHeard.SetResult);   // The client disposes the call once it has received the final status, which is after this method returns.
        lock (node.World.Gate) node.Open(program);
        try
        {
            var reading = ReadAsync(program, requestStream, context.CancellationToken);
            var writing = WriteAsync(program, responseStream, context.CancellationToken);
            await (await Task.WhenAny(reading, writing).ConfigureAwait(false)).ConfigureAwait(false);
            if (program.End is { } why) throw new RpcException(new Status(StatusCode.Aborted, why));
        }
        finally
        {
            lock (node.World.Gate) node.Close(program);
        }
    }

    public override Task<ListLocksResponse> ListLocks(ListLocksRequest request, ServerCallContext context)
    {
        lock (node.World.Gate) return Task.FromResult(LockHearing.List(node.Core, request));
    }

    private async Task ReadAsync(TestLocks program, IAsyncStreamReader<HoldRequest> requests, CancellationToken cancellationToken)
    {
        while (await requests.MoveNext(cancellationToken).ConfigureAwait(false))
        {
            lock (node.World.Gate)
            {
                if (!node.IsUp) throw new RpcException(new Status(StatusCode.Unavailable, $"node {node.Id} is not running"));
                program.Handle(requests.Current);
            }
        }
    }

    private static async Task WriteAsync(TestLocks program, IServerStreamWriter<HoldResponse> responses, CancellationToken cancellationToken)
    {
        await foreach (var answer in program.Answers.ReadAllAsync(cancellationToken).ConfigureAwait(false)) await responses.WriteAsync(answer, cancellationToken).ConfigureAwait(false);
    }
}
