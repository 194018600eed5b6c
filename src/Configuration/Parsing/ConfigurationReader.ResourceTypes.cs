using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using Membership.Settings;
using static Membership.Configuration.SharedResourceKeys;

namespace Membership.Configuration;

/// <content>
/// Parses the type-specific settings of a resource into the JSON that the type's implementation reads: one line, with keys in a fixed order
/// and unset values omitted.
/// </content>
public sealed partial class ConfigurationReader
{
    /// <summary>The maximum length of a unit name that systemd accepts.</summary>
    private const int UnitNameLengthMax = 255;

    private const string CheckCommandExample = "[/usr/bin/curl, -f, \"http://127.0.0.1/\"]";

    /// <summary>
    /// The suffixes of systemd units that can be started and stopped. As in systemctl, a name without a suffix means a service.
    /// </summary>
    private static readonly string[] UnitSuffixes =
        [".service", ".socket", ".mount", ".automount", ".swap", ".target", ".path", ".timer", ".slice", ".scope"];

    private static readonly JsonSerializerOptions CompactJson = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    private static readonly (string Type, string[] Words)[] KeysByResourceType =
    [
        ("systemd", ["unit", .. CheckKeys]),
        ("script", ["script", "arguments", "status", "monitor", "environment", "user", "group", .. CheckKeys]),
        ("process", ["command", "directory", "environment", "user", "group", .. CheckKeys]),
        ("ip", ["address", "interface", "mac", "vrrp", "carp", "health", "start_timeout"]),
        ("route", RouteSettingsReader.Keys),
        ("hook", ["started", "stopped", "environment", "user", "group", .. CheckKeys]),
        ("mount", MountSettingsReader.Keys),
        ("ocf", OcfSettingsReader.Keys),
        ("container", ContainerSettingsReader.Keys),
        ("postgresql", PostgresSettingsReader.Keys),
        ("drbd", DrbdSettingsReader.Keys),
        ("balancer", BalancerSettingsReader.Keys),
        (ResourceTypeNames.Consumer, []),
    ];

    // The line on which each virtual IP address first appears, for reporting duplicates.
    private readonly Dictionary<(IPAddress Address, string? LinkLocalInterface), int> _resourceAddresses = [];

    private (string Type, string Settings) ReadResourceTypeAndSettings(YamlMapBinder map, List<NodeConfiguration> nodes)
    {
        map.Require(
            "type",
            "Set type to systemd (a unit), script (an init script), process (a program), ip (a virtual IP), route, "
            + "mount (a file system), ocf (an OCF resource agent), container, postgresql, drbd, balancer, "
            + "hook (commands run on start and stop) or consumer (an application connected to the daemon).");
        var type = map.ReadChoice("type", "", [.. KeysByResourceType.Select(each => (each.Type, each.Type))]);
        if (type.Length == 0) return ("", "{}");
        var typeKeys = KeysByResourceType.First(each => each.Type == type).Words;
        foreach (var key in KeysByResourceType.SelectMany(each => each.Words)
            .Distinct()
            .Where(key => !typeKeys.Contains(key) && map.Find(key) is not null))
        {
            var others = YamlMapBinder.JoinWithOr(KeysByResourceType.Where(each => each.Words.Contains(key)).Select(each => each.Type));
            var remedy = (type, key) switch
            {
                ("systemd", "user" or "group") => "Set User= and Group= in the unit instead.",
                (ResourceTypeNames.Consumer, "health") =>
                    "A consumer runs inside your application, so the keeper cannot check it. Delete it.",
                ("ip", "check" or "check_command" or "check_timeout") => "Use health instead.",
                _ => $"Delete it, or set type: {others}.",
            };
            map.AddError(key, $"is valid only for type {others}, not for {type}. {remedy}");
        }
        var settings = type switch
        {
            "ip" => ReadVirtualIpSettings(map, nodes),
            "route" => RouteSettingsReader.Read(map, ReadInterface(map)),
            "systemd" => ReadSystemdSettings(map),
            "script" => ReadScriptSettings(map),
            "hook" => ReadHookSettings(map),
            "mount" => MountSettingsReader.Read(_errors, map),
            "ocf" => OcfSettingsReader.Read(_errors, map),
            "container" => ContainerSettingsReader.Read(_errors, map),
            "postgresql" => PostgresSettingsReader.Read(map),
            "drbd" => DrbdSettingsReader.Read(map),
            "balancer" => new BalancerSettingsReader(_errors, map, nodes).Read(),
            ResourceTypeNames.Consumer => [],
            _ => ReadProcessSettings(map),
        };
        if (typeKeys.Contains("user")) AccountSettingsReader.Read(map, settings);
        if (typeKeys.Contains("health") && type != "balancer") ReadHealthCheck(map, type, settings);
        return (type, settings.ToJsonString(CompactJson));
    }

