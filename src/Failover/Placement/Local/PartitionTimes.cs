using Membership.Links;

namespace Membership.Failover.Local;

/// <summary>Records when each absent node left this node's view, from which the grace and the turns of a pair count.</summary>
/// <remarks>The turns keep the times configured then until the nodes meet again, because the peer cannot learn new ones.</remarks>
internal sealed class PartitionTimes
{
    private readonly Dictionary<NodeId, Partition> _partitions = [];

    /// <param name="From">The start of the first turn of a pair.</param>
    /// <param name="Delay">The time from the start of one turn to the start of the next.</param>
    /// <param name="LongestTurn">The limit on the length of a turn.</param>
    /// <param name="GraceEnd">When the grace ends.</param>
    private readonly record struct Partition(Instant From, TimeSpan Delay, TimeSpan LongestTurn, Instant GraceEnd);

    public void Observe(NodeId node, bool isAbsent, Instant now, FencingPlan plan, TimeSpan grace)
    {
        if (!isAbsent) _partitions.Remove(node);
        if (!isAbsent || _partitions.ContainsKey(node)) return;
        var longest = plan.Devices.Select(static target => target.OffWithin).DefaultIfEmpty(plan.Delay).Max();
        _partitions.Add(node, new Partition(plan.IsUrgentInPair ? now : now + grace, plan.Delay, longest, now + grace));
    }

    public Instant GetGraceEnd(NodeId node) => _partitions.GetValueOrDefault(node).GraceEnd;

    /// <summary>Returns when this node may power off its absent peer.</summary>
    /// <param name="node">The peer.</param>
    /// <param name="number">Which of the three turns belongs to this node.</param>
    /// <param name="offWithin">The time that the peer's devices may take.</param>
    public FencingTurn GetTurnOfPair(NodeId node, int number, TimeSpan offWithin)
    {
        var (from, delay, longest, _) = _partitions[node];
        return FencingTurn.OfPair(from, number, delay, offWithin < longest ? offWithin : longest);
    }
}
