using Membership.Links;
using Membership.Replication;

namespace Membership.Failover;

/// <summary>What changes the table of resources, besides the beginning of a view.</summary>
public abstract partial record Operation
{
    private Operation()
    {
    }

    /// <summary>The sender's keeper has it running.</summary>
    public sealed record Runs(string Name, ulong StartNumber) : Operation;

    /// <summary>Nothing of it is left on the sender's machine.</summary>
    /// <param name="Name">Of the resource.</param>
    /// <param name="StartNumber">Of the start that ended.</param>
    /// <param name="HasFailed">Nobody had asked for it.</param>
    /// <param name="LeaseEnded">The keeper let it go because it might no longer hold it.</param>
    /// <param name="Reason">A sentence.</param>
    public sealed record Ended(string Name, ulong StartNumber, bool HasFailed, bool LeaseEnded, string Reason) : Operation;

    /// <summary>A keeper answers on the sender's machine, or no longer.</summary>
    public sealed record KeeperChanged(bool IsThere) : Operation;

    /// <summary>The sender is about to leave the cluster.</summary>
    public sealed record Leaving : Operation;

    /// <summary>A preferred node has been there for as long as the resource asks for.</summary>
    public sealed record FailbackDue(string Name, ulong StartNumber) : Operation;

    /// <summary>It has run for so long, or has been nowhere for so long, that its failures are forgotten.</summary>
    public sealed record ResetFailures(string Name, ulong StartNumber) : Operation;

    /// <summary>An operator's word about one resource.</summary>
    public sealed record ResourceCommand(string Name, ResourceAction Action, NodeId Node) : Operation;

    /// <summary>An operator keeps a node free of resources, or no longer.</summary>
    public sealed record Standby(NodeId Node, bool IsOn) : Operation;

    /// <summary>An operator vouches that a node is down.</summary>
    public sealed record ConfirmDown(NodeId Node) : Operation;

    /// <summary>The sender's file has this section now.</summary>
    /// <param name="Digest">Of its resources.</param>
    public sealed record ConfigurationRead(ulong Digest) : Operation;

    /// <summary>These probes fail on the sender's machine, and no others.</summary>
    public sealed record ConnectivityReport(IReadOnlyList<string> Failed) : Operation
    {
        public bool Equals(ConnectivityReport? other) => other is not null && Failed.SequenceEqual(other.Failed);

        public override int GetHashCode() => Failed.Count;
    }

    /// <summary>What nodes said of their probes has stood long enough to count.</summary>
    /// <param name="ReportCount">How often they had said something in this view.</param>
    public sealed record ApplyConnectivity(uint ReportCount) : Operation;

    /// <summary>A keeper answers on the sender's machine, and has this. It counts as what a member reports when a view begins. From rules 1 on.</summary>
    public sealed record KeeperAnswers(IReadOnlyList<HeldResource> Held) : Operation
    {
        public bool Equals(KeeperAnswers? other) => other is not null && Held.SequenceEqual(other.Held);

        public override int GetHashCode() => Held.Count;
    }

    /// <summary>An operator vouches that a node is down, for as long as it has been missing now. From rules 1 on.</summary>
    /// <param name="Node">Who is missing.</param>
    /// <param name="AbsenceId">Era of the first primary view without it: of any other absence the word says nothing.</param>
    /// <param name="IsPermanent">Only earlier terms let it be quorate alone: it is not waited for any more, also after a stop of all nodes.</param>
    public sealed record ConfirmAbsence(NodeId Node, ulong AbsenceId, bool IsPermanent) : Operation;

    /// <summary>The sender's disk has the table as it was here, or later. From rules 1 on.</summary>
    public sealed record Stored(LogPosition Position) : Operation;

    /// <summary>The sender was given a resource by a number that its keeper has seen exceeded: another history of this cluster has used it. From rules 1 on.</summary>
    public sealed record StartNumberUsed(string Name, ulong StartNumber, ulong Highest) : Operation;

    /// <summary>The sender's daemon ends, and what its keeper has goes on for the next one. From rules 1 on.</summary>
    /// <param name="Milliseconds">So long; 0: until there is one again.</param>
    public sealed record RestartAnnounced(uint Milliseconds) : Operation;

    /// <summary>That time is over, and a margin for clocks; or the next daemon of that node has taken over. From rules 1 on.</summary>
    /// <param name="Node">Whose daemon was away.</param>
    /// <param name="Incarnation">Of the one that had said so.</param>
    public sealed record RestartLeaseEnded(NodeId Node, ulong Incarnation) : Operation;

    /// <summary>These resources run on the sender's machine, and no others, though the cluster has not started them there. From rules 1 on.</summary>
    public sealed record UnmanagedFound(IReadOnlyList<string> Names) : Operation
    {
        public bool Equals(UnmanagedFound? other) => other is not null && Names.SequenceEqual(other.Names);

        public override int GetHashCode() => Names.Count;
    }

