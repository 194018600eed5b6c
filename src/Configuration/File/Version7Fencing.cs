using Membership.Quorum;

namespace Membership.Configuration;

/// <summary>The fencing times before <see cref="ProtocolFeatures.SafeOffWithin"/>.</summary>
/// <remarks>The nodes of a pair must compute the same turns from one file, so the times change only with the protocol version.</remarks>
public static class Version7Fencing
{
    private static readonly TimeSpan PowerOffTimeoutDefault = TimeSpan.FromSeconds(10);

    /// <summary>Returns the configuration with the fencing times that hold while a protocol version is active.</summary>
    public static ClusterConfiguration AtProtocolVersion(this ClusterConfiguration configuration, uint version) =>
        version >= ProtocolFeatures.SafeOffWithin ? configuration : configuration with
        {
            Nodes = [.. configuration.Nodes.Select(WithEarlierTimes)],
            Fencing = configuration.Fencing with { Delay = configuration.Fencing.Version7Delay ?? configuration.Fencing.Delay },
        };

    internal static NodeConfiguration WithEarlierTimes(NodeConfiguration node) => node with
    {
        FencingLevels =
        [
            .. node.FencingLevels.Select(static level => level
                .Select(static each => each.HasDefaultOffTimeout ? each with { OffWithin = PowerOffTimeoutDefault } : each).ToList()),
        ],
    };
}
