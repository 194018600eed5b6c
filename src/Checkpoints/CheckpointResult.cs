namespace Membership.Checkpoints;

/// <summary>How a request has ended.</summary>
public enum CheckpointOutcome
{
    Done,
    Conflict,
    Fenced,
    Full,

    /// <summary>The request was not answered, and has changed nothing.</summary>
    Unavailable,

    /// <summary>The change was sent, and may or may not last.</summary>
    Unknown,
}

/// <summary>The answer to a request.</summary>
/// <param name="Entries">What was read or written, or the entry that caused a refusal.</param>
public sealed record CheckpointResult(CheckpointOutcome Outcome, IReadOnlyList<CheckpointEntry> Entries)
{
    /// <summary>Why the request was not answered; null if it was.</summary>
    public CheckpointWait? Wait { get; init; }

    /// <summary>The request to accept a loss has begun a new branch.</summary>
    public bool IsLossAccepted { get; init; }
}
