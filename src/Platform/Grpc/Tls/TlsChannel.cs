using System.Globalization;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using Grpc.Core;
using Grpc.Net.Client;

namespace Membership.Grpc.Tls;

/// <summary>Creates gRPC channels to a remote server over mutual TLS.</summary>
public static class TlsChannel
{
    /// <summary>The timeout for the TLS handshake. A server that takes longer is treated as unavailable.</summary>
    public static readonly TimeSpan HandshakeMax = TimeSpan.FromSeconds(5);

    /// <summary>The default maximum size of a received message: 4 MiB, as is standard in gRPC.</summary>
    public const int DefaultMaxReceiveBytes = 4 * 1024 * 1024;

    /// <summary>
    /// Creates a channel that connects on its first call. The certificate files are read for each connection, so certificates can be
    /// rotated without a restart.
    /// </summary>
    /// <param name="address">
    /// The server's address as <c>https://host:port</c>. The server's certificate must be valid for this host.
    /// </param>
    /// <param name="files">The client's certificate and key, and the CA certificates that it trusts.</param>
    /// <param name="maxReceiveBytes">The maximum size of a received message, in bytes.</param>
    public static GrpcChannel Open(Uri address, TlsFiles files, int maxReceiveBytes = DefaultMaxReceiveBytes)
    {
        ArgumentNullException.ThrowIfNull(files);
        return OpenWithOptions(address, () => LoadOptions(address, files), maxReceiveBytes);
    }

    /// <summary>Creates a channel whose credentials do not come from certificate files.</summary>
    /// <param name="address">The server's address as <c>https://host:port</c>.</param>
    /// <param name="createOptions">Returns new TLS options for each connection. The channel sets the application protocol.</param>
    /// <param name="maxReceiveBytes">The maximum size of a received message, in bytes.</param>
    public static GrpcChannel OpenWithOptions(Uri address, Func<SslClientAuthenticationOptions> createOptions, int maxReceiveBytes)
    {
        ArgumentNullException.ThrowIfNull(address);
        ArgumentNullException.ThrowIfNull(createOptions);
        if (address.Scheme != Uri.UriSchemeHttps)
            throw new ArgumentException($"The address {address} does not begin with https://.", nameof(address));
        return ClientChannel.Open(address.ToString(), ConnectAsync, maxReceiveBytes);

        async Task<Stream> ConnectAsync(CancellationToken cancellationToken)
        {
            try
            {
                return await TlsChannel.ConnectAsync(address, createOptions(), cancellationToken).ConfigureAwait(false);
            }
            catch (SocketException failure)
            {
                throw new RpcException(
                    new Status(StatusCode.Unavailable, $"Cannot connect to {address.Authority}: {failure.Message}.", failure));
            }
        }
    }

    /// <summary>Connects and performs the TLS handshake. The returned stream is ready for HTTP/2.</summary>
    /// <exception cref="AuthenticationException">
    /// The server's certificate is not valid, or the server does not support the protocol.
    /// </exception>
    /// <exception cref="TlsFileException">The client's certificate, key or CA file cannot be used.</exception>
    /// <exception cref="SocketException">The TCP connection cannot be established.</exception>
    public static async Task<SslStream> ConnectAsync(Uri address, TlsFiles files, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(address);
        return await ConnectAsync(address, LoadOptions(address, files), cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Returns the TLS options for one connection with the credentials in PEM files.</summary>
    /// <exception cref="TlsFileException">The client's certificate, key or CA file cannot be used.</exception>
    public static SslClientAuthenticationOptions LoadOptions(Uri address, TlsFiles files)
    {
        ArgumentNullException.ThrowIfNull(address);
        var identity = TlsIdentity.Load(files, isClient: true);
        if (DescribeExpiry(identity) is { } expiry) throw new TlsFileException(files.Certificate, $"{files.Certificate}: {expiry}");
        return identity.ClientOptions(address.DnsSafeHost);
    }

    /// <summary>Returns the TLS options for one connection with certificate objects.</summary>
    /// <exception cref="AuthenticationException">The certificates cannot be used.</exception>
    public static SslClientAuthenticationOptions CreateOptions(Uri address, TlsCertificates certificates)
    {
        ArgumentNullException.ThrowIfNull(address);
        ArgumentNullException.ThrowIfNull(certificates);
        var identity = TlsIdentity.FromCertificates(certificates);
        // As with files, expiry is a transient failure, so that streams reconnect once the certificate has been renewed.
        if (DescribeExpiry(identity) is { } expiry) throw new IOException($"{identity.Certificate.Subject}: {expiry}");
        return identity.ClientOptions(address.DnsSafeHost);
    }

    /// <summary>Connects and performs the TLS handshake with the given options. The returned stream is ready for HTTP/2.</summary>
    public static async Task<SslStream> ConnectAsync(
        Uri address, SslClientAuthenticationOptions options, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(address);
        ArgumentNullException.ThrowIfNull(options);
        options.ApplicationProtocols = [SslApplicationProtocol.Http2];
        var stream = new SslStream(await TcpConnector.ConnectAsync(address, cancellationToken).ConfigureAwait(false));
        try
        {
            await HandshakeAsync(stream, options, cancellationToken).ConfigureAwait(false);
            return stream;
        }
        catch
        {
            await stream.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    // Check for expiry locally. In TLS 1.3 the server rejects a client certificate after the handshake, by closing the connection without
    // giving a reason.
    private static string? DescribeExpiry(TlsIdentity identity)
    {
        var end = identity.Certificate.NotAfter.ToUniversalTime();
        if (end >= TimeProvider.System.GetUtcNow().UtcDateTime) return null;
        return string.Create(
            CultureInfo.InvariantCulture,
            $"the certificate has expired ({end:yyyy-MM-dd HH:mm} UTC). Issue a new one with mbr ca issue, or correct this host's clock.");
    }

    private static async Task HandshakeAsync(SslStream stream, SslClientAuthenticationOptions options, CancellationToken cancellationToken)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(HandshakeMax);
        try
        {
            await stream.AuthenticateAsClientAsync(options, limit.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new IOException($"the TLS handshake timed out after {HandshakeMax.TotalSeconds} s");
        }
        if (stream.NegotiatedApplicationProtocol != SslApplicationProtocol.Http2)
            throw new AuthenticationException("the server supports TLS but not HTTP/2 (no protocol was negotiated by ALPN)");
    }
}
