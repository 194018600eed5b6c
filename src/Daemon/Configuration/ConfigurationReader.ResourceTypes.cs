using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace Membership.Daemon.Configuration;

/// <content>What belongs to one type of resource, written as the JSON that its class reads: one line, keys in a fixed order, only what is set.</content>
internal sealed partial class ConfigurationReader
{
    /// <summary>An interface's name has at most this many bytes (IFNAMSIZ less its final zero).</summary>
    private const int InterfaceNameMax = 15;

    /// <summary>systemd refuses a longer name.</summary>
    private const int UnitNameMax = 255;

    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(60);

    /// <summary>Of units that can be started and stopped; a name without an ending is a service, as for systemctl.</summary>
    private static readonly string[] UnitEndings = [".service", ".socket", ".mount", ".automount", ".swap", ".target", ".path", ".timer", ".slice", ".scope"];

    private static readonly JsonSerializerOptions OneLine = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    private static readonly (string Type, string[] Words)[] Types =
    [
        ("systemd", ["unit", "check", "check_timeout", "start_timeout"]),
        ("script", ["script", "arguments", "status", "monitor", "environment", "check", "check_timeout", "start_timeout"]),
        ("process", ["command", "directory", "environment", "check", "check_command", "check_timeout", "start_timeout"]),
        ("ip", ["address", "interface"]),
        ("hook", ["started", "stopped", "environment"]),
        (ResourceTypeNames.Consumer, []),
    ];

    // In which line each address of a resource was first seen.
    private readonly Dictionary<IPAddress, int> _resourceAddresses = [];

    private (string Type, string Settings) ReadTypeAndSettings(MapBinder map, List<NodeConfiguration> nodes)
    {
        map.Require("type", "Write type: systemd for a unit, script for an init script, process for a program, ip for an address, hook for a program that is told of it, or consumer for one that is connected to its daemon.");
        var type = map.Choice("type", "", [.. Types.Select(each => (each.Type, each.Type))]);
        if (type.Length == 0) return ("", "{}");
        var own = Types.First(each => each.Type == type).Words;
        foreach (var word in Types.SelectMany(each => each.Words).Distinct().Where(word => !own.Contains(word) && map.Find(word) is not null))
        {
            var others = MapBinder.Words(Types.Where(each => each.Words.Contains(word)).Select(each => each.Type));
            map.Add(word, $"belongs to type {others}, not to {type}. Delete it, or write type: {others}.");
        }
        var settings = type switch
        {
            "ip" => ReadIp(map, nodes),
            "systemd" => ReadSystemd(map),
            "script" => ReadScript(map),
            "hook" => ReadHook(map),
            ResourceTypeNames.Consumer => [],
            _ => ReadProcess(map),
        };
        return (type, settings.ToJsonString(OneLine));
    }

    private static JsonObject ReadSystemd(MapBinder map)
    {
        const string Remedy = "Write for example unit: nginx.service.";
        var settings = new JsonObject();
        map.Require("unit", Remedy);
        if (map.Text("unit", "the name of a unit", Remedy) is { } unit)
        {
            var isUnit = unit.Length is >= 1 and <= UnitNameMax && char.IsAsciiLetterOrDigit(unit[0]) && unit.All(c => char.IsAsciiLetterOrDigit(c) || c is ':' or '-' or '_' or '.' or '\\' or '@');
            if (!isUnit) map.Add("unit", $"is {Printable.Value(unit)}, not the name of a unit. {Remedy}");
            settings["unit"] = UnitEndings.Any(ending => unit.EndsWith(ending, StringComparison.Ordinal)) ? unit : $"{unit}.service";
        }
        ReadServiceTimes(map, settings);
        return settings;
    }

    private JsonObject ReadScript(MapBinder map)
    {
        const string Remedy = "Write the name of a script in /etc/init.d or /etc/membership/resource.d, like script: httpd, or its absolute path.";
        var settings = new JsonObject();
        map.Require("script", Remedy);
        if (map.Text("script", "the name or the absolute path of a script", Remedy) is { } script)
        {
            var isScript = IsPassable(script) && script.Length > 0 && (script.Contains('/', StringComparison.Ordinal) ? IsProgram(script) : script is not ("." or ".."));
            if (!isScript) map.Add("script", $"is {Printable.Value(script)}, not the name or the absolute path of a script. {Remedy}");
            settings["script"] = script;
        }
        if (ReadArguments(map) is { Count: > 0 } arguments) settings["arguments"] = arguments;
        if (ReadEnvironment(map) is { Count: > 0 } environment) settings["environment"] = environment;
        if (map.Choice("status", false, ("exit-code", false), ("text", true))) settings["status_is_text"] = true;
        if (!map.Flag("monitor", true))
        {
            settings["monitor"] = false;
            if (map.Find("exclusive") is not (null or YamlScalar { Text: "false" })) settings["confirms_stop"] = true;
            if (map.Find("check") is not null) map.Add("check", "has no effect with monitor: false, which turns the periodic status off. Delete one of them.");
        }
        ReadServiceTimes(map, settings);
        return settings;
    }

