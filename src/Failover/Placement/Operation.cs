using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.ResourceTypes;

namespace Membership.Failover;

/// <summary>An ordered operation on the resource table. Apart from view changes, only operations change the table.</summary>
public abstract partial record Operation
{
    private Operation()
    {
    }

    /// <summary>The sender's keeper reports that the resource is running.</summary>
    public sealed record Runs(string Name, ulong StartNumber) : Operation;

    /// <summary>The resource has stopped completely on the sender's host.</summary>
    /// <param name="Name">The resource name.</param>
    /// <param name="StartNumber">The number of the start that ended.</param>
    /// <param name="HasFailed">The resource stopped without being asked to.</param>
    /// <param name="LeaseEnded">The keeper stopped the resource because its lease expired.</param>
    /// <param name="Reason">A sentence that explains the end.</param>
    public sealed record Ended(string Name, ulong StartNumber, bool HasFailed, bool LeaseEnded, string Reason) : Operation
    {
        /// <summary>The kind of the failure, if the keeper has reported one.</summary>
        public RunFailureKind? Failure { get; init; }
    }

    /// <summary>Operations on single instances, which the table applies in order before it decides once.</summary>
    public sealed record Batch(IReadOnlyList<Operation> Parts) : Operation
    {
        /// <summary>Returns true for the kinds of which a large group causes one for each member at the same time.</summary>
        internal static bool Accepts(Operation? part) => part is Runs or Ended or StayedUp or ResetFailures;

        public override string ToString() => string.Join(", ", Parts);
    }

    /// <summary>Returns the operations that this one consists of, which is usually only itself.</summary>
    internal IReadOnlyList<Operation> ListParts() => this is Batch batch ? batch.Parts : [this];

    /// <summary>The sender's keeper has stopped answering. With <paramref name="IsThere"/> set, the operation has no effect.</summary>
    public sealed record KeeperChanged(bool IsThere) : Operation;

    /// <summary>The sender is about to leave the cluster.</summary>
    public sealed record Leaving : Operation;

    /// <summary>The sender is going to stop for good. It keeps its resources until it has counted the votes and is leaving.</summary>
    /// <remarks>The members count their quorum without the sender before it releases anything.</remarks>
    public sealed record VoteLeaving : Operation;

    /// <summary>Whether the quorum ends when the sender and the other leaving members have left. All resources then stop first.</summary>
    public sealed record QuorumEnding(bool IsEnding) : Operation;

    /// <summary>A preferred node has been available for the resource's failback delay.</summary>
    public sealed record FailbackDue(string Name, ulong StartNumber) : Operation;

    /// <summary>Clears a resource's failures, because it has run steadily or because a retry is due.</summary>
    public sealed record ResetFailures(string Name, ulong StartNumber) : Operation
    {
        /// <summary>A follower's failures are cleared on all nodes, not only on that of its group.</summary>
        public bool MayMoveGroup { get; init; }
    }

    /// <summary>An operator command for one resource, or for all copies of a clone.</summary>
    public sealed record ResourceCommand(string Name, ResourceAction Action, NodeId Node) : Operation;

    /// <summary>An operator puts a node into standby or takes it out again.</summary>
    public sealed record Standby(NodeId Node, bool IsOn) : Operation;

    /// <summary>An operator confirms that a node is down. It is ordered as <see cref="ConfirmAbsence"/>.</summary>
    public sealed record ConfirmDown(NodeId Node) : Operation;

    /// <summary>The sender has read a configuration file with different resources.</summary>
    /// <param name="Digest">The digest of the resources.</param>
    public sealed record ConfigurationRead(ulong Digest) : Operation;

    /// <summary>The complete list of connectivity probes that fail on the sender.</summary>
    public sealed record ConnectivityReport(IReadOnlyList<string> Failed) : Operation
    {
        public bool Equals(ConnectivityReport? other) => other is not null && Failed.SequenceEqual(other.Failed);

        public override int GetHashCode() => Failed.Count;
    }

    /// <summary>The connectivity reports and health attributes have been stable for long enough to affect placement.</summary>
    /// <param name="ReportCount">The number of reports in this view so far.</param>
    public sealed record ApplyConnectivity(uint ReportCount) : Operation;

    /// <summary>An operator confirms that a node is down during its current absence.</summary>
    /// <param name="Node">The absent node.</param>
    /// <param name="AbsenceId">The era of the first primary view without the node. The confirmation applies to no other absence.</param>
    /// <param name="IsPermanent">
    /// The node can be quorate alone only under an earlier voting configuration. It is never waited for again, even after a full restart.
    /// </param>
    public sealed record ConfirmAbsence(NodeId Node, ulong AbsenceId, bool IsPermanent) : Operation;

