using System.Globalization;
using Membership.Keeper.Fencing;
using Membership.Keeper.Ocf.Shims;
using Membership.Keeper.Processes;
using Membership.Settings.Agents;

namespace Membership.Keeper.Ocf;

/// <summary>An agent as one resource uses it. Builds the command and the environment of each action.</summary>
/// <param name="resource">The resource's name, which is <c>NAME@NODE</c> for a copy of a clone.</param>
/// <param name="marker">The environment variable (NAME=VALUE) that identifies the agent's processes, also to the shims.</param>
internal sealed class OcfAgent(string resource, OcfSettings settings, string marker, OcfNodeState node)
{
    private const string ParameterPrefix = "OCF_RESKEY_";
    private const string MetaPrefix = $"{ParameterPrefix}CRM_meta_";
    private const string SystemPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

    private readonly Dictionary<string, string> _secrets = [];

    public OcfAgentName Name { get; } = settings.GetAgentName();

    public string Path => Name.GetPath(OcfAgentName.Root);

    /// <summary>False only if the agent's file certainly does not exist.</summary>
    public bool MayBeInstalled
    {
        get
        {
            try
            {
                _ = File.GetUnixFileMode(Path);
                return true;
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                return e is not (FileNotFoundException or DirectoryNotFoundException);
            }
        }
    }

    /// <summary>The reader for the agent's output. It masks the secrets that <see cref="ReadSecrets"/> has read.</summary>
    public OcfOutput Output { get; } = new();

    /// <summary>The resource's name as the agent knows it, without the node of a copy.</summary>
    public string Instance => resource.Split('@')[0];

    /// <summary>The values of <c>OCF_RESKEY_CRM_meta_*</c> that are the same for every action, by the rest of the name.</summary>
    public IReadOnlyDictionary<string, string> MetaAttributes { get; } = CreateMetaAttributes(settings);

    public bool HasRoles => settings.Roles;

    /// <summary>The copy has the primary role, or is being promoted.</summary>
    public bool IsPrimary { get; set; }

    /// <summary>
    /// Reads the secret files. Returns the first error, or null. A parameter whose file is unusable keeps the value that was read last, so
    /// that a running resource can still be stopped.
    /// </summary>
    public string? ReadSecrets()
    {
        string? error = null;
        foreach (var (name, value) in settings.Parameters ?? new Dictionary<string, string>())
        {
            if (OcfParameters.IsSecret(name, value)) Output.AddSecret(value);
        }

        foreach (var (name, path) in settings.SecretFiles ?? new Dictionary<string, string>())
        {
            try
            {
                var secret = SecretFile.Read(path);
                Output.AddSecret(secret);
                settings.RequireSafeForShell(name, secret);
                _secrets[name] = secret;
            }
            catch (ResourceException e)
            {
                error ??= e.Message;
            }
        }

        return error;
    }

    public SpawnRequest CreateRequest(OcfAction action)
    {
        var variables = new Dictionary<string, string>(settings.Environment ?? new Dictionary<string, string>());
        // The agents' library passes bash syntax to $SHELL.
        variables.TryAdd("SHELL", "/bin/bash");
        if (Environment.GetEnvironmentVariable("HA_RSCTMP") is { } temporary) variables.TryAdd("HA_RSCTMP", temporary);
        var path = variables.GetValueOrDefault("PATH") ?? Environment.GetEnvironmentVariable("PATH") ?? SystemPath;
        variables["PATH"] = $"{node.ShimDirectory}:{path}";
        variables["HA_SBIN_DIR"] = node.ShimDirectory;
        foreach (var (name, value) in Name.CreateEnvironment(OcfAgentName.Root)) variables[name] = value;
        variables["OCF_RESOURCE_INSTANCE"] = Instance;
        variables["OCF_EXIT_REASON_PREFIX"] = OcfOutput.ExitReasonPrefix;
        foreach (var (name, value) in (settings.Parameters ?? new Dictionary<string, string>()).Concat(_secrets))
            variables[ParameterPrefix + name] = value;
        variables[$"{ParameterPrefix}crm_feature_set"] = PacemakerVersion.FeatureSet;
        foreach (var (name, value) in MetaAttributes) variables[MetaPrefix + name] = value;
        variables[$"{MetaPrefix}name"] = action.Name;
        variables[$"{MetaPrefix}timeout"] = Format((long)action.Timeout.TotalMilliseconds);
        variables[$"{MetaPrefix}interval"] = Format((long)action.Interval.TotalMilliseconds);
        variables[$"{MetaPrefix}on_node"] = node.Cluster.Node;
        if (HasRoles && action.Interval > TimeSpan.Zero) variables[$"{MetaPrefix}role"] = IsPrimary ? "Master" : "Slave";
        foreach (var (name, value) in action.Notification ?? new Dictionary<string, string>())
            variables[$"{MetaPrefix}notify_{name}"] = value;
        if (action.CheckLevel is { } level) variables["OCF_CHECK_LEVEL"] = variables[$"{ParameterPrefix}OCF_CHECK_LEVEL"] = Format(level);
        return new SpawnRequest([Path, action.Name], "/", ProgramEnvironment.Build(variables, marker));
    }

    private static Dictionary<string, string> CreateMetaAttributes(OcfSettings settings)
    {
        if (settings.Copy is not { } copy) return [];
        var attributes = new Dictionary<string, string>
        {
            ["clone"] = Format(copy.Index),
            ["clone_max"] = Format(copy.Count),
            ["clone_node_max"] = "1",
            ["globally_unique"] = "false",
            ["notify"] = settings.Roles ? "true" : "false",
        };
        if (!settings.Roles) return attributes;
        attributes["promotable"] = "true";
        foreach (var limit in (string[])["master_max", "master_node_max", "promoted_max", "promoted_node_max"]) attributes[limit] = "1";
        return attributes;
    }

    private static string Format(long number) => number.ToString(CultureInfo.InvariantCulture);
}
