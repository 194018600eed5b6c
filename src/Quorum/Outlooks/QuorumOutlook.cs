using System.Globalization;
using Membership.Links;

namespace Membership.Quorum;

/// <summary>Finds how a partition gets quorum.</summary>
public static class QuorumOutlook
{
    /// <summary>The time in which the members exchange their reports and order a decision.</summary>
    private static readonly TimeSpan DecisionTime = TimeSpan.FromSeconds(5);

    /// <summary>The time after a daemon's start within which it has a view, if only of itself.</summary>
    private static readonly TimeSpan FirstViewTime = TimeSpan.FromSeconds(30);

    /// <summary>Returns the outlook of a quorum state.</summary>
    /// <param name="state">The state.</param>
    /// <param name="witnessVotesBy">
    /// When the witness has given its votes, unless it refuses them; null if this node is not connected to a witness.
    /// </param>
    /// <param name="now">The current time.</param>
    public static Outlook Find(QuorumState state, Instant? witnessVotesBy, Instant now)
    {
        if (state.IsQuorate) return Outlook.Serving.Plain;
        if (state.IsWithdrawn) return new Outlook.Needs(new Remedy(RemedyKind.RepairDisk));
        if (state.RefusedMembers.Count > 0) return new Outlook.Needs(new Remedy(RemedyKind.UpgradeNodes));
        if (state.IsSynchronizing) return AwaitDecision(state);

        List<NodeId> absent = [.. from member in state.Members where !member.IsPresent select member.Node];
        List<Remedy> remedies = [.. Remedy.BringBack(absent)];
        var lacksRecords = state.Conditions.HasFlag(QuorumConditions.NoRecord);
        if (lacksRecords || state.Conditions.HasFlag(QuorumConditions.WaitingForAll))
        {
            remedies.Add(new Remedy(RemedyKind.CancelWaitForAll) { Absent = absent });
            return lacksRecords || state.WaitForAllEndsAt == Instant.Never
                ? new Outlook.Needs(remedies)
                : new Outlook.Until(new Wait(WaitStep.StartWait), state.WaitForAllEndsAt + DecisionTime, remedies);
        }

        var needsOnlyWitness = !state.WitnessGranted && state.WitnessVotes > 0 && state.Votes + state.WitnessVotes >= state.Needed;
        if (needsOnlyWitness && witnessVotesBy > now)
            return new Outlook.Until(new Wait(WaitStep.WitnessVote), witnessVotesBy.Value, remedies);
        if (needsOnlyWitness && witnessVotesBy is null) remedies.Add(new Remedy(RemedyKind.StartWitness));
        if (state.OutdatedMembers.Count > 0 || absent.Count == 0) remedies.Add(new Remedy(RemedyKind.UpgradeNodes));
        if (absent.Count > 0 && FindExpectedVotes(state, hasWitness: witnessVotesBy is not null) is { } expected)
            remedies.Add(
                new Remedy(RemedyKind.OverrideQuorum) { Absent = absent, Argument = expected.ToString(CultureInfo.InvariantCulture) });
        return new Outlook.Needs(remedies);
    }

    /// <summary>Returns the wait for the exchange of state that follows each view change. The first view takes longer to form.</summary>
    /// <param name="state">The latest quorum state, if there is one.</param>
    /// <param name="viewEndedAt">When the last primary view ended. That is known before the quorum of the next.</param>
    public static Outlook AwaitDecision(QuorumState? state, Instant viewEndedAt = default) => new Outlook.Until(
        new Wait(WaitStep.Decision),
        state is { View: not null }
            ? (state.DecidedAt > viewEndedAt ? state.DecidedAt : viewEndedAt) + DecisionTime
            : default(Instant) + FirstViewTime);

    /// <summary>Returns the expected votes with which the members would have quorum, or null if there are none.</summary>
    private static ulong? FindExpectedVotes(QuorumState state, bool hasWitness)
    {
        var present = state.Members.Where(static member => member.IsPresent).Aggregate(0UL, static (sum, member) => sum + member.Votes);
        if (state.IsTwoNode || present == 0) return null;
        return hasWitness || present > state.WitnessVotes ? present + state.WitnessVotes : present;
    }
}
