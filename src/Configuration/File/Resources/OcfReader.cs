using Membership.ResourceTypes;
using Membership.Settings.Agents;
using static System.TimeSpan;
using static Membership.Configuration.SharedResourceKeys;
using static Membership.Configuration.ValueShapes;

namespace Membership.Configuration;

/// <summary>The keys of <c>type: ocf</c>.</summary>
/// <remarks>
/// The settings contain only what the file sets. They must be equal on all nodes, so they cannot depend on the installed agent.
/// </remarks>
internal sealed class OcfReader() : ResourceReader(Table)
{
    private static readonly KeySection Table = new(NameOf<OcfSettings>(),
    [
        new("agent", AnyText)
        {
            Meaning = "The resource agent, as `PROVIDER:NAME` or `ocf:PROVIDER:NAME`.",
            IsRequired = true,
        },
        new("parameters", MapOf(Scalar))
        {
            Meaning = "The agent's parameters, as a map.",
            MayHoldSecrets = true,
        },
        new("secret_files", MapOf(AnyText))
        {
            Meaning = "Parameters whose values are read from files, as a map of absolute paths.",
        },
        new("shell_parameters", Names)
        {
            Meaning = "The parameters whose values may contain shell syntax.",
        },
        new("environment", MapOf(Scalar))
        {
            Meaning = "Further environment variables for the agent.",
            MayHoldSecrets = true,
        },
        new("check_level", Number(0, 1000))
        {
            Meaning = "`OCF_CHECK_LEVEL` for the recurring `monitor`. Some agents check more deeply at 10 or 20.",
        },
        new("validate", Flag)
        {
            Meaning = "`false` skips `validate-all`, and turns errors against the metadata into warnings. For agents whose own checks are "
                + "wrong.",
            Default = true,
        },
        new("trust_stop", Flag)
        {
            Meaning = "`true` accepts a successful `stop` without a probe. For agents whose `monitor` still reports \"running\" then.",
            Default = false,
        },
        new("roles", Flag)
        {
            Meaning = "Promote one of the `copies` to primary. Requires `may_lose_writes`.",
            Default = false,
        },
        new("may_lose_writes", Flag)
        {
            Meaning = "Accept that a failover of an agent with roles can lose acknowledged writes.",
            Default = false,
        },
        SharedKeys.Health,
        new("check", Duration(FromSeconds(1), FromHours(1)))
        {
            Meaning = "The interval of `monitor`.",
            DefaultText = "the agent's advice",
        },
        SharedKeys.CheckCommand,
        new("check_timeout", Duration(FromMilliseconds(100), FromHours(1)))
        {
            Meaning = "The time limit of `monitor`.",
            DefaultText = "the agent's advice",
        },
        new("start_timeout", Duration(FromMilliseconds(100), FromHours(1)))
        {
            Meaning = "The time limit of `start`.",
            DefaultText = "the agent's advice",
        },
    ])
    {
        Summary = "anything that an [OCF resource agent](../recipes/ocf-agents.md) manages",
        Example = """{ "agent": "heartbeat:nginx" }""",
    };

    public override string ReadSettings(YamlMapBinder map, IReadOnlyList<NodeConfiguration> nodes)
    {
        var agent = ReadAgent(map);
        if (OcfParameters.NeedsTrustStop(agent) && map.Find("trust_stop") is null)
            map.AddWarning(
                WarningKind.AgentParameter, "agent",
                $"is {agent}, which reports \"running\" after its stop, so every move blocks. Add trust_stop: true.");
        var parameters = ReadNamedValues(map, "parameters", "Example: parameters: { configfile: /etc/nginx/nginx.conf }.");
        var secretFiles = ReadNamedValues(map, "secret_files", "Example: secret_files: { password: /etc/membership/db.secret }.");
        var shellParameters = ReadShellParameters(map, [.. parameters.Keys, .. secretFiles.Keys]);
        foreach (var parameter in parameters.Values) CheckParameter(map, parameter, shellParameters);
        foreach (var file in secretFiles.Values)
        {
            if (parameters.ContainsKey(file.Name)) map.Errors.Add(file.At, file.Path, "is also set in parameters. Delete one of them.");
            else if (!IsAbsoluteFilePath(file.Value))
                map.Errors.Add(file.At, file.Path, "must be the absolute path of a file that contains the value.");
        }

        var (interval, timeout) = (map.ReadMillisecondsIfSet("check"), map.ReadMillisecondsIfSet("check_timeout"));
        var startTimeout = map.ReadMillisecondsIfSet("start_timeout");
        var health = CheckSettingsReader.ReadHealthOrCommand(
            map, startTimeout, interval ?? ResourceDefaults.CheckIntervalMs, timeout ?? ResourceDefaults.CheckIntervalMs);
        return SettingsJson.Write(new OcfSettings(
            agent, ListValues(parameters), ListValues(secretFiles), shellParameters.Count == 0 ? null : [.. shellParameters],
            ReadAgentEnvironment(map), interval, timeout, startTimeout, FindStopTimeout(map), map.ReadNumberIfSet("check_level"),
            map.ReadFlag("validate") ? null : false, ReadRoles(map),
            health,
            TrustStop: map.ReadFlag("trust_stop")));
    }

