namespace Membership.Bench.Failover;

/// <summary>The measurements of one failover round.</summary>
/// <param name="Time">The failover time or the longest downtime, depending on <see cref="FailureScenario.MetricName"/>.</param>
/// <param name="SplitBrainTime">How long two machines both responded for the virtual IP (split brain).</param>
/// <param name="EndsInSplitBrain">
/// Whether the split brain lasted to the end of the round, so that only the recovery after the round ended it.
/// </param>
/// <param name="LostPings">The number of pings that got no reply.</param>
internal sealed record RoundResult(TimeSpan Time, TimeSpan SplitBrainTime, bool EndsInSplitBrain, int LostPings)
{
    /// <summary>The time from the first to the last virtual IP that the new owner announced, if there are several.</summary>
    public TimeSpan? FirstToLast { get; init; }
}

/// <summary>The cluster configuration that a failure is measured on.</summary>
internal enum ClusterSetupKind
{
    /// <summary>The system's default benchmark configuration, with one virtual IP.</summary>
    Default,

    /// <summary>Two machines that both serve the virtual IP during a network partition.</summary>
    TwoNodeServeBoth,

    /// <summary>One machine holds <see cref="FailureScenario.ManyVirtualIpsCount"/> virtual IPs.</summary>
    ManyAddresses,

    /// <summary>Two machines share one set of <see cref="FailureScenario.SetSize"/> virtual IPs, as after a keepalived import.</summary>
    AddressSet,

    /// <summary>The same with <see cref="FailureScenario.LargeSetSize"/> virtual IPs.</summary>
    LargeAddressSet,

    /// <summary>The same, and the set returns to the first machine when that starts again.</summary>
    LargeAddressSetWithFailback,

    /// <summary>The virtual IP is exclusive (it must never be on two machines), and each machine has a fence device.</summary>
    FenceDevices,

    /// <summary>Every machine runs a web server all the time, and the virtual IP has a health check of the local server.</summary>
    WebServerOnEveryMachine,

    /// <summary>The cluster runs the web server as a resource with a health check, on the machine that has the virtual IP.</summary>
    ManagedWebServer,

    /// <summary>The cluster runs a mount of a shared disk, the virtual IP and a web server. Each machine has a fence device.</summary>
    SharedDisk,
}

/// <summary>A failure to inject and the metric to measure for it: one row of the result table.</summary>
/// <param name="Name">The name that selects this failure on the command line.</param>
/// <param name="Title">The description of the failure in the table.</param>
/// <param name="MetricName">The name of the metric that <see cref="RoundResult.Time"/> holds.</param>
/// <param name="RunAsync">Runs one round.</param>
internal sealed record FailureScenario(string Name, string Title, string MetricName, Func<FailoverRoundRunner, Task<RoundResult>> RunAsync)
{
    public const int ManyVirtualIpsCount = 50, SetSize = 200, LargeSetSize = 500;

    /// <summary>The cluster configuration that this failure requires.</summary>
    public ClusterSetupKind Setup { get; init; }

    /// <summary>Whether the table also reports the number of lost pings for this failure.</summary>
    public bool ReportsLostPings { get; init; }

    private const string FailoverTimeMetric = "failover time";
    private const string LastAnnouncementMetric = "time until the last virtual IP is announced";
    private const string DowntimeMetric = "longest downtime";
    private const string ServedAgainMetric = "time until a client is served again";

