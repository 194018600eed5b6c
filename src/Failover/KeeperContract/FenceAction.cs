using System.Text.Json.Serialization;

namespace Membership.KeeperContract;

/// <summary>An action of a fence device.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<FenceAction>))]
public enum FenceAction : byte
{
    /// <summary>Queries the power status.</summary>
    [JsonStringEnumMemberName("status")]
    QueryStatus = 1,

    /// <summary>Powers the node off, then queries the status.</summary>
    [JsonStringEnumMemberName("off")]
    PowerOff = 2,

    /// <summary>Powers the node on.</summary>
    [JsonStringEnumMemberName("on")]
    PowerOn = 3,
}

/// <summary>The power status that a node's fence devices report.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<PowerStatus>))]
public enum PowerStatus : byte
{
    /// <summary>The devices do not respond or cannot determine the status.</summary>
    [JsonStringEnumMemberName("unknown")]
    Unknown,

    /// <summary>The node has power.</summary>
    [JsonStringEnumMemberName("on")]
    On,

    /// <summary>The node is powered off.</summary>
    [JsonStringEnumMemberName("off")]
    Off,
}