    /// <summary>Parses <c>health</c>, and <c>check_command</c> for the types that have no check command of their own.</summary>
    private void ReadHealthCheck(YamlMapBinder map, string type, JsonObject settings)
    {
        var (hasHealth, hasCommand) = (map.Find("health") is not null, type != "ip" && map.Find("check_command") is not null);
        if (type is "process" or "hook" or "ip")
        {
            if (hasHealth || hasCommand) ReadStartTimeout(map, settings);
            else if (map.Find("start_timeout") is not null)
                map.AddError(
                    "start_timeout",
                    "requires health; without a health check, the resource counts as started as soon as it runs. "
                    + "Add health, or delete this line.");
        }
        // These types have no status query. Without either kind of check, a process has always accepted check.
        if (type is "process" or "hook" && !hasCommand)
        {
            if (map.Find("check_timeout") is not null)
                map.AddError(
                    "check_timeout", "requires check_command, the command that it limits. Add check_command, or delete this line.");
            if (map.Find("check") is not null && (hasHealth || type == "hook"))
                map.AddError("check", "requires check_command. The interval of health is set by its key every. Delete this line.");
        }

        var startTimeout = settings["start_timeout_ms"] is { } set ? TimeSpan.FromMilliseconds((long)set) : DefaultStartTimeout;
        if (hasHealth && hasCommand) map.AddError("check_command", "conflicts with health: a resource has one health check. Delete one.");
        else if (hasHealth) settings["health"] = new HealthSettingsReader(_errors).Read(map, startTimeout);
        else if (hasCommand && type != "process" && ReadCommand(_errors, map, "check_command", CheckCommandExample) is { } command)
        {
            var (interval, timeout) = type == "hook"
                ? ReadCheckTimes(map)
                : (GetDuration("check_interval_ms"), GetDuration("check_timeout_ms"));
            settings["health"] = HealthSettingsReader.FromCheckCommand(command, interval, timeout);
        }

        // The settings of an OCF resource contain only the times that the file sets.
        TimeSpan GetDuration(string key) => settings[key] is { } time ? TimeSpan.FromMilliseconds((long)time) : DefaultCheckInterval;
    }

    private static JsonObject ReadSystemdSettings(YamlMapBinder map)
    {
        const string Remedy = "Example: unit: nginx.service.";
        var settings = new JsonObject();
        map.Require("unit", Remedy);
        if (map.ReadString("unit", "a systemd unit name", Remedy) is { } unit)
        {
            var isUnit = unit.Length is >= 1 and <= UnitNameLengthMax && char.IsAsciiLetterOrDigit(unit[0])
                && unit.All(c => char.IsAsciiLetterOrDigit(c) || c is ':' or '-' or '_' or '.' or '\\' or '@');
            if (!isUnit) map.AddError("unit", $"is {Printable.Quote(unit)}, but must be a systemd unit name. {Remedy}");
            settings["unit"] = UnitSuffixes.Any(suffix => unit.EndsWith(suffix, StringComparison.Ordinal)) ? unit : $"{unit}.service";
        }
        ReadServiceTimeouts(map, settings);
        return settings;
    }

