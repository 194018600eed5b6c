using System.Text.Json.Nodes;
using Membership.Settings.Agents;

namespace Membership.Configuration;

/// <summary>Parses the keys of <c>type: ocf</c> into the settings that the keeper reads.</summary>
/// <remarks>
/// The settings contain only what the file sets. They must be equal on all nodes, so they cannot depend on the installed agent.
/// </remarks>
internal static class OcfSettingsReader
{
    public static readonly string[] Keys =
    [
        "agent", "parameters", "secret_files", "shell_parameters", "environment", "check_level", "validate", "roles", "may_lose_writes",
        .. SharedResourceKeys.CheckKeys,
    ];

    private const int CheckLevelMax = 1000;

    private static readonly (string Key, string Setting, TimeSpan Min)[] Times =
    [
        ("check", "check_interval_ms", TimeSpan.FromSeconds(1)),
        ("check_timeout", "check_timeout_ms", TimeSpan.FromMilliseconds(100)),
        ("start_timeout", "start_timeout_ms", TimeSpan.FromMilliseconds(100)),
    ];

    public static JsonObject Read(ConfigurationErrorList errors, YamlMapBinder map)
    {
        var settings = new JsonObject { ["agent"] = ReadAgent(map) };
        var parameters = ReadNamedValues(errors, map, "parameters", "Example: parameters: { configfile: /etc/nginx/nginx.conf }.");
        var secretFiles = ReadNamedValues(errors, map, "secret_files", "Example: secret_files: { password: /etc/membership/db.secret }.");
        var shellParameters = ReadShellParameters(errors, map, [.. parameters.Keys, .. secretFiles.Keys]);
        foreach (var parameter in parameters.Values) CheckParameter(errors, parameter, shellParameters);
        foreach (var file in secretFiles.Values)
        {
            if (parameters.ContainsKey(file.Name)) errors.Add(file.At, file.Path, "is also set in parameters. Delete one of them.");
            else if (!SharedResourceKeys.IsAbsoluteFilePath(file.Value))
                errors.Add(file.At, file.Path, "must be the absolute path of a file that contains the value.");
        }

        if (parameters.Count > 0) settings["parameters"] = ToJson(parameters);
        if (secretFiles.Count > 0) settings["secret_files"] = ToJson(secretFiles);
        if (shellParameters.Count > 0)
            settings["shell_parameters"] = new JsonArray([.. shellParameters.Select(static name => JsonValue.Create(name))]);
        if (ReadEnvironment(errors, map) is { Count: > 0 } environment) settings["environment"] = environment;
        ReadTimes(map, settings);
        if (map.Find("check_level") is not null) settings["check_level"] = map.ReadNumber("check_level", 0, CheckLevelMax, 0);
        if (!map.ReadBool("validate", true)) settings["validate"] = false;
        if (ReadRoles(map)) settings["roles"] = true;
        return settings;
    }

    private static bool ReadRoles(YamlMapBinder map)
    {
        var (hasRoles, mayLoseWrites) = (map.ReadBool("roles", false), map.ReadBool("may_lose_writes", false));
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
    private static SortedDictionary<string, NamedValue> ReadNamedValues(
        ConfigurationErrorList errors, YamlMapBinder map, string key, string remedy)
    {
        SortedDictionary<string, NamedValue> values = new(StringComparer.Ordinal);
        foreach (var (name, value) in map.ReadEntries(key, remedy))
        {
            var path = $"{map.PathOf(key)}.{Printable.Escape(name.Text)}";
            if (name.Text == "OCF_CHECK_LEVEL") errors.Add(name, path, "is not a parameter. Set check_level for the resource instead.");
            else if (!OcfParameters.IsValidName(name.Text))
                errors.Add(
                    name, path,
                    "is not a valid parameter name. Use only letters, digits, dots, dashes and underscores, "
                    + "and do not start with CRM_meta_.");
            else if (map.ReadScalar(value, path, "a single value", "Use \"\" for an empty value.") is not { } text) continue;
            else if (!SharedResourceKeys.IsValidProcessArgument(text))
                errors.Add(value, path, "contains a character that cannot be passed to a program. Remove the character.");
            else if (!values.TryAdd(name.Text, new NamedValue(name.Text, text, value, path)))
                errors.Add(name, path, "is defined twice. Delete one of them.");
        }
        return values;
    }

    private static SortedSet<string> ReadShellParameters(ConfigurationErrorList errors, YamlMapBinder map, HashSet<string> configured)
    {
        SortedSet<string> names = new(StringComparer.Ordinal);
        foreach (var (name, at, path) in map.ReadStringOrStrings(
            "shell_parameters", "the name of a parameter", "Example: shell_parameters: [monitor_script]."))
        {
            if (configured.Contains(name)) names.Add(name);
            else errors.Add(at, path, () => $"is {Printable.Quote(name)}, which neither parameters nor secret_files sets. Delete it.");
        }
        return names;
    }

    private static void CheckParameter(ConfigurationErrorList errors, NamedValue parameter, SortedSet<string> shellParameters)
    {
        var isSecret = OcfParameters.IsSecret(parameter.Name, parameter.Value) && parameter.Value is not ("" or "true" or "false");
        if (isSecret)
            errors.AddWarning(
                parameter.At, parameter.Path,
                "looks like a secret. Everyone who may read the configuration or the cluster's state can see it. "
                + $"Put it into a file with mode 0600, and use secret_files: {{ {parameter.Name}: FILE }}.");
        if (OcfParameters.FindShellCharacter(parameter.Value) is not { } character || shellParameters.Contains(parameter.Name)) return;
        errors.Add(
            parameter.At, parameter.Path,
            $"contains {(isSecret ? "a character" : char.IsControl(character) ? "a line break" : $"the character {character}")}, "
            + "which a shell acts on. Many agents pass values to a shell as root. "
            + $"Remove it, or allow it with shell_parameters: [{parameter.Name}].");
    }

    private static JsonObject ReadEnvironment(ConfigurationErrorList errors, YamlMapBinder map)
    {
        var environment = SharedResourceKeys.ReadEnvironment(errors, map);
        if (environment.FirstOrDefault(static each => each.Key.StartsWith("OCF_RES", StringComparison.Ordinal) || each.Key == "OCF_ROOT")
            is { Key: { } name })
            map.AddError("environment", $"sets {name}, which the cluster sets. Delete it, and use parameters for the agent's parameters.");
        return environment;
    }

    private static void ReadTimes(YamlMapBinder map, JsonObject settings)
    {
        foreach (var (key, setting, min) in Times.Where(each => map.Find(each.Key) is not null))
            settings[setting] = (long)map.ReadDuration(key, min, TimeSpan.FromHours(1), min).TotalMilliseconds;
        // Every type has this key, so an invalid value is reported elsewhere.
        if (map.Find("stop_timeout") is YamlScalar stop && Units.TryParseDuration(stop.Text, out var timeout))
            settings["stop_timeout_ms"] = (long)timeout.TotalMilliseconds;
    }

    private static JsonObject ToJson(SortedDictionary<string, NamedValue> values) =>
        new(values.Select(static each => new KeyValuePair<string, JsonNode?>(each.Key, each.Value.Value)));

    private sealed record NamedValue(string Name, string Value, YamlNode At, string Path);
}