    /// <summary>The sender has stored the table up to at least this position.</summary>
    public sealed record Stored(LogPosition Position) : Operation;

    /// <summary>The sender's keeper has seen a higher start number than the one granted, from an earlier history of the cluster.</summary>
    public sealed record StartNumberUsed(string Name, ulong StartNumber, ulong Highest) : Operation;

    /// <summary>The sender's daemon is exiting, and its resources keep running until the next one starts.</summary>
    /// <param name="Milliseconds">The duration of the restart lease; 0 means until a daemon returns.</param>
    public sealed record RestartAnnounced(uint Milliseconds) : Operation;

    /// <summary>A restart lease has expired, allowing for clock drift, or the node's next daemon has taken over.</summary>
    /// <param name="Node">The node whose daemon was restarting.</param>
    /// <param name="Incarnation">The incarnation that announced the restart.</param>
    public sealed record RestartLeaseEnded(NodeId Node, ulong Incarnation) : Operation;

    /// <summary>A resource that the sender's keeper holds is not running normally, until the next <see cref="Runs"/>.</summary>
    public sealed record Troubled(string Name, ulong StartNumber, Trouble Trouble, string Reason) : Operation
    {
        /// <summary>Powering the node off would not end this failed stop. It is not sent to other nodes.</summary>
        public bool SurvivesFencing { get; init; }

        /// <inheritdoc cref="KeeperEvent.Troubled.AwaitsPackageUpgrade"/>
        public bool AwaitsPackageUpgrade { get; init; }
    }

    /// <summary>How long the sender's keeper will still wait for a start or a stop. Only the deadlines in the status use it.</summary>
    /// <remarks>It changes no table, so the sender repeats it in each view.</remarks>
    public sealed record TimeLeft(string Name, ulong StartNumber, bool IsStop, uint Milliseconds) : Operation;

    /// <summary>For how long a resource had failed its checks before the trouble or the end that the sender reports next.</summary>
    /// <remarks>Only the timeline uses it. It changes no table, so members on release 0.3.0 may ignore it.</remarks>
    public sealed record Failing(string Name, ulong StartNumber, uint Milliseconds) : Operation;

    /// <summary>The sender's keeper resumes resources that have been frozen or silenced for this long, for want of a lease.</summary>
    /// <remarks>Only the timeline uses it, like <see cref="Failing"/>.</remarks>
    public sealed record Resumed(IReadOnlyList<string> Names, uint Milliseconds) : Operation;

    /// <summary>The sender's keeper accepts no more starts, but still stops the resources that it holds.</summary>
    public sealed record KeeperLeaving : Operation;

    /// <summary>The nodes whose fence devices the sender can operate.</summary>
    public sealed record FenceCapabilities(IReadOnlyList<FenceCapability> Capabilities) : Operation
    {
        public bool Equals(FenceCapabilities? other) => other is not null && Capabilities.SequenceEqual(other.Capabilities);

        public override int GetHashCode() => Capabilities.Count;
    }

    /// <summary>The sender will fence a node as soon as enough disks have this decision.</summary>
    /// <param name="Node">The target.</param>
    /// <param name="AbsenceId">
    /// The id of the target's absence; 0 for a member that cannot stop an exclusive resource or that an operator wants off.
    /// </param>
    /// <param name="Milliseconds">The time after which the operation is certain to have ended.</param>
    /// <param name="StaysOff">The target is not powered on again automatically.</param>
    public sealed record FenceDecided(NodeId Node, ulong AbsenceId, uint Milliseconds, bool StaysOff) : Operation
    {
        /// <summary>The keeper has already begun; the decision is repeated for a view that does not know it.</summary>
        public bool HasBegun { get; init; }
    }

    /// <summary>The result of a fencing operation.</summary>
    /// <param name="DecidedAt">The position of the decision.</param>
    /// <param name="HasBegun">False if the operation was cancelled before the keeper received it.</param>
    /// <param name="Answer">The power status that the devices reported afterwards.</param>
    /// <param name="IsPermanent">As in <see cref="ConfirmAbsence"/>.</param>
    /// <param name="Reason">A sentence that describes the result.</param>
    public sealed record FenceFinished(LogPosition DecidedAt, bool HasBegun, PowerStatus Answer, bool IsPermanent, string Reason)
        : Operation;