    /// <summary>The sender's keeper has it, and it does not simply run; <see cref="Runs"/> says when it does. Changes what users see and no decision. From rules 1 on.</summary>
    public sealed record Troubled(string Name, ulong StartNumber, Trouble Trouble, string Reason) : Operation;

    /// <summary>The sender's keeper takes no start any more, and still stops what it has. From rules 1 on.</summary>
    public sealed record KeeperLeaving : Operation;

    /// <summary>What the sender can do about the power of other machines. From rules 2 on, like all that follow.</summary>
    public sealed record FenceCapabilities(IReadOnlyList<FenceCapability> Capabilities) : Operation
    {
        public bool Equals(FenceCapabilities? other) => other is not null && Capabilities.SequenceEqual(other.Capabilities);

        public override int GetHashCode() => Capabilities.Count;
    }

    /// <summary>The sender is about to switch a machine off, and begins when enough disks have this.</summary>
    /// <param name="Node">Which.</param>
    /// <param name="AbsenceId">Names its absence; 0: it is a member that cannot end what must never run twice, or that an operator wants off.</param>
    /// <param name="Milliseconds">After so long nothing of it is under way any more.</param>
    /// <param name="StaysOff">It is not switched on again by itself.</param>
    public sealed record FenceDecided(NodeId Node, ulong AbsenceId, uint Milliseconds, bool StaysOff) : Operation
    {
        /// <summary>The keeper is at it already, and a view has begun that does not know.</summary>
        public bool HasBegun { get; init; }
    }

    /// <summary>How that ended.</summary>
    /// <param name="DecidedAt">Where it was decided.</param>
    /// <param name="HasBegun">False: the keeper was told nothing, because the machine came back first.</param>
    /// <param name="Answer">Of the devices, after it.</param>
    /// <param name="IsPermanent">As in <see cref="ConfirmAbsence"/>.</param>
    /// <param name="Reason">A sentence.</param>
    public sealed record FenceFinished(LogPosition DecidedAt, bool HasBegun, PowerStatus Answer, bool IsPermanent, string Reason) : Operation;

    /// <summary>The time of a shot is over by the sender's clock, and a margin; whoever decided it has not said how it ended.</summary>
    public sealed record FenceExpired(LogPosition DecidedAt) : Operation;

    /// <summary>An hour has passed since a machine was switched off.</summary>
    public sealed record FenceForgotten(NodeId Node, LogPosition DecidedAt) : Operation;

    /// <summary>A missing machine is certainly off, or was reset: it runs nothing that it had.</summary>
    /// <param name="Node">Which.</param>
    /// <param name="AbsenceId">Names its absence.</param>
    /// <param name="Proof">Who says so.</param>
    /// <param name="IsPermanent">As in <see cref="ConfirmAbsence"/>.</param>
    public sealed record NodeProvedDown(NodeId Node, ulong AbsenceId, DownProof Proof, bool IsPermanent) : Operation;

    /// <summary>A machine that was switched off by the cluster has power again.</summary>
    public sealed record PoweredOn(NodeId Node) : Operation;

    /// <summary>An operator wants a machine off, or on again.</summary>
    public sealed record PowerCommand(NodeId Node, bool IsOn) : Operation;

    /// <summary>The sender's machine is reset so long after the last feed of its watchdog.</summary>
    /// <param name="Milliseconds">0: by none that counts.</param>
    public sealed record WatchdogChanged(uint Milliseconds) : Operation;

    /// <summary>The sender cannot end this, and its file wants the machine to be switched off for it.</summary>
    public sealed record StopFailed(string Name, ulong StartNumber) : Operation;

    /// <summary>Somebody at the sender has waited for long for a lock that a missing machine may have, or no longer.</summary>
    public sealed record LocksWaiting(bool AreWaiting) : Operation;

    /// <summary>
    /// The sender's keeper has connected and holds these resources. Sent after every connection, and before <see cref="Ended"/> for
    /// resources that the keeper no longer knows. This operation and all that follow need protocol version 4.
    /// </summary>
    /// <param name="Session">The number of this connection within the daemon's run, from 1.</param>
    public sealed record KeeperInventory(uint Session, IReadOnlyList<HeldResource> Held) : Operation;

    /// <summary>The sender's keeper has confirmed whether it treats a grant as exclusive.</summary>
    public sealed record ExclusivityConfirmed(string Name, ulong StartNumber, bool IsExclusive) : Operation;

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
}

/// <summary>What an operator can say about a resource.</summary>
public enum ResourceAction : byte
{
    /// <summary>Run it on a certain node for as long as that node can; node 0: forget where it was moved to.</summary>
    Move = 1,

    /// <summary>Undo <see cref="Stop"/>.</summary>
    Start = 2,

    /// <summary>Run it nowhere.</summary>
    Stop = 3,

    /// <summary>Do nothing to it: neither start, nor stop, nor move.</summary>
    Hold = 4,

    /// <summary>Undo <see cref="Hold"/>.</summary>
    Release = 5,

    /// <summary>Forget its failures on a node; node 0: on all.</summary>
    Clear = 6,
}
