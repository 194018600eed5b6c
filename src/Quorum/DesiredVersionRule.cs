using Membership.Links;

namespace Membership.Quorum;

/// <summary>Decides whether a partition may commit a new version of the managed configuration.</summary>
public static class DesiredVersionRule
{
    /// <summary>Returns the reason for refusing a version, or null if the version may be committed.</summary>
    /// <param name="state">The quorum state of the partition.</param>
    /// <param name="current">The committed version. If there is none, the numbering may begin anywhere.</param>
    /// <param name="version">The number of the new version, which is one more than that of the version from which it was edited.</param>
    /// <param name="confirmedDown">The absent nodes that stay off until they can reach the others.</param>
    public static NodeText? FindRefusal(QuorumState state, DesiredVersion? current, ulong version, IEnumerable<NodeId> confirmedDown)
    {
        if (!state.IsQuorate) return $"this partition has no quorum ({state.Explanation})";
        if (state.OutdatedMembers.Count > 0) return "a member uses an older protocol version; upgrade all nodes first";
        if (current is not null && current.Version + 1 != version)
            return $"the change is based on version {version - 1}, but {current.Author} has applied version {current.Version}";
        var members = state.View?.Members.Select(static member => member.Node) ?? [];
        if (state.NodesQuorateAlone.Except(members).Except(confirmedDown).ToList() is not [var absent, ..]) return null;
        return $"node {absent} is absent and could apply a different change, because it has quorum alone; "
            + $"bring it back, or power it off and run mbr node confirm-down {absent}";
    }
}
