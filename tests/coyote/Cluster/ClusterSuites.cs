using Membership.Exploration.Cluster.Suites;
using Membership.Explorer;

namespace Membership.Exploration.Cluster;

/// <summary>Lists all suites that explore clusters of complete nodes.</summary>
public sealed class ClusterSuites : ISuites
{
    /// <inheritdoc/>
    public IEnumerable<Suite> All => Suites.Select(suite => suite.AsSuite);

    internal static IReadOnlyList<ClusterSuite> Suites { get; } =
        [.. Formation.All, .. Losses.All, .. Crashes.All, .. Partitions.All, .. SplitBrain.All, .. Files.All, .. Witnesses.All, .. Restarts.All, .. Clients.All, .. Owners.All, .. Locks.All];
}
