using Membership.Links;

namespace Membership.Failover.Local;

/// <summary>Records when each absent node left this node's view, which is when the fencing turns of a pair begin.</summary>
/// <remarks>The turns keep the times configured then until the nodes meet again, because the peer cannot learn new ones.</remarks>
internal sealed class PartitionTimes
{
    private readonly Dictionary<NodeId, Partition> _partitions = [];

    /// <param name="From">When the partition was noticed.</param>
    /// <param name="Delay">The time from the start of one turn to the start of the next.</param>
    /// <param name="LongestTurn">The limit on the length of a turn.</param>
    private readonly record struct Partition(Instant From, TimeSpan Delay, TimeSpan LongestTurn);

    public void Observe(NodeId node, bool isAbsent, Instant now, FencingPlan plan)
    {
        if (!isAbsent) _partitions.Remove(node);
        if (!isAbsent || _partitions.ContainsKey(node)) return;
        var longest = plan.Devices.Select(static target => target.OffWithin).DefaultIfEmpty(plan.Delay).Max();
        _partitions.Add(node, new Partition(now, plan.Delay, longest));
    }

    /// <summary>Returns when this node may power off its absent peer.</summary>
    /// <param name="node">The peer.</param>
    /// <param name="number">Which of the three turns belongs to this node.</param>
    /// <param name="offWithin">The time that the peer's devices may take.</param>
    public FencingTurn GetTurnOfPair(NodeId node, int number, TimeSpan offWithin)
    {
        var (from, delay, longest) = _partitions[node];
        return FencingTurn.OfPair(from, number, delay, offWithin < longest ? offWithin : longest);
    }
}
