using Membership.Failover.Activity;
using Membership.Quorum;

namespace Membership.ActivitySearch;

/// <summary>Stands in for the quorum layer, and decides about disks with the real <see cref="DiskAcknowledgements"/>.</summary>
internal static class Quorums
{
    public static bool IsQuorate(World world, int members)
    {
        if (world.Scenario.Mode is QuorumMode.TwoNode or QuorumMode.Witness) return true;
        var (voters, votes) = (NodeSets.Enumerate(world.Voters), NodeSets.Enumerate(world.Voters & members).Length);
        return 2 * votes > voters.Length || (2 * votes == voters.Length && members.Has(voters[0]));
    }

    public static int GetQuorateAlone(World world) => world.Scenario.Mode switch
    {
        QuorumMode.TwoNode => world.Scenario.AllNodes,
        QuorumMode.TieBreaker or QuorumMode.LastManStanding when world.Voters != 0b111 => world.Voters & -world.Voters,
        _ => 0,
    };

    /// <summary>Updates what the quorum layer remembers when a view forms.</summary>
    public static void OnViewFormed(World world, int members)
    {
        // The quorum layer's record shares a disk with the table, and is assumed not to overtake it.
        var isStored = world.IsSound(NodeSets.Enumerate(members)[0]);
        if (world.Scenario.Mode == QuorumMode.LastManStanding && isStored) world.Voters = members;
        if (world.Scenario.Mode is not (QuorumMode.TwoNode or QuorumMode.Witness)) return;
        foreach (var node in NodeSets.Enumerate(world.Scenario.AllNodes))
        {
            var host = world.Hosts[node];
            if (!members.Has(node)) host.HasMissedView = true;
            else if (members == world.Scenario.AllNodes && (host.StalledDisk is null || world.Scenario.Mode == QuorumMode.TwoNode))
                (host.HasMissedView, host.SuspectsOther) = (false, false);
            else if (members != world.Scenario.AllNodes && world.Scenario.Mode == QuorumMode.Witness)
                (host.HasMissedView, host.SuspectsOther) = (false, host.SuspectsOther || host.HasMissedView);
        }
    }

    public static bool AwaitsDisks(World world, int node, InstanceActivity instance, in Grant grant) =>
        GetDisks(world, node).GetAwaitedDisks(world.Hosts[node].TableVersion.Table.Nodes, Describe(world, node), instance, grant).Count > 0;

    public static bool IsRestartLeaseStored(World world, int node) =>
        GetDisks(world, node).IsRestartLeaseStored(world.Hosts[node].TableVersion.Table.Nodes, Describe(world, node), NodeSets.Id(node));

    /// <summary>Each member acknowledges the last position that the table awaits, as far as its disk has it.</summary>
    private static DiskAcknowledgements GetDisks(World world, int node)
    {
        var disks = world.Hosts[node].TableVersion.Table.Disks.Copy();
        foreach (var member in NodeSets.Enumerate(world.Hosts[node].View))
        {
            var host = world.Hosts[member];
            var isBehind = host.StalledDisk is not null && disks.LastAwaited.IsAfter(host.StalledAt);
            disks.OnStored(NodeSets.Id(member), isBehind ? host.StalledAt : disks.LastAwaited);
        }

        return disks;
    }

    private static QuorumState Describe(World world, int node)
    {
        var (mode, view) = (world.Scenario.Mode, world.Hosts[node].View);
        var members = Array.ConvertAll(
            NodeSets.Enumerate(world.Voters), voter => new QuorumMember(NodeSets.Id(voter), Votes: 1, view.Has(voter)));
        var expected = (ulong)members.Length + (mode == QuorumMode.Witness ? 1UL : 0);
        var conditions = mode switch
        {
            QuorumMode.TwoNode => QuorumConditions.TwoNode,
            QuorumMode.TieBreaker or QuorumMode.LastManStanding => QuorumConditions.TieBreaker,
            _ => QuorumConditions.None,
        };
        var needed = mode == QuorumMode.TwoNode ? 1 : (expected / 2) + 1;

        // The explanation is never read.
        return new QuorumState(null, true, needed, needed, expected, default!, members, 0, false, mode == QuorumMode.Witness, conditions)
        {
            NodesQuorateAlone = NodeSets.Ids(GetQuorateAlone(world)),
        };
    }
}
