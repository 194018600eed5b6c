using Membership.Links;
using Membership.Quorum;

namespace Membership.Replication;

/// <summary>
/// Decides when this node asks for promises because the token is late, and how far the answers extend its lease
/// (docs/internals/protocol/leases.md).
/// </summary>
/// <remarks>A request is identified by its <em>stamp</em>, the time at which it was made. A promise repeats the stamp.</remarks>
public sealed class PromiseCollector(NodeId self, QuorumNode quorum)
{
    private const int RequestsPerLease = 8;
    private const int RoundsPerRequest = 2;   // the request and its answer

    private readonly Dictionary<NodeId, Instant> _newestStamps = [];
    private WitnessPromise? _witnessPromise;
    private Instant _leaseExpiresAt;
    private Instant _nextRequestNotBefore;

    /// <summary>The time at which <see cref="TryBeginRequest"/> must next be called.</summary>
    public Instant NextDeadline { get; private set; } = Instant.Never;

    private TimeSpan Lease => ReplicationOptions.LeaseDurationFor(quorum.ShortestLeases.LinkDown);

    /// <summary>A late token makes every node ask every other one, and that traffic must not delay the token further.</summary>
    private BroadcastPacing Pacing => BroadcastPacing.For(quorum.State.Members.Count, quorum.ShortestLeases.LinkDown);

    /// <summary>Handles a renewal by the token or by promises. Requests begin when less than two thirds of the lease are left.</summary>
    /// <remarks>A large cluster begins one paced request later.</remarks>
    public void OnLeaseRenewed(Instant until)
    {
        _leaseExpiresAt = until;
        var late = until + (Lease * -2 / 3) + (Pacing.Spacing * RoundsPerRequest);
        NextDeadline = late > _nextRequestNotBefore ? late : _nextRequestNotBefore;
    }

    /// <summary>Asks for no more promises until the next renewal.</summary>
    public void StopRequesting() => NextDeadline = Instant.Never;

    /// <summary>Returns true if a request with the stamp <paramref name="now"/> must be sent to all voters.</summary>
    public bool TryBeginRequest(Instant now)
    {
        if (now < NextDeadline) return false;
        _nextRequestNotBefore = now + Pacing.Stretch(Lease / RequestsPerLease, RoundsPerRequest);
        NextDeadline = now < _leaseExpiresAt ? _nextRequestNotBefore : Instant.Never;
        return now < _leaseExpiresAt;
    }

    /// <summary>Counts this node's own vote for a request. Returns the new expiry of the lease, or null if it does not change.</summary>
    public Instant? OnOwnPromise(Instant stamp) => OnPromise(self, stamp, votingNumber: 0);

    /// <summary>Counts a node's promise. Returns the new expiry of the lease, or null if it does not change.</summary>
    /// <param name="node">The node that promised.</param>
    /// <param name="stamp">The stamp of the request.</param>
    /// <param name="votingNumber">The voting configuration that this node must have committed for the promise to count.</param>
    public Instant? OnPromise(NodeId node, Instant stamp, ulong votingNumber)
    {
        var previous = _newestStamps.GetValueOrDefault(node);
        if (!KnowsVoting(votingNumber) || stamp <= previous) return null;
        _newestStamps[node] = stamp;
        return FindExpiry(stamp, previous);
    }

    /// <summary>Counts the witness's promise. Returns the new expiry of the lease, or null if it does not change.</summary>
    public Instant? OnWitnessPromise(WitnessPromise promise)
    {
        if (!KnowsVoting(promise.VotingNumber)) return null;
        _witnessPromise = promise;
        return FindExpiry(promise.Stamp, countedUpTo: default);
    }

    /// <summary>Under a configuration that this node has missed, the others may be quorate without any node that has promised.</summary>
    private bool KnowsVoting(ulong number) => number <= quorum.CommittedVotingNumber;

    /// <summary>Finds the latest stamp that a quorum has answered. A promise for a later request also counts for an earlier one.</summary>
    /// <param name="answered">The stamp of the new promise.</param>
    /// <param name="countedUpTo">The same voter's previous stamp. The requests up to that one have gained no vote.</param>
    private Instant? FindExpiry(Instant answered, Instant countedUpTo)
    {
        for (var stamp = answered; stamp > countedUpTo && stamp + Lease > _leaseExpiresAt; stamp = FindStampBefore(stamp))
        {
            if (HasQuorumAnswered(stamp)) return stamp + Lease;
        }

        return null;
    }

    private Instant FindStampBefore(Instant limit)
    {
        var latest = _witnessPromise is { } promise && promise.Stamp < limit ? promise.Stamp : default;
        foreach (var stamp in _newestStamps.Values)
        {
            if (stamp < limit && stamp > latest) latest = stamp;
        }

        return latest;
    }

    private bool HasQuorumAnswered(Instant stamp)
    {
        // A node that can be quorate alone shares no node with the others' quorum, so it must have promised itself.
        if (!quorum.State.NodesQuorateAlone.All(node => _newestStamps.GetValueOrDefault(node) >= stamp)) return false;
        var input = quorum.DecisionInput;
        if (input.Present.Any(static node => node.BlocksQuorum)) return false;   // an older daemon acts on its own (I77)
        List<PresentNode> answered = new(_newestStamps.Count);
        foreach (var (node, newest) in _newestStamps)
        {
            if (newest >= stamp) answered.Add(new PresentNode(node, WaitsForAll: false, WasQuorate: true, IsFresh: false));
        }

        return QuorumRule.IsQuorate(input with
        {
            Present = answered,
            IsWitnessGranted = _witnessPromise is { } promise && promise.Stamp >= stamp && promise.WitnessName == input.Options.WitnessName,
        });
    }
}
