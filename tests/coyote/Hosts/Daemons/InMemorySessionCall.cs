using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Google.Protobuf;
using Grpc.Core;
using Membership.Daemon.Groups;
using Membership.Daemon.Streams;
using Membership.Exploration.Hosts.Steering;
using Membership.Requests;
using Proto = Membership.V1;

namespace Membership.Exploration.Hosts.Daemons;

/// <summary>
/// An in-memory gRPC session call between a client and a daemon, with a request stream, a response stream and a final status.
/// </summary>
/// <remarks>
/// Responses are buffered as on a real connection. If the buffer is full, the daemon's write does not complete until the client reads.
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "The instance lives until its iteration ends.")]
internal sealed class InMemorySessionCall
    : IAsyncStreamReader<GroupSessionRequest>, IServerStreamWriter<EncodedResponse>, IClientStreamWriter<Proto.GroupRequest>,
        IAsyncStreamReader<Proto.GroupResponse>
{
    private readonly DeterministicRuntime _world;
    private readonly Queue<byte[]> _requests = new();
    private readonly Queue<Proto.GroupResponse> _responses = new();
    private readonly BatchSignal _changed = new();
    private readonly CancellationTokenSource _disconnected;
    private readonly int _bufferCapacity;
    private GroupSessionRequest? _request;
    private Proto.GroupResponse? _response;
    private bool _isComplete;
    private Status? _status;

    /// <param name="world">The world that schedules the call.</param>
    /// <param name="bufferCapacity">The number of responses that can be buffered for the client.</param>
    /// <param name="daemonKilled">A token that is cancelled when the daemon is killed.</param>
    public InMemorySessionCall(DeterministicRuntime world, int bufferCapacity, CancellationToken daemonKilled)
    {
        (_world, _bufferCapacity) = (world, bufferCapacity);
        _disconnected = CancellationTokenSource.CreateLinkedTokenSource(daemonKilled);
    }

    /// <summary>Called with each response at the moment when the daemon writes it.</summary>
    public Action<Proto.GroupResponse>? ResponseWritten { get; set; }

    /// <summary>The call's final status, or null while the call is in progress.</summary>
    public Status? Status => _status;

    /// <inheritdoc/>
    public WriteOptions? WriteOptions { get; set; }

    GroupSessionRequest IAsyncStreamReader<GroupSessionRequest>.Current => _request!;   // not null after MoveNext

    Proto.GroupResponse IAsyncStreamReader<Proto.GroupResponse>.Current => _response!;   // not null after MoveNext

    /// <summary>Starts an actor that runs the daemon's side of the call until the call ends.</summary>
    public Task ServeAsync(
        string name, Func<IAsyncStreamReader<GroupSessionRequest>, IServerStreamWriter<EncodedResponse>, ServerCallContext, Task> serve) =>
        _world.StartActor(name, async () =>
    {
        try
        {
            await serve(this, this, new SessionServerCallContext(_disconnected.Token));
            End(global::Grpc.Core.Status.DefaultSuccess);
        }
        catch (RpcException refused)
        {
            End(refused.Status);
        }
        catch (Exception failure) when (_disconnected.IsCancellationRequested && failure is OperationCanceledException or IOException)
        {
            End(new Status(StatusCode.Cancelled, "disconnected"));
        }
        catch (Exception failure)
        {
            End(new Status(StatusCode.Unknown, failure.ToString()));
            throw;
        }
    });

    /// <summary>Simulates a crash of the client's process.</summary>
    public void CrashClient()
    {
        if (!_disconnected.IsCancellationRequested) _disconnected.Cancel();
        _status ??= new Status(StatusCode.Cancelled, "the client has disconnected");
        _changed.Raise();
    }

    /// <summary>Simulates a lost connection, which both the client and the daemon notice.</summary>
    public void BreakConnection()
    {
        _status ??= new Status(StatusCode.Unavailable, "the connection is lost");
        CrashClient();
    }

    Task IAsyncStreamWriter<Proto.GroupRequest>.WriteAsync(Proto.GroupRequest message) => WriteAsync(message, CancellationToken.None);

    private Task WriteAsync(Proto.GroupRequest message, CancellationToken cancellationToken)
    {
        if (cancellationToken.IsCancellationRequested) return Task.FromCanceled(cancellationToken);
        if (_status is { } status) return Task.FromException(new RpcException(status));
        _requests.Enqueue(message.ToByteArray());
        _changed.Raise();
        return Task.CompletedTask;
    }

    Task IAsyncStreamWriter<Proto.GroupRequest>.WriteAsync(Proto.GroupRequest message, CancellationToken cancellationToken) =>
        WriteAsync(message, cancellationToken);

    Task IClientStreamWriter<Proto.GroupRequest>.CompleteAsync()
    {
        _isComplete = true;
        _changed.Raise();
        return Task.CompletedTask;
    }

    async Task<bool> IAsyncStreamReader<GroupSessionRequest>.MoveNext(CancellationToken cancellationToken)
    {
        while (true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var armed = _changed.WaitForNextRaise();
            if (_requests.TryDequeue(out var request))
            {
                _request = GroupSessionRequest.Parse(new ReadOnlySequence<byte>(request));
                return true;
            }

            if (_isComplete) return false;
            await armed.WaitAsync(cancellationToken);
        }
    }

    Task IAsyncStreamWriter<EncodedResponse>.WriteAsync(EncodedResponse message) => WriteAsync(message, CancellationToken.None);

    Task IAsyncStreamWriter<EncodedResponse>.WriteAsync(EncodedResponse message, CancellationToken cancellationToken) =>
        WriteAsync(message, cancellationToken);

    private async Task WriteAsync(EncodedResponse message, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var response = Proto.GroupResponse.Parser.ParseFrom(message.Bytes.Span);
        ResponseWritten?.Invoke(response);
        while (true)
        {
            var armed = _changed.WaitForNextRaise();
            if (_responses.Count < _bufferCapacity) break;
            await armed.WaitAsync(cancellationToken);
        }

        _responses.Enqueue(response);
        _changed.Raise();
    }

    async Task<bool> IAsyncStreamReader<Proto.GroupResponse>.MoveNext(CancellationToken cancellationToken)
    {
        while (true)
        {
            var armed = _changed.WaitForNextRaise();
            if (_responses.TryDequeue(out _response))
            {
                _changed.Raise();
                return true;
            }

            if (_status is { } status) return status.StatusCode == StatusCode.OK ? false : throw new RpcException(status);
            await armed.WaitAsync(cancellationToken);
        }
    }

    private void End(Status status)
    {
        _status ??= status;
        _changed.Raise();
    }

    private sealed class SessionServerCallContext(CancellationToken disconnected) : ServerCallContext
    {
        protected override string MethodCore => "";

        protected override string HostCore => "memory";

        protected override string PeerCore => "in memory";

        protected override DateTime DeadlineCore => DateTime.MaxValue;

        protected override Metadata RequestHeadersCore => [];

        protected override CancellationToken CancellationTokenCore => disconnected;

        protected override Metadata ResponseTrailersCore { get; } = [];

        protected override Status StatusCore { get; set; }

        protected override WriteOptions? WriteOptionsCore { get; set; }

        protected override IDictionary<object, object> UserStateCore { get; } = new Dictionary<object, object>();

        protected override AuthContext AuthContextCore => throw new NotSupportedException("in-memory calls are not authenticated");

        protected override Task WriteResponseHeadersAsyncCore(Metadata responseHeaders) => Task.CompletedTask;

        protected override ContextPropagationToken CreatePropagationTokenCore(ContextPropagationOptions? options) =>
            throw new NotSupportedException();
    }
}
