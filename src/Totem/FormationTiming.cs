using Membership.Links;

namespace Membership.Totem;

/// <summary>The intervals and timeouts for forming a ring. They grow with the cluster and after failed attempts (deviation D21).</summary>
/// <param name="options">The configured timeouts.</param>
/// <param name="failedAttempts">The number of attempts that have timed out since the last ring was installed.</param>
internal readonly struct FormationTiming(TotemOptions options, int failedAttempts)
{
    /// <summary>Each failed attempt up to this number doubles the intervals.</summary>
    public const int FailedAttemptsMax = 2;

    private static readonly TimeSpan JoinSpacingMin = TimeSpan.FromMilliseconds(1);

    public BroadcastPacing Pacing { get; } = BroadcastPacing.For(options.Nodes, options.LinkDownTimeout);

    /// <summary>Returns the minimum time between two Joins. It grows while the connectivity keeps changing within one gather.</summary>
    public TimeSpan GetJoinSpacing(TimeSpan gatheringFor) =>
        Pacing.Stretch(JoinSpacingMin, rounds: gatheringFor > Pacing.Spacing * 4 ? 3 : 1) * Backoff;

    public TimeSpan JoinRetransmitInterval => Pacing.Stretch(options.JoinRetransmitInterval, rounds: 3 * Backoff);

    /// <summary>How long a proposal must be stable before it may exclude a node with two-way contact.</summary>
    public TimeSpan ExclusionDelay => JoinRetransmitInterval * 3;

    public TimeSpan ConsensusTimeout => options.ConsensusTimeout + (Pacing.Spacing * 16 * Backoff);

    /// <summary>The token timeout in the states Commit and Recovery.</summary>
    public TimeSpan TokenTimeout => (options.TokenTimeout + (Pacing.Spacing * 8)) * Backoff;

    /// <summary>How long a starting node waits for all configured nodes before it forms a smaller first ring (deviation D17).</summary>
    public TimeSpan StartupGracePeriod => options.LinkDownTimeout + (Pacing.Spacing * 32);

    private int Backoff => 1 << failedAttempts;
}
