using Membership.Links;

namespace Membership.Quorum;

/// <content>
/// Tracks absent nodes that may be quorate on their own. A node that was last seen in two-node mode still has quorum alone, whatever
/// configuration the others have committed since. To avoid split brain, this partition gets no exclusive lease until that node has
/// persisted the newer configuration in a primary view, or an operator has confirmed that it is down permanently. "Permanently" means that
/// the node stays off until it can reach the others.
/// </content>
public sealed partial class QuorumNode
{
    // Confirmations that this node has proposed in the current view.
    private readonly HashSet<(NodeId Node, bool IsPermanent)> _proposedDownConfirmations = [];
    private IReadOnlyCollection<NodeId> _restartingNodes = [];

    /// <summary>
    /// The nodes that can be quorate alone under the committed configuration, a pending one, or an earlier one that they may still use.
    /// </summary>
    // RestoreRecord and AdoptMergedRecord set the voter set.
    private NodeId[] NodesQuorateAlone =>
    [
        .. Record.Pending.Prepend(Record.Voting)
            .SelectMany(static voting => NodesQuorateAloneUnder(voting.VoterSet!.Options).Concat(voting.AbsentNodesQuorateAlone))
            .Distinct()
            .Order(),
    ];

    /// <summary>The absent nodes that are confirmed, in this view, to stay off until they can reach the others.</summary>
    public IReadOnlyCollection<NodeId> PermanentlyDown { get; private set; } = [];

    /// <summary>Handles the confirmation that some absent nodes are down and run nothing.</summary>
    /// <param name="nodes">The nodes that are confirmed down.</param>
    /// <param name="permanentlyDown">
    /// The subset that stays off until it can reach the others. Any other node may be powered on in another partition and act alone under
    /// its stale configuration.
    /// </param>
    /// <param name="effects">Receives the resulting effects.</param>
    public void OnConfirmedDown(IReadOnlyCollection<NodeId> nodes, IReadOnlyCollection<NodeId> permanentlyDown, IQuorumEffects effects)
    {
        PermanentlyDown = permanentlyDown;
        if (nodes.Count == 0 || !_isPrimary || _isInTransitionalView) return;
        foreach (var node in nodes)
        {
            var isPermanent = permanentlyDown.Contains(node);
            var isWaitedFor = (isPermanent && Record.Voting.AbsentNodesQuorateAlone.Contains(node))
                || Record.UnaccountedNodes.Contains(node);
            if (isWaitedFor && !IsPresent(node) && _proposedDownConfirmations.Add((node, isPermanent)))
                Propose(ProposalKind.ConfirmDown, 0, node, 0, isPermanent, effects);
        }
    }

    /// <summary>Reports the nodes whose announced restart is under way. They keep their votes until it is overdue.</summary>
    public void OnRestartingNodes(IReadOnlyCollection<NodeId> nodes, IQuorumEffects effects)
    {
        (var before, _restartingNodes) = (_restartingNodes, nodes);
        if (before.Count > 0 && !_isInTransitionalView && _changeRound is null) ProposeDownscale(effects);
    }

    private static IEnumerable<NodeId> NodesQuorateAloneUnder(QuorumOptions options) =>
        options.Mode == QuorumMode.TwoNode ? options.Voters.Select(static voter => voter.Node) : [];

    /// <summary>
    /// Adds to a new configuration the absent nodes that can still be quorate alone because they cannot persist it. Nodes that the new mode
    /// itself allows to be quorate alone are not listed.
    /// </summary>
    private VotingConfiguration WithAbsentSoloNodes(VotingConfiguration next) => next with
    {
        // A configuration created here always has a voter set.
        AbsentNodesQuorateAlone = [.. NodesQuorateAlone.Except(NodesQuorateAloneUnder(next.VoterSet!.Options)).Where(IsAbsentOrOutdated)],
    };

    private VotingConfiguration ApplyConfirmedDown(NodeId node, bool isPermanent, IQuorumEffects effects)
    {
        RemoveUnaccountedNode(node, effects);
        if (!isPermanent) return Record.Voting;
        return Record.Voting with { AbsentNodesQuorateAlone = [.. Record.Voting.AbsentNodesQuorateAlone.Where(other => other != node)] };
    }

    private bool IsAbsentOrOutdated(NodeId node) => !_presentNodes.Exists(present => present.Node == node && !present.IsOutdated);
}
