using System.Formats.Asn1;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace Membership.Settings.Enrollment;

/// <summary>The CA that signs the nodes' certificates for an enrolled witness. Every node derives it from a cluster key.</summary>
/// <remarks>Witnesses store the CA certificate, so the derivation and the subject must never change. See ADR 0011.</remarks>
public static class DerivedAuthority
{
    private const string Subject = "CN=membership cluster";
    private const int ScalarBytes = 32;
    private const int SerialBytes = 16;
    private const string AlternativeNameOid = "2.5.29.17";
    private const int UriNameTag = 6;

    /// <summary>Returns the CA certificate as PEM text, without its private key.</summary>
    public static string ExportCertificate(string cluster, ReadOnlySpan<byte> clusterKey)
    {
        using var authority = Derive(cluster, clusterKey);
        return authority.ExportCertificatePem() + "\n";
    }

    /// <summary>Returns whether a PEM text begins with a certificate that has the name of such a CA.</summary>
    public static bool IsCertificate(string pem)
    {
        try
        {
            using var certificate = X509Certificate2.CreateFromPem(pem);
            return certificate is { Subject: Subject, Issuer: Subject };
        }
        catch (CryptographicException)
        {
            return false;
        }
    }

    /// <summary>Generates a key, and a certificate for it with the given URI as its subject alternative name.</summary>
    public static X509Certificate2 Issue(string cluster, ReadOnlySpan<byte> clusterKey, string nodeUri)
    {
        using var authority = Derive(cluster, clusterKey);
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=membership node", key, HashAlgorithmName.SHA256);
        // SubjectAlternativeNameBuilder would convert the cluster's name to lower case.
        var names = new AsnWriter(AsnEncodingRules.DER);
        using (names.PushSequence())
            names.WriteCharacterString(UniversalTagNumber.IA5String, nodeUri, new Asn1Tag(TagClass.ContextSpecific, UriNameTag));
        request.CertificateExtensions.Add(new X509Extension(AlternativeNameOid, names.Encode(), critical: false));
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForEndEntity(critical: true));
        using var certificate =
            request.Create(authority, PinnedTls.NotBefore, PinnedTls.NotAfter, RandomNumberGenerator.GetBytes(SerialBytes));
        return certificate.CopyWithPrivateKey(key);
    }

    private static X509Certificate2 Derive(string cluster, ReadOnlySpan<byte> clusterKey)
    {
        var scalar = new byte[ScalarBytes];
        HKDF.DeriveKey(HashAlgorithmName.SHA256, clusterKey, scalar, [], Encoding.UTF8.GetBytes($"membership witness ca 1 {cluster}"));
        scalar[0] &= 0x7f;   // below the order of the curve
        using var key = ECDsa.Create(new ECParameters { Curve = ECCurve.NamedCurves.nistP256, D = scalar });
        CryptographicOperations.ZeroMemory(scalar);
        var request = new CertificateRequest(Subject, key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForCertificateAuthority(pathLengthConstraint: 0));
        request.CertificateExtensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.KeyCertSign, critical: true));
        return request.CreateSelfSigned(PinnedTls.NotBefore, PinnedTls.NotAfter);
    }
}
