using Membership.Quorum;

namespace Membership.Daemon.Tests.Witness;

/// <content>
/// Models voting configuration changes as the witness sees them. A ring that holds the witness's votes proposes a change, and each member
/// persists it and reports it to the witness. The change is committed when all members have persisted it and the witness has acknowledged
/// it to a member that still holds the votes. From then on, a partition that does not know the change must not get the votes, because under
/// the new configuration other nodes may be quorate without the witness.
/// </content>
internal sealed partial class WitnessSimulation
{
    private const double WriteSeconds = 0.3;

    private ulong _committedVotingNumber;

    public string? VotingViolation { get; private set; }

    /// <summary>The number of voting configuration changes that were committed.</summary>
    public int CommittedVotingChangeCount { get; private set; }

    private void AdvanceVotingChanges()
    {
        // The Where clause excludes null.
        foreach (var ring in _nodes.Where(node => node.IsUp && node.Ring is not null).Select(node => node.Ring!).Distinct())
        {
            SimulatedNode[] members = [.. _nodes.Where(node => node.IsUp && node.Ring == ring)];
            if (members.Length < ring.Members.Count) continue;
            if (!ring.IsSynchronized) MergeVotingNumbers(ring, members);
            var voters = members.Where(node => node.Lease?.CurrentResponse is { IsGranted: true }).ToArray();
            if (voters.Length == 0) continue;
            // Every voter has a current response.
            if (ring.ProposedVotingNumber == 0 && OccursRandomly(0.3))
                ProposeVotingChange(ring, members, voters.Max(node => node.Lease!.CurrentResponse!.Epoch));
            else if (ring.ProposedVotingNumber != 0 && members.All(node => node.VotingNumber >= ring.ProposedVotingNumber)
                && voters.Any(node => node.Lease!.VotingConfigurationNumber >= ring.ProposedVotingNumber))
                CommitVotingChange(ring);
        }

        foreach (var node in _nodes.Where(node => node.Lease?.CurrentResponse is { IsGranted: true }))
        {
            // A node that holds a grant has a ring.
            var known = _nodes.Where(other => node.Ring!.Members.Any(member => member.Node == other.Id)).Max(other => other.VotingNumber);
            if (known < _committedVotingNumber)
                VotingViolation ??= $"at {_now:0.00}: node {node.Id} has the votes for {node.Ring!.Id}, "
                    + $"which knows only voting configuration {known}; the committed one is {_committedVotingNumber}";
        }
    }

    private void MergeVotingNumbers(RingView ring, SimulatedNode[] members)
    {
        ring.IsSynchronized = true;
        PersistVotingNumber(members, members.Max(node => node.VotingNumber));
    }

    private void ProposeVotingChange(RingView ring, SimulatedNode[] members, ulong grant)
    {
        // Running nodes have a lease.
        ring.ProposedVotingNumber = Math.Max(
            members.Max(node => Math.Max(node.VotingNumber, node.Lease!.VotingConfigurationNumber)),
            grant << VotingConfiguration.GrantNumberShift) + 1;
        PersistVotingNumber(members, ring.ProposedVotingNumber);
    }

    private void CommitVotingChange(RingView ring)
    {
        (_committedVotingNumber, ring.ProposedVotingNumber) = (ring.ProposedVotingNumber, 0);
        CommittedVotingChangeCount++;
    }

    private void PersistVotingNumber(SimulatedNode[] members, ulong votingNumber)
    {
        foreach (var node in members)
        {
            var incarnation = node.Incarnation;
            _inFlight.Add((_now + (_random.NextDouble() * WriteSeconds), () => OnVotingNumberPersisted(node, incarnation, votingNumber)));
        }
    }

    private static void OnVotingNumberPersisted(SimulatedNode node, ulong incarnation, ulong votingNumber)
    {
        if (!node.IsUp || node.Incarnation != incarnation || node.VotingNumber >= votingNumber) return;
        node.VotingNumber = votingNumber;
        // A running node has a lease.
        if (node.Observation is { } seen)
            node.Lease!.RecordObservation(node.Observation = seen with { VotingConfigurationNumber = votingNumber });
    }
}