    /// <summary>A fencing operation has timed out by the sender's clock, allowing for drift.</summary>
    public sealed record FenceExpired(LogPosition DecidedAt) : Operation;

    /// <summary>A fencing attempt is an hour old and no longer counts towards the limit.</summary>
    public sealed record FenceForgotten(NodeId Node, LogPosition DecidedAt) : Operation;

    /// <summary>An absent node is known to be off or to have been reset, so it runs none of its resources.</summary>
    /// <param name="Node">The absent node.</param>
    /// <param name="AbsenceId">The id of its absence.</param>
    /// <param name="Proof">The kind of evidence.</param>
    /// <param name="IsPermanent">As in <see cref="ConfirmAbsence"/>.</param>
    public sealed record NodeProvedDown(NodeId Node, ulong AbsenceId, DownProof Proof, bool IsPermanent) : Operation;

    /// <summary>A fenced node has power again.</summary>
    public sealed record PoweredOn(NodeId Node) : Operation;

    /// <summary>An operator wants a node powered off or on.</summary>
    public sealed record PowerCommand(NodeId Node, bool IsOn) : Operation;

    /// <summary>The timeout of the sender's watchdog has changed.</summary>
    /// <param name="Milliseconds">The timeout; 0 if there is no usable watchdog.</param>
    public sealed record WatchdogChanged(uint Milliseconds) : Operation;

    /// <summary>The sender cannot stop a resource, and its configuration asks for the node to be fenced in that case.</summary>
    public sealed record StopFailed(string Name, ulong StartNumber) : Operation;

    /// <summary>Whether a client of the sender has waited a long time for a lock that an absent node may hold.</summary>
    public sealed record LocksWaiting(bool AreWaiting) : Operation;

    /// <summary>
    /// The sender's keeper has connected and holds these resources. Sent after every connection, and before <see cref="Ended"/> for
    /// resources that the keeper no longer knows.
    /// </summary>
    /// <param name="Session">The number of this connection within the daemon's run, from 1.</param>
    public sealed record KeeperInventory(uint Session, IReadOnlyList<HeldResource> Held) : Operation;

    /// <summary>The sender's keeper has confirmed whether it treats a grant as exclusive.</summary>
    public sealed record ExclusivityConfirmed(string Name, ulong StartNumber, bool IsExclusive) : Operation;

    /// <summary>Sets how long some of the sender's instances may outlast its lease.</summary>
    public sealed record TermsChanged(IReadOnlyList<GrantTerms> Changes) : Operation;

    /// <summary>The grace for a node's awaited grants has passed.</summary>
    public sealed record GraceEnded(NodeId Node) : Operation;

    /// <summary>An instance's own grace has passed on a node, allowing for clock drift. This counts only in the given view.</summary>
    public sealed record ResourceGraceEnded(string Name, NodeId Node, LogPosition ViewBeganAt) : Operation;

    /// <summary>The sender's keeper has resolved what an instance occupies beyond its configured claims.</summary>
    public sealed record ClaimsResolved(string Name, ulong StartNumber, IReadOnlyList<ResourceClaim> Claims) : Operation;

    /// <summary>The resource may be active on the sender's host: its run ends without proof, or its probe has begun to fail.</summary>
    public sealed record ProbeRequired(string Name) : Operation;

    /// <summary>An operator confirms that an instance is not running on a member, although its stop has failed.</summary>
    /// <param name="Name">The instance name.</param>
    /// <param name="Node">The member.</param>
    /// <param name="StartNumber">The instance's latest start number. The confirmation applies to no later start.</param>
    public sealed record ConfirmStopped(string Name, NodeId Node, ulong StartNumber) : Operation;

    /// <summary>A follower that is new or had failed everywhere has run for one check interval.</summary>
    public sealed record StayedUp(string Name, ulong StartNumber) : Operation;

    /// <summary>The health check in these settings has passed on the sender's host, which runs the instance.</summary>
    public sealed record CheckPassed(string Name, string Settings) : Operation
    {
        /// <summary>Leaves out the settings, which may have passwords.</summary>
        public override string ToString() => $"{nameof(CheckPassed)} {{ Name = {Name} }}";
    }

    /// <summary>The result of a probe on the sender's host.</summary>
    /// <param name="BeganAt">The sender's log position when the probe began; the default value if it was in no primary view.</param>
    /// <param name="Inactive">The instances that the probe found not running.</param>
    /// <param name="Active">The instances that the probe found running without a grant.</param>
    public sealed record ProbeReport(LogPosition BeganAt, IReadOnlyList<string> Inactive, IReadOnlyList<string> Active) : Operation;

