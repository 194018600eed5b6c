using Membership.KeeperContract;
using Membership.Quorum;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Resources;

/// <summary>
/// Decides whether the local keeper holds back an upgrade beyond the oldest protocol version. A node must not offer a version that needs
/// more than its running keeper supports.
/// </summary>
/// <param name="node">The name of the local node.</param>
/// <param name="logger">Logs when an old keeper is found.</param>
internal sealed class KeeperUpgradeLimit(string node, ILogger logger)
{
    private bool _isKnownOld;

    /// <summary>The highest protocol version that the node may offer, or null if there is no limit.</summary>
    public uint? Highest { get; private set; } = ProtocolVersions.Oldest;

    /// <summary>Records what a keeper that has just connected supports.</summary>
    public void OnConnected(KeeperEvent.Inventory keeper)
    {
        var isOld = !keeper.ReportsInactive || !keeper.SupportsMaintenance;
        if (isOld && !_isKnownOld) KeeperSessionLog.KeeperTooOld(logger, node);
        (_isKnownOld, Highest) = (isOld, isOld ? ProtocolVersions.Oldest : null);
    }

    /// <summary>Lifts the limit unless the keeper is known to be old, so that a missing keeper does not block the upgrade.</summary>
    public void OnUnresponsive()
    {
        if (!_isKnownOld) Highest = null;
    }
}
