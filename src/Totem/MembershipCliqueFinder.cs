using Membership.Links;

namespace Membership.Totem;

/// <summary>A symmetric matrix, indexed by node table position, of the node pairs that have two-way contact.</summary>
internal sealed class ConnectivityMatrix
{
    private readonly ulong[] _rows = new ulong[NodeTable.NodesMax];
    private NodeSet _owners;
    private NodeSet _idleNodes;

    public NodeSet Neighbours(int position) => new(_rows[position]);

    public void Connect(int left, int right)
    {
        _rows[left] |= 1UL << right;
        _rows[right] |= 1UL << left;
    }

    /// <summary>Rebuilds the matrix from the pairs of nodes that list each other. Only missing contacts cost a step each.</summary>
    public void ConnectMutualContacts(NodeSet nodes, ReadOnlySpan<NodeSet> contacts)
    {
        Array.Clear(_rows);
        _owners = _idleNodes = NodeSet.Empty;
        foreach (var node in nodes) _rows[node] = (contacts[node] & nodes).Without(node).Bits;
        foreach (var node in nodes)
        {
            foreach (var unreachable in nodes - contacts[node]) _rows[unreachable] &= ~(1UL << node);
        }
    }

    /// <summary>Adds ranks to a rebuilt matrix, unless a node states none. That node may run a release that ignores them.</summary>
    public void SetRanks(NodeSet nodes, ReadOnlySpan<NodeRank> ranks)
    {
        var (owners, idleNodes) = (NodeSet.Empty, NodeSet.Empty);
        foreach (var node in nodes)
        {
            if (ranks[node] == NodeRank.None) return;
            if (ranks[node] == NodeRank.Owner) owners = owners.With(node);
            if (ranks[node] == NodeRank.Idle) idleNodes = idleNodes.With(node);
        }

        (_owners, _idleNodes) = (owners, idleNodes);
    }

    public int SumRanks(NodeSet nodes) =>
        ((nodes & _owners).Count * NodeRank.Owner.GetWeight()) + ((nodes & _idleNodes).Count * NodeRank.Idle.GetWeight());
}

/// <summary>Partitions nodes into fully connected memberships by repeatedly removing the best maximal clique.</summary>
/// <remarks>
/// The best clique has the most votes, then the most nodes, then the highest ranks, then the lexicographically lowest ids. Every node
/// computes the same result from the same matrix.
/// </remarks>
internal sealed class MembershipCliqueFinder
{
    /// <summary>
    /// The number of search steps after which the search falls back to a greedy result. Realistic 64-node matrices need far fewer.
    /// </summary>
    private const int SearchStepsMax = 2_000;

    /// <summary>No matrix of up to eight nodes needs more steps than this.</summary>
    private const int CheapSearchStepsMax = 256;

    private readonly ulong[] _votes;
    private readonly NodeSet _nodesWithOneVote;
    private NodeSet _bestClique;
    private ulong _bestVotes;
    private int _steps;

    public MembershipCliqueFinder(int nodes, IReadOnlyList<ulong> votes)
    {
        _votes = new ulong[nodes];
        for (var i = 0; i < nodes; i++)
        {
            _votes[i] = i < votes.Count ? votes[i] : 1;
            if (_votes[i] == 1) _nodesWithOneVote = _nodesWithOneVote.With(i);
        }
    }

    /// <summary>True if the last search took too long to be repeated for every packet.</summary>
    public bool WasLastSearchCostly { get; private set; }

    /// <summary>Partitions <paramref name="nodes"/> and returns the membership that contains <paramref name="self"/>.</summary>
    public NodeSet FindMembershipOf(int self, NodeSet nodes, ConnectivityMatrix matrix)
    {
        var rest = nodes.With(self);
        var steps = 0;
        while (true)
        {
            var best = FindBestClique(rest, matrix);
            steps += _steps;
            WasLastSearchCostly = steps > CheapSearchStepsMax;
            if (best.Contains(self)) return best;
            rest -= best;
        }
    }

