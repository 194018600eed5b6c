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
/// come from a node. Its source address would not show that: during a migration, the other router runs on a node.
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
    private TimeSpan _foreignUntil;
    private TimeSpan _advertisedAt;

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

    public void OnAdvertisement(TimeSpan now, Advertisement heard)
    {
        var (isForeign, isResignation, isBetter) = (heard.Priority != Spec.Priority, heard.Priority == 0, heard.Priority > Spec.Priority);
        var expiry = now + GetMasterDownTime(isResignation ? Spec.IntervalMs : heard.IntervalMs);
        if (isForeign) _foreignUntil = expiry;
        var isServing = Phase is RouterPhase.Preparing or RouterPhase.Master;
        if (isBetter || (isForeign && !isResignation && !Spec.Preempt && !isServing)) (_master, BlockedUntil) = (heard, expiry);
        else if (FindMaster(now) is not { } master || master.Source.Equals(heard.Source)) (_master, BlockedUntil) = (null, now);

        if (isServing && isBetter) (Phase, Deadline) = (RouterPhase.Yielding, now + Overlap);
        else if (Phase == RouterPhase.Master && isForeign) AdvanceDeadline(_advertisedAt + AnswerPause);
        else if (Phase == RouterPhase.Yielding && isForeign && !isResignation) AdvanceDeadline(now + Overlap);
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

    // RFC 9568, "Parameters per Virtual Router": three intervals, plus a skew that lets the best backup go first.
    private TimeSpan GetMasterDownTime(int intervalMs) => TimeSpan.FromMilliseconds((3 * intervalMs) + Spec.Protocol switch
    {
        RouterProtocol.Carp => Spec.IntervalMs % 1000,
        RouterProtocol.Vrrp2 => (256 - Spec.Priority) * 1000 / 256,
        _ => (256 - Spec.Priority) * intervalMs / 256,
    });
}
