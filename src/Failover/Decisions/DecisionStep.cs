using Membership.Links;

namespace Membership.Failover;

/// <summary>What a node decides by, and where it has decided. Numbers are those of files: never used again.</summary>
public enum DecisionInput : byte
{
    /// <summary>A primary view has begun, with all that the table of resources knew then.</summary>
    View = 1,

    /// <summary>Another number of rules is in force.</summary>
    Rules = 2,

    /// <summary>What quorum says of the view.</summary>
    Verdict = 3,

    /// <summary>Something was ordered about the resources.</summary>
    Operation = 4,

    /// <summary>Nobody outside the view holds anything.</summary>
    Cleared = 5,

    /// <summary>Whoever holds something outside is quorate by itself.</summary>
    Parted = 6,

    /// <summary>The view is over.</summary>
    EndOfView = 7,

    /// <summary>This node's file has other resources.</summary>
    File = 8,

    /// <summary>The resources were looked at after all that: <see cref="DecisionStep.Decided"/> has what changed.</summary>
    Settled = 9,

    /// <summary>Votes were counted.</summary>
    Votes = 10,
}

/// <summary>One step of the way to a decision.</summary>
/// <param name="At">By the node's clock.</param>
/// <param name="Input">What it was.</param>
/// <param name="Bytes">Everything that mattered of it.</param>
/// <param name="Decided">What came out, by the name of a resource; of votes by <c>quorum</c>. An empty text: it is not there any more.</param>
public sealed record DecisionStep(Instant At, DecisionInput Input, ReadOnlyMemory<byte> Bytes, IReadOnlyList<KeyValuePair<string, string>> Decided);

/// <summary>Where code that was given the same decided otherwise.</summary>
/// <param name="Step">Place in the list.</param>
/// <param name="At">By the clock of the node that had decided.</param>
/// <param name="After">What it had been told last.</param>
/// <param name="Name">About what.</param>
/// <param name="Was">What was decided then.</param>
/// <param name="Is">What this code decides.</param>
/// <param name="Reason">Why it does.</param>
public sealed record DecisionDifference(int Step, Instant At, string After, string Name, string Was, string Is, string Reason);
