using Google.Protobuf;
using Grpc.Core;
using Membership.Grpc.Server;
using Membership.Grpc.Tests.Protos;

namespace Membership.Grpc.Tests;

internal class TestGrpcService : Probe.ProbeBase
{
    /// <summary>The request text that makes the duplex handler exit while its read of the next request is still pending.</summary>
    public const string ExitWithPendingRead = "leave reading";

    /// <summary>The request text that makes the service revoke the caller's authorization after it has handled the request.</summary>
    public const string RevokeAuthorizationText = "revoked";

    public const string DetailsKey = "grpc-status-details-bin";

    private readonly TaskCompletionSource _cancelled = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Completes when the server has cancelled a call that was waiting.</summary>
    public Task CallCancelled => _cancelled.Task;

    /// <summary>Completes when the server detects that the response to a unary call did not reach the client.</summary>
    public TaskCompletionSource ResponseUndelivered { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public TaskCompletionSource WaitReached { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public ServerCallContext? LastContext { get; private set; }

    public IServerStreamWriter<Reply>? LastWriter { get; private set; }

    public override async Task<Reply> Unary(Order request, ServerCallContext context)
    {
        LastContext = context;
        foreach (var entry in context.RequestHeaders.Where(entry => entry.Key.StartsWith("echo-", StringComparison.Ordinal)))
        {
            context.ResponseTrailers.Add(entry);
        }
        await WaitOrFailAsRequestedAsync(request, context);
        context.OnUnanswered(() => ResponseUndelivered.TrySetResult());
        if (request.Text == RevokeAuthorizationText) context.Revoke(new Status(StatusCode.PermissionDenied, "no longer"));
        return new Reply { Text = request.Text, Payload = Payload(request), Count = (ulong)request.Payload.Length };
    }

    public override async Task<Reply> Collect(IAsyncStreamReader<Order> requestStream, ServerCallContext context)
    {
        ulong count = 0;
        await foreach (var order in requestStream.ReadAllAsync(context.CancellationToken))
        {
            count++;
            if (order.Count == count) await WaitOrFailAsRequestedAsync(order, context);
        }
        return new Reply { Count = count };
    }

    public override async Task Produce(Order request, IServerStreamWriter<Reply> responseStream, ServerCallContext context)
    {
        LastWriter = responseStream;
        for (uint number = 1; number <= request.Count; number++)
        {
            responseStream.WriteOptions = new WriteOptions(number < request.Count ? WriteFlags.BufferHint : default);
            await responseStream.WriteAsync(new Reply { Count = number, Payload = Payload(request) });
        }
        await WaitOrFailAsRequestedAsync(request, context);
    }

    public override async Task Talk(
        IAsyncStreamReader<Order> requestStream, IServerStreamWriter<Reply> responseStream, ServerCallContext context)
    {
        while (await requestStream.MoveNext(context.CancellationToken))
        {
            var order = requestStream.Current;
            if (order.Text == ExitWithPendingRead)
            {
                _ = requestStream.MoveNext(context.CancellationToken);
                throw new RpcException(new Status(StatusCode.Aborted, "enough"));
            }

            await responseStream.WriteAsync(new Reply { Text = order.Text, Payload = Payload(order) });
            await WaitOrFailAsRequestedAsync(order, context);
        }
    }

    private static ByteString Payload(Order order) => ByteString.CopyFrom(new byte[order.ReplyBytes]);

    private async Task WaitOrFailAsRequestedAsync(Order order, ServerCallContext context)
    {
        if (order.Wait)
        {
            WaitReached.TrySetResult();
            var cancelled = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            using var registration = context.CancellationToken.Register(() =>
            {
                _cancelled.TrySetResult();
                cancelled.TrySetResult();
            });
            await cancelled.Task;
            if (!order.IgnoreCancel) context.CancellationToken.ThrowIfCancellationRequested();
        }
        if (order.Text == "throw") throw new InvalidOperationException("a secret of the service");
        if (order.Status == 0) return;

        var trailers = new Metadata();
        if (order.Details.Length > 0) trailers.Add(DetailsKey, order.Details.ToByteArray());
        throw new RpcException(new Status((StatusCode)order.Status, order.Detail), trailers);
    }
}