    /// <summary>All failures, in the order of the result table.</summary>
    public static IReadOnlyList<FailureScenario> All { get; } =
    [
        new("power-off", "the active node loses power", FailoverTimeMetric, round => round.MeasureOwnerPowerOffAsync()),
        new("killed", "the active node's daemon is killed (SIGKILL)", FailoverTimeMetric, round => round.MeasureDaemonKillAsync()),
        new(
            "frozen", $"the active node's daemon is frozen for {FailoverRoundRunner.FaultDuration.TotalSeconds:0} s, then resumes",
            FailoverTimeMetric, round => round.MeasureFreezeAsync()),
        new("other-off", "a passive node loses power", DowntimeMetric, round =>
            round.MeasurePassiveNodePowerOffAsync()) { ReportsLostPings = true },
        new("moved", "manual switchover", DowntimeMetric, round => round.MeasureManualMoveAsync()),
        new(
            "heal", $"the active node rejoins after a partition of {FailoverRoundRunner.FaultDuration.TotalSeconds:0} s", DowntimeMetric,
            round => round.MeasurePartitionHealAsync()),
        new(
            "pair-heal",
            $"two nodes reconnect after a partition of {FailoverRoundRunner.FaultDuration.TotalSeconds:0} s in which both were active",
            DowntimeMetric, round => round.MeasureTwoNodePartitionHealAsync()) { Setup = ClusterSetupKind.TwoNodeServeBoth },
        new("many-off", $"the node with {ManyVirtualIpsCount} virtual IPs loses power", "failover time of the last virtual IP", round =>
            round.MeasureOwnerPowerOffAsync()) { Setup = ClusterSetupKind.ManyAddresses },
        new("set-off", $"the active node of a pair with {SetSize} virtual IPs loses power", LastAnnouncementMetric, round =>
            round.MeasureAnnouncementsAsync()) { Setup = ClusterSetupKind.AddressSet },
        new("set-moved", $"manual switchover of {SetSize} virtual IPs, each pinged every {SetSize} ms", DowntimeMetric, round =>
            round.MeasureManualMoveAsync()) { Setup = ClusterSetupKind.AddressSet },
        new("large-set-off", $"the active node of a pair with {LargeSetSize} virtual IPs loses power", LastAnnouncementMetric, round =>
            round.MeasureAnnouncementsAsync()) { Setup = ClusterSetupKind.LargeAddressSet },
        new("large-set-moved", $"manual switchover of {LargeSetSize} virtual IPs", DowntimeMetric, round =>
            round.MeasureManualMoveAsync()) { Setup = ClusterSetupKind.LargeAddressSet },
        new("large-set-failback", $"the preferred node returns, and takes {LargeSetSize} virtual IPs back", DowntimeMetric, round =>
            round.MeasureFailbackAsync()) { Setup = ClusterSetupKind.LargeAddressSetWithFailback },
        new(
            "large-set-heal", $"two nodes reconnect after a partition in which both had {LargeSetSize} virtual IPs", DowntimeMetric,
            round => round.MeasureSplitBrainAfterHealAsync()) { Setup = ClusterSetupKind.LargeAddressSet },
        new(
            "exclusive-off", "the node with an exclusive virtual IP loses power, and its fence device confirms it", FailoverTimeMetric,
            round => round.MeasureOwnerPowerOffAsync()) { Setup = ClusterSetupKind.FenceDevices },
        new(
            "disk-off", "the node with a shared disk, a virtual IP and a web server loses power, and is fenced", ServedAgainMetric,
            round => round.MeasureServerHaltAsync(static owner => owner.PowerOff())) { Setup = ClusterSetupKind.SharedDisk },
        new(
            "disk-crash", "the node with a shared disk, a virtual IP and a web server crashes, and is fenced", ServedAgainMetric,
            round => round.MeasureServerHaltAsync(static owner => owner.Crash())) { Setup = ClusterSetupKind.SharedDisk },
        new("hung", "the active node's web server hangs (SIGSTOP), and the virtual IP moves", ServedAgainMetric, round =>
            round.MeasureWebServerHangAsync()) { Setup = ClusterSetupKind.WebServerOnEveryMachine },
        new("hung-managed", "a web server that the cluster runs hangs (SIGSTOP), and is restarted", ServedAgainMetric, round =>
            round.MeasureWebServerHangAsync()) { Setup = ClusterSetupKind.ManagedWebServer },
    ];
}
