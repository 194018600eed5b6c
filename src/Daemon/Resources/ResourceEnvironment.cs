using System.Text.Json.Nodes;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;

namespace Membership.Daemon.Resources;

/// <summary>Passes the node name and resource name to a resource's programs, and the index of a clone's copy to its OCF agent.</summary>
internal static class ResourceEnvironment
{
    /// <summary>The environment variable that holds the node name.</summary>
    public const string NodeNameVariable = "MEMBERSHIP_NODE";

    /// <summary>The environment variable that holds the resource name.</summary>
    public const string ResourceNameVariable = "MEMBERSHIP_RESOURCE";

    // The key in the resource's settings, spelled as in the configuration file.
    private const string EnvironmentSettingKey = "environment";

    /// <summary>
    /// Returns the command with these facts added if it starts a program or scans for one. They are not in the resource definition, because
    /// that must be identical on all nodes, and because the copies of a clone must not restart when one is added.
    /// </summary>
    /// <remarks>A variable of the same name in the configuration takes precedence.</remarks>
    /// <param name="configured">The resources in this node's configuration file.</param>
    public static KeeperCommand AddTo(KeeperCommand command, string node, IReadOnlyList<ResourceSpec>? configured = null) => command switch
    {
        KeeperCommand.Start start when RunsPrograms(start.Type) =>
            start with { Settings = AddTo(start.Settings, start.Name, start.Type, node, configured ?? []) },
        KeeperCommand.AddScanTarget target when RunsPrograms(target.Type) =>
            target with { Settings = AddTo(target.Settings, target.Name, target.Type, node, configured ?? []) },
        _ => command,
    };

    /// <summary>
    /// Returns the start of a <c>postgresql</c> resource with this node's id, and with the absolute path of its secret file.
    /// </summary>
    /// <param name="stateId">The id of the state directory, or 0 if the keeper must not get one.</param>
    public static KeeperCommand.Start AddToDatabase(KeeperCommand.Start start, NodeId self, ulong stateId, Func<string, string> resolvePath)
    {
        if (JsonNode.Parse(start.Settings) is not JsonObject settings) return start;
        settings["node_id"] = self.Value;
        if (stateId != 0) settings["state_id"] = stateId;
        if (settings["secret_file"]?.GetValue<string>() is { } file) settings["secret_file"] = resolvePath(file);
        return start with { Settings = settings.ToJsonString() };
    }

    private static bool RunsPrograms(string type) => type is "process" or "script" or "hook" or "ocf" or "container";

    private static string AddTo(string json, string name, string type, string node, IReadOnlyList<ResourceSpec> configured)
    {
        if (JsonNode.Parse(json) is not JsonObject settings) return json;
        if (settings[EnvironmentSettingKey] is not JsonObject variables) settings[EnvironmentSettingKey] = variables = [];
        if (!variables.ContainsKey(NodeNameVariable)) variables[NodeNameVariable] = node;
        if (!variables.ContainsKey(ResourceNameVariable)) variables[ResourceNameVariable] = name;
        if (type != "ocf" || name.Split('@') is not [var clone, _]) return settings.ToJsonString();

        // The file may already lack a copy that the active configuration still has.
        var copies = configured.Where(spec => spec.CopyOf == clone).Select(static spec => spec.Name).Union([name]).ToList();
        settings["copy"] = new JsonObject { ["index"] = copies.IndexOf(name), ["count"] = copies.Count };
        return settings.ToJsonString();
    }
}
