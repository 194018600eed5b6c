using System.Diagnostics;
using Membership.Failover;
using Membership.Links;

namespace Membership.Node;

/// <summary>Why a daemon ends.</summary>
public enum ShutdownKind
{
    /// <summary>No daemon follows.</summary>
    ForGood,

    /// <summary>The next daemon starts immediately.</summary>
    Restart,

    /// <summary>Another daemon may follow, but no service manager can tell.</summary>
    PossibleRestart,

    /// <summary>No daemon follows, and this one has no resources to hand over.</summary>
    DepartureOnly,
}

/// <summary>
/// Hands over a node's resources when its daemon ends. They either keep running for the next daemon to adopt, or stop so that other nodes
/// can start them.
/// </summary>
/// <remarks>Runs on the node's thread, between its inputs. The daemon and the simulator run this same type.</remarks>
/// <param name="node">The node.</param>
/// <param name="host">Writes the keeper's lease.</param>
/// <param name="kind">Why the daemon ends.</param>
/// <param name="configured">The resources in the node's file, which count until the node knows the active ones.</param>
public sealed class ShutdownHandover(MembershipNode node, IHandoverHost host, ShutdownKind kind, IReadOnlyList<ResourceSpec> configured)
{
    /// <summary>The timeout for the node's final probe and the ordering of its departure.</summary>
    public static readonly TimeSpan DepartureTimeout = TimeSpan.FromSeconds(5);

    /// <summary>The next daemon starts immediately, but this one may need time to finish responding to its clients.</summary>
    private static readonly TimeSpan CertainRestartLease = TimeSpan.FromSeconds(30);

    /// <summary>Shorter, so that other nodes take over sooner if no daemon follows.</summary>
    private static readonly TimeSpan PossibleRestartLease = TimeSpan.FromSeconds(10);

    /// <summary>The timeout for the other members to learn of the handover and write it to disk.</summary>
    private static readonly TimeSpan AcknowledgementTimeout = TimeSpan.FromSeconds(3);

    /// <summary>That timeout if the witness is needed. It may have just restarted, and the resources keep their lease meanwhile.</summary>
    private static readonly TimeSpan WitnessTimeout = TimeSpan.FromSeconds(15);

    /// <summary>The timeout for a keeper that was restarted just before this daemon to reconnect.</summary>
    private static readonly TimeSpan KeeperTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The timeout for a fencing that this node is about to carry out.</summary>
    private static readonly TimeSpan FencingTimeout = TimeSpan.FromSeconds(45);

    /// <summary>A wait for the other members' resources that ends within this time is not reported.</summary>
    private static readonly TimeSpan QuietVoteTime = TimeSpan.FromSeconds(1);

    private readonly ReleaseDeadline _release =
        new(node.Resources.Resources is [_, ..] active ? [.. active.Select(static resource => resource.Spec)] : configured);

    private Step _step;
    private Instant _stepBeganAt;
    private Instant _finalLeaseEnd;
    private bool _hasReleased;   // a lease that is extended now is for the resources on hold

    private enum Step
    {
        Beginning,
        AwaitingView,
        AwaitingPeer,
        AwaitingFencing,
        AwaitingKeeper,
        Announcing,
        AnnouncedToNobody,
        PreparingRestart,
        Releasing,
        VotingQuietly,
        Voting,
        AwaitingRestart,
        Storing,
        Departing,
        RecordingDepartures,
        Complete,
    }

    /// <summary>True once the node may leave the ring.</summary>
    public bool IsComplete => _step == Step.Complete;

    /// <summary>How long the resources keep running for the next daemon, unless the witness keeps its grant for less.</summary>
    private TimeSpan RestartLease => kind == ShutdownKind.Restart ? CertainRestartLease : PossibleRestartLease;

    /// <summary>Takes every step that is due. Call it soon after each input of the node, and at least once a second.</summary>
    public void Advance(Instant now, INodeEffects effects)
    {
        while (FindNextStep(now, effects) is var next && next != _step) (_step, _stepBeganAt) = (next, now);
    }

