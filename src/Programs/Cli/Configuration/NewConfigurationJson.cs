using System.Text.Json.Serialization.Metadata;

namespace Membership.Cli.Configuration;

/// <summary>The output of <c>mbr config init</c>: the paths of the two files and the number of nodes.</summary>
internal sealed record NewConfigurationJson(string Configuration, string Key, int Nodes) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => ConfigurationJsonContext.Default.NewConfigurationJson;
}
