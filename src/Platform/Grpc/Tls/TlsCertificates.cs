using System.Security.Cryptography.X509Certificates;

namespace Membership.Grpc.Tls;

/// <summary>A client's credentials for mutual TLS as objects, for example from a certificate store or a vault.</summary>
/// <remarks>The caller owns the certificates and must not dispose them while a connection uses them.</remarks>
public sealed record TlsCertificates
{
    /// <summary>The CA certificates that may sign the daemon's certificate, including the self-signed root. No other is trusted.</summary>
    public required X509Certificate2Collection Authorities { get; init; }

    /// <summary>The client's certificate with its private key. Windows requires a key that is not ephemeral.</summary>
    public required X509Certificate2 Certificate { get; init; }

    /// <summary>The intermediate CA certificates to send with <see cref="Certificate"/>.</summary>
    public X509Certificate2Collection Intermediates { get; init; } = [];
}
