using System.Text.Json.Serialization;

namespace Membership.KeeperContract;

/// <summary>The actions of <see cref="KeeperCommand.OrderCopy"/>.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<CopyAction>))]
public enum CopyAction
{
    /// <summary>Assigns the data to a new branch, under a new identity. An empty copy is initialized first.</summary>
    [JsonStringEnumMemberName("claim")]
    Claim,

    /// <summary>Promotes the copy if it has the given identity. The primary acknowledges no write yet.</summary>
    [JsonStringEnumMemberName("promote")]
    Promote,

    /// <summary>Makes the primary wait for exactly the given copies. The first such order opens the primary.</summary>
    [JsonStringEnumMemberName("wait-for")]
    WaitFor,

    /// <summary>Proves that commits wait for the given copy, and that it has flushed all earlier commits.</summary>
    [JsonStringEnumMemberName("verify")]
    Verify,

    /// <summary>Replicates from the primary without changing existing data. A prefix of its log joins its branch.</summary>
    [JsonStringEnumMemberName("resume")]
    Resume,

    /// <summary>Replicates from the primary, after a rewind or a full copy if that is necessary.</summary>
    [JsonStringEnumMemberName("follow")]
    Follow,

    /// <summary>Replaces the data by a full copy of the primary, whatever it is now.</summary>
    [JsonStringEnumMemberName("rebuild")]
    Rebuild,

    /// <summary>Deletes the data that a full copy replaced.</summary>
    [JsonStringEnumMemberName("discard-replaced")]
    DiscardReplaced,

    /// <summary>Runs the <c>notify</c> action of an OCF agent.</summary>
    [JsonStringEnumMemberName("notify")]
    Notify,

    /// <summary>Begins the slow part of a primary's shutdown. Sent only for <see cref="CopyObservation.NeedsPreparation"/>.</summary>
    [JsonStringEnumMemberName("prepare")]
    Prepare,
}

/// <summary>The copy on a node, with the identity of its content.</summary>
public sealed record CopyReference(uint Node, ulong Identity);

/// <summary>One list of nodes for a <c>notify</c> action, such as <c>active</c> or <c>promoted</c>.</summary>
public sealed record NotifiedNodeList(string Name, IReadOnlyList<ushort> Nodes);

/// <summary>The secondaries for which a primary waits.</summary>
/// <param name="MayAcknowledgeAlone">If false and there are no secondaries, commits wait until there is one.</param>
public sealed record CopyWaitSet(IReadOnlyList<CopyReference> Copies, bool MayAcknowledgeAlone);

/// <summary>A secondary that is connected to the primary and does not hold its commits up.</summary>
/// <param name="Identity">Null if the replication protocol does not carry the identity.</param>
/// <param name="IsCaughtUp">Waiting for the secondary would not stall commits.</param>
public sealed record CopyConnection(uint Node, ulong? Identity, bool IsCaughtUp, ulong LagBytes = 0);

/// <summary>How far the log of an idle copy reaches, or that of all copies for which a primary waits.</summary>
/// <param name="IsTimelinePrefix">The log is known to be a prefix of the one that the primary of its timeline wrote.</param>
public sealed record CopyLogPosition(
    ulong Database, uint Timeline, ulong Offset, [property: JsonPropertyName("was_replica")] bool IsTimelinePrefix);

/// <summary>How far a primary has written its log, or one of its secondaries has replayed it.</summary>
/// <param name="LagBytes">How far the replay is behind the primary; 0 while it keeps up.</param>
public sealed record CopyReplay(uint Node, uint Timeline, ulong Offset, ulong LagBytes);

/// <summary>A replication slot of a client that is no copy.</summary>
/// <param name="FollowsPrimary">The database synchronizes the slot from the primary to the secondaries.</param>
public sealed record CopySlot(string Name, bool FollowsPrimary);

/// <summary>The state of a copy's data.</summary>
/// <param name="Identity">Changes before the data is rewound or overwritten; 0 if the data has none.</param>
/// <param name="Branch">The branch to which the data belongs; 0 if it was never claimed.</param>
/// <param name="IsUsable">The data is whole and could be promoted.</param>
/// <param name="Progress">The percentage done of a copy or resynchronization.</param>
/// <param name="Score">The promotion score of an OCF agent.</param>
/// <param name="Detail">The explanation shown to the operator, or empty.</param>
/// <param name="Connected">On the primary, the secondaries that replicate.</param>
/// <param name="HasReplacedData">The data that a full copy replaced is still on the disk.</param>
public sealed record CopyObservation(
    CopyState Activity,
    ulong Identity = 0,
    ulong Branch = 0,
    bool IsUsable = false,
    CopyLogPosition? Position = null,
    byte? Progress = null,
    int? Score = null,
    string Detail = "",
    IReadOnlyList<CopyConnection>? Connected = null,
    bool HasReplacedData = false)
{
    /// <summary>Begins the <see cref="Detail"/> for a while after an operator's rebuild has failed.</summary>
    public const string RebuildFailed = "the rebuild has failed: ";

    /// <summary>The copy works, but <see cref="Detail"/> names something that an operator should repair.</summary>
    public bool NeedsAttention { get; init; }

    /// <summary>A changed parameter takes effect only when the copy restarts.</summary>
    public bool IsRestartPending { get; init; }

    /// <summary>The secondary's last attempt to connect to the primary has failed.</summary>
    public bool CannotConnect { get; init; }

    /// <summary>On the primary, its own position and those of the secondaries that replicate.</summary>
    public IReadOnlyList<CopyReplay>? Replay { get; init; }

    /// <summary>On the primary: commits do not complete, and <see cref="Detail"/> says why.</summary>
    public bool DoCommitsWait { get; init; }

    /// <summary>The secondary cannot write, or is not known to have replayed what it received some seconds ago.</summary>
    public bool IsLagging { get; init; }

    /// <summary>A planned stop of the primary should wait for <see cref="CopyAction.Prepare"/>.</summary>
    public bool NeedsPreparation { get; init; }

    /// <summary>The work that <see cref="CopyAction.Prepare"/> has begun is in progress.</summary>
    public bool IsPreparing { get; init; }

    /// <summary>On the primary, the slots of its clients. On a secondary, those that it has synchronized or that nobody uses.</summary>
    public IReadOnlyList<CopySlot>? Slots { get; init; }

    /// <summary>The server has neither caught up with a primary nor been one since it started.</summary>
    public bool IsCold { get; init; }

    /// <summary>On the primary, the copies of the wait set that may lack an acknowledged write nevertheless.</summary>
    public IReadOnlyList<CopyReference>? Unproved { get; init; }
}
