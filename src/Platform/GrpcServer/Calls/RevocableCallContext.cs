using System.Globalization;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Grpc.Core;
using Membership.Grpc.Server.Connections;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Membership.Grpc.Server.Calls;

/// <summary>
/// A call context that exists before the first message is read. It is also cancelled when the server stops or the call is revoked, and it
/// exposes the Unix socket peer.
/// </summary>
/// <remarks>
/// Values that come from the gRPC package's own context are available only once the handler runs (<see cref="AttachInnerContext"/>).
/// </remarks>
internal sealed class RevocableCallContext : ServerCallContext, IDisposable
{
    /// <summary>The status of a streaming call that is ended because the server is stopping.</summary>
    public static readonly Status StoppingStatus = new(StatusCode.Unavailable, "The server is shutting down.");

    /// <summary>The UserState key under which the gRPC package looks for the HttpContext in a custom call context.</summary>
    private const string HttpContextKey = "__HttpContext";

    private readonly HttpContext _http;
    private readonly CancellationToken _stopping;
    private readonly CancellationTokenSource _cancellation;
    private readonly Metadata _trailers = [];
    private volatile RpcException? _revocationError;
    private ServerCallContext? _inner;
    private CancellationTokenRegistration _innerCancellation;
    private Metadata? _headers;
    private Action? _onUnanswered;

