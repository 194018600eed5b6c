using Membership.Settings;
using Membership.Settings.Agents;

namespace Membership.Configuration;

/// <summary>A parameter of a fence agent.</summary>
/// <param name="Name">The name under which the agent reads the parameter.</param>
/// <param name="IsRequired">True if the agent cannot run without the parameter.</param>
/// <param name="DeprecatedName">The deprecated name of the same parameter; empty if there is none.</param>
/// <param name="Default">The value that the agent uses when the parameter is not set; empty if there is none.</param>
public sealed record FenceAgentParameter(string Name, bool IsRequired, string DeprecatedName, string Default = "");

/// <summary>The metadata that a fence agent reports about itself.</summary>
/// <param name="Parameters">All parameters, including deprecated aliases.</param>
/// <param name="Actions">The actions that the agent supports.</param>
public sealed record FenceAgentMetadata(IReadOnlyList<FenceAgentParameter> Parameters, IReadOnlyList<string> Actions)
{
    /// <summary>
    /// Finds a parameter by name, treating dashes and underscores as equal. Returns null if the agent has no such parameter.
    /// </summary>
    public FenceAgentParameter? FindParameter(string name) =>
        Parameters.FirstOrDefault(parameter => FenceAgents.IsSameParameter(parameter.Name, name));

    /// <summary>Extracts the parameters and actions from an agent's metadata.</summary>
    /// <remarks>A deprecated name has its own entry, marked as required like its replacement. Only the replacement counts.</remarks>
    public static FenceAgentMetadata From(AgentMetadata metadata) => new(
        [
            .. metadata.Parameters.Select(static each =>
                new FenceAgentParameter(each.Name, each.IsRequired && !each.IsDeprecated, each.Obsoletes, each.Default)),
        ],
        [.. metadata.Actions.Select(static action => action.Name)]);
}
