using System.Text.Json.Serialization;

namespace Membership.ResourceTypes;

/// <summary>The settings of an <c>ocf</c> resource. A time that is null defaults to the agent's metadata.</summary>
/// <param name="Agent">The agent, as <c>PROVIDER:TYPE</c>.</param>
/// <param name="SecretFiles">The files that contain the values of further parameters, by parameter name.</param>
/// <param name="ShellParameters">The parameters whose values may contain characters that a shell acts on.</param>
/// <param name="Environment">Environment variables in addition to those inherited from the keeper.</param>
/// <param name="CheckLevel">The <c>OCF_CHECK_LEVEL</c> of the recurring monitor action.</param>
/// <param name="ConfiguredValidate">Whether <c>validate-all</c> runs before each start.</param>
/// <param name="Copy">Present if the resource is one copy of a clone.</param>
/// <param name="Health">See <see cref="ResourceCommonSettings"/>.</param>
/// <param name="Roles">Whether one of the copies is promoted.</param>
/// <param name="TrustStop">Whether a successful <c>stop</c> counts without a probe.</param>
public sealed record OcfSettings(
    string Agent,
    IReadOnlyDictionary<string, string>? Parameters = null,
    IReadOnlyDictionary<string, string>? SecretFiles = null,
    IReadOnlyList<string>? ShellParameters = null,
    IReadOnlyDictionary<string, string>? Environment = null,
    int? CheckIntervalMs = null,
    int? CheckTimeoutMs = null,
    int? StartTimeoutMs = null,
    int? StopTimeoutMs = null,
    int? CheckLevel = null,
    [property: JsonPropertyName("validate")] bool? ConfiguredValidate = null,
    bool Roles = false,
    HealthSettings? Health = null,
    ClonePosition? Copy = null,
    bool TrustStop = false)
{
    [JsonIgnore]
    public bool Validate => ConfiguredValidate ?? true;

    /// <summary>Returns what the agent <c>Filesystem</c> mounts, or null for another agent.</summary>
    public MountSettings? FindEquivalentMount() =>
        Agent == "heartbeat:Filesystem" && Find("device") is { } device && Find("directory") is { } directory
            ? new MountSettings(NormalizeDevice(device), directory.TrimEnd('/'), Find("fstype"), Find("options")?.Split(','))
            : null;

    internal IpSettings? FindEquivalentAddress() =>
        Agent is "heartbeat:IPaddr" or "heartbeat:IPaddr2" or "heartbeat:IPv6addr" && (Find("ip") ?? Find("ipv6addr")) is { } address
            ? new IpSettings(address, Find("nic"))
            : null;

    /// <summary>The agent also accepts the options of <c>mount</c> that select a UUID or a label.</summary>
    private static string NormalizeDevice(string device) => device switch
    {
        ['-', 'U', .. var uuid] => $"UUID={uuid.Trim()}",
        ['-', 'L', .. var label] => $"LABEL={label.Trim()}",
        _ => device,
    };

    private string? Find(string parameter) => Parameters?.GetValueOrDefault(parameter);
}
