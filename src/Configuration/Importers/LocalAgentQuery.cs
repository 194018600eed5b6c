using Membership.Settings.Agents;

namespace Membership.Import;

/// <summary>Holds the query with which an import reads the metadata of the fence agents and OCF agents on this host.</summary>
internal static class LocalAgentQuery
{
    public static AgentMetadataQuery Default { get; } = new(OcfTimes.MetadataTimeout);
}
