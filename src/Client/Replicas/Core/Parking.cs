namespace Membership.Client.Replicas;

/// <summary>The final state of a stopping replica, captured once it no longer confirms writes (P1).</summary>
/// <param name="Responsive">The other replicas that were present and not late.</param>
/// <param name="Copy">The tail, which precedes the snapshot in a parked copy. Null if the replica has nothing to park.</param>
internal sealed record Withdrawal(ReplicaId Id, bool IsOnline, ReplicaId[] Responsive, ReplicaMessage.Offer? Copy)
{
    /// <summary>Whether the replica can leave a record without taking the last copy with it.</summary>
    public bool MayRetire(ReplicaRecord record) => !record.Lists(Id) || record.Replicas.Any(other => Responsive.Contains(other.Id));
}

/// <summary>The daemons' answer to a search for the parked copies of the listed replicas.</summary>
/// <param name="Found">A replica whose copy can be loaded now.</param>
/// <param name="IsExpected">Whether a copy is being written, or a node that may have one is about to answer.</param>
/// <param name="IsComplete">Whether every node has answered.</param>
internal sealed record ParkedSearch(ReplicaId? Found, bool IsExpected, bool IsComplete)
{
    public static readonly ParkedSearch None = new(null, IsExpected: false, IsComplete: true);
}

/// <summary>One attempt to load the parked copy of a replica.</summary>
internal sealed class ParkedLoad(ReplicaId owner)
{
    public ReplicaId Owner => owner;
}
