using Membership.Links;

namespace Membership.Quorum;

/// <summary>The configuration file of one member of the view, as that member last reported it.</summary>
/// <param name="Node">The member.</param>
/// <param name="File">The voter set from the member's last successful read of its file.</param>
/// <param name="Problem">The error from a later, failed read; empty if there was none.</param>
/// <param name="ReloadRequestId">
/// The id of the latest <see cref="QuorumNode.RequestReload"/> request that the member has completed; 0 if none.
/// </param>
public sealed record MemberConfigurationFile(NodeId Node, VoterSet File, string Problem, ulong ReloadRequestId)
{
    /// <summary>The origin of the file. Members report it after the state exchange, and only if there is a desired version.</summary>
    public FileOrigin? Origin { get; init; }
}

/// <summary>The cluster's active configuration, together with the configuration file that each member has reported.</summary>
/// <param name="Active">The committed voter set. Before the first primary view it is taken from the files.</param>
/// <param name="Upcoming">
/// Voter sets that are pending, or that wait for new nodes to join. Those nodes must be admitted to the ring.
/// </param>
/// <param name="Files">
/// The members' files, in ascending node order. A member that has just joined has none until the state exchange ends.
/// </param>
/// <param name="WaitExplanation">
/// A sentence that explains why the files have not taken effect; empty if all files match the active configuration.
/// </param>
public sealed record ClusterConfigurationState(
    VoterSet Active, IReadOnlyList<VoterSet> Upcoming, IReadOnlyList<MemberConfigurationFile> Files, NodeText WaitExplanation)
{
    /// <summary><see cref="WaitExplanation"/> with numeric node ids, for traces.</summary>
    public string WaitReason => WaitExplanation.ToString();

    /// <summary>
    /// The nodes that this node must be able to reach, in ascending order: current and upcoming voters. Without quorum this includes the
    /// nodes in the local file, which may be the only way to find the cluster.
    /// </summary>
    public IReadOnlyList<NodeId> RequiredNodes { get; init; } = [];

    /// <summary>Compares two states by content.</summary>
    public bool HasSameContent(ClusterConfigurationState other) =>
        RequiredNodes.SequenceEqual(other.RequiredNodes) &&
        Active == other.Active && WaitReason == other.WaitReason && Upcoming.SequenceEqual(other.Upcoming) &&
        Files.SequenceEqual(other.Files);
}