    public RevocableCallContext(HttpContext http, IMethod method, CancellationToken stopping)
    {
        (_http, _stopping) = (http, stopping);
        (MethodCore, Type) = (method.FullName, method.Type);
        // Capture these now, because the connection's features are reused for the next call after this one ends.
        UnixPeer = http.Features.Get<UnixPeerFeature>();
        ClientCertificate = http.Connection.ClientCertificate;
        _cancellation = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted, stopping);
        CancellationTokenCore = _cancellation.Token;
        http.Features.Set(this);
        if (method.Type == MethodType.DuplexStreaming)
            http.Features.Set<IRequestBodyPipeFeature>(new ObservedRequestBody(http.Request.BodyReader));
        http.Items[HttpContextKey] = http;
    }

    public MethodType Type { get; }

    public UnixPeerFeature? UnixPeer { get; }

    public X509Certificate2? ClientCertificate { get; }

    /// <summary>
    /// The final status of the call. The initial value applies if no handler ever runs because the request could not be read.
    /// </summary>
    public Status FinalStatus { get; set; } = new(StatusCode.Internal, "The request could not be read.");

    /// <summary>The status with which the call was revoked, or null while the caller is still authorized.</summary>
    public Status? RevocationStatus => _revocationError?.Status;

    /// <summary>True if the client has disconnected or cancelled the call.</summary>
    public bool IsAbortedByClient => _http.RequestAborted.IsCancellationRequested;

    public bool IsServerStopping => _stopping.IsCancellationRequested;

    /// <summary>Returns the instance that belongs to one of the gRPC package's call contexts.</summary>
    // The middleware sets this feature for every call.
    public static RevocableCallContext From(ServerCallContext inner) => inner.GetHttpContext().Features.Get<RevocableCallContext>()!;

    /// <summary>
    /// Attaches the gRPC package's context just before the handler runs. The deadline, status and trailers then come from that context.
    /// </summary>
    public void AttachInnerContext(ServerCallContext inner)
    {
        _inner = inner;
        foreach (var entry in _trailers) inner.ResponseTrailers.Add(entry);
        // Propagates the call's deadline.
        _innerCancellation = inner.CancellationToken.UnsafeRegister(static call => ((RevocableCallContext)call!).Cancel(), this);
    }

    /// <summary>Terminates the call with the given status, regardless of what its handler returns.</summary>
    public void AbortCall(Status status)
    {
        _revocationError = new RpcException(status);
        Cancel();
    }

    public void OnUnanswered(Action action)
    {
        _onUnanswered = action;

        // This token fires if and only if the client leaves before the response is complete, though possibly long after the call has ended.
        _http.RequestAborted.UnsafeRegister(static action => ((Action)action!)(), action);
    }

    /// <summary>
    /// Called after the gRPC package has ended the call. If it ended with an error, the client never sees the handler's response, so the
    /// unanswered callback runs.
    /// </summary>
    public void OnCallEnded()
    {
        if (Status.StatusCode != StatusCode.OK) _onUnanswered?.Invoke();
    }

    public void Dispose()
    {
        _innerCancellation.Dispose();
        _cancellation.Dispose();
    }

    protected override string MethodCore { get; }

    protected override string HostCore => _http.Request.Host.Value ?? "";

    protected override string PeerCore
    {
        get
        {
            if (UnixPeer is { Peer: var peer }) return $"unix:pid={peer.ProcessId},uid={peer.UserId}";
            var (address, port) = (_http.Connection.RemoteIpAddress, _http.Connection.RemotePort);
            return address?.AddressFamily == System.Net.Sockets.AddressFamily.InterNetworkV6
                ? $"ipv6:[{address}]:{port}"
                : $"ipv4:{address}:{port}";
        }
    }

    protected override DateTime DeadlineCore => _inner?.Deadline ?? DateTime.MaxValue;

    protected override Metadata RequestHeadersCore => _headers ??= ReadHeaders();

    protected override CancellationToken CancellationTokenCore { get; }

    protected override Metadata ResponseTrailersCore => _inner?.ResponseTrailers ?? _trailers;

    protected override Status StatusCore
    {
        get => _inner?.Status ?? Status.DefaultSuccess;
        set => Inner.Status = value;
    }

    protected override WriteOptions? WriteOptionsCore
    {
        get => _inner?.WriteOptions;
        set => Inner.WriteOptions = value;
    }

    protected override IDictionary<object, object> UserStateCore => _http.Items!;   // HttpContext allows null values, but none are stored

    protected override AuthContext AuthContextCore => ReadAuthContext();

    private ServerCallContext Inner => _inner ?? throw new InvalidOperationException($"The handler of {MethodCore} has not started yet.");

    protected override Task WriteResponseHeadersAsyncCore(Metadata responseHeaders) => Inner.WriteResponseHeadersAsync(responseHeaders);

    protected override ContextPropagationToken CreatePropagationTokenCore(ContextPropagationOptions? options) =>
        throw new NotSupportedException();

    private void Cancel()
    {
        try
        {
            _cancellation.Cancel();
        }
        catch (ObjectDisposedException)
        {
            // The call has already ended.
        }
    }

    // Skips malformed binary headers. The gRPC package's implementation would throw for them inside the handler.
    private Metadata ReadHeaders()
    {
        var headers = new Metadata();
        foreach (var (name, values) in _http.Request.Headers)
        {
            var text = values.ToString();
            if (name.StartsWith(':')) continue;
            if (!name.EndsWith(Metadata.BinaryHeaderSuffix, StringComparison.OrdinalIgnoreCase)) headers.Add(name, text);
            else if (FromBase64(text) is { } bytes) headers.Add(name, bytes);
        }
        return headers;
    }

    // Clients may omit the base64 padding (gRPC over HTTP/2, "Custom-Metadata").
    private static byte[]? FromBase64(string text)
    {
        var bytes = new byte[text.Length];
        return Convert.TryFromBase64String(text.PadRight((text.Length + 3) / 4 * 4, '='), bytes, out int length) ? bytes[..length] : null;
    }

    private AuthContext ReadAuthContext()
    {
        var properties = new Dictionary<string, List<AuthProperty>>();
        if (UnixPeer is not { Peer: var peer }) return _inner?.AuthContext ?? new AuthContext(null, properties);
        Add("unix_uid", peer.UserId);
        Add("unix_gid", peer.GroupId);
        Add("unix_pid", (uint)peer.ProcessId);
        return new AuthContext("unix_uid", properties);

        void Add(string name, uint value) =>
            properties[name] = [AuthProperty.Create(name, Encoding.UTF8.GetBytes(value.ToString(CultureInfo.InvariantCulture)))];
    }
}
