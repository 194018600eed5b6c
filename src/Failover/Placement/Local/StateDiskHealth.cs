using Membership.Links;

namespace Membership.Failover.Local;

/// <summary>Turns the condition of this node's state disk into its health attribute.</summary>
internal sealed class StateDiskHealth(LocalContext context)
{
    public bool IsFull { get; set; }

    public bool IsHung { get; set; }

    /// <summary>A hung disk is only yellow if a move would stop an exclusive resource and then wait for that same disk.</summary>
    public IReadOnlyList<NodeAttribute> AddMark(IReadOnlyList<NodeAttribute> attributes) => IsFull || IsHung
        ? NodeAttribute.Add(attributes, NodeAttribute.DiskHealthName, IsFull || AreOtherDisksEnough() ? "red" : "yellow")
        : attributes;

    private bool AreOtherDisksEnough()
    {
        NodeId[] working =
            [.. from each in context.Table.State.Members where each.Key != context.Self && !each.Value.HasFaultyDisk select each.Key];
        return context.Table.Quorum is { } quorum && (quorum.IsTwoNode || !quorum.IsQuorumWithout(working));
    }
}
