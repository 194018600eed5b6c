using System.Diagnostics;
using Membership.Settings.Agents;

namespace Membership.Cli.Import;

/// <summary>Queries the locally installed OCF agents for their metadata. That action touches no resource.</summary>
internal static class InstalledOcfAgents
{
    private static readonly AgentMetadataQuery Query =
        new(OcfTimes.MetadataTimeout, static (program, _) => Task.FromResult(Process.Start(program)));

    /// <summary>Returns the metadata of those agents that are installed and print it. <c>mbr config check</c> reports the others.</summary>
    public static async Task<IReadOnlyDictionary<OcfAgentName, AgentMetadata>> QueryAsync(
        IEnumerable<OcfAgentName> agents, LocalHostFacts machine)
    {
        OcfAgentName[] installed = [.. agents.Distinct().Where(agent => machine.HasFile(agent.GetPath(OcfAgentName.Root)))];
        Dictionary<OcfAgentName, AgentMetadata> found = [];
        foreach (var (agent, result) in installed.Zip(await Query.QueryOcfAgentsAsync(installed, OcfAgentName.Root)))
            if (result.Metadata is { } metadata)
                found[agent] = metadata;
        return found;
    }

    /// <summary>Returns the names of the parameters that are unknown, missing, or not plainly of the declared type.</summary>
    public static List<string> FindMismatches(AgentMetadata metadata, IReadOnlyDictionary<string, string> parameters)
    {
        static bool Fits(AgentParameter declared, string value) => value.Length == 0 || declared.Type switch
        {
            "integer" => value.Length < 19 && value.All(char.IsAsciiDigit),
            "boolean" => value is "true" or "false" or "yes" or "no" or "on" or "off" or "1" or "0",
            "select" => declared.Options.Count == 0 || declared.Options.Contains(value),
            _ => true,
        };

        return
        [
            .. parameters.Where(each => !metadata.Parameters.Any(declared => declared.Name == each.Key && Fits(declared, each.Value)))
                .Select(static each => each.Key),
            .. metadata.Parameters.Where(static each => each is { IsRequired: true, IsDeprecated: false, Default: "" })
                .Select(static each => each.Name)
                .Except(parameters.Keys),
        ];
    }
}
