using Membership.Daemon.Views;

namespace Membership.Daemon.Telemetry;

/// <summary>The OpenTelemetry resource attributes that identify this daemon.</summary>
internal static class OtelResourceAttributes
{
    /// <summary>The default value of service.name.</summary>
    public const string ServiceName = "membershipd";

    /// <summary>Returns the resource attributes of a daemon, always in the same order.</summary>
    public static IReadOnlyList<KeyValuePair<string, string>> Create(DaemonIdentity identity) =>
    [
        new("service.name", OtelEnvironment.FindServiceName(Environment.GetEnvironmentVariable) ?? ServiceName),
        new("service.version", DaemonVersion.Text),
        new(
            "service.instance.id",
            $"{identity.Configuration.Value.ClusterName}/{identity.Self.Name}/{ViewProtoMapper.FormatIncarnationId(identity.Incarnation.ShortId)}"),
        new("membership.cluster.name", identity.Configuration.Value.ClusterName),
        new("membership.node.name", identity.Self.Name),
    ];
}
