using System.Formats.Asn1;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Membership.Grpc.Tls;

/// <summary>
/// Extracts the subject's names from a certificate: the URI and DNS subject alternative names, or the common name if there are none.
/// </summary>
/// <remarks>
/// As RFC 6125 requires, the common name is ignored if alternative names are present, because those are the names that the CA certifies.
/// </remarks>
public static class CertificateNames
{
    // RFC 5280, 4.2.1.6 (GeneralName): dNSName [2], uniformResourceIdentifier [6].
    private const string SubjectAlternativeNameOid = "2.5.29.17";
    private const string CommonNameOid = "2.5.4.3";
    private static readonly Asn1Tag DnsNameTag = new(TagClass.ContextSpecific, 2);
    private static readonly Asn1Tag UriNameTag = new(TagClass.ContextSpecific, 6);

    /// <summary>
    /// Returns the URIs, followed by the DNS names in lower case. Without either, returns the common name, or an empty list if there is
    /// none.
    /// </summary>
    public static IReadOnlyList<string> Of(X509Certificate2 certificate)
    {
        ArgumentNullException.ThrowIfNull(certificate);
        var names = ReadAlternativeNames(certificate);
        if (names.Count > 0) return names;
        foreach (var part in certificate.SubjectName.EnumerateRelativeDistinguishedNames())
        {
            if (!part.HasMultipleElements && part.GetSingleElementType().Value == CommonNameOid
                && part.GetSingleElementValue() is { Length: > 0 } name)
                return [name];
        }
        return [];
    }

    private static List<string> ReadAlternativeNames(X509Certificate2 certificate)
    {
        List<string> uris = [];
        List<string> hosts = [];
        if (certificate.Extensions.FirstOrDefault(extension => extension.Oid?.Value == SubjectAlternativeNameOid) is not { } found)
            return uris;
        try
        {
            var names = new AsnReader(found.RawData, AsnEncodingRules.DER).ReadSequence();
            while (names.HasData)
            {
                var tag = names.PeekTag();
                if (tag.HasSameClassAndValue(UriNameTag)) uris.Add(names.ReadCharacterString(UniversalTagNumber.IA5String, UriNameTag));
                else if (tag.HasSameClassAndValue(DnsNameTag))
                    hosts.Add(names.ReadCharacterString(UniversalTagNumber.IA5String, DnsNameTag).ToLowerInvariant());
                else names.ReadEncodedValue();
            }
        }
        catch (Exception malformed) when (malformed is AsnContentException or CryptographicException)
        {
            return [];   // return no names rather than names from a partly parsed extension
        }
        uris.AddRange(hosts);
        return uris;
    }
}
