using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Membership.Cli.Problems;
using Membership.V1;

namespace Membership.Cli.Configuration;

/// <summary>The active configuration, compared with each node's file.</summary>
internal record ConfigurationStateJson(string Digest, bool Settled, string State, IEnumerable<NodeFileJson> Files)
{
    public static ConfigurationStateJson From(GetConfigurationResponse cluster, string socket) =>
        new(cluster.Digest, cluster.Settled, cluster.State, cluster.Files.Select(file => NodeFileJson.From(file, socket)));
}

/// <summary>The output of <c>mbr config diff</c>.</summary>
internal sealed record ConfigurationDiffJson(
    [property: JsonIgnore] ConfigurationStateJson Cluster,
    [property: JsonPropertyOrder(1)] IEnumerable<ProblemJson> Problems) : ConfigurationStateJson(Cluster), IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => ConfigurationJsonContext.Default.ConfigurationDiffJson;
}

/// <summary>The state of one node's configuration file.</summary>
internal sealed record NodeFileJson(
    uint Id, string Name, string State, string Digest, IEnumerable<SettingDifferenceJson> Differences, string Problem)
{
    public static NodeFileJson From(NodeFile file, string socket) => new(
        Id: file.Node, file.Name, KebabCaseEnumNames.Format(file.State, socket), file.Digest,
        file.Differences.Select(SettingDifferenceJson.From), file.Problem);
}

/// <summary>A setting whose value in a file differs from the active one.</summary>
internal sealed record SettingDifferenceJson(string What, string Running, string File, bool NeedsRestart)
{
    public static SettingDifferenceJson From(ConfigurationDifference difference) =>
        new(difference.What, difference.Running, difference.File, difference.NeedsRestart);
}
