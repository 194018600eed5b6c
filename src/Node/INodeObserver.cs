using Membership.Cpg;
using Membership.Distribution;
using Membership.Dlm;
using Membership.Failover;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Node;

/// <summary>
/// Receives a node's events in order. Payloads are valid only during the call. Every method does nothing by default, so implement only
/// those you need.
/// </summary>
public interface INodeObserver
{
    /// <summary>Receives the commands for the local keeper, in order with the events.</summary>
    IKeeperLink Keeper => NoKeeper.Instance;

    /// <summary>Delivers a raw ring message in total order.</summary>
    void Deliver(in Delivery delivery, ReadOnlySpan<byte> payload)
    {
    }

    /// <summary>Delivers a view, totally ordered with the messages.</summary>
    void InstallView(View view)
    {
    }

    /// <summary>
    /// Reports a change of the quorum state or of the view it applies to. Called in total order, after that view has been delivered.
    /// </summary>
    void QuorumChanged(QuorumState state)
    {
    }

    /// <summary>
    /// Reports a change of the active cluster configuration or of the members' configuration files. The host applies the result by calling
    /// <see cref="MembershipNode.Reconfigure"/>.
    /// </summary>
    void ConfigurationChanged(ClusterConfigurationState state)
    {
    }

    /// <summary>
    /// Asks the host to reload this node's configuration file and pass the result to <see cref="MembershipNode.OnFileRead"/>.
    /// </summary>
    void ReloadRequested()
    {
    }

    /// <summary>
    /// Reports the outcome of <see cref="MembershipNode.ChangeQuorum"/>. The error is null on success, or else the reason for the
    /// rejection.
    /// </summary>
    void QuorumChangeDone(ulong tag, NodeText? error)
    {
    }

    /// <summary>Asks the host to check, load or install a bundle of the managed configuration.</summary>
    void RunDistributionTask(DistributionTask task)
    {
    }

    /// <summary>Reports the result of <see cref="MembershipNode.ApplyBundle"/>.</summary>
    void ApplyDone(ApplyResult result)
    {
    }

    /// <summary>Reports a group membership change in total order. Called for every group, with or without local members.</summary>
    void GroupChanged(GroupChange change)
    {
    }

    /// <summary>Delivers a group message in total order if the group has local members or the sender is local.</summary>
    void GroupMessage(in GroupDelivery message, ReadOnlySpan<byte> payload)
    {
    }

    /// <summary>
    /// Reports that an accepted local group message was not delivered, because it was ordered after its sender had left the group.
    /// </summary>
    void GroupMessageDropped(ulong counter)
    {
    }

    /// <inheritdoc cref="ICpgEffects.Synchronized"/>
    void GroupsSynchronized(View view)
    {
    }

    /// <summary>
    /// Reports that an accepted local message will not be delivered anywhere. This happens only when the node leaves. A message that was
    /// ordered but not yet delivered locally is not reported, because other nodes may still deliver it.
    /// </summary>
    void MessageFailed(ulong counter)
    {
    }

    /// <summary>Reports that the resource table or the lock table has entered a new era (an epoch of the replicated state).</summary>
    void EraBegan(ulong era)
    {
    }

    /// <summary>Reports a change of the resources or of their status.</summary>
    void ResourcesChanged(FailoverState state)
    {
    }

    /// <summary>Reports that this node may keep its resources at least until the given instant. Called on every token rotation.</summary>
    void LeaseRenewed(Instant until)
    {
    }

    /// <summary>
    /// Asks the witness for a promise. The host passes an answer to <see cref="MembershipNode.OnWitnessPromise"/>, with the same stamp. It
    /// may skip a request in favour of a later one.
    /// </summary>
    void RequestWitnessPromise(Instant stamp)
    {
    }

    /// <summary>
    /// Reports that the operation with this number from <see cref="MembershipNode.Operate"/> has been committed to the resource table.
    /// </summary>
    void OperationDone(ulong number)
    {
    }

