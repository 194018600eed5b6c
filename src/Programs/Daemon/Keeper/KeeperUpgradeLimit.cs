using Membership.KeeperContract;
using Membership.Quorum;

namespace Membership.Daemon.Keeper;

/// <summary>
/// Decides whether the local keeper holds back an upgrade beyond the oldest protocol version. While the keeper is too old for this
/// daemon, the cluster stays at that version, so that an earlier release can still be reinstalled.
/// </summary>
internal sealed class KeeperUpgradeLimit
{
    private bool _isKnownOld;

    /// <summary>The highest protocol version that the node may offer, or null if there is no limit.</summary>
    public uint? Highest { get; private set; } = ProtocolVersions.Oldest;

    /// <summary>Records what a keeper that has just connected supports.</summary>
    public void OnConnected(KeeperEvent.Inventory keeper)
    {
        _isKnownOld = !keeper.IsSupported;
        Highest = _isKnownOld ? ProtocolVersions.Oldest : null;
    }

    /// <summary>Lifts the limit unless the keeper is known to be old, so that a missing keeper does not block the upgrade.</summary>
    public void OnUnresponsive()
    {
        if (!_isKnownOld) Highest = null;
    }
}
