using Membership.V1;

namespace Membership.Client;

/// <summary>
/// A quorum lease: the interval in which this node's partition may act and no other partition can, measured by the client's own clock.
/// </summary>
/// <remarks>
/// If one node is not in another's view, their intervals never overlap, even if daemons, clients or hosts stall, because an old lease
/// expires by itself. While you act, request a new one at least once per second, check <see cref="IsNow"/> immediately before each step
/// that must not run in two partitions, and finish the step within <see cref="Left"/>. The guarantee assumes that clock rates differ
/// by at most 20 % and that no host is suspended while it acts; see docs/reference/guarantees.md.
/// </remarks>
public sealed class ExclusiveTime
{
    /// <summary>The divisor for the clock drift margin: the clock rates of two hosts differ by at most 1/5.</summary>
    private const int ClockDriftDivisor = 5;

    private readonly TimeProvider _time;
    private readonly long _requestedAt;
    private readonly long _respondedAt;
    private readonly TimeSpan _remainingAtRequest;
    private readonly TimeSpan _beginsInAtResponse;

    private ExclusiveTime(Quorum quorum, TimeProvider time, long requestedAt, long respondedAt, bool isLocal)
    {
        (Quorum, _time, _requestedAt, _respondedAt) = (quorum, time, requestedAt, respondedAt);
        (_remainingAtRequest, _beginsInAtResponse) =
            (TimeSpan.FromMilliseconds(quorum.QuorateForMs), TimeSpan.FromMilliseconds(quorum.ExclusiveInMs));
        if (isLocal) return;
        _remainingAtRequest -= _remainingAtRequest / ClockDriftDivisor;
        _beginsInAtResponse += _beginsInAtResponse / ClockDriftDivisor;
    }

    /// <summary>
    /// The quorum state from which this lease was computed. Its <c>QuorateUntilNs</c> and <c>ExclusiveFromNs</c> are nanoseconds of
    /// CLOCK_MONOTONIC on the daemon's host; 0 means never.
    /// </summary>
    public Quorum Quorum { get; }

    /// <summary>Whether the lease is valid right now, so that this partition may act and no other can.</summary>
    public bool IsNow => BeginsIn == TimeSpan.Zero && Left > TimeSpan.Zero;

    /// <summary>
    /// The remaining lease time, counted from when the request was sent. Zero if the lease has expired, there is no quorum, or this
    /// partition is never exclusive.
    /// </summary>
    public TimeSpan Left => ClampToZero(_remainingAtRequest - _time.GetElapsedTime(_requestedAt));

    /// <summary>
    /// The time until the lease starts, counted from when the response arrived. Zero if it has started. Meaningless if <see cref="Left"/>
    /// is zero.
    /// </summary>
    public TimeSpan BeginsIn => ClampToZero(_beginsInAtResponse - _time.GetElapsedTime(_respondedAt));

    internal static ExclusiveTime FromQuorum(Quorum quorum, TimeProvider time, long requestedAt, bool isLocal) =>
        new(quorum, time, requestedAt, time.GetTimestamp(), isLocal);

    private static TimeSpan ClampToZero(TimeSpan time) => time > TimeSpan.Zero ? time : TimeSpan.Zero;
}
