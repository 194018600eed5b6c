using System.Threading.Channels;
using Google.Protobuf;
using Grpc.Core;

namespace Membership.Testing;

/// <summary>A gRPC call invoker that connects a client to services in the same process, without a socket.</summary>
internal sealed class InMemoryCallInvoker : CallInvoker
{
    private readonly Func<CancellationToken> _nodeStopped;
    private readonly Dictionary<string, Delegate> _handlers = [];

    /// <param name="nodeStopped">
    /// Returns a token that is canceled when the serving node goes down. While it is down, calls fail as if there were no daemon.
    /// </param>
    /// <param name="bind">Registers the services.</param>
    public InMemoryCallInvoker(Func<CancellationToken> nodeStopped, Action<ServiceBinderBase> bind)
    {
        _nodeStopped = nodeStopped;
        bind(new Binder(_handlers));
    }

    /// <summary>The name of a duplex method whose open calls do not end when the node goes down, or null.</summary>
    public string? SurvivingMethod { get; init; }

    public override TResponse BlockingUnaryCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request) =>
        throw new NotSupportedException("The SDK makes no blocking calls.");

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request)
    {
        var call = new InMemoryCall<TRequest, TResponse>(options, _nodeStopped());
        var handler = FindHandler<UnaryServerMethod<TRequest, TResponse>>(method);
        var response = new TaskCompletionSource<TResponse>(TaskCreationOptions.RunContinuationsAsynchronously);
        call.Run(async context => response.TrySetResult(await handler(request, context).ConfigureAwait(false)), failure =>
            response.TrySetException(failure));
        return new AsyncUnaryCall<TResponse>(response.Task, call.Headers, () => Status.DefaultSuccess, static () => [], call.Dispose);
    }

    public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request)
    {
        var call = new InMemoryCall<TRequest, TResponse>(options, _nodeStopped());
        var handler = FindHandler<ServerStreamingServerMethod<TRequest, TResponse>>(method);
        call.Run(context => handler(request, call, context), call.EndWithError);
        return new AsyncServerStreamingCall<TResponse>(call, call.Headers, () => Status.DefaultSuccess, static () => [], call.Dispose);
    }

    public override AsyncClientStreamingCall<TRequest, TResponse> AsyncClientStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options) =>
        throw new NotSupportedException("No SDK service has a client-streaming call.");

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options)
    {
        var stopped = _nodeStopped();
        if (method.Name == SurvivingMethod && !stopped.IsCancellationRequested) stopped = CancellationToken.None;
        var call = new InMemoryCall<TRequest, TResponse>(options, stopped);
        var handler = FindHandler<DuplexHandler<TRequest>>(method);
        // The SDK reads group session responses as bytes, whereas a generated client reads objects.
        call.Run(
            context => handler(
                call.Requests, response => call.WriteAsync(response as TResponse ?? (TResponse)(object)response.ToByteArray()), context),
            call.EndWithError);
        return new AsyncDuplexStreamingCall<TRequest, TResponse>(
            call.Requests, call, call.Headers, () => Status.DefaultSuccess, static () => [], call.Dispose);
    }

    private T FindHandler<T>(IMethod method)
        where T : Delegate =>
        _handlers.TryGetValue(method.FullName, out var handler)
            ? (T)handler
            : throw new RpcException(new Status(StatusCode.Unimplemented, $"{method.FullName} is not served in memory."));

    private delegate Task DuplexHandler<TRequest>(
        IAsyncStreamReader<TRequest> requests, Func<IMessage, Task> reply, ServerCallContext context);

    private sealed class Binder(Dictionary<string, Delegate> handlers) : ServiceBinderBase
    {
        public override void AddMethod<TRequest, TResponse>(
            Method<TRequest, TResponse> method, UnaryServerMethod<TRequest, TResponse>? handler) => Add(method, handler);

        public override void AddMethod<TRequest, TResponse>(
            Method<TRequest, TResponse> method, ServerStreamingServerMethod<TRequest, TResponse>? handler) => Add(method, handler);

        public override void AddMethod<TRequest, TResponse>(
            Method<TRequest, TResponse> method, DuplexStreamingServerMethod<TRequest, TResponse>? handler) =>
            Add(
                method,
                handler is null
                    ? null
                    : new DuplexHandler<TRequest>(
                        (requests, reply, context) => handler(requests, new ResponseWriter<TResponse>(reply), context)));

        private void Add(IMethod method, Delegate? handler)
        {
            if (handler is not null) handlers.Add(method.FullName, handler);
        }
    }
}

/// <summary>The response stream to which a service writes in a duplex call.</summary>
internal sealed class ResponseWriter<T>(Func<IMessage, Task> reply) : IServerStreamWriter<T>
{
    public WriteOptions? WriteOptions { get; set; }

    public Task WriteAsync(T message) => reply((IMessage)message!);   // All SDK services use protobuf messages.

    public Task WriteAsync(T message, CancellationToken cancellationToken) => WriteAsync(message);
}