    private JsonObject ReadScriptSettings(YamlMapBinder map)
    {
        const string Remedy =
            "Use the name of a script in /etc/init.d or /etc/membership/resource.d, such as script: httpd, or an absolute path.";
        var settings = new JsonObject();
        map.Require("script", Remedy);
        if (map.ReadString("script", "the name or the absolute path of a script", Remedy) is { } script)
        {
            var isScript = IsValidProcessArgument(script) && script.Length > 0
                && (script.Contains('/', StringComparison.Ordinal) ? IsAbsoluteFilePath(script) : script is not ("." or ".."));
            if (!isScript)
                map.AddError("script", $"is {Printable.Quote(script)}, but must be the name or the absolute path of a script. {Remedy}");
            settings["script"] = script;
        }
        if (ReadArguments(map) is { Count: > 0 } arguments) settings["arguments"] = arguments;
        if (ReadEnvironment(_errors, map) is { Count: > 0 } environment) settings["environment"] = environment;
        if (map.ReadChoice("status", false, ("exit-code", false), ("text", true))) settings["status_is_text"] = true;
        if (!map.ReadBool("monitor", true))
        {
            settings["monitor"] = false;
            if (map.Find("exclusive") is not (null or YamlScalar { Text: "false" })) settings["confirms_stop"] = true;
            if (map.Find("check") is not null && map.Find("check_command") is null)
                map.AddError("check", "has no effect with monitor: false, which disables the periodic status check. Delete one of them.");
        }
        ReadServiceTimeouts(map, settings);
        return settings;
    }

    private JsonArray ReadArguments(YamlMapBinder map)
    {
        var words = new JsonArray();
        foreach (var (text, at, path) in map.ReadStringOrStrings(
            "arguments", "an argument to pass before start, stop or status", "Example: arguments: [r0]."))
        {
            if (!IsValidProcessArgument(text))
                _errors.Add(at, path, () =>
                    $"is {Printable.Quote(text)}, which contains a character that cannot be passed to a program. Remove the character.");
            words.Add((JsonNode?)JsonValue.Create(text));
        }
        return words;
    }

    private JsonObject ReadHookSettings(YamlMapBinder map)
    {
        var settings = new JsonObject();
        if (map.Find("started") is null && map.Find("stopped") is null)
            map.Require(
                "started",
                "Set the command to run when the resource starts, such as started: [/usr/local/bin/notify, master], or set stopped: "
                + "for when it stops.");
        if (ReadCommand(_errors, map, "started", "[/usr/local/bin/notify, master]") is { } started) settings["started"] = started;
        if (ReadCommand(_errors, map, "stopped", "[/usr/local/bin/notify, backup]") is { } stopped) settings["stopped"] = stopped;
        if (ReadEnvironment(_errors, map) is { Count: > 0 } environment) settings["environment"] = environment;
        return settings;
    }

    private JsonObject ReadProcessSettings(YamlMapBinder map)
    {
        var settings = new JsonObject();
        map.Require("command", "List the program and its arguments, such as command: [/usr/bin/report, --serve].");
        if (ReadCommand(_errors, map, "command", "[/usr/bin/report, --serve]") is { } command) settings["command"] = command;
        if (ReadDirectory(map) is { } directory) settings["directory"] = directory;
        if (ReadEnvironment(_errors, map) is { Count: > 0 } environment) settings["environment"] = environment;
        var check = ReadCommand(_errors, map, "check_command", CheckCommandExample);
        var (interval, timeout) = ReadCheckTimes(map);
        if (check is not null) settings["check"] = check;
        if (check is not null || map.Find("check") is not null) settings["check_interval_ms"] = (long)interval.TotalMilliseconds;
        if (check is not null) settings["check_timeout_ms"] = (long)timeout.TotalMilliseconds;
        return settings;
    }

