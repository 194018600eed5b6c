using System.Globalization;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Membership.Grpc.Tls;

/// <summary>The purpose for which a certificate is issued.</summary>
public enum CertificateUse
{
    /// <summary>A certificate for a daemon, which acts as both a server and a client of other daemons.</summary>
    Node,

    /// <summary>A certificate for an application or person that calls daemons.</summary>
    Client,
}

/// <summary>A certificate and its private key, both as PEM text.</summary>
public sealed record IssuedCertificate(string CertificatePem, string KeyPem, DateTime NotAfter, string SerialNumber);

/// <summary>
/// Creates certificate authorities and certificates for mutual TLS. They use ECDSA P-256 with SHA-256 and meet the requirements of TLS 1.3.
/// </summary>
public static class CertificateAuthority
{
    // Certificates are backdated by this much, because clocks differ between hosts and a certificate that is not yet valid is rejected.
    private static readonly TimeSpan ClockSkew = TimeSpan.FromMinutes(5);
    private const int SerialBytes = 16;

    /// <summary>Creates a self-signed certificate authority. It can sign node and client certificates, but not intermediate CAs.</summary>
    public static IssuedCertificate Create(string name, DateTimeOffset now, TimeSpan lifetime)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest(BuildSubject(name), key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(
            certificateAuthority: true, hasPathLengthConstraint: true, pathLengthConstraint: 0, critical: true));
        request.CertificateExtensions.Add(
            new X509KeyUsageExtension(X509KeyUsageFlags.KeyCertSign | X509KeyUsageFlags.CrlSign, critical: true));
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, critical: false));
        using var certificate = request.CreateSelfSigned(now - ClockSkew, now + lifetime);
        return ExportPem(certificate, key);
    }

    /// <summary>Generates a key and issues a certificate for it, signed by the CA. The certificate expires no later than the CA.</summary>
    /// <param name="authority">The CA certificate, including its private key.</param>
    /// <param name="use">The purpose of the certificate.</param>
    /// <param name="name">The common name of the subject.</param>
    /// <param name="alternatives">
    /// The subject alternative names: IP addresses, URIs and DNS names. Clients verify a node's names against the host that they connect
    /// to.
    /// </param>
    /// <param name="now">The current time. The validity period starts slightly earlier to allow for clock skew.</param>
    /// <param name="lifetime">The time from now until the certificate expires.</param>
    public static IssuedCertificate Issue(
        X509Certificate2 authority,
        CertificateUse use,
        string name,
        IEnumerable<string> alternatives,
        DateTimeOffset now,
        TimeSpan lifetime)
    {
        ArgumentNullException.ThrowIfNull(authority);
        ArgumentNullException.ThrowIfNull(alternatives);
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest(BuildSubject(name), key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(false, false, 0, critical: true));
        request.CertificateExtensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.DigitalSignature, critical: true));
        var purposes = new OidCollection { new Oid(TlsIdentity.ClientAuthentication) };
        if (use == CertificateUse.Node) purposes.Add(new Oid(TlsIdentity.ServerAuthentication));
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension(purposes, critical: false));
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, critical: false));
        request.CertificateExtensions.Add(
            X509AuthorityKeyIdentifierExtension
                .CreateFromCertificate(authority, includeKeyIdentifier: true, includeIssuerAndSerial: false));
        if (BuildAlternativeNames(alternatives) is { } names) request.CertificateExtensions.Add(names);

        var begin = Later(now - ClockSkew, authority.NotBefore);
        var end = now + lifetime < authority.NotAfter ? now + lifetime : new DateTimeOffset(authority.NotAfter);
        using var certificate = request.Create(authority, begin, end, GenerateSerialNumber());
        return ExportPem(certificate, key);
    }

    /// <summary>
    /// Returns true if <see cref="Issue"/> accepts the text as a subject alternative name: an IP address, a URI with a scheme, or a DNS
    /// name.
    /// </summary>
    public static bool IsAlternative(string text) =>
        IPAddress.TryParse(text, out _) || IsUri(text) || Uri.CheckHostName(text) == UriHostNameType.Dns;

    private static bool IsUri(string text) =>
        text.Contains("://", StringComparison.Ordinal) && Uri.TryCreate(text, UriKind.Absolute, out _) && text.All(char.IsAscii);

    private static X509Extension? BuildAlternativeNames(IEnumerable<string> names)
    {
        var builder = new SubjectAlternativeNameBuilder();
        var any = false;
        foreach (var name in names)
        {
            any = true;
            if (IPAddress.TryParse(name, out var address)) builder.AddIpAddress(address);
            else if (IsUri(name)) builder.AddUri(new Uri(name));
            else builder.AddDnsName(name);
        }
        return any ? builder.Build() : null;
    }

    private static X500DistinguishedName BuildSubject(string name)
    {
        var subject = new X500DistinguishedNameBuilder();
        subject.AddCommonName(name);
        return subject.Build();
    }

    // RFC 5280, 4.1.2.2: a serial number is positive and at most 20 bytes long. It is random so that it cannot be predicted.
    private static byte[] GenerateSerialNumber()
    {
        var serial = RandomNumberGenerator.GetBytes(SerialBytes);
        serial[0] = (byte)(serial[0] & 0x7f | 0x40);
        return serial;
    }

    private static DateTimeOffset Later(DateTimeOffset a, DateTime b) => a > b ? a : new DateTimeOffset(b);

    private static IssuedCertificate ExportPem(X509Certificate2 certificate, ECDsa key) => new(
        certificate.ExportCertificatePem() + "\n", key.ExportPkcs8PrivateKeyPem() + "\n", certificate.NotAfter.ToUniversalTime(),
        certificate.SerialNumber.ToLower(CultureInfo.InvariantCulture));
}
