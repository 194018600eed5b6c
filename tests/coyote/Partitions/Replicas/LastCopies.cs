using Membership.Client.Replicas;

namespace Membership.Partitions.Replicas;

/// <summary>A replica that has stopped confirming, with its snapshot.</summary>
/// <param name="Peers">The replicas that it had heard, and had not seen leave.</param>
internal sealed record ModelDeparture(Withdrawal Withdrawal, IReadOnlyList<long> Applied, IReadOnlyList<ReplicaId> Peers);

/// <summary>Stands for the daemons' disks, which never delete a parked copy, and checks I129: no clean stop ends a generation.</summary>
/// <remarks><see cref="ReplicaHistory"/> checks that a generation that continues from a parked copy has every write.</remarks>
internal sealed class LastCopies(Action<string> fail)
{
    private readonly Dictionary<ReplicaId, ModelDeparture> _parked = [];
    private readonly HashSet<ReplicaId> _departing = [];

    public ModelDeparture this[ReplicaId replica] => _parked[replica];

    /// <summary>Whether the process of a replica still runs, although the replica has stopped.</summary>
    public bool IsDeparting(ReplicaId replica) => _departing.Contains(replica);

    public void OnWithdrawn(ModelDeparture departure) => _departing.Add(departure.Withdrawal.Id);

    public void OnParked(ModelDeparture departure)
    {
        _departing.Remove(departure.Withdrawal.Id);
        if (departure.Withdrawal.Copy is not null) _parked[departure.Withdrawal.Id] = departure;
    }

    public void OnRetired(ModelDeparture departure, ReplicaRecord former)
    {
        var id = departure.Withdrawal.Id;
        _departing.Remove(id);
        if (departure.Withdrawal.Copy is not null && former.Lists(id) && !departure.Peers.Any(former.Lists))
            fail($"I129: replica {id.Value} retires, although it knows of no other listed one that runs");
    }

    public void OnGivenUp(ReplicaRecord record)
    {
        if (record.Replicas.Any(replica => _parked.ContainsKey(replica.Id) || _departing.Contains(replica.Id)))
            fail("I129: a generation replaces one whose listed replica has stopped cleanly");
    }

    /// <param name="isComplete">Whether all nodes answer. Otherwise every second copy is out of reach.</param>
    public ParkedSearch Search(ReplicaRecord record, bool isComplete) => new(
        record.Replicas.FirstOrDefault(each => _parked.ContainsKey(each.Id) && (isComplete || each.Id.Value % 2 == 0))?.Id,
        IsExpected: false, isComplete);
}
