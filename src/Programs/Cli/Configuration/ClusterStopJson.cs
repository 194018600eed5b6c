using System.Text.Json.Serialization.Metadata;

namespace Membership.Cli.Configuration;

/// <summary>The output of <c>mbr cluster stop</c>.</summary>
internal sealed record ClusterStopJson(
    IReadOnlyList<string> Members, IReadOnlyList<string> Absent, IReadOnlyList<string> Remaining, IReadOnlyList<string> Held,
    IReadOnlyList<string> Unconfirmed, IReadOnlyList<string> Unaccounted) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => ConfigurationJsonContext.Default.ClusterStopJson;
}