    public override bool HasRoles(YamlMapBinder map) => map.Find("roles") is YamlScalar { Flag: true };

    private static bool ReadRoles(YamlMapBinder map)
    {
        var (hasRoles, mayLoseWrites) = (map.ReadFlag("roles"), map.ReadFlag("may_lose_writes"));
        if (hasRoles && !mayLoseWrites)
            map.AddError(
                "roles",
                "requires may_lose_writes: true. The cluster runs one primary, but cannot know whether the copy that the agent prefers "
                + "has every acknowledged write. For that promise, use type postgresql or drbd.");
        if (mayLoseWrites && !hasRoles) map.AddError("may_lose_writes", "has no effect without roles: true. Delete it.");
        if (hasRoles && (map.Find("health") ?? map.Find("check_command")) is not null)
            map.AddError(
                "roles", "conflicts with health and check_command, because only the agent knows what each role should do. Delete them.");
        return hasRoles;
    }

    private static string ReadAgent(YamlMapBinder map)
    {
        const string Form = "the name of an OCF agent, as PROVIDER:NAME";
        const string Remedy = "Example: agent: \"heartbeat:nginx\". List the installed agents with: mbr resource agents";
        map.Require("agent", Remedy);
        if (map.ReadString("agent", Form, Remedy) is not { } text) return "";
        if (OcfAgentName.TryParse(text, out var name)) return name.ToString();
        map.AddError("agent", $"is {Printable.Quote(text)}, but must be {Form}. {Remedy}");
        return "";
    }

    /// <summary>Parses a map whose keys are parameter names. No message quotes a value, because it may be a secret.</summary>
    private static SortedDictionary<string, NamedValue> ReadNamedValues(YamlMapBinder map, string key, string remedy)
    {
        SortedDictionary<string, NamedValue> values = new(StringComparer.Ordinal);
        foreach (var (name, value) in map.ReadEntries(key, remedy))
        {
            var path = $"{map.PathOf(key)}.{Printable.Escape(name.Text)}";
            if (name.Text == "OCF_CHECK_LEVEL") map.Errors.Add(name, path, "is not a parameter. Set check_level for the resource instead.");
            else if (!OcfParameters.IsValidName(name.Text))
                map.Errors.Add(
                    name, path,
                    "is not a valid parameter name. Use only letters, digits, dots, dashes and underscores, "
                    + "and do not start with CRM_meta_.");
            else if (map.ReadScalar(value, path, "a single value", "Use \"\" for an empty value.") is not { } text) continue;
            else if (!IsValidProcessArgument(text))
                map.Errors.Add(value, path, "contains a character that cannot be passed to a program. Remove the character.");
            else if (!values.TryAdd(name.Text, new NamedValue(name.Text, text, value, path)))
                map.Errors.Add(name, path, "is defined twice. Delete one of them.");
        }
        return values;
    }

    private static SortedSet<string> ReadShellParameters(YamlMapBinder map, HashSet<string> configured)
    {
        SortedSet<string> names = new(StringComparer.Ordinal);
        foreach (var (name, at, path) in map.ReadStringOrStrings(
            "shell_parameters", "the name of a parameter", "Example: shell_parameters: [monitor_script]."))
        {
            if (configured.Contains(name)) names.Add(name);
            else map.Errors.Add(at, path, () => $"is {Printable.Quote(name)}, which neither parameters nor secret_files sets. Delete it.");
        }
        return names;
    }

    private static void CheckParameter(YamlMapBinder map, NamedValue parameter, SortedSet<string> shellParameters)
    {
        if (OcfParameters.FindShellCharacter(parameter.Value) is not { } character || shellParameters.Contains(parameter.Name)) return;
        var isSecret = OcfParameters.IsSecret(parameter.Name, parameter.Value);
        map.Errors.Add(
            parameter.At, parameter.Path,
            $"contains {(isSecret ? "a character" : char.IsControl(character) ? "a line break" : $"the character {character}")}, "
            + "which a shell acts on. Many agents pass values to a shell as root. "
            + $"Remove it, or allow it with shell_parameters: [{parameter.Name}].");
    }

    private static SortedDictionary<string, string>? ReadAgentEnvironment(YamlMapBinder map)
    {
        var environment = ReadEnvironment(map);
        if (environment?.Keys.FirstOrDefault(static key => key.StartsWith("OCF_RES", StringComparison.Ordinal) || key == "OCF_ROOT")
            is { } name)
            map.AddError("environment", $"sets {name}, which the cluster sets. Delete it, and use parameters for the agent's parameters.");
        return environment;
    }

    /// <summary>Every type has this key, so an invalid value is reported elsewhere.</summary>
    private static int? FindStopTimeout(YamlMapBinder map) =>
        map.Find("stop_timeout") is YamlScalar stop && Units.TryParseDuration(stop.Text, out var timeout)
            ? (int)timeout.TotalMilliseconds
            : null;

    private static Dictionary<string, string>? ListValues(SortedDictionary<string, NamedValue> values) =>
        values.Count == 0 ? null : values.ToDictionary(static each => each.Key, static each => each.Value.Value);

    private sealed record NamedValue(string Name, string Value, YamlNode At, string Path);
}
