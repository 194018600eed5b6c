using Membership.Links;

namespace Membership.Failover;

/// <summary>What this node's file says of the power of machines.</summary>
/// <param name="Devices">Other machines whose power this node can cut.</param>
/// <param name="Delay">Of a pair that is cut: how long the one that ran less waits for the other.</param>
/// <param name="ForLocks">A machine is switched off also for a lock that somebody has waited for.</param>
public sealed record FencingPlan(IReadOnlyList<FenceTarget> Devices, TimeSpan Delay, bool ForLocks)
{
    /// <summary>The first rules by which a cluster acts on the power of machines.</summary>
    public const uint FirstProtocolVersion = Quorum.ProtocolFeatures.Fencing;

    /// <summary>There are no devices.</summary>
    public static FencingPlan None { get; } = new([], TimeSpan.Zero, false);
}

/// <summary>A machine with devices that cut its power.</summary>
/// <param name="Node">Which.</param>
/// <param name="OffWithin">All its devices together take no longer to switch it off and to say so; whoever does is ended.</param>
/// <param name="StaysOff">It is not switched on again by itself.</param>
public sealed record FenceTarget(NodeId Node, TimeSpan OffWithin, bool StaysOff)
{
    /// <summary>What tells its devices from others: what was known of those is void.</summary>
    public string Devices { get; init; } = "";
}

/// <summary>What the host has the keeper of this machine do about another one. Answered by <see cref="FailoverNode.OnFenceResult"/>, once.</summary>
/// <param name="Number">Names this order.</param>
/// <param name="Node">The other machine.</param>
/// <param name="Action">What is to be done.</param>
/// <param name="Within">After so long nothing of it may be under way, whoever was frozen meanwhile.</param>
public sealed record FenceOrder(ulong Number, NodeId Node, FenceAction Action, TimeSpan Within)
{
    /// <summary>A failover waits for this status query, so one level that reports "on" is enough and slower levels are not awaited.</summary>
    public bool IsUrgent { get; init; }
}

/// <summary>What becomes of the power of a machine.</summary>
public enum FenceAction : byte
{
    /// <summary>It is only asked for.</summary>
    QueryStatus = 1,

    /// <summary>It is switched off, and asked for after that.</summary>
    PowerOff = 2,

    /// <summary>It is switched on.</summary>
    PowerOn = 3,
}

/// <summary>What the devices of a machine say.</summary>
public enum PowerStatus : byte
{
    /// <summary>Nobody can say, or nobody answers.</summary>
    Unknown,

    /// <summary>It has power.</summary>
    On,

    /// <summary>It has none.</summary>
    Off,
}

/// <summary>What a member can do about the power of another machine.</summary>
/// <param name="Node">The other machine.</param>
/// <param name="MayFence">It may switch it off, and not only ask whether it is: a machine that was started behind a cut cable does not know who is healthy, and a member may have votes that the others need.</param>
/// <param name="DevicesRespond">Its devices answered when they were asked last.</param>
/// <param name="Reason">What they said then, a sentence; empty: they were not asked yet.</param>
public sealed record FenceCapability(NodeId Node, bool MayFence, bool DevicesRespond, string Reason)
{
    /// <summary>The member has queried the devices. Until then <see cref="DevicesRespond"/> is true but proves nothing.</summary>
    public bool WasQueried => Reason.Length > 0;
}

/// <summary>By what it is certain that a machine is off.</summary>
public enum DownProof : byte
{
    /// <summary>Its devices say so.</summary>
    Devices = 1,

    /// <summary>Its watchdog has reset it by now.</summary>
    Watchdog = 2,
}
