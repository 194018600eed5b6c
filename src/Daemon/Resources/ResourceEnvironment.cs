using System.Text.Json.Nodes;
using Membership.KeeperContract;

namespace Membership.Daemon.Resources;

/// <summary>Adds the environment variables that give a cluster-started program its node name and resource name.</summary>
internal static class ResourceEnvironment
{
    /// <summary>The environment variable that holds the node name.</summary>
    public const string NodeNameVariable = "MEMBERSHIP_NODE";

    /// <summary>The environment variable that holds the resource name.</summary>
    public const string ResourceNameVariable = "MEMBERSHIP_RESOURCE";

    // The key in the resource's settings, spelled as in the configuration file.
    private const string EnvironmentSettingKey = "environment";

    /// <summary>
    /// Returns the command with these variables added if it starts a program. They are not in the resource definition, because that must be
    /// identical on all nodes.
    /// </summary>
    /// <remarks>A variable of the same name in the configuration takes precedence.</remarks>
    public static KeeperCommand AddTo(KeeperCommand command, string node)
    {
        if (command is not KeeperCommand.Start { Type: "process" or "script" or "hook" or "ocf" or "container" } start
            || JsonNode.Parse(start.Settings) is not JsonObject settings)
            return command;
        if (settings[EnvironmentSettingKey] is not JsonObject variables) settings[EnvironmentSettingKey] = variables = [];
        if (!variables.ContainsKey(NodeNameVariable)) variables[NodeNameVariable] = node;
        if (!variables.ContainsKey(ResourceNameVariable)) variables[ResourceNameVariable] = start.Name;
        return start with { Settings = settings.ToJsonString() };
    }
}
