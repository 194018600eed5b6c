using Membership.Links;

namespace Membership.Witness;

/// <summary>Finds out whether a node may rely on a grant that is missing from the record with which the witness started.</summary>
/// <param name="recordedGrant">The grant number in that record, which may come from a snapshot of the disk.</param>
internal sealed class RollbackCheck(ulong recordedGrant)
{
    private readonly SortedDictionary<NodeId, ulong> _confirmingVotes = [];

    /// <summary>True once every voter has reported that it knows no later grant, or all have been in one granted ring.</summary>
    public bool HasPassed { get; private set; }

    public void OnReport(WitnessNodeReport report, ulong highestKnownGrant)
    {
        if (HasPassed || highestKnownGrant > recordedGrant || report.KeepsGrant) return;   // a new daemon knows no number
        _confirmingVotes[report.Node] = report.Members.FirstOrDefault(member => member.Node == report.Node).Votes;
        HasPassed = _confirmingVotes.Values.Sum(static votes => (decimal)votes) >= report.TotalVotes;
    }

    public void OnGranted(WitnessNodeReport report) =>
        HasPassed |= report.Members.Sum(static member => (decimal)member.Votes) >= report.TotalVotes;
}
