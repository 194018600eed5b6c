using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Membership.Settings;
using Membership.Settings.Enrollment;

namespace Membership.Cli.Setup;

/// <summary>Serves one authenticated request. A <see cref="CliException"/> is returned to the joining host as a failure.</summary>
/// <param name="fingerprint">The fingerprint of the joining host's TLS key.</param>
internal delegate Task<JoinReply> JoinHandler(JoinRequest request, string fingerprint, CancellationToken cancellationToken);

/// <summary>The listener of <c>mbr cluster invite</c>, which admits the first host that presents the token's secret.</summary>
internal sealed class Invitation : IDisposable
{
    /// <summary>Further connections wait in the kernel's queue.</summary>
    public const int ConnectionsMax = 8;

    /// <summary>The time in which a connection must complete its handshake and its request.</summary>
    public static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan ReplyTimeout = TimeSpan.FromSeconds(30);

    /// <summary>Later rejections are not reported, so that a port scanner cannot flood the terminal.</summary>
    private const int ReportedRejectionsMax = 10;

    private readonly X509Certificate2 _identity = PinnedTls.CreateIdentity();
    private readonly byte[] _secret = RandomNumberGenerator.GetBytes(JoinToken.SecretBytes);
    private readonly SemaphoreSlim _handlerTurn = new(1);
    private readonly TcpListener _listener;
    private readonly TimeProvider _time;
    private readonly Action<string> _report;
    private string? _boundFingerprint;
    private int _rejections;
    private JoinedHost? _result;

    /// <summary>Starts to listen.</summary>
    public Invitation(IPEndPoint address, TimeProvider time, Action<string> report)
    {
        (_listener, _time, _report) = (new TcpListener(address), time, report);
        try
        {
            _listener.Start();
        }
        catch (SocketException error)
        {
            Dispose();
            throw new CliException(ErrorCatalogue.CannotListenForJoin, error, ("address", address), ("detail", error.Message));
        }
    }

    /// <summary>Returns the token for a host that reaches this one under the given name or IP address.</summary>
    public JoinToken CreateToken(LinkAddress address, bool isWitness) =>
        new(isWitness, address with { Port = ((IPEndPoint)_listener.LocalEndpoint).Port }, PinnedTls.GetFingerprint(_identity), _secret);

    /// <summary>Serves requests until a host has joined. Returns null if the invitation expires first.</summary>
    /// <remarks>The handler is called for one request at a time. A call that is in progress at the expiry is completed.</remarks>
    public async Task<JoinedHost?> ServeAsync(JoinHandler handler, TimeSpan lifetime, CancellationToken cancellationToken)
    {
        using var expiry = new CancellationTokenSource(lifetime, _time);
        using var closed = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, expiry.Token);
        var workers = Enumerable.Range(0, ConnectionsMax).Select(_ => AcceptAsync(handler, closed.Token, cancellationToken)).ToList();
        await Task.WhenAny(workers);
        await closed.CancelAsync();
        await Task.WhenAll(workers);
        _listener.Stop();
        if (_result is null) cancellationToken.ThrowIfCancellationRequested();
        return _result;
    }

    public void Dispose()
    {
        _listener.Dispose();
        _handlerTurn.Dispose();
        _identity.Dispose();
    }

    private async Task AcceptAsync(JoinHandler handler, CancellationToken closed, CancellationToken cancellationToken)
    {
        while (!closed.IsCancellationRequested && Volatile.Read(ref _result) is null)
        {
            EndPoint? peer = null;
            try
            {
                using var socket = await _listener.AcceptSocketAsync(closed);
                peer = socket.RemoteEndPoint;
                await using var stream = new SslStream(new NetworkStream(socket));
                var (request, fingerprint) = await ReceiveAsync(stream, closed);
                var rejection = Authenticate(request, fingerprint);
                if (rejection is not null) ReportRejection(peer, rejection);
                var reply = rejection is null
                    ? await HandleAsync(() => handler(request, fingerprint, cancellationToken), closed)
                    : new JoinReply(Rejection: rejection);
                await JoinFraming.WriteAsync(stream, reply, JoinJson.Default.JoinReply, cancellationToken)
                    .WaitAsync(ReplyTimeout, _time, cancellationToken);
            }
            catch (Exception error) when (error is OperationCanceledException or TimeoutException)
            {
                if (!closed.IsCancellationRequested) ReportRejection(peer, "timed out");
            }
            catch (Exception error) when (error is IOException or AuthenticationException or CryptographicException
                or SocketException { SocketErrorCode: SocketError.ConnectionAborted or SocketError.ConnectionReset })
            {
                ReportRejection(peer, error.Message);
            }
        }
    }

    private async Task<(JoinRequest Request, string Fingerprint)> ReceiveAsync(SslStream stream, CancellationToken closed)
    {
        using var timeout = new CancellationTokenSource(RequestTimeout, _time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(closed, timeout.Token);
        await stream.AuthenticateAsServerAsync(PinnedTls.CreateServerOptions(_identity), limit.Token);
        using var certificate = stream.RemoteCertificate as X509Certificate2 ?? throw new AuthenticationException("no client certificate");
        return (
            await JoinFraming.ReadAsync(stream, JoinFraming.RequestBytesMax, JoinJson.Default.JoinRequest, limit.Token),
            PinnedTls.GetFingerprint(certificate));
    }

    /// <summary>Returns the reason for a rejection, or null. The first correct secret binds the token to its sender's key.</summary>
    private string? Authenticate(JoinRequest request, string fingerprint)
    {
        if (!CryptographicOperations.FixedTimeEquals(request.Secret, _secret)) return "the token has a wrong secret";
        var bound = Interlocked.CompareExchange(ref _boundFingerprint, fingerprint, null) ?? fingerprint;
        return bound == fingerprint ? null : "another host has already used the token";
    }

    private async Task<JoinReply> HandleAsync(Func<Task<JoinReply>> handle, CancellationToken closed)
    {
        await _handlerTurn.WaitAsync(closed);
        try
        {
            var reply = _result is null ? await handle() : new JoinReply(Result: _result);
            Volatile.Write(ref _result, reply.Result);
            return reply;
        }
        catch (CliException error)
        {
            var failure = error.Entry == ErrorCatalogue.SetupFailed ? $"{error.Message}; {error.Fix}" : error.Message;
            _report($"the join failed: {failure}");
            _report("the invitation stays open for the same host");
            return new JoinReply(Failure: failure);
        }
        finally
        {
            _handlerTurn.Release();
        }
    }

    private void ReportRejection(EndPoint? peer, string reason)
    {
        if (Interlocked.Increment(ref _rejections) <= ReportedRejectionsMax) _report($"closed the connection from {peer}: {reason}");
    }
}