    private JsonArray ReadArguments(MapBinder map)
    {
        var words = new JsonArray();
        foreach (var (text, at, path) in map.TextOrTexts("arguments", "a word that comes before start, stop or status", "Write for example arguments: [r0]."))
        {
            if (!IsPassable(text)) _mistakes.Add(at, path, () => $"is {Printable.Value(text)}, with a character that no program can be given. Delete it.");
            words.Add((JsonNode?)JsonValue.Create(text));
        }
        return words;
    }

    /// <summary>Of what is asked how it is by a command of its own.</summary>
    private static void ReadServiceTimes(MapBinder map, JsonObject settings)
    {
        var interval = map.Duration("check", TimeSpan.FromSeconds(1), TimeSpan.FromHours(1), CheckInterval);
        var timeout = map.Duration("check_timeout", TimeSpan.FromMilliseconds(100), TimeSpan.FromHours(1), interval);
        settings["check_interval_ms"] = (long)interval.TotalMilliseconds;
        settings["check_timeout_ms"] = (long)timeout.TotalMilliseconds;
        ReadStartTimeout(map, settings);
    }

    private static void ReadStartTimeout(MapBinder map, JsonObject settings)
    {
        if (map.Find("start_timeout") is null) return;
        settings["start_timeout_ms"] = (long)map.Duration("start_timeout", TimeSpan.FromMilliseconds(100), TimeSpan.FromHours(1), StartTimeout).TotalMilliseconds;
    }

    private JsonObject ReadHook(MapBinder map)
    {
        var settings = new JsonObject();
        if (map.Find("started") is null && map.Find("stopped") is null) map.Require("started", "Write what runs when the resource is here, like started: [/usr/local/bin/notify, master], or stopped: for when it goes.");
        if (ReadCommand(map, "started", "[/usr/local/bin/notify, master]") is { } started) settings["started"] = started;
        if (ReadCommand(map, "stopped", "[/usr/local/bin/notify, backup]") is { } stopped) settings["stopped"] = stopped;
        if (ReadEnvironment(map) is { Count: > 0 } environment) settings["environment"] = environment;
        return settings;
    }

    private JsonObject ReadProcess(MapBinder map)
    {
        var settings = new JsonObject();
        map.Require("command", "Write the program and its arguments, like command: [/usr/bin/report, --serve].");
        if (ReadCommand(map, "command", "[/usr/bin/report, --serve]") is { } command) settings["command"] = command;
        if (ReadDirectory(map) is { } directory) settings["directory"] = directory;
        if (ReadEnvironment(map) is { Count: > 0 } environment) settings["environment"] = environment;
        var check = ReadCommand(map, "check_command", "[/usr/bin/curl, -f, \"http://127.0.0.1/\"]");
        var interval = map.Duration("check", TimeSpan.FromSeconds(1), TimeSpan.FromHours(1), CheckInterval);
        var timeout = map.Duration("check_timeout", TimeSpan.FromMilliseconds(100), TimeSpan.FromHours(1), interval);
        if (check is not null) settings["check"] = check;
        if (check is not null || map.Find("check") is not null) settings["check_interval_ms"] = (long)interval.TotalMilliseconds;
        if (check is not null) settings["check_timeout_ms"] = (long)timeout.TotalMilliseconds;
        else if (map.Find("check_timeout") is not null && map.Find("check_command") is null) map.Add("check_timeout", "stands without check_command, the command it would end. Add one, or delete it.");
        if (check is not null) ReadStartTimeout(map, settings);
        else if (map.Find("start_timeout") is not null && map.Find("check_command") is null) map.Add("start_timeout", "stands without check_command: a program counts as started when it runs. Add one, or delete it.");
        return settings;
    }

    /// <summary>A program and its arguments, or null when there is none or it cannot be run.</summary>
    private JsonArray? ReadCommand(MapBinder map, string key, string example)
    {
        if (map.Find(key) is null) return null;
        var remedy = $"Write a list, word by word, like {key}: {example}: nothing goes through a shell.";
        var words = new JsonArray();
        foreach (var (text, at, path) in map.Texts(key, remedy, "a word of a command", "Write \"\" for an empty argument."))
        {
            if (!IsPassable(text)) _mistakes.Add(at, path, () => $"is {Printable.Value(text)}, with a character that no program can be given. Delete it.");
            else if (words.Count == 0 && !IsProgram(text)) _mistakes.Add(at, path, () => $"is {Printable.Value(text)}, not the absolute path of a program. Write for example /usr/bin/report.");
            words.Add((JsonNode?)JsonValue.Create(text));
        }
        if (map.Find(key) is YamlList { Items.Count: 0 }) map.Add(key, $"is an empty list, not a program and its arguments. {remedy}");
        return words.Count == 0 ? null : words;
    }

