using System.Collections.ObjectModel;
using System.Globalization;
using Grpc.Core;
using Membership.Grpc.Errors;

namespace Membership.Client;

/// <summary>The category of a failed cluster operation, for use in error handling.</summary>
public enum MembershipReason
{
    /// <summary>The daemon is unreachable or is stopping.</summary>
    Unavailable,

    /// <summary>The operation timed out. It may or may not have taken effect.</summary>
    TimedOut,

    /// <summary>The caller does not have permission for the operation.</summary>
    Denied,

    /// <summary>The daemon does not support the operation, because of its version or its startup options.</summary>
    Unsupported,

    /// <summary>The request is invalid.</summary>
    Invalid,

    /// <summary>The requested object does not exist.</summary>
    NotFound,

    /// <summary>
    /// The current state of the cluster or the object does not allow the operation, for example because there is no quorum.
    /// </summary>
    NotPossibleNow,

    /// <summary>A size, queue or rate limit was reached.</summary>
    LimitReached,

    /// <summary>The daemon disconnected a subscription. See <see cref="SubscriptionCutException"/>.</summary>
    CutOff,

    /// <summary>An internal error or protocol violation occurred in the daemon or the connection. Please report it as a bug.</summary>
    Internal,
}

/// <summary>The exception that is thrown when a cluster operation fails.</summary>
/// <example>
/// <code>
/// try
/// {
///     var status = await client.GetStatusAsync(cancellationToken);
/// }
/// catch (MembershipException failure) when (failure.IsTransient)
/// {
///     // The same call may succeed in a moment.
/// }
/// </code>
/// </example>
public class MembershipException : Exception
{
    /// <summary>
    /// Creates the exception. If <paramref name="innerException"/> is a <see cref="MembershipException"/>, its error code and metadata are
    /// copied.
    /// </summary>
    public MembershipException(MembershipReason reason, string message, Exception? innerException = null)
        : base(message, innerException)
    {
        Reason = reason;
        if (innerException is not MembershipException cause) return;
        ErrorCode = cause.ErrorCode;
        Metadata = cause.Metadata;
        Detail = cause.Detail;
    }

    /// <summary>The category of the failure, for use in error handling.</summary>
    public MembershipReason Reason { get; }

    /// <summary>
    /// The daemon's error code (the <c>reason</c> of <c>google.rpc.ErrorInfo</c>), for example <c>QUORUM_CHANGE_REFUSED</c>. Null if the
    /// daemon sent none or the failure occurred in the client. The error codes are listed in docs/reference/error-codes.md.
    /// </summary>
    public string? ErrorCode { get; internal init; }

    /// <summary>The earlier name of <see cref="ErrorCode"/>. Both always have the same value.</summary>
    public string? Word => ErrorCode;

    /// <summary>
    /// The details that the daemon sent with the error code, or an empty dictionary. Keys are lower_snake_case, for example
    /// <c>role_needed</c>.
    /// </summary>
    public IReadOnlyDictionary<string, string> Metadata { get; internal init; } = ReadOnlyDictionary<string, string>.Empty;

    /// <summary>The error message without the operation name prefix.</summary>
    internal string Detail { get => field ?? Message; init; }

    /// <summary>Describes a lost connection to a caller who knows nothing of the groups and messages that it carried.</summary>
    internal string Cause => DaemonErrorCodes.ToReason(ErrorCode) == MembershipReason.Unavailable ? "The daemon is stopping." : Detail;

    /// <summary>Whether a retry may succeed without any intervention. Retrying a send can deliver the message twice.</summary>
    public bool IsTransient =>
        DaemonErrorCodes.IsTransient(ErrorCode)
        ?? Reason is MembershipReason.Unavailable or MembershipReason.TimedOut or MembershipReason.NotPossibleNow;

    internal static MembershipException From(RpcException failure, string operation)
    {
        var errorInfo = RichError.From(failure);
        string detail = failure.Status.Detail.Length > 0 ? failure.Status.Detail : failure.StatusCode.ToString();
        return new MembershipException(
            DaemonErrorCodes.ToReason(errorInfo?.Reason) ?? MapStatusCode(failure.StatusCode),
            $"{OperationNames.Describe(operation)}: {detail}", failure)
        {
            Detail = detail,
            ErrorCode = errorInfo?.Reason,
            Metadata = errorInfo?.Metadata ?? ReadOnlyDictionary<string, string>.Empty,
        };
    }

