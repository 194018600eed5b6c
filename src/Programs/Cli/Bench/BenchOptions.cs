using Membership.V1;

namespace Membership.Cli.Bench;

/// <summary>The settings of a ring or process group benchmark.</summary>
/// <param name="Sockets">
/// The daemons' sockets. The benchmark receives from each daemon and, unless <paramref name="ReceiveOnly"/> is set, sends through each.
/// </param>
/// <param name="ReceiveOnly">Whether to send nothing and only measure the messages of other senders.</param>
/// <param name="Size">The size of each payload, in bytes.</param>
/// <param name="Duration">The length of the measurement period.</param>
/// <param name="WarmUp">How long to send before the measurement starts.</param>
/// <param name="Outstanding">
/// The maximum number of messages that a sender has sent but not yet received back. 1 gives a closed loop.
/// </param>
/// <param name="Rate">Messages per second for each sender. 0 sends as fast as <paramref name="Outstanding"/> allows.</param>
/// <param name="Level">The delivery guarantee: agreed or safe.</param>
/// <param name="IdleFirst">Whether to measure message latency on an idle ring before the load test.</param>
internal sealed record BenchOptions(
    IReadOnlyList<string> Sockets,
    bool ReceiveOnly,
    int Size,
    TimeSpan Duration,
    TimeSpan WarmUp,
    int Outstanding,
    double Rate,
    DeliveryLevel Level,
    bool IdleFirst)
{
    /// <summary>
    /// The clock for message timestamps. They are nanoseconds of the host's monotonic clock, so benchmarks in other processes can compare
    /// them.
    /// </summary>
    public TimeProvider Clock { get; init; } = TimeProvider.System;

    /// <summary>The number of members that the group must have before a group benchmark starts.</summary>
    public int RequiredMemberCount { get; init; } = 1;

    /// <summary>
    /// The number of extra group members that join before the warm-up and never read. Each has its own connection to the same daemon.
    /// </summary>
    public int StalledMemberCount { get; init; }

    /// <summary>Whether a group benchmark copies each message into its own object instead of reading it in place.</summary>
    public bool CopiesMessages { get; init; }
}