    /// <summary>The last operation of a daemon that stops for good. The sender starts nothing and renews no lease afterwards.</summary>
    /// <param name="Remaining">The instances that its keeper still holds. All other grants of the sender end.</param>
    /// <param name="FinalProbe">The result of the probe that preceded the departure; empty if there was none.</param>
    public sealed record Departure(IReadOnlyList<string> Remaining, ProbeReport FinalProbe) : Operation;

    /// <summary>Repeats a clean departure that the previous daemon run on the sender's host witnessed.</summary>
    public sealed record DepartureRecalled(NodeId Node, ulong AbsenceId) : Operation;

    /// <summary>An operator confirms that a resource is not running on a node that cannot be probed.</summary>
    public sealed record SkipProbe(string Name, NodeId Node) : Operation;

    /// <summary>The complete list of the resources that the sender's keeper could not start now.</summary>
    public sealed record ReadinessReport(IReadOnlyList<NotReadyResource> NotReady) : Operation;

    /// <summary>The complete list of the sender's transient attributes.</summary>
    public sealed record AttributeReport(IReadOnlyList<NodeAttribute> Attributes) : Operation;

    /// <summary>All fencing requests that the sender's clients have open.</summary>
    public sealed record FencingRequests(IReadOnlyList<FencingRequest> Requests) : Operation;

    /// <summary>An operator sets either the mode or the weight of a balancer's server.</summary>
    public sealed record ServerCommand(string Name, ServerIntent Intent, bool SetsWeight) : Operation;

    /// <summary>The holder of a balancer reports all its servers. This changes no decision, so the decision log omits it.</summary>
    public sealed record ServerReport(string Name, ulong StartNumber, IReadOnlyList<ServerObservation> Servers) : Operation;

    /// <summary>The complete list of the sender's reports about its copies of resources with roles.</summary>
    public sealed record CopiesReported(IReadOnlyList<CopyReport> Reports) : Operation;

    /// <summary>The positions of the copies of all resources whose primary the sender has.</summary>
    public sealed record ReplayReported(IReadOnlyList<ReplayPosition> Positions) : Operation;

    /// <summary>Replaces the record of a resource with roles, unless it has changed since the sender read it.</summary>
    /// <param name="Number">Identifies the proposal within the sender's daemon run.</param>
    /// <param name="Record">The new record. Its version is that of the record which it replaces.</param>
    public sealed record RecordProposed(string Name, ulong Number, InSyncRecord Record) : Operation;

    /// <summary>The sender has been in every ring that had the witness's votes after this grant.</summary>
    public sealed record WitnessHistory(WitnessGrantId LastGrantWithoutSender) : Operation;

    /// <summary>An operator begins a branch with the data on a node.</summary>
    public sealed record Promote(string Name, NodeId Node, bool MayLoseWrites) : Operation
    {
        /// <summary>The absent nodes of which the operator states that they have not run the resource without that node.</summary>
        public IReadOnlyList<NodeId> StayedDown { get; init; } = [];
    }

    /// <summary>The sender could not assign its copy to the requested branch.</summary>
    public sealed record ClaimFailed(string Name, ulong Branch) : Operation;

    /// <summary>An operator has the copy on a node replaced by a full copy of the primary.</summary>
    public sealed record Rebuild(string Name, NodeId Node) : Operation;

    /// <summary>The sender's copy has finished a notification.</summary>
    public sealed record Notified(string Name, ulong Transition, TransitionPhase Phase) : Operation;
}

/// <summary>The operator commands for a resource.</summary>
public enum ResourceAction : byte
{
    /// <summary>Runs the resource on a given node for as long as that node is eligible. Node 0 cancels the move.</summary>
    Move = 1,

    /// <summary>Undoes <see cref="Stop"/>.</summary>
    Start = 2,

    /// <summary>Stops the resource and keeps it stopped.</summary>
    Stop = 3,

    /// <summary>Puts the resource on hold: the cluster does not start, stop or move it.</summary>
    Hold = 4,

    /// <summary>Undoes <see cref="Hold"/>.</summary>
    Release = 5,

    /// <summary>Clears the resource's failures on a node, or on all nodes for node 0.</summary>
    Clear = 6,

    /// <summary>Stops the resource and its followers, and starts them again on the same node.</summary>
    Restart = 7,

    /// <summary>Has a node stop the copy that the cluster did not start there. The table changes only through the next probe.</summary>
    StopUnmanaged = 8,
}
