using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Dlm.Tests;

/// <summary>In place of the resources: nobody has said of any absent node that it is down.</summary>
internal sealed class NobodyDown : IReplicatedTable
{
    public bool IsUnused => true;

    public IReadOnlyCollection<NodeId> ConfirmedDown => [];

    public void Apply(LogPosition position, NodeId sender, ReadOnlySpan<byte> operation)
    {
    }

    public void BeginView(LogPosition position, IReadOnlyList<ReplicaMember> members, bool earlierLeasesExpired)
    {
    }

    public void OnEarlierLeasesExpired(LogPosition position)
    {
    }

    public void EndView()
    {
    }

    public void WriteLocal(StateWriter writer)
    {
    }
}
