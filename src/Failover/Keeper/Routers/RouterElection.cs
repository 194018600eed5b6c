using Membership.KeeperContract;

namespace Membership.Keeper.Routers;

internal enum RouterPhase
{
    /// <summary>This node does not have the router's first address.</summary>
    Listening,

    /// <summary>The first address is active. The other master keeps serving until the remaining addresses are active too.</summary>
    Preparing,
    Master,

    /// <summary>Another router is about to serve. This node keeps the addresses until the deadline, but is silent.</summary>
    Yielding,

    /// <summary>The addresses are being removed.</summary>
    Released,
}

/// <summary>The work that <see cref="RouterElection.OnTick"/> asks for.</summary>
internal enum RouterAction { None, Advertise, Release }

/// <summary>Decides between the cluster and the routers outside it. Performs no I/O; times are on one monotonic clock.</summary>
/// <remarks>
/// Nodes never elect each other here, because the lease decides among them. An advertisement with the cluster's own priority is taken to
/// come from a node, until its sender outlasts the lease of any previous owner. The source address would not show that: during a
/// migration, the other router runs on a node.
/// </remarks>
internal sealed class RouterElection(VirtualRouterSpec spec)
{
    /// <summary>keepalived advertises before it adds its addresses, so both routers serve for this long.</summary>
    public static readonly TimeSpan Overlap = TimeSpan.FromMilliseconds(200);

    public static readonly TimeSpan SuccessorWaitMax = TimeSpan.FromSeconds(2);
    public static readonly TimeSpan PreparationMax = TimeSpan.FromSeconds(1);

    /// <summary>The shortest pause between advertisements that answer another router. It keeps a flood from being echoed.</summary>
    private static readonly TimeSpan AnswerPause = TimeSpan.FromMilliseconds(100);

    private Advertisement? _master;
    private EqualRouter? _equal;
    private TimeSpan _foreignUntil;
    private TimeSpan _advertisedAt;

    /// <summary>The last router that advertised the cluster's own priority.</summary>
    /// <param name="RivalSince">Since when it has advertised although this node is the master, or null.</param>
    /// <param name="IsMaster">It is known to be outside the cluster, and the cluster defers to it.</param>
    private sealed record EqualRouter(Advertisement Heard, TimeSpan Until, TimeSpan? RivalSince, bool IsMaster);

    public VirtualRouterSpec Spec { get; set; } = spec;

    public RouterPhase Phase { get; private set; }

    /// <summary>When <see cref="OnTick"/> is next due.</summary>
    public TimeSpan? Deadline { get; private set; }

    /// <summary>The earliest time at which this node may take the addresses.</summary>
    public TimeSpan BlockedUntil { get; private set; }

    /// <summary>Returns the last advertisement of the router that keeps the cluster a backup, or null.</summary>
    public Advertisement? FindMaster(TimeSpan now) => now < BlockedUntil ? _master : null;

    /// <summary>Returns true if another router may still answer for the addresses, which is then no conflict.</summary>
    public bool IsDisplacing(TimeSpan now) => now < _foreignUntil;

    /// <summary>Silence proves that there is no master only after this node has listened for long enough.</summary>
    public void OnListening(TimeSpan now) =>
        (_master, BlockedUntil) = (null, Phase == RouterPhase.Listening ? now + GetMasterDownTime(Spec.IntervalMs) : now);

    /// <param name="winsTie">The sender's address is greater than the one from which this node advertises.</param>
    public void OnAdvertisement(TimeSpan now, Advertisement heard, bool winsTie)
    {
        var isResignation = heard.Priority == 0;
        var expiry = now + GetMasterDownTime(isResignation ? Spec.IntervalMs : heard.IntervalMs);
        _equal = heard.Priority == Spec.Priority ? FollowEqual(now, heard, expiry, winsTie) : null;
        var isBetter = heard.Priority > Spec.Priority || _equal is { IsMaster: true };
        var isForeign = isBetter || heard.Priority != Spec.Priority;
        if (isForeign) _foreignUntil = expiry;
        var isServing = Phase is RouterPhase.Preparing or RouterPhase.Master;
        if (isBetter || (isForeign && !isResignation && !Spec.Preempt && !isServing)) (_master, BlockedUntil) = (heard, expiry);
        else if (FindMaster(now) is not { } master || master.Source.Equals(heard.Source))
        {
            // After a resignation, the skew lets a better backup advertise first.
            var end = isResignation && Spec.Protocol != RouterProtocol.Carp ? now + GetSkew(heard.IntervalMs) : now;
            BlockedUntil = BlockedUntil < end ? BlockedUntil : end;
        }

        if (isServing && isBetter) (Phase, Deadline) = (RouterPhase.Yielding, now + Overlap);
        else if (Phase == RouterPhase.Master && isForeign) AdvanceDeadline(_advertisedAt + AnswerPause);
        else if (Phase == RouterPhase.Yielding && isForeign && !isResignation) AdvanceDeadline(now + Overlap);
    }

