using System.Text.Json.Serialization;

namespace Membership.KeeperContract;

/// <summary>The activity of a copy of replicated data. The values are replicated, so they are never renumbered.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<CopyState>))]
public enum CopyState : byte
{
    /// <summary>The copy has no data yet.</summary>
    [JsonStringEnumMemberName("empty")]
    Empty = 0,

    /// <summary>The copy has data, accepts no writes, and follows no primary.</summary>
    [JsonStringEnumMemberName("idle")]
    Idle = 1,

    /// <summary>The copy is being rewound, cloned or resynchronized.</summary>
    [JsonStringEnumMemberName("copying")]
    Copying = 2,

    /// <summary>The copy receives the primary's writes.</summary>
    [JsonStringEnumMemberName("following")]
    Following = 3,

    [JsonStringEnumMemberName("primary")]
    Primary = 4,

    /// <summary>The copy has writes that the primary lacks (split brain), or belongs to another database.</summary>
    [JsonStringEnumMemberName("diverged")]
    Diverged = 5,

    /// <summary>The copy's disk has failed, or its data cannot be opened.</summary>
    [JsonStringEnumMemberName("failed")]
    Failed = 6,
}