    private static string? ReadDirectory(MapBinder map)
    {
        const string Form = "an absolute path";
        const string Remedy = "Write for example /var/lib/report.";
        if (map.Text("directory", Form, Remedy) is not { } directory) return null;
        if (!Path.IsPathRooted(directory) || !IsPassable(directory)) map.Add("directory", $"is {Printable.Value(directory)}, not {Form}. {Remedy}");
        return directory;
    }

    private JsonObject ReadEnvironment(MapBinder map)
    {
        SortedDictionary<string, string> variables = new(StringComparer.Ordinal);
        foreach (var (key, value) in map.Entries("environment", "Write for example environment: { LANG: C.UTF-8 }."))
        {
            var path = $"{map.PathOf("environment")}.{Printable.Text(key.Text)}";
            var isName = key.Text.Length > 0 && !char.IsAsciiDigit(key.Text[0]) && key.Text.All(c => char.IsAsciiLetterOrDigit(c) || c == '_');
            if (!isName) _mistakes.Add(key, path, "is not the name of a variable: letters, digits and underscores, no digit first. Rename it.");
            else if (map.Scalar(value, path, "a text", "Write \"\" for an empty value.") is not { } text) continue;
            else if (!IsPassable(text)) _mistakes.Add(value, path, "has a character that no program can be given. Delete it.");
            else if (!variables.TryAdd(key.Text, text)) _mistakes.Add(key, path, "is there twice. Delete one of them.");
        }
        return new JsonObject(variables.Select(each => new KeyValuePair<string, JsonNode?>(each.Key, each.Value)));
    }

    private JsonObject ReadIp(MapBinder map, List<NodeConfiguration> nodes)
    {
        const string Form = "an address";
        const string Remedy = "Write for example 10.0.0.100/24 or fd00::100/64; without the length of the network that of the interface counts.";
        var settings = new JsonObject();
        map.Require("address", Remedy);
        if (map.Text("address", Form, Remedy) is { } text)
        {
            if (!TryAddressInNetwork(text, out var address, out var prefix)) map.Add("address", $"is {Printable.Value(text)}, not {Form}. {Remedy}");
            else if (NodeAddress.WhyNotMovable(address, prefix) is { } why) map.Add("address", $"is {text}, {why}. Write one that clients reach and no machine has.");
            else if (nodes.Find(node => node.Links.Any(link => link.Address.Equals(address))) is { } owner) map.Add("address", $"is {text}, the address of node {owner.Name} itself. Write one that no machine has.");
            else if (!_resourceAddresses.TryAdd(address, map.At("address").Line)) map.Add("address", $"is {text}, already used in line {_resourceAddresses[address]}. Give each resource an address of its own.");
            settings["address"] = prefix == 0 ? address.ToString() : string.Create(CultureInfo.InvariantCulture, $"{address}/{prefix}");
        }
        if (ReadInterface(map) is { } name) settings["interface"] = name;
        return settings;
    }

    private static string? ReadInterface(MapBinder map)
    {
        const string Form = "the name of a network interface";
        const string Remedy = "Write for example eth0, or delete the line: the route to the address decides.";
        if (map.Text("interface", Form, Remedy) is not { } name) return null;
        var isName = name.Length is >= 1 and <= InterfaceNameMax && name is not ("." or "..") && name.All(c => char.IsAscii(c) && !char.IsControl(c) && c is not (' ' or '/' or ':'));
        if (!isName) map.Add("interface", $"is {Printable.Value(name)}, not {Form}. {Remedy}");
        return name;
    }

    /// <param name="prefix">0: not said.</param>
    private static bool TryAddressInNetwork(string text, out IPAddress address, out int prefix)
    {
        (address, prefix) = (IPAddress.None, 0);
        var slash = text.IndexOf('/', StringComparison.Ordinal);
        if (text.AsSpan().ContainsAny('[', '%')) return false;
        if (slash < 0) return NodeAddress.TryRead(text, out address);
        if (!int.TryParse(text.AsSpan(slash + 1), NumberStyles.None, CultureInfo.InvariantCulture, out prefix)) return false;
        return NodeAddress.TryRead(text.AsSpan(0, slash), out address) && prefix >= 1 && prefix <= (address.AddressFamily == AddressFamily.InterNetwork ? 32 : 128);
    }

    private static bool IsProgram(string text) => Path.IsPathRooted(text) && !text.EndsWith('/');

    /// <summary>Can the system hand it to a program? It ends texts at a zero, and half a character is none.</summary>
    private static bool IsPassable(string text)
    {
        for (var rest = text.AsSpan(); !rest.IsEmpty;)
        {
            if (rest[0] == '\0' || Rune.DecodeFromUtf16(rest, out _, out var length) != System.Buffers.OperationStatus.Done) return false;
            rest = rest[length..];
        }
        return true;
    }
}
