using Membership.Configuration;
using Membership.Failover;
using Membership.Links;
using Membership.Quorum;
using Membership.ResourceTypes;

namespace Membership.Daemon.Configuration.Review;

/// <summary>Refuses the settings that need a protocol version above the oldest, while the cluster has nodes that lack it.</summary>
/// <param name="settings">The version that each setting needs, and a function that returns the path of its first use, or null.</param>
internal sealed class ProtocolVersionCheck(params (uint Version, Func<ClusterConfiguration, string?> Find)[] settings)
{
    /// <summary>The check of the settings that this release has added. Each new key that the previous release refuses gets a row.</summary>
    public static ProtocolVersionCheck OfThisRelease { get; } = new(
        (ProtocolFeatures.ProtectedServices, static file =>
            file.Protection.InPair is [var name, ..] ? $"resources.{name} without exclusive: true" : null),
        (ProtocolVersions.V8, static file =>
            file.Alerts.FirstOrDefault(static each => each.IncludesOutput) is { } asking ? $"alerts.{asking.Name}.include_output" : null),
        (ProtocolVersions.V8, static file =>
            FindInResources(file, "probes.user", static spec => spec.Probes.Any(static probe => ResourceProbe.Parse(probe).HasAccount))),
        (ProtocolVersions.V8, static file =>
            FindInResources(file, "label", static spec => spec.FindSettings<IpSettings>()?.Label is not null)),
        (ProtocolVersions.V8, static file => FindInResources(file, "notify.user", static spec =>
            spec.FindSettings<BalancerSettings>() is { } balancer && balancer.Servers.Select(static server => server.Notify)
                .Append(balancer.Notify).Any(static notify => (notify?.User ?? notify?.Group) is not null))),
        (ProtocolFeatures.SafeOffWithin,
            static file => file.Fencing.IsDelayRefusedByVersion7 ? "fencing.delay below the time that fencing may take" : null),
        (ProtocolVersions.V8, static file => file.Nodes.SelectMany(static node => node.FencingLevels).SelectMany(static level => level)
            .FirstOrDefault(static device => device.IsFallback) is { } marked ? $"{marked.SourceLocation.Path}.as_fallback" : null));

    /// <param name="loaded">The file as it was last loaded. A setting that it uses already is not refused.</param>
    public ConfigurationError? Check(
        ClusterConfiguration file, ClusterConfiguration loaded, QuorumState quorum, Func<NodeId, string> nameOf) =>
        (from setting in settings
         where quorum.ProtocolVersion < setting.Version && quorum.NodesBlockingUpgrade.Count > 0 && setting.Find(loaded) is null
         let path = setting.Find(file)
         where path is not null
         select new ConfigurationError(
             file.FilePath, 0, 0, path,
             $"needs cluster protocol version {setting.Version}. First upgrade or start "
             + $"{NameListFormatter.Join([.. quorum.NodesBlockingUpgrade.Select(nameOf)])}.")).FirstOrDefault();

    private static string? FindInResources(ClusterConfiguration file, string key, Func<ResourceSpec, bool> usesKey) =>
        file.Resources.FirstOrDefault(usesKey) is { } spec ? $"resources.{spec.ConfiguredName}.{key}" : null;
}
