using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover;

/// <summary>The fencing settings in this node's configuration file.</summary>
/// <param name="Devices">The nodes that this node can fence.</param>
/// <param name="Delay">In a partitioned pair, how long the node that ran fewer exclusive resources waits for the other to act.</param>
/// <param name="ForLocks">A node is also fenced if a client has waited a long time for a lock that the node may hold.</param>
public sealed record FencingPlan(IReadOnlyList<FenceTarget> Devices, TimeSpan Delay, bool ForLocks)
{
    /// <summary>A lock manager waits for each fencing, so the grace does not delay the turns of a pair.</summary>
    public bool IsUrgentInPair { get; init; } = ForLocks;

    /// <summary>The plan that holds before <see cref="ProtocolFeatures.SafeOffWithin"/>, or null if it is this one.</summary>
    public FencingPlan? Version7 { get; init; }

    /// <summary>The plan without fence devices.</summary>
    public static FencingPlan None { get; } = new([], TimeSpan.Zero, false);
}

/// <summary>A node that has fence devices.</summary>
/// <param name="Node">The node.</param>
/// <param name="OffWithin">The time that all its devices together have to power it off and confirm that. Slower agents are killed.</param>
/// <param name="StaysOff">The node is not powered on again automatically.</param>
public sealed record FenceTarget(NodeId Node, TimeSpan OffWithin, bool StaysOff)
{
    /// <summary>Identifies the device settings. When it changes, earlier results of the devices are discarded.</summary>
    public string Devices { get; init; } = "";
}

/// <summary>A member's ability to fence another node.</summary>
/// <param name="Node">The target.</param>
/// <param name="MayFence">
/// The member may power the target off, and not only query it. False if the member started during a partition and cannot know which node is
/// healthy, or if the others need the target's votes.
/// </param>
/// <param name="DevicesRespond">The devices responded to the last query.</param>
/// <param name="Reason">A sentence that describes that response; empty if the devices have not been queried yet.</param>
public sealed record FenceCapability(NodeId Node, bool MayFence, bool DevicesRespond, string Reason)
{
    /// <summary>The member has queried the devices. Until then <see cref="DevicesRespond"/> is true but proves nothing.</summary>
    public bool WasQueried => Reason.Length > 0;
}

/// <summary>The evidence that a node is down.</summary>
public enum DownProof : byte
{
    /// <summary>Its fence devices report that it is off.</summary>
    Devices = 1,

    /// <summary>Its watchdog must have reset it by now.</summary>
    Watchdog = 2,
}
