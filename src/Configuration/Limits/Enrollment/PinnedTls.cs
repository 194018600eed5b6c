using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Membership.Settings.Enrollment;

/// <summary>TLS 1.3 with a server that is identified by the fingerprint of its public key, without a CA, a host name or a clock.</summary>
public static class PinnedTls
{
    // Trust ends when the fingerprint is replaced, so neither an expiry nor a wrong clock can cause an outage.
    internal static readonly DateTimeOffset NotBefore = DateTimeOffset.UnixEpoch;
    internal static readonly DateTimeOffset NotAfter = new(9999, 1, 1, 0, 0, 0, TimeSpan.Zero);

    /// <summary>Generates a key and a self-signed certificate.</summary>
    public static X509Certificate2 CreateIdentity()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        return new CertificateRequest("CN=membership", key, HashAlgorithmName.SHA256).CreateSelfSigned(NotBefore, NotAfter);
    }

    /// <summary>Returns the SHA-256 of the certificate's SubjectPublicKeyInfo, in lower-case hexadecimal.</summary>
    public static string GetFingerprint(X509Certificate2 certificate) =>
        Convert.ToHexStringLower(SHA256.HashData(certificate.PublicKey.ExportSubjectPublicKeyInfo()));

    /// <summary>Returns true if the text has the form of a fingerprint.</summary>
    public static bool IsFingerprint(string text) => text.Length == 2 * SHA256.HashSizeInBytes && text.All(char.IsAsciiHexDigitLower);

    /// <summary>Returns the options of a client. Its handshake throws <see cref="FingerprintException"/> for any other server.</summary>
    public static SslClientAuthenticationOptions CreateClientOptions(X509Certificate2 identity, string serverFingerprint) => new()
    {
        TargetHost = "",
        ClientCertificateContext = SslStreamCertificateContext.Create(identity, null, offline: true),
        EnabledSslProtocols = SslProtocols.Tls13,
        CertificateChainPolicy = CreateOfflinePolicy(),
        AllowTlsResume = false,
        RemoteCertificateValidationCallback = (_, certificate, _, _) =>
            certificate is X509Certificate2 server
            && (GetFingerprint(server) == serverFingerprint ? true : throw new FingerprintException(GetFingerprint(server))),
    };

    /// <summary>Returns the options of a server that requires a client key but leaves the authentication to the application.</summary>
    public static SslServerAuthenticationOptions CreateServerOptions(X509Certificate2 identity) => new()
    {
        ServerCertificateContext = SslStreamCertificateContext.Create(identity, null, offline: true),
        ClientCertificateRequired = true,
        EnabledSslProtocols = SslProtocols.Tls13,
        CertificateChainPolicy = CreateOfflinePolicy(),
        AllowTlsResume = false,
        RemoteCertificateValidationCallback = static (_, certificate, _, _) => certificate is not null,
    };

    // The default policy would download from addresses that the peer's certificate names.
    private static X509ChainPolicy CreateOfflinePolicy() => new()
    {
        TrustMode = X509ChainTrustMode.CustomRootTrust,
        RevocationMode = X509RevocationMode.NoCheck,
        DisableCertificateDownloads = true,
    };
}

/// <summary>Thrown when a server's key is not the pinned one.</summary>
/// <param name="actual">The fingerprint of the server's key.</param>
public sealed class FingerprintException(string actual)
    : AuthenticationException($"the server's key has the unexpected fingerprint {actual}");
