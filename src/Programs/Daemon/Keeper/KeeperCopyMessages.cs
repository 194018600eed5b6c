using System.Diagnostics;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;

namespace Membership.Daemon.Resources;

/// <summary>Converts the orders for local copies, and their statuses, between the node's types and the keeper's messages.</summary>
internal static class KeeperCopyMessages
{
    /// <summary>Every member keeps a copy's detail, so its length is bounded.</summary>
    private const int DetailLengthMax = 400;

    /// <param name="getNodeName">Returns the name by which OCF agents know a node.</param>
    public static KeeperCommand.OrderCopy CreateCommand(
        string name, ulong hold, ulong number, CopyOrder order, Func<NodeId, string> getNodeName) =>
        order switch
        {
            CopyOrder.Claim claim => new(name, hold, number, CopyAction.Claim, Branch: claim.Branch),
            CopyOrder.Promote promote => new(name, hold, number, CopyAction.Promote, promote.RoleStart, new(0, promote.Identity)),
            CopyOrder.WaitFor wait => new(
                name, hold, number, CopyAction.WaitFor, wait.RoleStart,
                WaitSet: new([.. wait.Copies.Select(Convert)], wait.MayAcknowledgeAlone)),
            CopyOrder.Verify verify => new(name, hold, number, CopyAction.Verify, verify.RoleStart, Convert(verify.Copy)),
            CopyOrder.Prepare prepare => new(name, hold, number, CopyAction.Prepare, prepare.RoleStart),
            CopyOrder.Follow follow => new(
                name, hold, number, ToAction(follow.Permission), follow.RoleStart, new(follow.Primary.Value, 0), follow.Branch),
            CopyOrder.DiscardReplacedData => new(name, hold, number, CopyAction.DiscardReplaced),
            CopyOrder.Notify notify => new(
                name, hold, number, CopyAction.Notify, Notification: AgentNotification.Create(name, notify.Transition, getNodeName)),
            _ => throw new UnreachableException($"order {order}"),
        };

    public static CopyStatus Convert(KeeperEvent.CopyObserved observed)
    {
        var (data, connected) = (observed.Data, observed.Data.Connected ?? []);
        var report = new CopyReport(observed.Name, observed.StartNumber, data.Activity)
        {
            Identity = data.Identity,
            Branch = data.Branch,
            IsUsable = data.IsUsable,
            Position = data.Position is { } position
                ? new(position.Database, position.Timeline, position.Offset, position.WasSecondary)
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

    private static CopyReference Convert(CopyId copy) => new(copy.Node.Value, copy.Identity);

    private static CopyId Convert(CopyReference copy) => new(ToNode(copy.Node), copy.Identity);

    private static NodeId ToNode(uint id) => new((ushort)id);

    private static CopyAction ToAction(FollowPermission permission) => permission switch
    {
        FollowPermission.Resume => CopyAction.Resume,
        FollowPermission.Rewrite => CopyAction.Follow,
        FollowPermission.Rebuild => CopyAction.Rebuild,
        _ => throw new UnreachableException($"permission {permission}"),
    };
}
