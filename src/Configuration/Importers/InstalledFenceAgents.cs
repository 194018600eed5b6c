using Membership.Settings;

namespace Membership.Import;

/// <summary>
/// Queries the locally installed fence agents for the parameters they accept. The metadata action does not contact any device.
/// </summary>
internal static class InstalledFenceAgents
{
    private static readonly string[] Folders = ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin"];

    /// <summary>
    /// Returns the parameter names of each known agent that is installed and prints metadata. Parameters of all other agents are imported
    /// without validation.
    /// </summary>
    public static async Task<IReadOnlyDictionary<string, IReadOnlySet<string>>> QueryParametersAsync(
        IEnumerable<string> agents, LocalHostFacts machine, CancellationToken cancellationToken)
    {
        var parametersByAgent = new Dictionary<string, IReadOnlySet<string>>(StringComparer.Ordinal);
        foreach (var agent in agents.Distinct().Where(FenceAgents.PowerAgentNames.Contains))
            if (Folders.Select(folder => Path.Combine(folder, agent)).FirstOrDefault(machine.HasFile) is { } program
                && await LocalAgentQuery.Default.QueryFenceAgentAsync(program).WaitAsync(cancellationToken)
                    is { Metadata.Parameters: { Count: > 0 } parameters })
                parametersByAgent[agent] = parameters.Select(static parameter => parameter.Name).ToHashSet();
        return parametersByAgent;
    }
}
