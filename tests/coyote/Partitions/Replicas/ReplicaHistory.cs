using Membership.Client.Replicas;

namespace Membership.Partitions.Replicas;

/// <summary>Checks I106 to I109, I118, I119 and I129 against everything that any replica has shown to its application.</summary>
/// <remarks>A write is acknowledged when its writer applies it, so a lost one shows as a disagreement with the history.</remarks>
internal sealed class ReplicaHistory(Action<string> fail)
{
    private readonly Dictionary<StateGeneration, List<long>> _sequences = [];
    private readonly Dictionary<ReplicaId, (StateGeneration Generation, int Count)> _observed = [];
    private readonly HashSet<ReplicaId> _dead = [];
    private readonly HashSet<long> _refused = [];
    private readonly HashSet<ReplicaId> _lastResorts = [];
    private List<long> _protected = [];
    private long _storedEpoch;

    /// <summary>The acknowledged writes to a cache, for I119.</summary>
    public AcknowledgedWrites Acknowledged { get; } = new(fail);

    public LastCopies LastCopies { get; } = new(fail);

    public void OnDeath(ReplicaId replica) => _dead.Add(replica);

    public void OnRefused(long write)
    {
        _refused.Add(write);
        if (_sequences.Values.Any(sequence => sequence.Contains(write))) fail($"I108: write {write} was applied, and then refused");
    }

    public void OnGivenUp(ReplicaRecord record)
    {
        LastCopies.OnGivenUp(record);
        if (!record.Replicas.All(replica => _dead.Contains(replica.Id))) fail("I109: a generation replaces one with a live listed replica");
    }

    /// <summary>Follows the lists for I118. A later generation must begin with the writes that a last resort holds.</summary>
    public void OnStored(ReplicaRecord former, ReplicaRecord record)
    {
        if (record.Epoch.Number <= _storedEpoch) return;

        // A gap is an operator's reset, or a swap whose answer was lost.
        if (former.Epoch.Number != _storedEpoch || record.Replicas.Length != 1) _lastResorts.Clear();
        _storedEpoch = record.Epoch.Number;
        if (record.Epoch.Generation != former.Epoch.Generation)
        {
            if (!_lastResorts.IsSubsetOf(_dead)) _sequences.TryAdd(record.Epoch.Generation, [.. _protected]);
            _lastResorts.Remove(record.Epoch.Generation.Founder);
        }
        else if (record.Replicas is [var survivor] && former.Replicas.Length > 1)
        {
            _lastResorts.UnionWith(former.Replicas.Select(static replica => replica.Id).Where(id => id != survivor.Id));
            var sequence = _sequences.GetValueOrDefault(record.Epoch.Generation) ?? [];
            _protected = survivor.Minimum > 1 ? sequence : [.. sequence];
        }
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
            if (sequence[index] != write)
                fail($"I106, I107, I118: replica {replica.Value} applies write {write} in place of {sequence[index]}");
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
