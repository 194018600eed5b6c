using System.Globalization;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using static Membership.Configuration.SharedResourceKeys;

namespace Membership.Configuration;

/// <summary>Parses the keys of <c>type: container</c> into the settings that the keeper reads.</summary>
internal static partial class ContainerSettingsReader
{
    public static readonly string[] Keys =
        ["runtime", "image", "command", "environment", "volumes", "ports", "network", "arguments", .. CheckKeys];

    /// <summary>The default time for a command of podman or docker. It does not shrink with a short check interval.</summary>
    private const long DefaultCommandTimeoutMs = 10_000;

    public static JsonObject Read(ConfigurationErrorList errors, YamlMapBinder map)
    {
        var runtime = map.ReadChoice("runtime", "podman", ("podman", "podman"), ("docker", "docker"), ("nspawn", "nspawn"));
        var settings = new JsonObject { ["runtime"] = runtime, ["image"] = ReadImage(map, runtime) };

        void ReadList(string key, string example, Func<string, string?> findError)
        {
            var remedy = $"Use a list of strings, such as {key}: {example}.";
            var words = new JsonArray();
            foreach (var (text, at, path) in map.ReadStrings(key, remedy, "a string", remedy))
            {
                var error = IsValidProcessArgument(text) ? findError(text) : "which contains an invalid character. Remove the character.";
                if (error is not null) errors.Add(at, path, () => $"is {Printable.Quote(text)}, {error}");
                words.Add((JsonNode?)JsonValue.Create(text));
            }

            if (words.Count > 0) settings[key] = words;
        }

        ReadList("command", "[/usr/bin/wiki, --serve]", static _ => null);
        if (ReadEnvironment(errors, map) is { Count: > 0 } environment) settings["environment"] = environment;
        ReadList("volumes", "[\"/srv/wiki:/data\"]", volume => FindVolumeError(volume, runtime));
        ReadList("ports", "[\"80:8080\"]", FindPortError);
        var network = ReadNetwork(map);
        if (network is not null) settings["network"] = network;
        if (settings.ContainsKey("ports") && FindPortsConflict(runtime, network) is { } conflict) map.AddError("ports", conflict);
        ReadList("arguments", "[--memory=512m]", argument => ContainerArguments.FindError(argument, runtime));
        ReadServiceTimeouts(map, settings);
        if (map.Find("check_timeout") is null) settings["check_timeout_ms"] = DefaultCommandTimeoutMs;
        return settings;
    }

    private static string ReadImage(YamlMapBinder map, string runtime)
    {
        var (form, remedy) = runtime == "nspawn"
            ? ("the absolute path of a directory or a disk image", "Example: image: /var/lib/machines/wiki.")
            : ("the name of an image", "Example: image: localhost/wiki:1.4.");
        map.Require("image", remedy);
        if (map.ReadString("image", form, remedy) is not { } image) return "";
        var isImage = runtime == "nspawn" ? image is ['/', _, ..] && IsValidProcessArgument(image) : ImageName().IsMatch(image);
        if (!isImage) map.AddError("image", $"is {Printable.Quote(image)}, but for {runtime} must be {form}. {remedy}");
        return image;
    }

    private static string? ReadNetwork(YamlMapBinder map)
    {
        const string Form = "host, none or the name of a network";
        const string Remedy = "Example: network: host.";
        if (map.ReadString("network", Form, Remedy) is not { } network) return null;
        if (!ObjectName().IsMatch(network)) map.AddError("network", $"is {Printable.Quote(network)}, but must be {Form}. {Remedy}");
        return network;
    }

    private static string? FindVolumeError(string volume, string runtime)
    {
        var parts = volume.Split(':');
        if (parts is not ([_, ['/', ..]] or [_, ['/', ..], { Length: > 0 }]))
            return "but must be SOURCE:TARGET or SOURCE:TARGET:OPTIONS, with an absolute TARGET. Example: \"/srv/wiki:/data:ro\".";
        if (parts[0] is not ['/', ..] && (runtime == "nspawn" || !ObjectName().IsMatch(parts[0])))
            return $"but its source must be an absolute path{(runtime == "nspawn" ? "" : " or the name of a volume")}. "
                + "Example: \"/srv/wiki:/data\".";
        return runtime == "nspawn" && parts is [_, _, not ("ro" or "rw")] ? "but nspawn has only the options ro and rw. Use one." : null;
    }

    private static string? FindPortError(string port) =>
        PublishedPort().Match(port) is { Success: true } match
        && match.Groups["port"].Captures.All(static each => int.Parse(each.Value, CultureInfo.InvariantCulture) is >= 1 and <= 65535)
            ? null
            : "but must be [ADDRESS:]HOST_PORT:CONTAINER_PORT[/udp], with ports from 1 to 65535. Example: \"80:8080\".";

    private static string? FindPortsConflict(string runtime, string? network) =>
        runtime == "nspawn" ? "is not supported for nspawn, whose containers listen on the node's own ports by default. Delete it."
        : network is "host" or "none" ? $"has no effect with network: {network}. Delete one of them."
        : null;

    [GeneratedRegex(@"^[A-Za-z0-9][A-Za-z0-9_.:/@-]*\z")]
    private static partial Regex ImageName();

    [GeneratedRegex(@"^[A-Za-z0-9][A-Za-z0-9_.-]*\z")]
    private static partial Regex ObjectName();

    [GeneratedRegex(
        @"^(([0-9]{1,3}(\.[0-9]{1,3}){3}|\[[0-9A-Fa-f:.]+\]):)?(?<port>[0-9]{1,5})(-(?<port>[0-9]{1,5}))?"
        + @":(?<port>[0-9]{1,5})(-(?<port>[0-9]{1,5}))?(/(tcp|udp|sctp))?\z")]
    private static partial Regex PublishedPort();
}
