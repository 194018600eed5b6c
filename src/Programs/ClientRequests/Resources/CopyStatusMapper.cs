using System.Diagnostics;
using System.Globalization;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Quorum;
using Proto = Membership.V1;

namespace Membership.Requests;

/// <summary>Converts the state of one copy of a resource with roles to its API message.</summary>
public static class CopyStatusMapper
{
    /// <summary>Returns null for any other resource.</summary>
    public static Proto.CopyStatus? ToProto(ResourceStatus resource, Func<NodeText, string> format)
    {
        if (resource is not { Spec: { CopyOf: not null, Only: [var node] }, CopySet: { } set } || set.FindCopy(node) is not { } copy)
            return null;
        var status = new Proto.CopyStatus
        {
            Node = node.Value,
            Role = set.Primary is { IsRunning: true } primary && primary.Node == node ? Proto.CopyRole.Primary
                : copy.Report is null ? Proto.CopyRole.Unspecified
                : Proto.CopyRole.Secondary,
            SyncState = ToProto(set.GetSyncState(copy)),
            Position = set.FindPosition(node) is { } at ? FormatPosition(at.Timeline, at.Offset) : FormatPosition(copy.Report),
            PendingRestart = copy.Report?.Conditions.HasFlag(CopyConditions.PendingRestart) == true,
            Detail = format(copy.Report?.Detail ?? ""),
        };
        if (set.FindLag(node) is { } lag) status.LagBytes = lag;
        if (set.FindPosition(node) is { } replay && set.Primary?.Node != node) status.ReplayLagBytes = replay.LagBytes;
        if (copy.Report?.Progress is { } progress) status.Progress = progress;
        if (copy.Report?.Score is { } score) status.Score = score;
        return status;
    }

    /// <summary>Describes how far a copy's data reaches, for an operator who must choose one. Empty if that is not known.</summary>
    public static string FormatPosition(CopyReport? report) => report switch
    {
        { State: CopyState.Empty } => "no data",
        { State: not CopyState.Primary, Position: { Database: not 0 } at } => FormatPosition(at.Timeline, at.Offset),
        _ => "",
    };

    private static string FormatPosition(uint timeline, ulong offset) =>
        string.Create(CultureInfo.InvariantCulture, $"timeline {timeline} at {offset >> 32:X}/{offset & uint.MaxValue:X}");

    private static Proto.CopySyncState ToProto(SyncState state) => state switch
    {
        SyncState.Unknown => Proto.CopySyncState.Unspecified,
        SyncState.InSync => Proto.CopySyncState.InSync,
        SyncState.CatchingUp => Proto.CopySyncState.CatchingUp,
        SyncState.Async => Proto.CopySyncState.Async,
        SyncState.Outdated => Proto.CopySyncState.Outdated,
        SyncState.Diverged => Proto.CopySyncState.Diverged,
        _ => throw new UnreachableException($"sync state {state}"),
    };
}
