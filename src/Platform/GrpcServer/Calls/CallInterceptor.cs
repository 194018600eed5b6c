using Grpc.Core;
using Grpc.Core.Interceptors;
using Microsoft.Extensions.Logging;

namespace Membership.Grpc.Server.Calls;

/// <summary>
/// An interceptor that wraps every handler. It passes the handler a revocable call context and determines the call's final status.
/// </summary>
internal sealed class CallInterceptor(GrpcServerOptions options, ILogger<CallInterceptor> logger) : Interceptor
{
    public override Task<TResponse> UnaryServerHandler<TRequest, TResponse>(
        TRequest request, ServerCallContext context, UnaryServerMethod<TRequest, TResponse> continuation)
    {
        var call = RevocableCallContext.From(context);
        return RunHandlerAsync(
            call, context, request, null, async () => Filter(call, await continuation(request, call).ConfigureAwait(false)));
    }

    public override async Task<TResponse> ClientStreamingServerHandler<TRequest, TResponse>(
        IAsyncStreamReader<TRequest> requestStream,
        ServerCallContext context,
        ClientStreamingServerMethod<TRequest, TResponse> continuation)
    {
        var call = RevocableCallContext.From(context);
        var requests = new CancellableRequestReader<TRequest>(requestStream, call.CancellationToken);
        try
        {
            return await RunHandlerAsync(call, context, null, requests, () => continuation(requests, call)).ConfigureAwait(false);
        }
        finally
        {
            await requests.CancelPendingReadAsync(context.GetHttpContext().Request.BodyReader).ConfigureAwait(false);
        }
    }

    public override async Task ServerStreamingServerHandler<TRequest, TResponse>(
        TRequest request,
        IServerStreamWriter<TResponse> responseStream,
        ServerCallContext context,
        ServerStreamingServerMethod<TRequest, TResponse> continuation)
    {
        var call = RevocableCallContext.From(context);
        using var replies =
            new CancellableReplyWriter<TResponse>(responseStream, context.GetHttpContext().Response.BodyWriter, call.CancellationToken)
            {
                Filter = reply => Filter(call, reply),
            };
        await RunHandlerAsync(call, context, request, null, () =>
            RunStreamingHandlerAsync(call, context, () => continuation(request, replies, call))).ConfigureAwait(false);
    }

    public override async Task DuplexStreamingServerHandler<TRequest, TResponse>(
        IAsyncStreamReader<TRequest> requestStream,
        IServerStreamWriter<TResponse> responseStream,
        ServerCallContext context,
        DuplexStreamingServerMethod<TRequest, TResponse> continuation)
    {
        var call = RevocableCallContext.From(context);
        var requests = new CancellableRequestReader<TRequest>(requestStream, call.CancellationToken);
        using var replies =
            new CancellableReplyWriter<TResponse>(responseStream, context.GetHttpContext().Response.BodyWriter, call.CancellationToken);
        try
        {
            await RunHandlerAsync(call, context, null, requests, () =>
                RunStreamingHandlerAsync(call, context, () => continuation(requests, replies, call))).ConfigureAwait(false);
        }
        finally
        {
            await requests.CancelPendingReadAsync(context.GetHttpContext().Request.BodyReader).ConfigureAwait(false);
        }
    }

    private static async Task<bool> RunStreamingHandlerAsync(RevocableCallContext call, ServerCallContext context, Func<Task> handle)
    {
        // A streaming client may wait for the response headers before it sends anything, so send them now instead of with the first reply.
        await context.WriteResponseHeadersAsync(Metadata.Empty).ConfigureAwait(false);
        await handle().ConfigureAwait(false);
        // If the handler returned because the server is stopping, the stream is incomplete and must not end with OK.
        return call.IsServerStopping && call.Status.StatusCode == StatusCode.OK
            ? throw new RpcException(RevocableCallContext.StoppingStatus)
            : true;
    }

    private async Task<T> RunHandlerAsync<T>(
        RevocableCallContext call, ServerCallContext context, object? request, IRequestReader? requests, Func<Task<T>> handle)
    {
        call.AttachInnerContext(context);
        try
        {
            if (request is not null) options.RequestRead?.Invoke(call, request);
            var reply = await handle().ConfigureAwait(false);
            if (call.RevocationStatus is { } revoked) throw new RpcException(revoked);
            call.FinalStatus = call.Status;
            return reply;
        }
        catch (Exception failure)
        {
            // Throw only RpcException, because the gRPC package would log any other exception as an error.
            var rpcError = ToRpcException(failure, call, requests);
            call.FinalStatus = rpcError.Status;
            throw Filter(call, rpcError);
        }
    }

    private T Filter<T>(ServerCallContext call, T reply)
        where T : class => options.FilterReply is { } filter ? (T)filter(call, reply) : reply;

    private RpcException ToRpcException(Exception failure, RevocableCallContext call, IRequestReader? requests)
    {
        if (call.RevocationStatus is { } revoked) return new RpcException(revoked);
        // The gRPC package has already sent this status.
        if (call.Status.StatusCode == StatusCode.DeadlineExceeded) return new RpcException(call.Status);
        if (call.IsAbortedByClient) return new RpcException(Status.DefaultCancelled);
        if (failure is OperationCanceledException && call.IsServerStopping) return new RpcException(RevocableCallContext.StoppingStatus);
        if (failure is RpcException rpcException) return rpcException;
        // A broken connection fails the pending read first and aborts the call only a moment later.
        if (requests?.IsReadFailure(failure) == true)
            return new RpcException(
                failure is IOException
                    ? Status.DefaultCancelled
                    : new Status(StatusCode.Internal, "A request message in the stream could not be read."));

        var unknown =
            new Status(StatusCode.Unknown, $"The service failed with {failure.GetType().Name}; see the server's log for details.");
        ServerLog.HandlerFailed(logger, failure, call.Method, call.Peer, unknown.StatusCode.ToString());
        return new RpcException(unknown);
    }
}