    private Step FindNextStep(Instant now, INodeEffects effects)
    {
        var elapsed = now - _stepBeganAt;

        // A node that ends without the knowledge of a restarting one would be taken for failed, and might be fenced.
        var isAlone = node.IsAloneDuringRestart(now, CertainRestartLease);
        var awaitsPeer = isAlone && node.Quorum.IsTwoNode && !_hasReleased;
        var awaitsRestart = isAlone && kind == ShutdownKind.ForGood && elapsed < CertainRestartLease;
        var hasLeaseToSpare = now + (RestartLease / 2) < _finalLeaseEnd;
        return _step switch
        {
            Step.Beginning => Begin(now, effects),
            Step.AwaitingView when node.Resources.IsPrimary || !node.CanRestartBeAcknowledged(now) || elapsed >= AcknowledgementTimeout =>
                Step.AwaitingPeer,
            Step.AwaitingPeer when !awaitsPeer || elapsed >= CertainRestartLease =>
                !_hasReleased && node.IsAboutToFence(now) ? Report(HandoverEvent.FencingFirst, Step.AwaitingFencing) : Step.AwaitingKeeper,
            Step.AwaitingFencing when !node.IsAboutToFence(now) || elapsed >= FencingTimeout => Step.AwaitingKeeper,
            Step.AwaitingKeeper when !node.IsAwaitingKeeper || elapsed >= KeeperTimeout => Announce(now, effects),
            Step.Announcing when awaitsPeer && hasLeaseToSpare => Step.AnnouncedToNobody,
            Step.AnnouncedToNobody when !awaitsPeer || !hasLeaseToSpare => Step.Announcing,
            Step.Announcing when node.RestartAcknowledgedUntil is { } limit => ExtendLease(now, limit, effects),
            Step.Announcing when !node.CanRestartBeAcknowledged(now)
                || elapsed >= (node.DoesRestartNeedWitness ? WitnessTimeout : AcknowledgementTimeout) => GoOnWithoutLease(now, effects),
            Step.PreparingRestart when !node.IsPreparingRestart(now) => Step.Complete,
            Step.PreparingRestart when elapsed >= _release.Longest => Report(HandoverEvent.ResourcesNotReleased, Step.Complete),
            Step.Releasing when node.HasReleasedResources => Step.VotingQuietly,
            Step.Releasing when _release.HasPassed(elapsed, host.IsKeeperResponding, ReleaseDeadline.HasFailedStop(node.Resources)) =>
                Report(HandoverEvent.ResourcesNotReleased, Step.VotingQuietly),
            Step.VotingQuietly or Step.Voting when !node.IsVoteNeeded(now) => Step.AwaitingRestart,
            Step.VotingQuietly when elapsed >= QuietVoteTime => Report(HandoverEvent.StayingForQuorum, Step.Voting),

            // The stops may begin only after another daemon's restart lease.
            Step.Voting when elapsed >= _release.Longest + (2 * CertainRestartLease) =>
                Report(HandoverEvent.LeavingDespiteResources, Step.Storing),
            Step.AwaitingRestart when !awaitsRestart => Step.Storing,

            // A later quorum may have only this disk to show that the grants have ended. Without it, that quorum waits for their nodes.
            Step.Storing when node.Replication.IsFullyPersisted || elapsed >= AcknowledgementTimeout =>
                node is { HasReleasedResources: true, HoldsNoResources: false } ? Step.AwaitingView : Depart(now, effects),
            Step.Departing when node.IsDepartureComplete => Step.RecordingDepartures,
            Step.Departing when elapsed >= DepartureTimeout => Report(HandoverEvent.DepartureTimedOut, Step.Complete),

            // Whichever node starts first after a stop of the whole cluster must know that the others stopped cleanly, or it fences them.
            Step.RecordingDepartures when !awaitsRestart
                && ((!node.AreOtherDeparturesDue && node.Replication.IsFullyPersisted) || elapsed >= AcknowledgementTimeout) =>
                Step.Complete,
            _ => _step,
        };
    }

    private Step Begin(Instant now, INodeEffects effects)
    {
        switch (kind)
        {
            case ShutdownKind.DepartureOnly: return Depart(now, effects);
            case ShutdownKind.ForGood:
                node.ReleaseResourcesAndVote(now, effects);
                _hasReleased = true;
                return Step.Releasing;

            // The other nodes fence a node whose lock manager fails, so it stops in order, after its file systems.
            case ShutdownKind.Restart or ShutdownKind.PossibleRestart when node.ResourceThatEndsWithDaemon is not null:
                host.Report(HandoverEvent.StoppingBeforeRestart);
                return ReleaseForRestart(now, effects);
            case ShutdownKind.Restart or ShutdownKind.PossibleRestart: return Step.AwaitingView;
            default: throw new UnreachableException($"shutdown kind {kind}");
        }
    }

    private Step Announce(Instant now, INodeEffects effects)
    {
        _finalLeaseEnd = _hasReleased ? Instant.Never : now + RestartLease;
        return node.KeepResources(now, _hasReleased ? null : RestartLease, effects) ? Step.Announcing : GoOnWithoutLease(now, effects);
    }

    /// <summary>Follows the acknowledgement at once, because a view change could add members that do not know of the handover.</summary>
    private Step ExtendLease(Instant now, Instant limit, INodeEffects effects)
    {
        host.WriteFinalLease(limit < _finalLeaseEnd ? limit : _finalLeaseEnd);
        host.Report(_hasReleased ? HandoverEvent.HeldResourcesKeptRunning : HandoverEvent.ResourcesKeptRunning);
        return _hasReleased ? Depart(now, effects) : Step.Complete;
    }

    /// <summary>A certain restart leaves the resources to the grace, as a crash would, unless releasing them does less harm.</summary>
    private Step GoOnWithoutLease(Instant now, INodeEffects effects) =>
        _hasReleased ? Depart(now, effects)
        : kind == ShutdownKind.Restart && node.BeginRestartWithinGrace(now, effects)
            ? Report(HandoverEvent.RestartingWithinGrace, Step.PreparingRestart)
        : ReleaseForRestart(now, effects);

    /// <summary>The vote of a restarting daemon is back within the grace, so the other nodes' resources do not stop for it.</summary>
    private Step ReleaseForRestart(Instant now, INodeEffects effects)
    {
        node.ReleaseResources(now, effects);
        _hasReleased = true;
        return Step.Releasing;
    }

    private Step Depart(Instant now, INodeEffects effects)
    {
        host.Report(HandoverEvent.Departing);
        node.Depart(now, effects);
        return Step.Departing;
    }

    private Step Report(HandoverEvent handoverEvent, Step next)
    {
        host.Report(handoverEvent);
        return next;
    }
}
