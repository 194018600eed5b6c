namespace Membership.Client;

/// <summary>Why a checkpoint operation failed. Only <see cref="OutcomeUnknown"/> can have changed the checkpoint.</summary>
public enum CheckpointError
{
    /// <summary>The checkpoint does not have the expected version.</summary>
    Conflict,

    /// <summary>The checkpoint has a higher token, or the lock is no longer held.</summary>
    Fenced,

    /// <summary>The value is too large, or all checkpoints together would be.</summary>
    Full,

    /// <summary>The daemon is unreachable, has no quorum, or waits for nodes that may have newer checkpoints.</summary>
    Unavailable,

    /// <summary>The change may have taken effect, or may still do so.</summary>
    OutcomeUnknown,
}

/// <summary>The exception that is thrown when a checkpoint cannot be read or changed.</summary>
public sealed class CheckpointException : MembershipException
{
    /// <summary>Creates the exception.</summary>
    public CheckpointException(CheckpointError error, string message, Exception? innerException = null)
        : base(Describe(error).Reason, message, innerException) => (Error, ErrorCode) = (error, Describe(error).Code);

    /// <summary>Why the operation failed.</summary>
    public CheckpointError Error { get; }

    /// <summary>Differs from <see cref="Error"/> if the outcome of an earlier attempt is unknown.</summary>
    internal CheckpointError LastAttemptError => FindError((InnerException as MembershipException)?.ErrorCode) ?? Error;

    internal static CheckpointError? FindError(string? errorCode) =>
        Enum.GetValues<CheckpointError>().Where(error => Describe(error).Code == errorCode).ToArray() is [var found] ? found : null;

    private static (MembershipReason Reason, string Code) Describe(CheckpointError error) => error switch
    {
        CheckpointError.Conflict => (MembershipReason.NotPossibleNow, "CHECKPOINT_CONFLICT"),
        CheckpointError.Fenced => (MembershipReason.NotPossibleNow, "CHECKPOINT_FENCED"),
        CheckpointError.Full => (MembershipReason.LimitReached, "CHECKPOINTS_FULL"),
        CheckpointError.Unavailable => (MembershipReason.NotPossibleNow, "CHECKPOINTS_UNAVAILABLE"),
        CheckpointError.OutcomeUnknown => (MembershipReason.TimedOut, "CHECKPOINT_OUTCOME_UNKNOWN"),
        _ => throw new ArgumentOutOfRangeException(nameof(error)),
    };
}
