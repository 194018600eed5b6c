using System.Text.Json.Serialization.Metadata;

namespace Membership.Cli.Access;

/// <summary>The output of <c>mbr ca init</c> and <c>mbr ca issue</c>.</summary>
internal sealed record IssuedCertificateJson(string Certificate, string Key, DateTime NotAfter, string Serial) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => AccessJsonContext.Default.IssuedCertificateJson;
}

/// <summary>The output of <c>mbr ca list</c>.</summary>
internal sealed record CertificateListJson(IEnumerable<CertificateJson> Certificates) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => AccessJsonContext.Default.CertificateListJson;
}

/// <summary>A certificate in the directory of the certificate authority.</summary>
internal sealed record CertificateJson(string File, IEnumerable<string> Names, string Use, DateTime NotAfter, int DaysLeft, string Serial);