    /// <summary>Returns the total votes of the nodes in a set.</summary>
    public ulong SumVotes(NodeSet nodes)
    {
        var sum = (ulong)(nodes & _nodesWithOneVote).Count;
        foreach (var position in nodes - _nodesWithOneVote) sum += _votes[position];
        return sum;
    }

    /// <summary>
    /// Returns true if <paramref name="candidate"/> has more votes than <paramref name="current"/>, or equal votes and more nodes.
    /// </summary>
    public bool IsStronger(NodeSet candidate, NodeSet current)
    {
        var (candidateVotes, currentVotes) = (SumVotes(candidate), SumVotes(current));
        return candidateVotes > currentVotes || (candidateVotes == currentVotes && candidate.Count > current.Count);
    }

    public NodeSet FindBestClique(NodeSet nodes, ConnectivityMatrix matrix)
    {
        _bestClique = NodeSet.Empty;
        _bestVotes = 0;
        _steps = 0;

        // A node that is connected to all others belongs to every maximal clique.
        var fullyConnected = NodeSet.Empty;
        foreach (var node in nodes)
        {
            if (matrix.Neighbours(node).With(node).Contains(nodes)) fullyConnected = fullyConnected.With(node);
        }

        ExtendClique(fullyConnected, nodes - fullyConnected, NodeSet.Empty, matrix);
        return _bestClique;
    }

    // The Bron-Kerbosch algorithm with pivoting, which visits each maximal clique once.
    private void ExtendClique(NodeSet clique, NodeSet candidates, NodeSet excluded, ConnectivityMatrix matrix)
    {
        if (candidates.IsEmpty && excluded.IsEmpty)
        {
            KeepCliqueIfBest(clique, matrix);
            return;
        }

        if (++_steps > SearchStepsMax)
        {
            KeepCliqueIfBest(ExtendCliqueGreedily(clique, candidates, matrix), matrix);
            return;
        }

        if (SumVotes(clique | candidates) < _bestVotes) return;
        var pivot = ChoosePivot(candidates | excluded, candidates, matrix);
        foreach (var node in candidates - matrix.Neighbours(pivot).Without(pivot))
        {
            var adjacent = matrix.Neighbours(node).Without(node);
            ExtendClique(clique.With(node), candidates & adjacent, excluded & adjacent, matrix);
            candidates = candidates.Without(node);
            excluded = excluded.With(node);
        }
    }

    private static int ChoosePivot(NodeSet from, NodeSet candidates, ConnectivityMatrix matrix)
    {
        var (best, most) = (from.FirstPosition, -1);
        foreach (var node in from)
        {
            var adjacent = (matrix.Neighbours(node) & candidates).Count;
            if (adjacent > most) (best, most) = (node, adjacent);
        }

        return best;
    }

    private static NodeSet ExtendCliqueGreedily(NodeSet clique, NodeSet candidates, ConnectivityMatrix matrix)
    {
        foreach (var node in candidates)
        {
            if (matrix.Neighbours(node).With(node).Contains(clique)) clique = clique.With(node);
        }

        return clique;
    }

    private void KeepCliqueIfBest(NodeSet clique, ConnectivityMatrix matrix)
    {
        var votes = SumVotes(clique);
        if (!_bestClique.IsEmpty && !IsBetter(clique, votes, matrix)) return;
        _bestClique = clique;
        _bestVotes = votes;
    }

    private bool IsBetter(NodeSet clique, ulong votes, ConnectivityMatrix matrix)
    {
        if (votes != _bestVotes) return votes > _bestVotes;
        if (clique.Count != _bestClique.Count) return clique.Count > _bestClique.Count;
        var lead = matrix.SumRanks(clique) - matrix.SumRanks(_bestClique);
        if (lead != 0) return lead > 0;
        var difference = new NodeSet(clique.Bits ^ _bestClique.Bits);
        return !difference.IsEmpty && clique.Contains(difference.FirstPosition);
    }
}
