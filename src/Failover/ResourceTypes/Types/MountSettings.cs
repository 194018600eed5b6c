using System.Text.Json.Serialization;

namespace Membership.ResourceTypes;

/// <summary>The kind of source that a <c>mount</c> resource mounts.</summary>
public enum MountKind
{
    BlockDevice,

    /// <summary>A directory of a file server, written as <c>host:/export</c>.</summary>
    Share,

    Bind,
}

/// <summary>The settings of a <c>mount</c> resource.</summary>
/// <param name="Device">The path of a block device, <c>UUID=</c> or <c>LABEL=</c> with a value, a share, or the directory to bind.</param>
/// <param name="At">The mount point, as a normalized absolute path.</param>
/// <param name="Fstype">The file system type, or null to detect it.</param>
/// <param name="ConfiguredFsck">When to check the file system before mounting it: auto, always or never.</param>
/// <param name="Health">See <see cref="ResourceCommonSettings"/>.</param>
/// <param name="Copy">Identifies the instance of a resource with copies. All copies of a mount are alike.</param>
public sealed record MountSettings(
    string Device,
    string At,
    string? Fstype = null,
    IReadOnlyList<string>? Options = null,
    [property: JsonPropertyName("fsck")] string? ConfiguredFsck = null,
    int CheckIntervalMs = ResourceDefaults.CheckIntervalMs,
    int CheckTimeoutMs = ResourceDefaults.CheckIntervalMs,
    [property: JsonPropertyName("start_timeout_ms")] int? ConfiguredStartTimeoutMs = null,
    HealthSettings? Health = null,
    ClonePosition? Copy = null) : IServiceTimeouts
{
    private static readonly SettingsReader Reader = new("mount");

    [JsonIgnore]
    public string Fsck => ConfiguredFsck ?? "auto";

    [JsonIgnore]
    public int StartTimeoutMs => ConfiguredStartTimeoutMs ?? ResourceDefaults.StartTimeoutMs;

    [JsonIgnore]
    public MountKind Kind =>
        Options?.Any(static option => option is "bind" or "rbind") == true ? MountKind.Bind
        : Device.StartsWith('/') || IsTag ? MountKind.BlockDevice
        : MountKind.Share;

    /// <summary>Whether the device is named by the UUID or the label of its file system.</summary>
    [JsonIgnore]
    public bool IsTag => Device.StartsWith("UUID=", StringComparison.Ordinal) || Device.StartsWith("LABEL=", StringComparison.Ordinal);

    [JsonIgnore]
    public bool IsReadOnly => Options?.LastOrDefault(static option => option is "ro" or "rw") == "ro";

    /// <summary>The type to pass to <c>mount</c>, or null if it needs none.</summary>
    [JsonIgnore]
    public string? EffectiveType => Kind switch { MountKind.Bind => null, MountKind.Share => Fstype ?? "nfs", _ => Fstype };

    [JsonIgnore]
    public TimeSpan CheckTimeout => TimeSpan.FromMilliseconds(CheckTimeoutMs);

    [JsonIgnore]
    public TimeSpan StartTimeout => TimeSpan.FromMilliseconds(StartTimeoutMs);

    /// <summary>Whether the file system is made to be mounted on several nodes at once.</summary>
    [JsonIgnore]
    public bool IsClusterFileSystem => Fstype is "gfs2" or "ocfs2";

    /// <summary>Returns the claim on the file system that has this UUID.</summary>
    public static ResourceClaim ClaimFileSystem(string uuid) => ResourceClaim.Of(ClaimKind.FileSystem, uuid.ToUpperInvariant());

    /// <summary>Parses and validates the settings from JSON.</summary>
    /// <exception cref="ResourceException">The settings are invalid. The message describes the first error.</exception>
    public static MountSettings Parse(string text)
    {
        var settings = Reader.Read<MountSettings>(text);
        Reader.RequirePositive(settings);
        Reader.RequireValidForExec(null, [settings.Device, settings.At, settings.Fstype ?? "", .. settings.Options ?? []]);
        Reader.Require(
            settings.At is ['/', ..] && settings.At.Split('/').Skip(1).All(static part => part is not ("" or "." or "..")),
            "at must be a normalized absolute path other than /");
        Reader.Require(
            settings.Device is [not '-', ..] && settings.Kind switch
            {
                MountKind.Bind => settings.Device[0] == '/',
                MountKind.Share => settings.Device.Contains(":/", StringComparison.Ordinal),
                _ => true,
            },
            "device must be an absolute path, UUID=..., LABEL=... or host:/export");
        Reader.Require(settings.Fsck is "auto" or "always" or "never", "fsck must be auto, always or never");
        return settings;
    }

    internal ResourceClaim[] ListClaims() =>
        Kind == MountKind.BlockDevice && !IsClusterFileSystem
            ? [ResourceClaim.Of(ClaimKind.MountPoint, At), ClaimDevice()]
            : [ResourceClaim.Of(ClaimKind.MountPoint, At)];

    private ResourceClaim ClaimDevice() => Device.Split('=', '/') switch
    {
        ["UUID", var uuid] => ClaimFileSystem(uuid),
        ["", "dev", "disk", "by-uuid", var uuid] => ClaimFileSystem(uuid),
        ["", "dev", "disk", "by-id" or "by-partuuid", ..] => ResourceClaim.Of(ClaimKind.FileSystem, Device),
        ["", "dev", "disk", "by-label", var label] => ResourceClaim.Of(ClaimKind.Device, $"LABEL={label}"),
        _ => ResourceClaim.Of(ClaimKind.Device, Device),
    };
}
