namespace Membership.Links;

/// <summary>Tells failure detection whether waiting longer for silent peers could delay a loss of quorum.</summary>
public interface IQuorumMargin
{
    /// <summary>Returns true if this node has quorum, but may not have it without the given nodes.</summary>
    bool WouldLoseQuorumWithout(IReadOnlyCollection<NodeId> nodes);
}
