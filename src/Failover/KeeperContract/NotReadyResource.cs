using System.Text.Json.Serialization;

namespace Membership.KeeperContract;

/// <summary>A resource that one node could not start now, and what it lacks.</summary>
public sealed record NotReadyResource(string Name, [property: JsonPropertyName("fault")] NotReadyCause Cause);

/// <summary>Why a node could not start a resource now. The values are replicated, so they are never renumbered.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<NotReadyCause>))]
public enum NotReadyCause : byte
{
    [JsonStringEnumMemberName("unit-missing")]
    UnitMissing = 0,

    [JsonStringEnumMemberName("unit-masked")]
    UnitMasked = 1,

    [JsonStringEnumMemberName("script-missing")]
    ScriptMissing = 2,

    [JsonStringEnumMemberName("program-missing")]
    ProgramMissing = 3,

    [JsonStringEnumMemberName("interface-missing")]
    InterfaceMissing = 4,

    [JsonStringEnumMemberName("no-carrier")]
    NoCarrier = 5,

    [JsonStringEnumMemberName("agent-missing")]
    AgentMissing = 6,

    [JsonStringEnumMemberName("device-missing")]
    DeviceMissing = 7,

    [JsonStringEnumMemberName("image-missing")]
    ImageMissing = 8,

    /// <summary>The probe gives no definite answer, so the keeper would refuse the start.</summary>
    [JsonStringEnumMemberName("probe-fails")]
    ProbeFails = 9,

    [JsonStringEnumMemberName("forwarding-off")]
    ForwardingOff = 10,

    /// <summary>The node must first listen for a master among the VRRP or CARP routers. This ends by itself.</summary>
    [JsonStringEnumMemberName("router-listening")]
    RouterListening = 11,

    /// <summary>The keeper cannot write its state file, so it would refuse every start.</summary>
    [JsonStringEnumMemberName("state-unwritable")]
    StateUnwritable = 12,

    /// <summary>Reported only for a proposed resource.</summary>
    [JsonStringEnumMemberName("account-missing")]
    AccountMissing = 13,

    /// <summary>Reported only for a proposed resource. An active one has <see cref="ProgramMissing"/>.</summary>
    [JsonStringEnumMemberName("health-command-missing")]
    HealthCommandMissing = 14,

    /// <summary>Reported only for <see cref="KeeperCommand.AddReadinessTarget.SecretFiles"/>.</summary>
    [JsonStringEnumMemberName("secret-missing")]
    SecretMissing = 15,

    /// <summary>Reported only for <see cref="KeeperCommand.AddReadinessTarget.HasStandbyCheck"/>.</summary>
    [JsonStringEnumMemberName("service-down")]
    ServiceDown = 16,
}