    /// <summary>Wraps an unexpected exception from a background loop, to report it to the callers that depend on the loop.</summary>
    internal static MembershipException Unexpected(Exception exception, string operation) =>
        new(
            MembershipReason.Internal,
            $"{OperationNames.Describe(operation)}: the SDK failed with {exception.GetType().Name}: {exception.Message}", exception);

    private static MembershipReason MapStatusCode(StatusCode code) => code switch
    {
        StatusCode.Unavailable or StatusCode.Cancelled => MembershipReason.Unavailable,
        StatusCode.DeadlineExceeded => MembershipReason.TimedOut,
        StatusCode.PermissionDenied or StatusCode.Unauthenticated => MembershipReason.Denied,
        StatusCode.Unimplemented => MembershipReason.Unsupported,
        StatusCode.InvalidArgument or StatusCode.OutOfRange => MembershipReason.Invalid,
        StatusCode.NotFound => MembershipReason.NotFound,
        StatusCode.FailedPrecondition or StatusCode.Aborted or StatusCode.AlreadyExists => MembershipReason.NotPossibleNow,
        StatusCode.ResourceExhausted => MembershipReason.LimitReached,
        _ => MembershipReason.Internal,
    };
}

/// <summary>
/// The exception that is thrown when a subscription or watch is disconnected because its reader was too slow or the daemon restarted.
/// </summary>
/// <remarks>
/// If <see cref="ResumePosition"/> equals <see cref="LastPosition"/> and is not 0, resuming there loses nothing. Otherwise the events
/// between the two are lost.
/// </remarks>
/// <example>
/// <code>
/// catch (SubscriptionCutException cut)
/// {
///     // Subscribe again at the resume position. This reader misses the events in between.
///     options = options with { AfterPosition = cut.ResumePosition };
/// }
/// </code>
/// </example>
public sealed class SubscriptionCutException : MembershipException
{
    /// <summary>Creates the exception with the position to resume after and the last position received.</summary>
    public SubscriptionCutException(ulong resumePosition, ulong lastPosition, string message, Exception? innerException = null)
        : base(MembershipReason.CutOff, message, innerException)
    {
        ResumePosition = resumePosition;
        LastPosition = lastPosition;
    }

    /// <summary>Creates the exception for a daemon's refusal to resume after a position.</summary>
    internal static SubscriptionCutException From(MembershipException refused, ulong lastPosition)
    {
        bool hasOldest = ulong.TryParse(
            refused.Metadata.GetValueOrDefault(DaemonErrorCodes.OldestPositionKey), NumberStyles.None, CultureInfo.InvariantCulture,
            out ulong oldest);
        ulong resume = refused.ErrorCode is DaemonErrorCodes.WatchDisconnected ? lastPosition : hasOldest ? oldest : 0;
        return new SubscriptionCutException(resume, lastPosition, refused.Message, refused);
    }

    /// <summary>The position after which a new subscription can resume, or 0 to start again with the current view.</summary>
    public ulong ResumePosition { get; }

    /// <summary>The last position that this reader received, or 0 if it received none.</summary>
    public ulong LastPosition { get; }
}

/// <summary>
/// The exception that is thrown when a multicast stream loses its connection. Unconfirmed messages may or may not have been delivered.
/// </summary>
/// <example>
/// <code>
/// catch (MulticastInterruptedException interrupted)
/// {
///     // The first interrupted.Confirmed messages have receipts. Resend the others only if duplicates are harmless.
/// }
/// </code>
/// </example>
public sealed class MulticastInterruptedException : MembershipException
{
    /// <summary>Creates the exception with the numbers of confirmed and unconfirmed messages.</summary>
    public MulticastInterruptedException(long confirmed, long unconfirmed, MembershipException cause)
        : base(
            cause.Reason, $"{cause.Message} {confirmed} messages have a receipt; {unconfirmed} may or may not have been delivered.", cause)
    {
        Confirmed = confirmed;
        Unconfirmed = unconfirmed;
    }

    /// <summary>The number of messages that have a receipt, counted from the start of the stream.</summary>
    public long Confirmed { get; }

    /// <summary>The number of messages that the stream accepted but that have no receipt.</summary>
    public long Unconfirmed { get; }
}
