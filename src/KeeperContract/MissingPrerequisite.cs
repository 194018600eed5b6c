using System.Text.Json.Serialization;

namespace Membership.KeeperContract;

/// <summary>A resource that could not start on this node now, and what it lacks.</summary>
public sealed record MissingPrerequisite(string Name, PrerequisiteFault Fault);

/// <summary>The reason why a resource could not start on a node.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<PrerequisiteFault>))]
public enum PrerequisiteFault
{
    [JsonStringEnumMemberName("unit-missing")]
    UnitMissing,

    [JsonStringEnumMemberName("unit-masked")]
    UnitMasked,

    [JsonStringEnumMemberName("script-missing")]
    ScriptMissing,

    [JsonStringEnumMemberName("program-missing")]
    ProgramMissing,

    [JsonStringEnumMemberName("interface-missing")]
    InterfaceMissing,

    [JsonStringEnumMemberName("no-carrier")]
    NoCarrier,

    [JsonStringEnumMemberName("agent-missing")]
    AgentMissing,

    [JsonStringEnumMemberName("device-missing")]
    DeviceMissing,

    [JsonStringEnumMemberName("image-missing")]
    ImageMissing,

    [JsonStringEnumMemberName("forwarding-off")]
    ForwardingOff,

    [JsonStringEnumMemberName("router-listening")]
    RouterListening,

    [JsonStringEnumMemberName("state-unwritable")]
    StateUnwritable,
}
