using System.Globalization;
using System.Text.RegularExpressions;
using Membership.ResourceTypes;
using static System.TimeSpan;
using static Membership.Configuration.SharedResourceKeys;
using static Membership.Configuration.ValueShapes;

namespace Membership.Configuration;

/// <summary>The keys of <c>type: container</c>.</summary>
internal sealed partial class ContainerReader() : ResourceReader(Table)
{
    /// <summary>The default time for a command of podman or docker. It does not shrink with a short check interval.</summary>
    private const long DefaultCommandTimeoutMs = 10_000;

    private static readonly KeySection Table = new(NameOf<ContainerSettings>(),
    [
        new("runtime", Choice("podman", "docker", "nspawn"))
        {
            Meaning = "`podman`, `docker` or `nspawn`. The program is looked up in the keeper's `PATH`, and runs as root.",
            Default = "podman",
        },
        new("image", AnyText)
        {
            Meaning = "The name of a local image. For `nspawn`, the absolute path of a directory or a disk image.",
            IsRequired = true,
        },
        new("command", ListOf(Scalar))
        {
            Meaning = "The program and its arguments, as a list. No shell is involved. Without it, `nspawn` boots the image's init system.",
            DefaultText = "the image's",
            MayHoldSecrets = true,
        },
        new("environment", MapOf(Scalar))
        {
            Meaning = "Variables inside the container, in addition to `MEMBERSHIP_NODE` and `MEMBERSHIP_RESOURCE`.",
            MayHoldSecrets = true,
        },
        new("volumes", ListOf(AnyText))
        {
            Meaning = "A list of `SOURCE:TARGET` or `SOURCE:TARGET:OPTIONS`. The source is an absolute path, which must exist, or the "
                + "name of a volume of podman or docker. `nspawn` has the options `ro` and `rw`.",
        },
        new("ports", ListOf(AnyText))
        {
            Meaning = "A list of `[ADDRESS:]HOST_PORT:CONTAINER_PORT[/udp]`. Not for `nspawn`.",
        },
        new("network", AnyText)
        {
            Meaning = "`host`, `none`, or the name of a network. For `nspawn` the default is `host`, and a name means a bridge.",
            DefaultText = "the runtime's",
        },
        new("arguments", ListOf(AnyText))
        {
            Meaning = "Further options for `podman create`, `docker create` or `systemd-nspawn`, each as `--option` or `--option=value`.",
            MayHoldSecrets = true,
        },
        SharedKeys.Health,
        SharedKeys.Check,
        SharedKeys.CheckCommand,
        new("check_timeout", Duration(FromMilliseconds(100), FromHours(1)))
        {
            Meaning = "The time for `check_command`, and for each command of podman or docker outside a start.",
            Default = FromMilliseconds(DefaultCommandTimeoutMs),
        },
        SharedKeys.StartTimeout,
    ])
    {
        Summary = "a [container](../recipes/containers.md) of podman, docker or systemd-nspawn",
        Example = """{ "image": "localhost/wiki" }""",
    };

    public override string ReadSettings(YamlMapBinder map, IReadOnlyList<NodeConfiguration> nodes)
    {
        var runtime = map.ReadWord("runtime");
        var (image, network) = (ReadImage(map, runtime), ReadNetwork(map));
        var ports = ReadList(map, "ports", "[\"80:8080\"]", FindPortError);
        if (ports is not null && FindPortsConflict(runtime, network) is { } conflict) map.AddError("ports", conflict);
        var checks = CheckSettingsReader.ReadForService(map, FromMilliseconds(DefaultCommandTimeoutMs));
        return SettingsJson.Write(new ContainerSettings(
            runtime, image, ReadList(map, "command", "[/usr/bin/wiki, --serve]", static _ => null), ReadEnvironment(map),
            ReadList(map, "volumes", "[\"/srv/wiki:/data\"]", volume => FindVolumeError(volume, runtime)), ports, network,
            ReadList(map, "arguments", "[--memory=512m]", argument => ContainerArguments.FindError(argument, runtime)),
            checks.IntervalMs, checks.TimeoutMs, checks.StartTimeoutMs, checks.Health));
    }

    /// <summary>Returns null for an empty list.</summary>
    private static List<string>? ReadList(YamlMapBinder map, string key, string example, Func<string, string?> findError)
    {
        var remedy = $"Use a list of strings, such as {key}: {example}.";
        List<string> words = [];
        foreach (var (text, at, path) in map.ReadStrings(key, remedy, "a string", remedy))
        {
            var error = IsValidProcessArgument(text) ? findError(text) : "which contains an invalid character. Remove the character.";
            if (error is not null) map.Errors.Add(at, path, () => $"is {Printable.Quote(text)}, {error}");
            words.Add(text);
        }

        return words.Count == 0 ? null : words;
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
