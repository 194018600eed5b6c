using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Dlm.Tests;

/// <summary>In place of the resources: nobody has said of any absent node that it is down.</summary>
internal sealed class NobodyDown : IReplicatedTable
{
    public bool IsUnused => true;

    public IReadOnlyCollection<NodeId> ConfirmedDown => [];

    public void Apply(Place place, NodeId sender, ReadOnlySpan<byte> operation)
    {
    }

    public void BeginView(Place place, IReadOnlyList<ReplicaMember> members, bool isClear)
    {
    }

    public void Cleared(Place place)
    {
    }

    public void EndView()
    {
    }

    public void WriteLocal(StateWriter writer)
    {
    }
}
