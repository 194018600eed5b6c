using Membership.Configuration;
using Membership.Failover;
using Membership.Links;
using Membership.Quorum;
using Membership.ResourceTypes;

namespace Membership.Daemon.Configuration.Review;

/// <summary>Finds the settings that need a protocol version above the oldest, and refuses them while the cluster has older nodes.</summary>
internal static class ProtocolVersionCheck
{
    /// <summary>Each function returns the path of the first use of one feature in a file, or null.</summary>
    private static readonly (uint Version, Func<ClusterConfiguration, string?> Find)[] Features =
    [
        (ProtocolFeatures.AlertFormats, static file =>
            file.Alerts.FirstOrDefault(static each => each.IsNewerThanVersion6) is { } receiver ? $"alerts.{receiver.Name}" : null),
        (ProtocolFeatures.OptionalConflictCheck, static file =>
            FindKey(file, "conflict_check", static spec => spec.FindSettings<IpSettings>() is { SkipsConflictCheck: true })),
        (ProtocolFeatures.NodeCommands, NodeCommandKeys.FindFirst),
        (ProtocolFeatures.NewSettings, static file => FindKey(file, "grace", static spec => spec.Grace is not null)),
        (ProtocolFeatures.NewSettings, static file => FindKey(file, "same_node_as", static spec => spec.IsIndependent)),
        (ProtocolFeatures.NewSettings, static file => FindKey(file, "probes", static spec => spec.RequiredProbes.Any())),
        (ProtocolFeatures.NewSettings, static file => FindKey(file, "wait", static spec => spec.IsNotification)),
        (ProtocolFeatures.NewSettings, static file => file.Alerts.Count > 0 ? "alerts" : null),
    ];

    /// <summary>Returns true if release 0.1.0 could not read the file.</summary>
    public static bool NeedsNewerVersion(ClusterConfiguration file) => Features.Any(feature => feature.Find(file) is not null);

    /// <param name="loaded">The file as it was last loaded. A feature that it uses already is not refused.</param>
    public static ConfigurationError? Check(
        ClusterConfiguration file, ClusterConfiguration loaded, QuorumState quorum, Func<NodeId, string> nameOf) =>
        (from feature in Features
         where quorum.ProtocolVersion < feature.Version && quorum.NodesBlockingUpgrade.Count > 0 && feature.Find(loaded) is null
         let path = feature.Find(file)
         where path is not null
         select new ConfigurationError(
             file.FilePath, 0, 0, path,
             $"needs cluster protocol version {feature.Version}. First upgrade or start "
             + $"{NameListFormatter.Join([.. quorum.NodesBlockingUpgrade.Select(nameOf)])}.")).FirstOrDefault();

    private static string? FindKey(ClusterConfiguration file, string key, Func<ResourceSpec, bool> isUsed) =>
        file.Resources.FirstOrDefault(isUsed) is { } spec ? $"resources.{spec.ConfiguredName}.{key}" : null;
}
