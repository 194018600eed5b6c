using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Dlm.Tests;

/// <summary>A stub for the resource table that knows only which absent nodes have been confirmed down.</summary>
internal sealed class StubResourceTable : IReplicatedTable
{
    public bool IsUnused => true;

    public IReadOnlyCollection<NodeId> ConfirmedDown { get; set; } = [];

    public void Apply(LogPosition position, NodeId sender, ReadOnlySpan<byte> operation)
    {
    }

    public void BeginView(LogPosition position, IReadOnlyList<TableMember> members, bool earlierLeasesExpired)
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
