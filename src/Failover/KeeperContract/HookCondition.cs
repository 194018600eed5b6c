using System.Text.Json.Serialization;

namespace Membership.KeeperContract;

/// <summary>The condition of a node for the group of a hook.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<HookCondition>))]
public enum HookCondition : byte
{
    /// <summary>There is nothing to announce: the node has the hook or is about to get it, or its condition is unknown.</summary>
    [JsonStringEnumMemberName("none")]
    None,

    /// <summary>All required probes pass, and the hook is not meant to run here.</summary>
    [JsonStringEnumMemberName("standby")]
    Standby,

    /// <summary>A required probe fails.</summary>
    [JsonStringEnumMemberName("faulted")]
    Faulted,
}
