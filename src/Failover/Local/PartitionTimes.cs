using Membership.Links;

namespace Membership.Failover.Local;

/// <summary>Machines that this node has lost out of its view, and since when. The turns of a pair begin with the cut, and go by the times that the file had then until the two have met again: the other one cannot hear of new ones.</summary>
internal sealed class PartitionTimes
{
    private readonly Dictionary<NodeId, Cut> _cuts = [];

    /// <param name="From">When it was noticed.</param>
    /// <param name="Delay">Between two turns.</param>
    /// <param name="Longest">No turn is longer.</param>
    private readonly record struct Cut(Instant From, TimeSpan Delay, TimeSpan Longest);

    /// <summary>A view has this machine, or does not.</summary>
    public void Note(NodeId node, bool isMissing, Instant now, FencingPlan plan)
    {
        if (!isMissing) _cuts.Remove(node);
        else if (!_cuts.ContainsKey(node)) _cuts.Add(node, new Cut(now, plan.Delay, plan.Devices.Select(static target => target.OffWithin).DefaultIfEmpty(plan.Delay).Max()));
    }

    /// <summary>When this node may switch off the other one of a pair, which is missing.</summary>
    /// <param name="node">The other one.</param>
    /// <param name="number">The turn of this node, among three.</param>
    /// <param name="offWithin">How long the devices may take.</param>
    public FencingTurn TurnOfPair(NodeId node, int number, TimeSpan offWithin)
    {
        var cut = _cuts[node];
        return FencingTurn.OfPair(cut.From, number, cut.Delay, offWithin < cut.Longest ? offWithin : cut.Longest);
    }
}
