using Membership.Configuration;
using Membership.Daemon.Metrics;
using Membership.Daemon.Ring;
using Membership.Links;
using Membership.Quorum;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Views;

/// <summary>The dependencies that the daemon's feature modules share.</summary>
/// <param name="Host">The interface to the ring thread.</param>
/// <param name="Identity">The identity of this daemon.</param>
/// <param name="QuorumHistory">The recent quorum states.</param>
/// <param name="QuorumFormatter">Replaces node ids with node names in messages from the protocol cores.</param>
/// <param name="Counters">The counters that are updated outside the ring thread.</param>
/// <param name="StateDirectory">The directory in which this node persists state across restarts.</param>
/// <param name="Logger">The daemon's logger.</param>
internal sealed record DaemonContext(
    RingHost Host,
    DaemonIdentity Identity,
    QuorumHistory QuorumHistory,
    QuorumProtoMapper QuorumFormatter,
    DaemonCounters Counters,
    string StateDirectory,
    ILogger Logger)
{
    /// <summary>The id of the local node.</summary>
    public NodeId LocalNodeId => Identity.Self.Id;

    /// <summary>The active cluster configuration.</summary>
    public CurrentConfiguration CurrentConfiguration => Identity.Configuration;

    /// <summary>The active cluster configuration, with the fencing times of the active protocol version.</summary>
    public ClusterConfiguration ConfigurationAtActiveVersion =>
        CurrentConfiguration.Value.AtProtocolVersion(QuorumHistory.Current?.State.ProtocolVersion ?? ProtocolVersions.Oldest);
}