/// <summary>One in-memory gRPC call: a request stream, a response stream and a final status.</summary>
internal sealed class InMemoryCall<TRequest, TResponse> : IAsyncStreamReader<TResponse>, IServerStreamWriter<TResponse>, IDisposable
    where TRequest : class
    where TResponse : class
{
    private static readonly Status NodeDownStatus = new(StatusCode.Unavailable, "the node is not running");

    private readonly CancellationTokenSource _callCancellation;
    private readonly CancellationToken _nodeStopped;
    private readonly Channel<TResponse> _replies = Channel.CreateUnbounded<TResponse>();
    private readonly CancellationToken _callerCancellation;
    private TResponse? _current;

    public InMemoryCall(CallOptions options, CancellationToken nodeStopped)
    {
        _callerCancellation = options.CancellationToken;
        _nodeStopped = nodeStopped;
        _callCancellation = CancellationTokenSource.CreateLinkedTokenSource(_callerCancellation, _nodeStopped);
        Requests = new RequestStream(_callCancellation.Token);
    }

    public Task<Metadata> Headers { get; } = Task.FromResult(Metadata.Empty);

    public RequestStream Requests { get; }

    public WriteOptions? WriteOptions { get; set; }

    public TResponse Current => _current ?? throw new InvalidOperationException("There is no current message: call MoveNext first.");

    /// <summary>Runs the service method on the thread pool. An exception becomes the call's status.</summary>
    public void Run(Func<ServerCallContext, Task> serve, Action<RpcException> fail) => _ = Task.Run(async () =>
    {
        try
        {
            if (_nodeStopped.IsCancellationRequested) throw new RpcException(NodeDownStatus);
            await serve(new InMemoryServerCallContext(_callCancellation.Token)).ConfigureAwait(false);
            _replies.Writer.TryComplete();
        }
        catch (Exception failure)
        {
            fail(failure as RpcException ?? new RpcException(ToStatus(failure)));
        }
    });

    public void EndWithError(RpcException failure)
    {
        _replies.Writer.TryComplete(failure);
        Requests.EndWithError(failure);
    }

    public async Task<bool> MoveNext(CancellationToken cancellationToken)
    {
        if (!await _replies.Reader.WaitToReadAsync(cancellationToken).ConfigureAwait(false)) return false;
        return _replies.Reader.TryRead(out _current);
    }

    public Task WriteAsync(TResponse message)
    {
        _replies.Writer.TryWrite(message);
        return Task.CompletedTask;
    }

    public Task WriteAsync(TResponse message, CancellationToken cancellationToken) => WriteAsync(message);

    /// <summary>Cancels the call if it is still running.</summary>
    public void Dispose()
    {
        EndWithError(new RpcException(new Status(StatusCode.Cancelled, "The call was cancelled.")));
        if (!_callCancellation.IsCancellationRequested) _callCancellation.Cancel();
    }

    private Status ToStatus(Exception failure)
    {
        if (_nodeStopped.IsCancellationRequested) return NodeDownStatus;
        return failure is OperationCanceledException
            ? new Status(StatusCode.Cancelled, "The call was cancelled.")
            : new Status(StatusCode.Unknown, failure.ToString());
    }

    /// <summary>The request stream, which the client writes and the node reads.</summary>
    internal sealed class RequestStream(CancellationToken ends) : IClientStreamWriter<TRequest>, IAsyncStreamReader<TRequest>
    {
        private readonly Channel<TRequest> _requests = Channel.CreateUnbounded<TRequest>();
        private RpcException? _failure;
        private TRequest? _current;

        public WriteOptions? WriteOptions { get; set; }

        public TRequest Current => _current ?? throw new InvalidOperationException("There is no current message: call MoveNext first.");

        public Task WriteAsync(TRequest message) =>
            _failure is { } failure ? Task.FromException(failure) : Task.FromResult(_requests.Writer.TryWrite(message));

        public Task WriteAsync(TRequest message, CancellationToken cancellationToken) => WriteAsync(message);

        public Task CompleteAsync()
        {
            _requests.Writer.TryComplete();
            return Task.CompletedTask;
        }

        public void EndWithError(RpcException failure)
        {
            _failure ??= failure;
            _requests.Writer.TryComplete();
        }

        public async Task<bool> MoveNext(CancellationToken cancellationToken)
        {
            if (!await _requests.Reader.WaitToReadAsync(ends).ConfigureAwait(false)) return false;
            return _requests.Reader.TryRead(out _current);
        }
    }

    private sealed class InMemoryServerCallContext(CancellationToken ends) : ServerCallContext
    {
        protected override string MethodCore => "";

        protected override string HostCore => "test";

        protected override string PeerCore => "in memory";

        protected override DateTime DeadlineCore => DateTime.MaxValue;

        protected override Metadata RequestHeadersCore => Metadata.Empty;

        protected override CancellationToken CancellationTokenCore => ends;

        protected override Metadata ResponseTrailersCore { get; } = [];

        protected override Status StatusCore { get; set; }

        protected override WriteOptions? WriteOptionsCore { get; set; }

        protected override AuthContext AuthContextCore => throw new NotSupportedException("In-memory calls are not authenticated.");

        protected override Task WriteResponseHeadersAsyncCore(Metadata responseHeaders) => Task.CompletedTask;

        protected override ContextPropagationToken CreatePropagationTokenCore(ContextPropagationOptions? options) =>
            throw new NotSupportedException();
    }
}
