using System.Collections.Concurrent;
using System.Net;
using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Membership.Grpc.Server.Connections;
using Membership.Grpc.Tls;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;

namespace Membership.Grpc.Server.Tls;

/// <summary>
/// Listens for HTTP/2 over mutual TLS on one address. The handshake fails unless the client has a certificate from a trusted CA.
/// </summary>
/// <remarks>
/// The files of <paramref name="credentials"/> are checked for changes at each handshake. An established connection is closed when its
/// certificate expires or its CA is no longer trusted.
/// </remarks>
public sealed class TlsListener(IPEndPoint address, TlsCredentials credentials)
{
    /// <summary>The timeout for a TLS handshake.</summary>
    public static readonly TimeSpan HandshakeMax = TimeSpan.FromSeconds(5);

    /// <summary>The suites of TLS 1.3, and those of TLS 1.2 that also have forward secrecy and authenticated encryption.</summary>
    private static readonly TlsCipherSuite[] CipherSuites =
    [
        TlsCipherSuite.TLS_AES_256_GCM_SHA384, TlsCipherSuite.TLS_AES_128_GCM_SHA256, TlsCipherSuite.TLS_CHACHA20_POLY1305_SHA256,
        TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
        TlsCipherSuite.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384, TlsCipherSuite.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
    ];

    private static readonly object IntermediatesKey = new();

    private readonly ConcurrentDictionary<ConnectionContext, X509Certificate2> _connections = new();

    /// <summary>The address to listen on. Port 0 selects a free port.</summary>
    public IPEndPoint Address { get; } = address;

    /// <summary>If set, only connections to a local address in this network are accepted.</summary>
    public IPNetwork? Within { get; init; }

    /// <summary>Whether clients may use TLS 1.2 as well as TLS 1.3.</summary>
    public bool AllowsTls12 { get; init; }

    /// <summary>The connection limits. Connections that are still in their handshake count towards them.</summary>
    public ConnectionLimits Limits { get; init; } = new();

    /// <summary>Called with the remote address and the reason when a connection is rejected. Must not throw or block.</summary>
    public Action<string, string>? Refused { get; init; }

    /// <summary>The number of connections that have completed their handshake.</summary>
    public int Count => _connections.Count;

    /// <summary>
    /// Reloads the certificate files if they have changed, and closes the connections whose client certificate is no longer valid.
    /// </summary>
    public void Refresh()
    {
        var identity = credentials.Refresh();
        foreach (var (connection, certificate) in _connections)
        {
            if (identity.Vouches(
                certificate,
                connection.Items.TryGetValue(IntermediatesKey, out var intermediates) ? (X509Certificate2Collection?)intermediates : null))
                continue;
            Refused?.Invoke(
                FormatRemoteAddress(connection),
                $"its certificate ({certificate.Subject}) has expired or is no longer signed by a trusted CA");
            connection.Abort(new ConnectionAbortedException("The client's certificate is no longer valid."));
        }
    }

    internal void Listen(KestrelServerOptions kestrel)
    {
        var gate = new ConnectionLimiter(Limits);
        kestrel.Listen(Address, listen =>
        {
            listen.Protocols = HttpProtocols.Http2;
            listen.Use(next => async connection =>
            {
                if (connection.Features.Get<IConnectionSocketFeature>()?.Socket is { } socket) HalfOpenConnections.Cut(socket);
                var source = (connection.RemoteEndPoint as IPEndPoint)?.Address.ToString() ?? "unknown";
                var localAddress = (connection.LocalEndPoint as IPEndPoint)?.Address;
                if (Within is { } network && (localAddress is null || !network.Contains(localAddress)))
                {
                    Refused?.Invoke(FormatRemoteAddress(connection), $"the local address {localAddress} is outside the configured network");
                    return;
                }
                using var slot = gate.TryAcquireSlot(source, out var why);
                if (slot is null) Refused?.Invoke(FormatRemoteAddress(connection), why);
                else await next(connection).ConfigureAwait(false);
            });
            listen.UseHttps(new TlsHandshakeCallbackOptions
            {
                HandshakeTimeout = HandshakeMax,
                OnConnection = context => ValueTask.FromResult(CreateHandshakeOptions(context.Connection)),
            });
            listen.Use(next => connection => ServeAsync(connection, next));
        });
    }

    private SslServerAuthenticationOptions CreateHandshakeOptions(ConnectionContext connection)
    {
        var options = credentials.Refresh().ServerOptions(
            (_, certificate, chain, errors) => ValidateClientCertificate(connection, certificate, chain, errors));
        if (!AllowsTls12) return options;
        options.EnabledSslProtocols |= SslProtocols.Tls12;
        options.CipherSuitesPolicy = new CipherSuitesPolicy(CipherSuites);
        return options;
    }

    private async Task ServeAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        if (connection.Features.Get<ITlsConnectionFeature>()?.ClientCertificate is not { } certificate)
        {
            // Defensive: the handshake already requires a certificate.
            Refused?.Invoke(FormatRemoteAddress(connection), "it has no certificate");
            return;
        }
        _connections[connection] = certificate;
        try
        {
            await next(connection).ConfigureAwait(false);
        }
        finally
        {
            _connections.TryRemove(connection, out _);
        }
    }

    private bool ValidateClientCertificate(
        ConnectionContext connection, X509Certificate? certificate, X509Chain? chain, SslPolicyErrors errors)
    {
        if (errors == SslPolicyErrors.None)
        {
            // The intermediate certificates are sent only in the handshake. Copy them, because the chain is disposed when this callback
            // returns.
            connection.Items[IntermediatesKey] = new X509Certificate2Collection(
                (X509Certificate2[])
                [
                    .. chain!.ChainElements.Skip(1)
                        .SkipLast(1)
                        .Select(static element => X509CertificateLoader.LoadCertificate(element.Certificate.RawDataMemory.Span)),
                ]);
            return true;
        }

        // The handshake has tried only one of the CAs with the issuer's name.
        if (errors == SslPolicyErrors.RemoteCertificateChainErrors && certificate is X509Certificate2 client
            && credentials.Current.Vouches(client))
            return true;

        var why = certificate is null
            ? "it has no certificate"
            : $"its certificate ({certificate.Subject}) is not valid: "
              + $"{string.Join("; ", chain?.ChainStatus.Select(status => status.StatusInformation.TrimEnd('.', ' ', '\n')) ?? [errors.ToString()])}";
        Refused?.Invoke(FormatRemoteAddress(connection), why);
        return false;
    }

    private static string FormatRemoteAddress(ConnectionContext connection) => connection.RemoteEndPoint?.ToString() ?? "unknown";
}
