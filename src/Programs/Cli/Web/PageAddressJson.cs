using System.Text.Json.Serialization.Metadata;

namespace Membership.Cli.Web;

/// <summary>The output of <c>mbr page</c>. The URL includes the access token.</summary>
internal sealed record PageAddressJson(string Url) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => WebJsonContext.Default.PageAddressJson;
}
