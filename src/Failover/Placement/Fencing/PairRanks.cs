using Membership.Totem;

namespace Membership.Failover.Fencing;

/// <summary>The ranks of a pair in its last common view, as one of the two nodes knows them.</summary>
internal readonly record struct PairRanks(NodeRank Own, NodeRank Peer)
{
    /// <summary>The number of turns after which the turns of a pair repeat.</summary>
    public const int TurnsPerRound = 3;

    /// <summary>Returns the number of the node's first fencing turn.</summary>
    /// <remarks>
    /// The second turn of each round belongs to the higher node id, and the other two to the lower one. The turns are therefore disjoint
    /// whatever each node believes (invariant I93). A node that is unable to serve skips one round, even if it has reported that,
    /// because its peer may have missed the report. If both skip, their order stays.
    /// </remarks>
    /// <param name="hasLowerId">The node has the lower id of the two.</param>
    /// <param name="hasFewerGrants">The peer had more exclusive instances, which decides between equal ranks.</param>
    /// <param name="current">The node's rank now, which its peer cannot know.</param>
    public int GetTurn(bool hasLowerId, bool hasFewerGrants, NodeRank current)
    {
        var isOutranked = Own == Peer ? hasFewerGrants : Own < Peer;
        var agreed = !hasLowerId ? 1 : isOutranked ? 2 : 0;
        var givesWay = current == NodeRank.Unable && Peer > NodeRank.Unable;
        return givesWay ? agreed + TurnsPerRound : agreed;
    }
}
