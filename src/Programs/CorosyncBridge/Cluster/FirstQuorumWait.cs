using Membership.V1;

namespace Membership.Corosync.Cluster;

/// <summary>
/// Withholds a quorum that a newly started corosync would not have. The daemon may have been quorate alone before its bridge started,
/// and it remembers changes of the votes across a restart, which corosync forgets.
/// </summary>
/// <param name="settings">The daemon's settings at the start of the bridge.</param>
internal sealed class FirstQuorumWait(GetSettingsResponse settings)
{
    // A daemon that starts with its bridge applies wait_for_all itself.
    private bool _awaitsPeer = settings.Quorum.WaitForAll;
    private bool _awaitsMajority = true;

    public bool IsActive => _awaitsPeer || _awaitsMajority;

    public void Observe(Quorum record)
    {
        _awaitsPeer &= record is { Quorate: true, View.Members.Count: 1, Members.Count: > 1 };
        _awaitsMajority &= DependsOnChangedVotes(record);
    }

    /// <summary>Ends the wait at an operator's request.</summary>
    public void Cancel() => (_awaitsPeer, _awaitsMajority) = (false, false);

    private bool DependsOnChangedVotes(Quorum record)
    {
        var witness = record.Witness?.Votes ?? 0;
        var configured = Sum(settings.Nodes) + witness;
        var present = Sum(settings.Nodes.Where(node => record.View.Members.Any(member => member.Node == node.Node)))
            + (record.Witness is { Granted: true } ? witness : 0);
        var isChanged = record.VotesExpected < configured
            || record.Members.Any(member => settings.Nodes.Any(node => node.Node == member.Node && node.Votes != member.Votes));
        return isChanged && 2 * present <= configured;
    }

    private static ulong Sum(IEnumerable<ConfiguredNode> nodes) => nodes.Aggregate(0UL, static (sum, node) => sum + node.Votes);
}
