using Membership.Client.Replicas;

namespace Membership.Partitions.Replicas;

/// <summary>Checks I106 to I109 against everything that any replica has shown to its application.</summary>
/// <remarks>A write is acknowledged when its writer applies it, so a lost one shows as a disagreement with the history.</remarks>
internal sealed class ReplicaHistory(Action<string> fail)
{
    private readonly Dictionary<StateGeneration, List<long>> _sequences = [];
    private readonly Dictionary<ReplicaId, (StateGeneration Generation, int Count)> _observed = [];
    private readonly HashSet<ReplicaId> _dead = [];
    private readonly HashSet<long> _refused = [];

    public void OnDeath(ReplicaId replica) => _dead.Add(replica);

    public void OnRefused(long write)
    {
        _refused.Add(write);
        if (_sequences.Values.Any(sequence => sequence.Contains(write))) fail($"I108: write {write} was applied, and then refused");
    }

    public void OnGivenUp(ReplicaRecord record)
    {
        if (!record.Replicas.All(replica => _dead.Contains(replica.Id))) fail("I109: a generation replaces one with a live listed replica");
    }

    public void Observe(ReplicaId replica, StateGeneration generation, IReadOnlyList<long> applied)
    {
        if (_observed.TryGetValue(replica, out var former) && former.Generation == generation && applied.Count < former.Count)
            fail($"I106: replica {replica.Value} goes back from {former.Count} to {applied.Count} writes");
        _observed[replica] = (generation, applied.Count);
        if (!_sequences.TryGetValue(generation, out var sequence)) _sequences[generation] = sequence = [];
        for (var index = 0; index < applied.Count; index++)
        {
            var write = Math.Abs(applied[index]);
            if (index == sequence.Count) Append(sequence, write);
            if (sequence[index] != write) fail($"I106, I107: replica {replica.Value} applies write {write} in place of {sequence[index]}");
        }
    }

    private void Append(List<long> sequence, long write)
    {
        var previous = sequence.FindLast(earlier => earlier / ModelReplica.WritesMax == write / ModelReplica.WritesMax);
        if (previous >= write) fail($"I108: write {write} is applied after {previous}");
        if (_refused.Contains(write)) fail($"I108: write {write} was refused, and then applied");
        sequence.Add(write);
    }
}
