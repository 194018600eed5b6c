using Membership.Settings.Agents;

namespace Membership.Configuration;

/// <summary>The result of querying a fence agent on this host for its metadata.</summary>
/// <param name="IsInstalled">True if the agent is installed on this host.</param>
/// <param name="Metadata">The agent's metadata, or null if it returned nothing usable.</param>
/// <param name="Problem">The reason that there is no metadata, phrased to follow "it". Empty on success.</param>
public sealed record FenceAgentQueryResult(bool IsInstalled, FenceAgentMetadata? Metadata, string Problem);

/// <summary>
/// Queries the locally installed fence agents for the parameters that they accept. The query does not contact any fence device.
/// </summary>
public static class FenceAgentMetadataQuery
{
    /// <summary>How long an agent may take to print its metadata.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    /// <summary>Queries every agent that the configuration uses and returns the results by agent name.</summary>
    /// <param name="configuration">The configuration that lists the fence devices.</param>
    /// <param name="timeout">An agent that takes longer is killed.</param>
    public static async Task<IReadOnlyDictionary<string, FenceAgentQueryResult>> QueryAsync(
        ClusterConfiguration configuration, TimeSpan timeout)
    {
        string[] agents =
        [
            .. configuration.Nodes.SelectMany(static node => node.FencingLevels)
                .SelectMany(static level => level)
                .Select(static device => device.Agent)
                .Distinct(),
        ];
        var results = await Task.WhenAll(agents.Select(agent => QueryAsync(agent, timeout)));
        return agents.Zip(results).ToDictionary(static each => each.First, static each => each.Second, StringComparer.Ordinal);
    }

    /// <summary>Queries one agent, and kills it if it runs longer than <paramref name="timeout"/>.</summary>
    public static async Task<FenceAgentQueryResult> QueryAsync(string agent, TimeSpan timeout)
    {
        var (isInstalled, metadata, problem) = await new AgentMetadataQuery(timeout).QueryFenceAgentAsync(agent);
        return new FenceAgentQueryResult(isInstalled, metadata is null ? null : FenceAgentMetadata.From(metadata), problem);
    }
}
