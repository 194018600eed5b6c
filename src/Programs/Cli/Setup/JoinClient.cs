using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Membership.Settings.Enrollment;

namespace Membership.Cli.Setup;

/// <summary>Sends the requests of a joining host to an <see cref="Invitation"/>.</summary>
internal sealed class JoinClient(JoinToken token, X509Certificate2 identity, TimeProvider time)
{
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(15);

    /// <summary>The inviting side has time limits of its own. This one applies if its host disappears.</summary>
    private static readonly TimeSpan ReplyTimeout = TimeSpan.FromMinutes(5);

    /// <summary>Verifies the invitation's key, and only then sends the request. Throws unless the reply is positive.</summary>
    public async Task<JoinReply> SendAsync(JoinRequest request, CancellationToken cancellationToken)
    {
        try
        {
            return await ExchangeAsync(request, cancellationToken) switch
            {
                { Rejection: { } reason } => throw new CliException(ErrorCatalogue.TokenRejected, ("detail", reason)),
                { Failure: { } reason } => throw new CliException(ErrorCatalogue.JoinFailed, ("detail", reason)),
                var reply => reply,
            };
        }
        catch (FingerprintException error)
        {
            throw new CliException(ErrorCatalogue.WrongInvitation, error, ("address", token.Address));
        }
        catch (Exception error) when (error is SocketException or IOException or AuthenticationException
            || (error is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            throw new CliException(
                ErrorCatalogue.InvitationUnreachable, error, ("address", token.Address), ("port", token.Address.Port),
                ("detail", error is OperationCanceledException ? "timed out" : error.Message));
        }
    }

    private async Task<JoinReply> ExchangeAsync(JoinRequest request, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(ConnectTimeout, time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        await socket.ConnectAsync(token.Address.Host, token.Address.Port, limit.Token);
        await using var stream = new SslStream(new NetworkStream(socket));
        await stream.AuthenticateAsClientAsync(PinnedTls.CreateClientOptions(identity, token.Fingerprint), limit.Token);

        timeout.CancelAfter(ReplyTimeout);
        var source = ((IPEndPoint)socket.LocalEndPoint!).Address;   // The socket is connected.
        string[] addresses = [(source.IsIPv4MappedToIPv6 ? source.MapToIPv4() : source).ToString(), .. request.HostAddresses];
        await JoinFraming.WriteAsync(stream, request with { HostAddresses = addresses }, JoinJson.Default.JoinRequest, limit.Token);
        return await JoinFraming.ReadAsync(stream, JoinFraming.ReplyBytesMax, JoinJson.Default.JoinReply, limit.Token);
    }
}
