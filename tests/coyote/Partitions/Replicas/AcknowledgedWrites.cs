using Membership.Client.Replicas;

namespace Membership.Partitions.Replicas;

/// <summary>Checks I119: a read of a cache sees the latest write to its key that was acknowledged before it began.</summary>
/// <remarks>A later generation is empty, and so may lack a write. An earlier one must not be read any more.</remarks>
internal sealed class AcknowledgedWrites(Action<string> fail)
{
    private readonly Dictionary<int, Write> _latest = [];
    private readonly Dictionary<object, Write?> _required = [];

    public void OnWritten(int key, Write write)
    {
        if (!_latest.TryGetValue(key, out var latest) || write.Position.CompareTo(latest.Position) > 0) _latest[key] = write;
    }

    public void OnReadBegun(object read, int key) => _required[read] = _latest.GetValueOrDefault(key);

    public void OnReadEnded(object read, long generation, int applied, Func<Write, bool> hasThrown)
    {
        if (!_required.Remove(read, out var write) || write is null) return;
        if ((generation, applied).CompareTo(write.Position) < 0 || hasThrown(write))
            fail($"I119: a read after {applied} writes of generation {generation} misses the acknowledged {write}");
    }

    /// <param name="Count">The number of writes up to this one.</param>
    public sealed record Write(long Value, ReplicaEpoch Epoch, int Count)
    {
        public (long Generation, int Count) Position => (Epoch.Generation.Number, Count);
    }
}
