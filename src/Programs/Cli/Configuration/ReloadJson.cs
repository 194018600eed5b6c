using System.Text.Json.Serialization.Metadata;
using Membership.V1;

namespace Membership.Cli.Configuration;

/// <summary>The output of <c>mbr config reload</c>.</summary>
internal sealed record ReloadJson(
    bool Applied, string Caution, IEnumerable<ConfigurationErrorJson> Mistakes, IEnumerable<SettingDifferenceJson> Differences,
    ConfigurationStateJson? Cluster) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => ConfigurationJsonContext.Default.ReloadJson;

    public static ReloadJson From(ReloadResponse response, string socket) => new(
        response.Applied, response.Caution,
        response.Mistakes.Select(static error => new ConfigurationErrorJson(error.Line, error.Column, error.Message)),
        response.Differences.Select(SettingDifferenceJson.From),
        response.Cluster is { } cluster ? ConfigurationStateJson.From(cluster, socket) : null);
}

/// <summary>An error in a configuration file. Line 0 stands for the whole file.</summary>
internal sealed record ConfigurationErrorJson(uint Line, uint Column, string Message);