    /// <summary>
    /// Call when another host keeps answering for the address although no node may. Returns true if a router with the cluster's priority is
    /// advertising. That router is then the master, because an equal priority does not preempt.
    /// </summary>
    public bool TryDeferToEqual(TimeSpan now)
    {
        if (Phase != RouterPhase.Listening || _equal is not { } equal || now >= equal.Until) return false;
        (_equal, _master, BlockedUntil, _foreignUntil) = (equal with { IsMaster = true }, equal.Heard, equal.Until, equal.Until);
        return true;
    }

    /// <summary>Reports which of the router's addresses are active on this node.</summary>
    public void OnAddressesChanged(TimeSpan now, bool hasFirst, bool hasAll)
    {
        if (!hasFirst) (Phase, Deadline) = (RouterPhase.Listening, null);
        else if (Phase == RouterPhase.Listening) (Phase, Deadline) = (RouterPhase.Preparing, now + PreparationMax);
        if (Phase == RouterPhase.Preparing && (hasAll || !IsDisplacing(now))) Deadline = now;
    }

    /// <summary>Returns true if the caller must send a resignation. The addresses stay until a successor is heard.</summary>
    public bool TryResign(TimeSpan now)
    {
        if (Phase != RouterPhase.Master) return false;
        (Phase, Deadline) = (RouterPhase.Yielding, now + SuccessorWaitMax);
        return true;
    }

    public RouterAction OnTick(TimeSpan now)
    {
        if (Deadline is not { } deadline || now < deadline) return RouterAction.None;
        if (Phase == RouterPhase.Yielding)
        {
            (Phase, Deadline) = (RouterPhase.Released, null);
            return RouterAction.Release;
        }

        (Phase, Deadline, _advertisedAt) = (RouterPhase.Master, now + TimeSpan.FromMilliseconds(Spec.IntervalMs), now);
        return RouterAction.Advertise;
    }

    private void AdvanceDeadline(TimeSpan time) => Deadline = Deadline < time ? Deadline : time;

    // RFC 9568 gives a tie between two masters to the greater address at once. Waiting first rules out a node that is about to stop.
    private EqualRouter FollowEqual(TimeSpan now, Advertisement heard, TimeSpan expiry, bool winsTie)
    {
        var known = _equal is { } equal && now < equal.Until && equal.Heard.Source.Equals(heard.Source) ? equal : null;
        TimeSpan? since = Phase == RouterPhase.Master ? known?.RivalSince ?? now : null;
        var hasWon = winsTie && Spec.Protocol != RouterProtocol.Carp && now - since >= GetMasterDownTime(Spec.IntervalMs);
        return new EqualRouter(heard, expiry, since, hasWon || known is { IsMaster: true });
    }

    // RFC 9568, "Parameters per Virtual Router": three intervals, plus a skew that lets the best backup go first.
    private TimeSpan GetMasterDownTime(int intervalMs) => TimeSpan.FromMilliseconds(3 * intervalMs) + GetSkew(intervalMs);

    private TimeSpan GetSkew(int intervalMs) => TimeSpan.FromMilliseconds(Spec.Protocol switch
    {
        RouterProtocol.Carp => Spec.IntervalMs % 1000,
        RouterProtocol.Vrrp2 => (256 - Spec.Priority) * 1000 / 256,
        _ => (256 - Spec.Priority) * intervalMs / 256,
    });
}
