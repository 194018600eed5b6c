using Membership.Settings.Agents;

namespace Membership.Import;

/// <summary>Queries the locally installed OCF agents for their metadata. That action touches no resource.</summary>
internal static class InstalledOcfAgents
{
    /// <summary>Returns the metadata of those agents that are installed and print it. <c>mbr config check</c> reports the others.</summary>
    public static async Task<IReadOnlyDictionary<OcfAgentName, AgentMetadata>> QueryAsync(
        IEnumerable<OcfAgentName> agents, LocalHostFacts machine)
    {
        OcfAgentName[] installed = [.. agents.Distinct().Where(agent => machine.HasFile(agent.GetPath(OcfAgentName.Root)))];
        Dictionary<OcfAgentName, AgentMetadata> found = [];
        foreach (var (agent, result) in installed.Zip(await LocalAgentQuery.Default.QueryOcfAgentsAsync(installed, OcfAgentName.Root)))
            if (result.Metadata is { } metadata)
                found[agent] = metadata;
        return found;
    }

    /// <summary>Returns the names of the parameters that are unknown, missing, or not plainly of the declared type.</summary>
    public static List<string> FindMismatches(AgentMetadata metadata, IReadOnlyDictionary<string, string> parameters) =>
    [
        .. from each in parameters
           where !metadata.Parameters.Any(declared => declared.Name == each.Key && OcfParameters.HasDeclaredType(declared, each.Value))
           select each.Key,
        .. OcfParameters.FindMissing(metadata, parameters.Keys.ToHashSet()).Select(static each => each.Name),
    ];
}