    private static string? ReadDirectory(YamlMapBinder map)
    {
        const string Form = "an absolute path";
        const string Remedy = "Example: /var/lib/report.";
        if (map.ReadString("directory", Form, Remedy) is not { } directory) return null;
        if (!Path.IsPathRooted(directory) || !IsValidProcessArgument(directory))
            map.AddError("directory", $"is {Printable.Quote(directory)}, but must be {Form}. {Remedy}");
        return directory;
    }

    private JsonObject ReadVirtualIpSettings(YamlMapBinder map, List<NodeConfiguration> nodes)
    {
        const string Form = "an IP address";
        const string Remedy = "Example: 10.0.0.100/24 or fd00::100/64. Without a prefix length, that of the interface is used.";
        var settings = new JsonObject();
        map.Require("address", Remedy);
        if (map.ReadString("address", Form, Remedy) is { } text)
        {
            var isAddress = TryParseAddressWithPrefix(text, out var address, out var prefix);
            var scope = address.IsIPv6LinkLocal ? (map.Find("interface") as YamlScalar)?.Text : null;
            if (!isAddress)
                map.AddError("address", $"is {Printable.Quote(text)}, but must be {Form}. {Remedy}");
            else if (address.IsIPv6LinkLocal && scope is null)
                map.AddError("address", $"is {text}, a link-local address, which is ambiguous across interfaces. Set interface.");
            else if (!address.IsIPv6LinkLocal && NodeAddress.CheckVirtualIp(address, prefix) is { } why)
                map.AddError("address", $"is {text}, {why}. Use an address that clients can reach and that no host already uses.");
            else if (nodes.Find(node => node.Links.Any(link => address.Equals(link.Address))) is { } owner)
                map.AddError(
                    "address", $"is {text}, which is the link address of node {owner.Name}. Use an address that no host already uses.");
            else if (!_resourceAddresses.TryAdd((address, scope), map.LocationOf("address").Line))
                map.AddError(
                    "address",
                    $"is {text}, which is already used on line {_resourceAddresses[(address, scope)]}. "
                    + "Give each resource a unique address.");
            settings["address"] = prefix == 0 ? address.ToString() : string.Create(CultureInfo.InvariantCulture, $"{address}/{prefix}");
        }
        if (ReadInterface(map) is { } name) settings["interface"] = name;
        return settings;
    }

    private static string? ReadInterface(YamlMapBinder map)
    {
        const string Form = "the name of a network interface";
        const string Remedy = "Use a name such as eth0, or delete the line to select the interface from the routing table.";
        if (map.ReadString("interface", Form, Remedy) is not { } name) return null;
        var isName = name.Length is >= 1 and <= ConfigurationLimits.InterfaceNameLengthMax && name is not ("." or "..")
            && name.All(c => char.IsAscii(c) && !char.IsControl(c) && c is not (' ' or '/' or ':'));
        if (!isName) map.AddError("interface", $"is {Printable.Quote(name)}, but must be {Form}. {Remedy}");
        return name;
    }

    /// <param name="prefix">The prefix length, or 0 if the text has none.</param>
    private static bool TryParseAddressWithPrefix(string text, out IPAddress address, out int prefix)
    {
        (address, prefix) = (IPAddress.None, 0);
        var slash = text.IndexOf('/', StringComparison.Ordinal);
        if (text.AsSpan().ContainsAny('[', '%')) return false;
        if (slash < 0) return NodeAddress.TryParse(text, out address);
        if (!int.TryParse(text.AsSpan(slash + 1), NumberStyles.None, CultureInfo.InvariantCulture, out prefix)) return false;
        return NodeAddress.TryParse(text.AsSpan(0, slash), out address) && prefix >= 1
            && prefix <= (address.AddressFamily == AddressFamily.InterNetwork ? 32 : 128);
    }
}
