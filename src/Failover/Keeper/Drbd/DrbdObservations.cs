using Membership.KeeperContract;

namespace Membership.Keeper.Drbd;

/// <summary>Translates the state of a DRBD resource that has its disk.</summary>
internal static class DrbdObservations
{
    private const ulong BytesPerKib = 1024;

    /// <param name="isClosedPrimary">The copy has been chosen as the primary, and DRBD is promoted when it opens.</param>
    /// <param name="refusal">Why DRBD refuses the connection to the peer, or null.</param>
    /// <param name="peer">The id of the other node, or null if it is not known or must not count as connected.</param>
    public static CopyObservation Describe(DrbdState state, bool isClosedPrimary, DrbdRefusal? refusal, uint? peer)
    {
        var (activity, detail) = state switch
        {
            _ when state.IsPrimary || isClosedPrimary => (CopyState.Primary, refusal?.Text ?? ""),
            { IsSyncTarget: true } => (CopyState.Copying, "resynchronizing"),
            { IsStandAlone: true } when refusal is { IsAboutData: true } => (CopyState.Diverged, refusal.Text),
            _ when state.Disks.Contains("Inconsistent") => (CopyState.Empty, "the disk is Inconsistent"),
            { IsUpToDate: true, IsConnected: true, PeerRole: "Primary" } => (CopyState.Following, ""),
            { IsConnected: true } => (CopyState.Idle, ""),
            _ => (CopyState.Idle, refusal?.Text ?? $"DRBD is not connected to its peer, and the disk is {state.Disks[0]}"),
        };

        // Only UpToDate counts. A disk that is merely Consistent may have missed writes without any call of the fence-peer handler.
        return new CopyObservation(activity, IsUsable: state.IsUpToDate, Detail: detail)
        {
            Position = state.IsUpToDate ? new CopyLogPosition(0, 0, 1, state.IsPeerInSync)
                : state.IsSyncTarget || state.Disks.Contains("Outdated") ? new CopyLogPosition(0, 0, 0, IsTimelinePrefix: true)
                : null,
            Progress = state is { IsSyncTarget: true, SizeKib: > 0 }
                ? (byte)(100 - Math.Min(100, 100 * state.OutOfSyncKib / state.SizeKib))
                : null,
            Connected = state.IsPrimary && peer is { } node && (state.IsPeerInSync || state.Replication.Contains("SyncSource"))
                ? [new CopyConnection(node, Identity: null, state.IsPeerInSync, state.OutOfSyncKib * BytesPerKib)]
                : [],
        };
    }
}
