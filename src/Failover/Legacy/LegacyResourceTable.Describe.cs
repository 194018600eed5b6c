using Membership.Failover.Fencing;
using Membership.Links;
using Membership.Replication;

namespace Membership.Failover.Legacy;

/// <content>The state that is shown to users.</content>
internal sealed partial class LegacyResourceTable
{
    /// <summary>Describes the whole table.</summary>
    /// <param name="isLive">The node is in a primary view.</param>
    /// <param name="position">The current log position.</param>
    public FailoverState Describe(bool isLive, LogPosition position) => new(
        isLive,
        isLive && IsClear,
        position,
        [.. _entries.Select(Describe)],
        [.. Standby],
        [.. ConfirmedDown],
        [.. Members.Where(member => member.Value.Digest != Digest).Select(member => member.Key)],
        [.. Members.Where(member => member.Value.Keeper != KeeperState.Answering).Select(member => member.Key)])
    {
        ConfigurationDigest = Digest,
        Fencing = [.. KnownMachines.Select(node => Describe(node, isLive))],
        Confirmed = [.. ConfirmedDown.Select(node => new Absence(node, MissingSince(node)))],
        PermanentlyDown = [.. GoneForGood],
        Awaited = [.. Entries.SelectMany(static entry => entry.LostWith).Where(node => !Members.ContainsKey(node)).Union(Unaccounted)
            .Order().Select(node => new Absence(node, MissingSince(node)))],
    };

    private NodeFencingState Describe(NodeId node, bool isLive)
    {
        var record = Power.Find(node);
        var isAwaited = isLive && !Members.ContainsKey(node) && NeedOf(node) is FencingNeed.Off or FencingNeed.Status;
        return new NodeFencingState(node,
            [.. MeansFor(node).Select(static executor => KeyValuePair.Create(executor.Member, executor.Means))])
        {
            Watchdog = TimeSpan.FromMilliseconds(record?.Watchdog ?? 0),
            Executor = Power.FenceOperation is { HasFailed: false } operation && operation.Node == node ? operation.Executor : null,
            DecidedAt = Power.FenceOperation is { HasFailed: false } current && current.Node == node ? current.DecidedAt : default,
            IsWantedOff = record is { IsWantedOff: true },
            IsPowerOnPending = record is { IsPowerOnPending: true } && !Members.ContainsKey(node),
            IsBooting = record is { IsBooting: true },
            RecentAttempts = [.. record?.RecentAttempts ?? []],
            Outcome = record?.Outcome ?? "",
            IsAwaited = isAwaited,
            NeedsOperator = isAwaited && HelpFor(node) is not { IsEnough: true },
        };
    }

    /// <summary>Describes one resource.</summary>
    public ResourceStatus Describe(LegacyResourceEntry entry)
    {
        var placement = Placements.TryGetValue(entry.Spec.Name, out var decided)
            ? decided
            : new LegacyPlacement(null, "this node has not been in a quorate view yet", []);
        var isSilent = entry.Owner is { } at && Members.TryGetValue(at, out var owner)
            && owner is { Keeper: KeeperState.None, IsKeeperLeaving: false };
        var state = StateOf(entry, placement, isSilent);
        var reason = state == ResourceState.Failed
            ? $"{placement.Reason}; it is tried again after pauses that grow up to a minute"
            : ReasonOf(entry, placement, isSilent);
        var lost = entry.LostWith.Count > 0
            ? entry.LostWith.Min
            : state == ResourceState.Blocked && placement.Target is not null && !entry.IsFree && !entry.Spec.ServesBothPartitions
                ? Unaccounted.Cast<NodeId?>().FirstOrDefault()
                : null;
        if (entry.Owner is not null && MayRunOutside(entry))
            reason += "; a node that is not seen from here may run it too, as split: serve-both says";
        if (entry.Owner is not null && RunsBeside(entry) is { } unmanaged)
            reason += $"; it also runs {unmanaged}: stop it there, and keep the machine from starting it";
        var isBlocked = state == ResourceState.Blocked
            && ((lost is { } gone && !IsExpected(gone) && HelpFor(gone) is not { IsEnough: true }) || placement.Target is null);
        var status = new ResourceStatus(
            entry.Spec, state, entry.Owner, placement.Target, reason, entry.StartNumber, entry.IsStopped, entry.IsHandsOff, entry.MovedTo,
            [.. entry.Failures], [.. placement.Obstacles.Select(static obstacle => obstacle.ToObstacle())], lost,
            isSilent || isBlocked || state == ResourceState.Failed || entry.Trouble?.Trouble == Trouble.Stuck)
        {
            UnmanagedOn = entry.Owner is null ? [] : Beside(entry),
            MayRunOutside = entry.Owner is not null && MayRunOutside(entry),
            IsRemoved = entry.IsRemoved,
        };
        if (FindRestartingOwner(entry) is not { } restarting) return status;
        return status with
        {
            State = ResourceState.Running,
            Owner = restarting,
            Wanted = entry.IsStopped || entry.IsRemoved ? null : restarting,
            Reason = WaitsForLost(entry, ""),
            LostWith = null,
            NeedsOperator = false,
        };
    }

