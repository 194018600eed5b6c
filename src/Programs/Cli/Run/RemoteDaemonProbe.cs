using System.Net.Sockets;
using System.Security.Authentication;
using Membership.Client;
using Membership.Grpc.Tls;

namespace Membership.Cli.Run;

/// <summary>Makes one test connection to a remote daemon, so that a failure can be reported with its exact cause.</summary>
internal static class RemoteDaemonProbe
{
    /// <summary>Returns true for a remote <c>https://</c> address and false for a socket path.</summary>
    public static bool IsRemote(string address) => address.StartsWith("https://", StringComparison.Ordinal);

    /// <summary>Parses a remote address, and throws a usage error if it is invalid.</summary>
    public static Uri Parse(string address) =>
        Endpoint.TryParseUri(address, out var uri) && uri is { Scheme: "https", Port: > 0, PathAndQuery: "/", UserInfo: "" }
            ? uri
            : throw new CliException(
                ErrorCatalogue.InvalidCommandLine, ("problem", $"{address} is not an address like https://10.0.0.1:7801"),
                ("help", "mbr status --help"));

    /// <summary>Returns once the daemon has accepted the client certificate. Otherwise throws an error that names the cause.</summary>
    public static async Task CheckAsync(Uri address, TlsFiles files, CancellationToken cancellationToken)
    {
        try
        {
            await using var stream = await TlsChannel.ConnectAsync(address, files, cancellationToken);
            await AwaitFirstResponseAsync(stream, cancellationToken);
        }
        catch (TlsFileException unusable)
        {
            throw new CliException(ErrorCatalogue.TlsFileUnusable, unusable, ("detail", unusable.Message.TrimEnd('.')));
        }
        catch (AuthenticationException untrusted)
        {
            throw new CliException(
                ErrorCatalogue.ServerUntrusted, untrusted, ("socket", address), ("detail", GetInnermostMessage(untrusted).TrimEnd('.')));
        }
        catch (SocketException failed)
        {
            throw new CliException(ErrorCatalogue.ConnectFailed, failed, ("socket", address), ("detail", failed.Message));
        }
        catch (IOException broken)
        {
            // The connection closed during the handshake.
            throw new CliException(
                ErrorCatalogue.ConnectFailed, broken, ("socket", address), ("detail", GetInnermostMessage(broken).TrimEnd('.')));
        }
    }

    // In TLS 1.3 the client finishes the handshake before the server verifies its certificate, so a rejection appears only on the first
    // read.
    private static async Task AwaitFirstResponseAsync(Stream stream, CancellationToken cancellationToken)
    {
        try
        {
            await stream.WriteAsync(SocketProbe.Http2ClientPreface, cancellationToken);
            await stream.ReadExactlyAsync(new byte[SocketProbe.FrameHeaderBytes], cancellationToken);
        }
        catch (IOException refused)
        {
            throw new CliException(ErrorCatalogue.CertificateRefused, refused, ("detail", GetInnermostMessage(refused).TrimEnd('.')));
        }
    }

    private static string GetInnermostMessage(Exception exception)
    {
        while (exception.InnerException is { } inner) exception = inner;
        return exception.Message;
    }
}
