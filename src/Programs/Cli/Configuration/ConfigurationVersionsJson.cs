using System.Text.Json.Serialization.Metadata;
using Membership.Changes;
using Membership.V1;

namespace Membership.Cli.Configuration;

/// <summary>The output of <c>mbr config versions</c>.</summary>
internal sealed record ConfigurationVersionsJson(
    string File, ulong Version, ulong InstalledVersion, bool Active, bool Edited, IEnumerable<NodeProgressJson> Nodes,
    IEnumerable<StoredVersionJson> Stored) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => ConfigurationJsonContext.Default.ConfigurationVersionsJson;

    public static ConfigurationVersionsJson From(
        ManagedConfiguration state, IEnumerable<NodeProgress> nodes, IReadOnlyDictionary<ulong, string> changes) => new(
        state.File, state.Desired?.Version ?? 0, state.InstalledVersion, state.Active, state.Edited, nodes.Select(NodeProgressJson.From),
        state.Stored.Select(
            each => new StoredVersionJson(each.Version, each.Digest, each.Author, each.StoredUnixMs, changes[each.Version])));
}

/// <summary>A version of the managed configuration that the node has stored.</summary>
internal sealed record StoredVersionJson(ulong Version, string Digest, string Author, long StoredUnixMs, string Change);

/// <summary>The output of <c>mbr config rollback</c> if it could restore only this node's file.</summary>
internal sealed record LocalRollbackJson(
    ulong Version, bool Local, bool Committed, bool Restored, IEnumerable<LineChangeJson> Lines, IEnumerable<string> Next) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => ConfigurationJsonContext.Default.LocalRollbackJson;
}
