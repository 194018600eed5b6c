using Membership.Links;
using Membership.Replication;

namespace Membership.Failover;

/// <content>What users see of it.</content>
internal sealed partial class ResourceTable
{
    /// <summary>All of it as users see it.</summary>
    /// <param name="isLive">Its view decides.</param>
    /// <param name="place">Where in the order it stands.</param>
    public FailoverState Describe(bool isLive, LogPosition place) => new(
        isLive,
        isLive && IsClear,
        place,
        [.. _entries.Select(Describe)],
        [.. Standby],
        [.. ConfirmedDown],
        [.. Members.Where(member => member.Value.Digest != Digest).Select(member => member.Key)],
        [.. Members.Where(member => member.Value.Keeper != KeeperState.There).Select(member => member.Key)])
    {
        Section = Digest,
        Machines = [.. KnownMachines.Select(node => Describe(node, isLive))],
        Confirmed = [.. ConfirmedDown.Select(node => new Absence(node, MissingSince(node)))],
        GoneForGood = [.. GoneForGood],
        Awaited = [.. Entries.SelectMany(static entry => entry.LostWith).Where(node => !Members.ContainsKey(node)).Union(Unaccounted).Order().Select(node => new Absence(node, MissingSince(node)))],
    };

    private MachineState Describe(NodeId node, bool isLive)
    {
        var machine = Power.Find(node);
        var isAwaited = isLive && !Members.ContainsKey(node) && NeedOf(node) is PowerNeed.Off or PowerNeed.Knowledge;
        return new MachineState(node, [.. MeansFor(node).Select(static means => KeyValuePair.Create(means.Member, means.Means))])
        {
            Watchdog = TimeSpan.FromMilliseconds(machine?.Watchdog ?? 0),
            Shooter = Power.Shot is { HasFailed: false } shot && shot.Node == node ? shot.Shooter : null,
            ShotAt = Power.Shot is { HasFailed: false } under && under.Node == node ? under.At : default,
            IsWantedOff = machine is { IsWantedOff: true },
            IsToComeBack = machine is { IsToComeBack: true } && !Members.ContainsKey(node),
            IsStarting = machine is { IsStarting: true },
            Shots = [.. machine?.Shots ?? []],
            Outcome = machine?.Outcome ?? "",
            IsAwaited = isAwaited,
            NeedsOperator = isAwaited && HelpFor(node) is not { IsEnough: true },
        };
    }

    /// <summary>A resource as users see it.</summary>
    public ResourceStatus Describe(ResourceEntry entry)
    {
        var placement = Placements.TryGetValue(entry.Spec.Name, out var decided) ? decided : new Placement(null, "this node has not been in a quorate view yet", []);
        var isSilent = entry.Owner is { } at && Members.TryGetValue(at, out var owner) && owner is { Keeper: KeeperState.None, IsKeeperLeaving: false };
        var state = StateOf(entry, placement, isSilent);
        var reason = state == ResourceState.Failed ? $"{placement.Reason}; it is tried again after pauses that grow up to a minute" : ReasonOf(entry, placement, isSilent);
        var lost = entry.LostWith.Count > 0 ? entry.LostWith.Min : state == ResourceState.Blocked && placement.Target is not null && !entry.IsFree && !entry.Spec.ServesBothSides ? Unaccounted.Cast<NodeId?>().FirstOrDefault() : null;
        if (entry.Owner is not null && MayRunOutside(entry)) reason += "; a node that is not seen from here may run it too, as split: serve-both says";
        if (entry.Owner is not null && RunsBeside(entry) is { } beside) reason += $"; it also runs {beside}: stop it there, and keep the machine from starting it";
        var isBlocked = state == ResourceState.Blocked && ((lost is { } gone && !IsExpected(gone) && HelpFor(gone) is not { IsEnough: true }) || placement.Target is null);
        var status = new ResourceStatus(
            entry.Spec, state, entry.Owner, placement.Target, reason, entry.StartNumber, entry.IsStopped, entry.IsHandsOff, entry.MovedTo, [.. entry.Failures],
            placement.Obstacles, lost, isSilent || isBlocked || state == ResourceState.Failed || entry.Trouble?.Trouble == Trouble.Stuck)
        {
            Beside = entry.Owner is null ? [] : Beside(entry),
            MayRunOutside = entry.Owner is not null && MayRunOutside(entry),
            IsRemoved = entry.IsRemoved,
        };
        if (GoesOnWithoutDaemon(entry) is not { } there) return status;
        return status with { State = ResourceState.Running, Owner = there, Wanted = entry.IsStopped || entry.IsRemoved ? null : there, Reason = WaitsForLost(entry, ""), LostWith = null, NeedsOperator = false };
    }

    /// <summary>The node whose keeper serves it while its daemon is started anew; null: there is none.</summary>
    private NodeId? GoesOnWithoutDaemon(ResourceEntry entry) => entry is { Phase: Phase.Idle, LostWith.Count: > 0 } && entry.LostWith.All(IsExpected) ? entry.LostWith.Min : null;

    /// <param name="isSilent">The keeper of its owner does not answer.</param>
    private static ResourceState StateOf(ResourceEntry entry, Placement placement, bool isSilent) => entry.Phase switch
    {
        Phase.Idle when placement.HasFailed => ResourceState.Failed,
        Phase.Idle when entry.IsStopped || entry.IsRemoved || entry.IsHandsOff => ResourceState.Stopped,
        Phase.Idle => ResourceState.Blocked,
        _ when isSilent => ResourceState.Unknown,
        Phase.Stopping => ResourceState.Stopping,
        _ when entry.Trouble is { } troubled => troubled.Trouble switch
        {
            Trouble.Starting => ResourceState.Starting,
            Trouble.Stopping or Trouble.Stuck => ResourceState.Stopping,
            _ => ResourceState.Unknown,
        },
        Phase.Starting => ResourceState.Starting,
        _ => ResourceState.Running,
    };

    private string ReasonOf(ResourceEntry entry, Placement placement, bool isSilent)
    {
        if (isSilent) return $"the keeper of node {entry.Owner} does not answer; it moves when that keeper is back";
        if (AwaitedDisks(entry) is { Count: > 0 } disks) return WaitsForDisks(disks);
        if (entry.IsRemoved && entry.LostWith.Count > 0) return $"{placement.Reason}; {WaitsForLost(entry, "it is forgotten")}";
        if (entry.Trouble is { } troubled) return $"{Beginning(troubled.Trouble)}{troubled.Reason}";
        return (entry.Phase == Phase.Idle && placement.Target is { } target ? Waits(entry, target) : null) ?? placement.Reason;
    }

    /// <summary>The state says the rest.</summary>
    private static string Beginning(Trouble trouble) => trouble switch
    {
        Trouble.Starting => "somebody else stops or starts it: ",
        Trouble.Stopping => "it failed: ",
        Trouble.Stuck => "it does not end, and starts nowhere else meanwhile: ",
        _ => "",
    };

    private static string WaitsForDisks(IReadOnlyList<NodeId> disks) =>
        $"it starts when the disk of node {string.Join(" or node ", disks)} has noted where it runs; if that disk does not answer, stop the daemon there";
}
