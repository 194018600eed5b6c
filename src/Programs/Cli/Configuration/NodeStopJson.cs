using System.Text.Json.Serialization.Metadata;

namespace Membership.Cli.Configuration;

/// <summary>The output of <c>mbr node stop</c>.</summary>
internal sealed record NodeStopJson(uint Id, string Name, bool Stopped) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => ConfigurationJsonContext.Default.NodeStopJson;
}
