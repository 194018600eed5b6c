using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;

namespace Membership.Daemon.Keeper;

/// <summary>Converts the keeper's observation of a local copy into the node's types.</summary>
internal static class KeeperCopyMessages
{
    /// <summary>Every member keeps a copy's detail, so its length is bounded.</summary>
    private const int DetailLengthMax = 400;

    public static CopyStatus Convert(KeeperEvent.CopyObserved observed)
    {
        var (data, connected) = (observed.Data, observed.Data.Connected ?? []);
        var report = new CopyReport(observed.Name, observed.StartNumber, data.Activity)
        {
            Identity = data.Identity,
            Branch = data.Branch,
            IsUsable = data.IsUsable,
            Position = data.Position is { } position
                ? new(position.Database, position.Timeline, position.Offset, position.IsTimelinePrefix)
                : null,
            Conditions = (data.NeedsAttention ? CopyConditions.NeedsAttention : 0) | (data.DoCommitsWait ? CopyConditions.CommitsWait : 0)
                | (data.IsCold ? CopyConditions.Cold : 0) | (data.IsRestartPending ? CopyConditions.PendingRestart : 0)
                | (data.CannotConnect ? CopyConditions.CannotConnect : 0),
            Switchover = new(data.IsLagging, data.NeedsPreparation, data.Slots ?? []),
            Progress = data.Progress,
            Score = data.Score,
            Detail = Printable.Escape(data.Detail, DetailLengthMax),
            Lags = [.. connected.Select(static each => new CopyLag(ToNode(each.Node), each.LagBytes))],
        };
        return new CopyStatus(report, observed.LastOrder, observed.IsBusy)
        {
            RoleStart = observed.RoleStart,
            IsPromoted = observed.IsPromoted,
            WaitSet = observed.WaitSet is { } wait
                ? new(observed.RoleStart, [.. wait.Copies.Select(Convert)], wait.MayAcknowledgeAlone)
                : null,
            Verified = observed.Verified is { } verified ? Convert(verified) : null,
            Connected = [.. connected.Select(static each => new ConnectedCopy(ToNode(each.Node), each.Identity, each.IsCaughtUp))],
            Unproved = [.. (data.Unproved ?? []).Select(Convert)],
            Positions =
            [
                .. from each in data.Replay ?? []
                   select new ReplayPosition(observed.Name, ToNode(each.Node), each.Timeline, each.Offset, each.LagBytes),
            ],
            FollowedStart = observed.FollowedStart,
            IsPreparing = data.IsPreparing,
            HasReplacedData = data.HasReplacedData,
        };
    }

    private static CopyId Convert(CopyReference copy) => new(ToNode(copy.Node), copy.Identity);

    private static NodeId ToNode(uint id) => new((ushort)id);
}
