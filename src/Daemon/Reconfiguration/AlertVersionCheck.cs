using Membership.Configuration;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Daemon.Reconfiguration;

/// <summary>Refuses the first <c>alerts</c> section while the cluster has nodes that could not parse it.</summary>
internal static class AlertVersionCheck
{
    /// <param name="loaded">The file as it was last loaded.</param>
    public static ConfigurationError? Check(
        ClusterConfiguration file, ClusterConfiguration loaded, QuorumState quorum, Func<NodeId, string> nameOf) =>
        quorum is { ProtocolVersion: < ProtocolFeatures.Alerts, NodesBlockingUpgrade.Count: > 0 }
        && file.Alerts.Count > 0 && loaded.Alerts.Count == 0
            ? new ConfigurationError(
                file.FilePath, 0, 0, "alerts",
                $"needs cluster protocol version {ProtocolFeatures.Alerts}. First upgrade or start "
                + $"{NameListFormatter.Join([.. quorum.NodesBlockingUpgrade.Select(nameOf)])}.")
            : null;
}
