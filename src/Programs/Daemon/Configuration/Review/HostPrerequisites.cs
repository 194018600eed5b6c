using Membership.Configuration;
using Membership.Failover;
using Membership.Links;
using Membership.ResourceTypes;
using Membership.Settings.Agents;

namespace Membership.Daemon.Configuration.Review;

/// <summary>Finds the agents and files that a configuration needs on this node and that this host lacks.</summary>
/// <remarks><c>config check</c> only warns of them, because it also runs on hosts that are not nodes.</remarks>
internal static class HostPrerequisites
{
    /// <summary>Returns one sentence for each missing item.</summary>
    /// <param name="result">The result of <see cref="ConfigurationCheck.CheckAsync"/>.</param>
    /// <param name="self">This node.</param>
    /// <param name="arrivingSecrets">The names of the secret files that are installed together with the configuration.</param>
    public static async Task<IReadOnlyList<string>> ListMissingAsync(
        ConfigurationResult result, NodeId self, IEnumerable<string> arrivingSecrets)
    {
        if (result.Configuration is not { } file || file.FindNode(self) is null) return [];
        var fenceAgents = await FenceAgentMetadataQuery.QueryAsync(file, FenceAgentMetadataQuery.Timeout);
        var files = result.Warnings.Select(static warning => warning.File).Concat(BundledSecrets.ListNames(file).Select(file.ResolvePath))
            .Concat(BundledSecrets.ListResourcePaths(file, self))
            .Except(arrivingSecrets.Select(file.ResolvePath).Append(file.FilePath));
        return
        [
            .. files.Where(static path => !File.Exists(path)).Select(static path => $"{path} does not exist. Create it first."),
            .. fenceAgents.Where(static agent => !agent.Value.IsInstalled)
                .Select(static agent => $"the fence agent {agent.Key} is not installed. Install it first."),
            .. file.Resources.Where(spec => spec.MayRunOn(self)).Select(FindMissingAgent).OfType<string>(),
        ];
    }

    private static string? FindMissingAgent(ResourceSpec spec) =>
        spec.FindSettings<OcfSettings>() is { } settings && OcfAgentName.TryParse(settings.Agent, out var agent)
        && !File.Exists(agent.GetPath(OcfAgentName.Root))
            ? $"the resource agent {agent} is not installed. {agent.InstallationAdvice}"
            : null;
}