    /// <summary>Returns the node on which the resource keeps running during a daemon restart, or null.</summary>
    private NodeId? FindRestartingOwner(LegacyResourceEntry entry) =>
        entry is { LegacyPhase: LegacyPhase.Idle, LostWith.Count: > 0 } && entry.LostWith.All(IsExpected) ? entry.LostWith.Min : null;

    private static ResourceState StateOf(LegacyResourceEntry entry, LegacyPlacement placement, bool isSilent) => entry.LegacyPhase switch
    {
        LegacyPhase.Idle when placement.HasFailed => ResourceState.Failed,
        LegacyPhase.Idle when entry.IsStopped || entry.IsRemoved || entry.IsHandsOff => ResourceState.Stopped,
        LegacyPhase.Idle => ResourceState.Blocked,
        _ when isSilent => ResourceState.Unknown,
        LegacyPhase.Stopping => ResourceState.Stopping,
        _ when entry.Trouble is { } troubled => troubled.Trouble switch
        {
            Trouble.Starting => ResourceState.Starting,
            Trouble.Stopping or Trouble.Stuck => ResourceState.Stopping,
            _ => ResourceState.Unknown,
        },
        LegacyPhase.Starting => ResourceState.Starting,
        _ => ResourceState.Running,
    };

    private string ReasonOf(LegacyResourceEntry entry, LegacyPlacement placement, bool isSilent)
    {
        if (isSilent) return $"the keeper of node {entry.Owner} does not answer; it moves when that keeper is back";
        if (AwaitedDisks(entry) is { Count: > 0 } disks) return WaitsForDisks(disks);
        if (entry.IsRemoved && entry.LostWith.Count > 0) return $"{placement.Reason}; {WaitsForLost(entry, "it is forgotten")}";
        if (entry.Trouble is { } troubled) return $"{GetReasonPrefix(troubled.Trouble)}{troubled.Reason}";
        return (entry.LegacyPhase == LegacyPhase.Idle && placement.Target is { } target ? Waits(entry, target) : null) ?? placement.Reason;
    }

    /// <summary>Returns the text that precedes the keeper's reason.</summary>
    private static string GetReasonPrefix(Trouble trouble) => trouble switch
    {
        Trouble.Starting => "somebody else stops or starts it: ",
        Trouble.Stopping => "it failed: ",
        Trouble.Stuck => "it does not end, and starts nowhere else meanwhile: ",
        _ => "",
    };

    private static string WaitsForDisks(IReadOnlyList<NodeId> disks) =>
        $"it starts when the disk of node {string.Join(" or node ", disks)} has noted where it runs; "
        + "if that disk does not answer, stop the daemon there";
}
