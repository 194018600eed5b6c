using Membership.Links;

namespace Membership.Failover;

/// <summary>The kinds of steps in a decision log. The numbers are stored in files and are never reused.</summary>
public enum DecisionInput : byte
{
    /// <summary>A primary view began. The step contains the whole resource table at that point.</summary>
    View = 1,

    /// <summary>The protocol version changed.</summary>
    Rules = 2,

    /// <summary>The quorum state changed.</summary>
    Verdict = 3,

    /// <summary>An operation on the resource table was ordered.</summary>
    Operation = 4,

    /// <summary>All leases of nodes outside the view expired.</summary>
    Cleared = 5,

    /// <summary>Any remaining holder outside the view is quorate by itself.</summary>
    Parted = 6,

    /// <summary>The view ended.</summary>
    EndOfView = 7,

    /// <summary>This node read a configuration file with different resources.</summary>
    File = 8,

    /// <summary>The preceding inputs were processed. <see cref="DecisionStep.Decided"/> contains the changes.</summary>
    Settled = 9,

    /// <summary>Votes were counted.</summary>
    Votes = 10,
}

/// <summary>One input or outcome in a decision log.</summary>
/// <param name="At">The time by the node's clock.</param>
/// <param name="Input">The kind of step.</param>
/// <param name="Bytes">The serialized input.</param>
/// <param name="Decided">
/// The decisions, keyed by resource name or by <c>quorum</c>. An empty text means that the resource no longer exists.
/// </param>
public sealed record DecisionStep(
    Instant At, DecisionInput Input, ReadOnlyMemory<byte> Bytes, IReadOnlyList<KeyValuePair<string, string>> Decided);

/// <summary>A decision that came out differently in a replay.</summary>
/// <param name="Step">The index of the step.</param>
/// <param name="At">The time by the clock of the recording node.</param>
/// <param name="After">A description of the last input.</param>
/// <param name="Name">The resource name, or <c>quorum</c>.</param>
/// <param name="Was">The recorded decision.</param>
/// <param name="Is">The decision of the replay.</param>
/// <param name="Reason">The reason that the replay gives for its decision.</param>
public sealed record DecisionDifference(int Step, Instant At, string After, string Name, string Was, string Is, string Reason);
