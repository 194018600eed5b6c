namespace Membership.Bench.Failover;

/// <summary>The measurements of one failover round.</summary>
/// <param name="Time">The failover time or the longest downtime, depending on <see cref="Failure.MetricName"/>.</param>
/// <param name="SplitBrainTime">How long two machines both responded for the virtual IP (split brain).</param>
/// <param name="EndsInSplitBrain">Whether the split brain lasted to the end of the round, so that only the recovery after the round ended it.</param>
/// <param name="LostPings">The number of pings that got no reply.</param>
internal sealed record RoundResult(TimeSpan Time, TimeSpan SplitBrainTime, bool EndsInSplitBrain, int LostPings);

/// <summary>The cluster configuration that a failure is measured on.</summary>
internal enum Setup
{
    /// <summary>The system's default benchmark configuration, with one virtual IP.</summary>
    Default,

    /// <summary>Two machines that both serve the virtual IP during a network partition.</summary>
    TwoNodeServeBoth,

    /// <summary>One machine holds <see cref="Failure.ManyAddressCount"/> virtual IPs.</summary>
    ManyAddresses,

    /// <summary>The virtual IP is exclusive (it must never be on two machines), and each machine has a fence device.</summary>
    FenceDevices,
}

/// <summary>A failure to inject and the metric to measure for it: one row of the result table.</summary>
/// <param name="Name">The name that selects this failure on the command line.</param>
/// <param name="Title">The description of the failure in the table.</param>
/// <param name="MetricName">The name of the metric that <see cref="RoundResult.Time"/> holds.</param>
/// <param name="RunAsync">Runs one round.</param>
internal sealed record Failure(string Name, string Title, string MetricName, Func<RoundRunner, Task<RoundResult>> RunAsync)
{
    public const int ManyAddressCount = 50;

    /// <summary>The cluster configuration that this failure requires.</summary>
    public Setup Setup { get; init; }

    /// <summary>Whether the table also reports the number of lost pings for this failure.</summary>
    public bool CountsPings { get; init; }

    private const string FailoverTimeMetric = "failover time";
    private const string DowntimeMetric = "longest downtime";

    /// <summary>All failures, in the order of the result table.</summary>
    public static IReadOnlyList<Failure> All { get; } =
    [
        new("power-off", "the active node loses power", FailoverTimeMetric, round => round.PowerOffAsync()),
        new("killed", "the active node's daemon is killed (SIGKILL)", FailoverTimeMetric, round => round.KillAsync()),
        new("frozen", $"the active node's daemon is frozen for {RoundRunner.FaultDuration.TotalSeconds:0} s, then resumes", FailoverTimeMetric, round => round.FreezeAsync()),
        new("other-off", "a passive node loses power", DowntimeMetric, round => round.PowerOffPassiveNodeAsync()) { CountsPings = true },
        new("moved", "manual switchover", DowntimeMetric, round => round.MoveAsync()),
        new("heal", $"the active node rejoins after a partition of {RoundRunner.FaultDuration.TotalSeconds:0} s", DowntimeMetric, round => round.HealPartitionAsync()),
        new("pair-heal", $"two nodes reconnect after a partition of {RoundRunner.FaultDuration.TotalSeconds:0} s in which both were active", DowntimeMetric, round => round.HealTwoNodePartitionAsync()) { Setup = Setup.TwoNodeServeBoth },
        new("many-off", $"the node with {ManyAddressCount} virtual IPs loses power", "failover time of the last virtual IP", round => round.PowerOffAsync()) { Setup = Setup.ManyAddresses },
        new("exclusive-off", "the node with an exclusive virtual IP loses power, and its fence device confirms it", FailoverTimeMetric, round => round.PowerOffAsync()) { Setup = Setup.FenceDevices },
    ];
}
