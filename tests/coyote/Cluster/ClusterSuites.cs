using Membership.Exploration.Cluster.Services;
using Membership.Exploration.Cluster.Suites;
using Membership.Explorer;

namespace Membership.Exploration.Cluster;

/// <summary>Lists all suites that explore clusters of complete nodes.</summary>
public sealed class ClusterSuites : ISuiteProvider
{
    /// <inheritdoc/>
    public IEnumerable<ExplorationSuite> All => Suites.Select(suite => suite.AsSuite);

    /// <summary>The suites that boot a cluster in each iteration. Their iterations are the most expensive.</summary>
    internal static IReadOnlyList<ClusterSuite> ServiceSuites { get; } =
    [
        .. FencingSuites.All, .. WatchdogSuites.All, .. HoldSuites.All, .. DepartureSuites.All, .. UpgradeSuites.All,
        .. OlderDaemonSuites.All, .. PromiseSuites.All, .. GraceSuites.All, .. ProtectionSuites.All,
        .. ReadinessSuites.All, .. CopySuites.All, .. ApplySuites.All,
    ];

    internal static IReadOnlyList<ClusterSuite> Suites { get; } =
        [
            .. FormationSuites.All, .. MessageLossSuites.All, .. CrashSuites.All, .. PartitionSuites.All, .. SplitBrainSuites.All,
            .. ConfigurationChangeSuites.All, .. WitnessSuites.All, .. RestartSuites.All, .. ClientSuites.All,
            .. ResourceOwnershipSuites.All, .. LockSuites.All, .. LockRestartSuites.All, .. ChosenLeaseSuites.All, .. ServiceSuites,
        ];
}
