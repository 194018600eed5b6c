using Google.Protobuf;
using Grpc.Core;
using Membership.Exploration.Hosts.Steering;
using Proto = Membership.V1;

namespace Membership.Exploration.Hosts.Daemons;

/// <summary>
/// Routes the client library's session calls to an in-memory daemon. While no daemon is set, calls fail as if the daemon were not running.
/// </summary>
internal sealed class InMemorySessionInvoker(DeterministicRuntime world) : CallInvoker
{
    private readonly List<InMemorySessionCall> _calls = [];

    /// <summary>The daemon that accepts calls, or null if no daemon is listening.</summary>
    public InMemoryDaemon? Node { get; set; }

    /// <summary>The number of calls made so far.</summary>
    public int CallCount => _calls.Count;

    /// <summary>The tasks that run the daemon's side of each accepted call.</summary>
    public List<Task> ServerTasks { get; } = [];

    /// <summary>Simulates the loss of all connections.</summary>
    public void BreakAllConnections() => _calls.ForEach(static call => call.BreakConnection());

    /// <inheritdoc/>
    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options)
    {
        var call = new InMemorySessionCall(world, bufferCapacity: 4, Node?.KilledTokenSource.Token ?? CancellationToken.None);
        _calls.Add(call);
        if (Node is { } node) ServerTasks.Add(call.ServeAsync("session of the client", node.GrpcGroupService.Session));
        else call.BreakConnection();
        // The casts are safe, because the client makes only group session calls.
        return new AsyncDuplexStreamingCall<TRequest, TResponse>(
            (IClientStreamWriter<TRequest>)(object)call, (IAsyncStreamReader<TResponse>)(object)new EncodedResponseReader(call),
            Task.FromResult(Metadata.Empty), () => call.Status ?? Status.DefaultSuccess, static () => [], call.CrashClient);
    }

    /// <summary>Serializes each response, because the client library reads responses as raw bytes.</summary>
    private sealed class EncodedResponseReader(IAsyncStreamReader<Proto.GroupResponse> responses) : IAsyncStreamReader<byte[]>
    {
        public byte[] Current => responses.Current.ToByteArray();

        public Task<bool> MoveNext(CancellationToken cancellationToken) => responses.MoveNext(cancellationToken);
    }

    /// <inheritdoc/>
    public override TResponse BlockingUnaryCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request) =>
        throw new NotSupportedException("the client library makes no blocking calls");

    /// <inheritdoc/>
    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request) =>
        throw new NotSupportedException(method.FullName);

    /// <inheritdoc/>
    public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request) =>
        throw new NotSupportedException(method.FullName);

    /// <inheritdoc/>
    public override AsyncClientStreamingCall<TRequest, TResponse> AsyncClientStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options) => throw new NotSupportedException(method.FullName);
}
