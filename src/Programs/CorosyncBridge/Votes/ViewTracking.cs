using Membership.Corosync.Cluster;
using Membership.Corosync.Ipc;

namespace Membership.Corosync.Votes;

/// <summary>A connection's subscription to quorum notifications, which <c>quorum</c> and <c>votequorum</c> handle alike.</summary>
/// <param name="onChanged">Called with the previous state.</param>
internal sealed class ViewTracking(ClusterMonitor cluster, Action<ReportedView> onChanged)
{
    private const uint Current = 1, Changes = 2, ChangesOnly = 4;

    private bool _isTracking;

    /// <summary>Returns true if the CS_TRACK flags ask for an immediate notification.</summary>
    public static bool WantsCurrentState(uint flags) => (flags & (Current | Changes)) != 0;

    public CsError Start(uint flags)
    {
        if (_isTracking) return CsError.Exist;
        _isTracking = (flags & (Changes | ChangesOnly)) != 0;
        if (_isTracking) cluster.ViewChanged += onChanged;
        return CsError.Ok;
    }

    public CsError Stop()
    {
        if (!_isTracking) return CsError.NotExist;
        _isTracking = false;
        cluster.ViewChanged -= onChanged;
        return CsError.Ok;
    }
}
