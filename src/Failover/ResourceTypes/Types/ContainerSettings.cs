using System.Text.Json.Serialization;

namespace Membership.ResourceTypes;

/// <summary>The settings of a <c>container</c> resource.</summary>
/// <param name="Runtime"><c>podman</c>, <c>docker</c> or <c>nspawn</c>.</param>
/// <param name="Image">The name of an image. For nspawn, the absolute path of a directory or a disk image.</param>
/// <param name="Command">The program and its arguments. Null for the image's own command; nspawn then boots the image.</param>
/// <param name="Environment">The environment variables inside the container.</param>
/// <param name="Volumes">The mounts, each as SOURCE:TARGET or SOURCE:TARGET:OPTIONS.</param>
/// <param name="Ports">The published ports, in the format of podman and docker.</param>
/// <param name="Network">The network's name, or null for the runtime's default.</param>
/// <param name="Arguments">Further options for the runtime.</param>
/// <param name="Health">See <see cref="ResourceCommonSettings"/>.</param>
/// <param name="Copy">The position of a clone's copy, which makes no difference to a container.</param>
public sealed record ContainerSettings(
    string Runtime,
    string Image,
    IReadOnlyList<string>? Command = null,
    IReadOnlyDictionary<string, string>? Environment = null,
    IReadOnlyList<string>? Volumes = null,
    IReadOnlyList<string>? Ports = null,
    string? Network = null,
    IReadOnlyList<string>? Arguments = null,
    int CheckIntervalMs = ResourceDefaults.CheckIntervalMs,
    int CheckTimeoutMs = ResourceDefaults.CheckIntervalMs,
    [property: JsonPropertyName("start_timeout_ms")] int? ConfiguredStartTimeoutMs = null,
    HealthSettings? Health = null,
    ClonePosition? Copy = null) : IServiceTimeouts
{
    private static readonly SettingsReader Reader = new("container");

    [JsonIgnore]
    public int StartTimeoutMs => ConfiguredStartTimeoutMs ?? ResourceDefaults.StartTimeoutMs;

    [JsonIgnore]
    public bool IsNspawn => Runtime == "nspawn";

    /// <summary>Returns whether one of <see cref="Arguments"/> gives a variable a value, as <see cref="Environment"/> does.</summary>
    public bool SetsVariable(string argument) =>
        argument.Split('=', 3) is [var option, _, _] && option == (IsNspawn ? "--setenv" : "--env");

    /// <summary>Parses and validates the settings from JSON.</summary>
    /// <exception cref="ResourceException">The settings are invalid. The message describes the first error.</exception>
    public static ContainerSettings Parse(string text)
    {
        var settings = Reader.Read<ContainerSettings>(text);
        Reader.RequirePositive(settings);
        Reader.RequireValidForExec(
            settings.Environment,
            [
                settings.Image, settings.Network ?? "", .. settings.Command ?? [], .. settings.Volumes ?? [], .. settings.Ports ?? [],
                .. settings.Arguments ?? [],
            ]);
        Reader.Require(settings.Runtime is "podman" or "docker" or "nspawn", "runtime must be podman, docker or nspawn");
        Reader.Require(
            settings.IsNspawn ? settings.Image is ['/', ..] : settings.Image is [not '-', ..],
            "image must be the name of an image, or for nspawn an absolute path");
        Reader.Require(
            (settings.Volumes ?? []).All(static volume => volume.Split(':') is [_, _] or [_, _, _]),
            "a volume must be SOURCE:TARGET or SOURCE:TARGET:OPTIONS");
        return settings;
    }

    /// <summary>Returns the container's name. The copy NAME@NODE of a clone is called NAME, because a node runs only one copy.</summary>
    public static string GetContainerName(string resource) => resource.Split('@')[0];
}