    /// <summary>Delivers a lock event for a local session.</summary>
    void OnLockEvent(in LockEvent lockEvent)
    {
    }

    /// <summary>Delivers a payload that the host of a member, possibly this one, passed to <see cref="MembershipNode.Report"/>.</summary>
    void ProblemReportReceived(NodeId from, ReadOnlySpan<byte> report)
    {
    }

    /// <summary>Delivers a payload that a member, possibly this one, passed to <see cref="MembershipNode.SendToHosts"/>.</summary>
    void HostMessageReceived(NodeId from, ReadOnlySpan<byte> message)
    {
    }

    /// <summary>Delivers a member's request that all daemons stop. The host must stop in order.</summary>
    void ClusterStopRequested(NodeId from)
    {
    }

    /// <summary>Delivers an expulsion of any member. The host of its target must stop as if it had crashed.</summary>
    void ExpulsionReceived(NodeId from, Expulsion expulsion)
    {
    }

    /// <summary>Reports a running node that is too old to join the ring and is quorate alone. The host must stop at once.</summary>
    void ObsoleteRivalFound(NodeId node)
    {
    }

    /// <summary>Reports a diagnostic event for the log.</summary>
    void LogEvent(NodeLogEvent nodeEvent)
    {
    }
}

/// <summary>A diagnostic event of a node, for logs and traces.</summary>
public abstract record NodeLogEvent
{
    private NodeLogEvent()
    {
    }

    /// <summary>A diagnostic event of the ring protocol.</summary>
    public sealed record Ring(TotemLogEvent Event) : NodeLogEvent;

    /// <summary>A peer's reachability or incarnation changed.</summary>
    public sealed record Peer(NodeId Node, IncarnationId Incarnation, PeerState State, PeerChangeReason Reason) : NodeLogEvent;

    /// <summary>The state of one link to one peer changed.</summary>
    public sealed record Link(NodeId Node, LinkId LinkId, LinkState State) : NodeLogEvent;

    /// <summary>
    /// A member's replicated tables diverged from the other members' at the same log position. All members adopt one of the states.
    /// </summary>
    public sealed record TablesDiverged(NodeId Node, LogPosition Position) : NodeLogEvent;

    /// <summary>The token is late, and the promises of a quorum have extended this node's lease.</summary>
    public sealed record LeaseExtended(TimeSpan Remaining) : NodeLogEvent;

    /// <summary>This node's lease was renewed late, but before the end of the grace.</summary>
    /// <param name="Duration">The time without a renewal.</param>
    /// <param name="LeaseLeft">What was left of the lease; negative if it had expired.</param>
    /// <param name="Grace">The value of <c>timing.grace</c>.</param>
    public sealed record Disturbance(TimeSpan Duration, TimeSpan LeaseLeft, TimeSpan Grace) : NodeLogEvent
    {
        /// <summary>How much longer the disturbance could have lasted before the grace would have ended.</summary>
        public TimeSpan Margin => LeaseLeft + Grace;

        /// <summary>The predicate of a sentence about the node.</summary>
        public string Summary => FormattableString.Invariant($"rode out a disturbance of {Duration.TotalSeconds:0.0#}s");

        /// <summary>A clause that says how close the disturbance came to doing harm.</summary>
        public string Closeness => LeaseLeft > TimeSpan.Zero
            ? FormattableString.Invariant($"its lease had {LeaseLeft.TotalMilliseconds:0}ms left")
            : FormattableString.Invariant($"its lease had expired, and {Margin.TotalSeconds:0.0}s of the grace were left");
    }

    /// <summary>The locks held by the clients of a lost daemon were released.</summary>
    public sealed record LocksFreed(LocksFreedByDaemonFailure Locks, LogPosition Position) : NodeLogEvent;

    /// <summary>A peer has an incompatible wire version or configuration.</summary>
    public sealed record Incompatible(NodeId Node, string Local, string Remote) : NodeLogEvent;
}
