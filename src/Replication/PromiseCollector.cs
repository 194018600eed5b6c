using Membership.Links;
using Membership.Quorum;

namespace Membership.Replication;

/// <summary>
/// Decides when this node asks for promises because the token is late, and how far the answers extend its lease
/// (docs/protocol/leases.md).
/// </summary>
/// <remarks>A request is identified by its <em>stamp</em>, the time at which it was made. A promise repeats the stamp.</remarks>
public sealed class PromiseCollector(NodeId self, QuorumNode quorum)
{
    private const int RequestsPerLease = 8;

    private readonly SortedDictionary<NodeId, Instant> _newestStamps = [];
    private WitnessPromise? _witnessPromise;
    private Instant _leaseExpiresAt;
    private Instant _nextRequestNotBefore;

    /// <summary>The time at which <see cref="TryBeginRequest"/> must next be called.</summary>
    public Instant NextDeadline { get; private set; } = Instant.Never;

    private TimeSpan Lease => ReplicationOptions.LeaseDurationFor(quorum.ShortestLeases.LinkDown);

    /// <summary>Handles a renewal by the token or by promises. Requests begin when less than two thirds of the lease are left.</summary>
    public void OnLeaseRenewed(Instant until)
    {
        _leaseExpiresAt = until;
        if (quorum.State.ProtocolVersion < ProtocolFeatures.Promises) return;
        var late = until + (Lease * -2 / 3);
        NextDeadline = late > _nextRequestNotBefore ? late : _nextRequestNotBefore;
    }

    /// <summary>Asks for no more promises until the next renewal.</summary>
    public void StopRequesting() => NextDeadline = Instant.Never;

    /// <summary>Returns true if a request with the stamp <paramref name="now"/> must be sent to all voters.</summary>
    public bool TryBeginRequest(Instant now)
    {
        if (now < NextDeadline) return false;
        _nextRequestNotBefore = now + (Lease / RequestsPerLease);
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
        if (!KnowsVoting(votingNumber) || stamp <= _newestStamps.GetValueOrDefault(node)) return null;
        _newestStamps[node] = stamp;
        return FindExpiry(stamp);
    }

    /// <summary>Counts the witness's promise. Returns the new expiry of the lease, or null if it does not change.</summary>
    public Instant? OnWitnessPromise(WitnessPromise promise)
    {
        if (!KnowsVoting(promise.VotingNumber)) return null;
        _witnessPromise = promise;
        return FindExpiry(promise.Stamp);
    }

    /// <summary>Under a configuration that this node has missed, the others may be quorate without any node that has promised.</summary>
    private bool KnowsVoting(ulong number) => number <= quorum.CommittedVotingNumber;

    /// <summary>Finds the latest stamp that a quorum has answered. A promise for a later request also counts for an earlier one.</summary>
    private Instant? FindExpiry(Instant answered)
    {
        if (answered + Lease <= _leaseExpiresAt) return null;
        var stamps = _newestStamps.Values.Append(_witnessPromise?.Stamp ?? answered).Where(stamp => stamp <= answered);
        foreach (var stamp in stamps.Distinct().OrderDescending().TakeWhile(stamp => stamp + Lease > _leaseExpiresAt))
        {
            if (HasQuorumAnswered(stamp)) return stamp + Lease;
        }

        return null;
    }

    private bool HasQuorumAnswered(Instant stamp)
    {
        NodeId[] nodes = [.. _newestStamps.Where(pair => pair.Value >= stamp).Select(static pair => pair.Key)];

        // A node that can be quorate alone shares no node with the others' quorum, so it must have promised itself.
        if (!quorum.State.NodesQuorateAlone.All(nodes.Contains)) return false;
        var input = quorum.DecisionInput;
        if (input.Present.Any(static node => node.BlocksQuorum)) return false;   // an older daemon acts on its own (I77)
        return QuorumRule.Decide(input with
        {
            Present = [.. nodes.Select(static node => new PresentNode(node, WaitsForAll: false, WasQuorate: true, IsFresh: false))],
            IsWitnessGranted = _witnessPromise is { } promise && promise.Stamp >= stamp && promise.WitnessName == input.Options.WitnessName,
        }).IsQuorate;
    }
}
