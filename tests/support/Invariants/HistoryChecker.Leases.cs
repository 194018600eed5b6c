using Membership.Totem;

namespace Membership.Invariants;

/// <summary>Checks I31: the intervals in which nodes of different partitions may act exclusively must not overlap.</summary>
public sealed partial class HistoryChecker
{
    private readonly List<ExclusiveInterval> _exclusiveIntervals = [];

    /// <summary>
    /// Whether I31 applies. This requires that no running node is confirmed down and that no disk needed for quorum is lost.
    /// </summary>
    public bool ChecksExclusiveIntervals { get; set; } = true;

    /// <summary>The number of non-empty exclusive intervals that were reported, counted once per node and view.</summary>
    public long ExclusiveIntervalCount { get; private set; }

    /// <summary>The exclusive interval that a node reported for one of its primary views, or would have reported if queried.</summary>
    private sealed record ExclusiveInterval(IncarnationRecord Node, View View, long From)
    {
        public long Until { get; set; }

        public bool IsExclusive { get; set; }
    }

    /// <summary>
    /// Records the interval in which a node may act in its primary view while no node outside that view does. The interval stays valid even
    /// if the node fails, because a client may have read it. If one of two views lacks the node that reported the other, the earlier
    /// interval must end before the later one begins.
    /// </summary>
    /// <param name="incarnation">The index of the reporting incarnation.</param>
    /// <param name="at">The time of the report. All times use the clock that the incarnations share.</param>
    /// <param name="view">The node's primary view.</param>
    /// <param name="from">The time from which the node may act exclusively.</param>
    /// <param name="until">The time until which the node is guaranteed to be quorate.</param>
    public void RecordExclusiveInterval(int incarnation, long at, View view, long from, long until)
    {
        if (!ChecksExclusiveIntervals) return;
        var interval = GetOrAddInterval(_incarnations[incarnation], at, view, from);
        interval.Until = Math.Max(interval.Until, until);
        if (!interval.IsExclusive && interval.Until > interval.From)
        {
            interval.IsExclusive = true;
            ExclusiveIntervalCount++;
        }

        foreach (var other in _exclusiveIntervals)
        {
            if (!ReferenceEquals(other.View, view) && other.View.Id != view.Id) CheckNoOverlap(interval, other);
        }
    }

    /// <summary>
    /// Returns the existing record of an interval or adds a new one, and removes expired records. Called on each return of the token, so it
    /// must be cheap.
    /// </summary>
    private ExclusiveInterval GetOrAddInterval(IncarnationRecord node, long at, View view, long from)
    {
        ExclusiveInterval? interval = null;
        for (var i = _exclusiveIntervals.Count - 1; i >= 0; i--)
        {
            var candidate = _exclusiveIntervals[i];
            if (ReferenceEquals(candidate.Node, node) && candidate.From == from
                && (ReferenceEquals(candidate.View, view) || candidate.View.Id == view.Id))
                interval = candidate;
            else if (candidate.Until < at && candidate.From < at) _exclusiveIntervals.RemoveAt(i);
        }

        if (interval is null) _exclusiveIntervals.Add(interval = new ExclusiveInterval(node, view, from));
        return interval;
    }

    private void CheckNoOverlap(ExclusiveInterval one, ExclusiveInterval other)
    {
        var (earlier, later) = one.View.Number < other.View.Number ? (one, other) : (other, one);
        // View numbers restart if all disks are lost, so the intervals are accepted in either order.
        if (earlier.Until <= later.From || later.Until <= earlier.From
            || (ContainsNode(earlier.View, later.Node) && ContainsNode(later.View, earlier.Node)))
            return;
        ReportViolation(
            "I31",
            $"{later.Node} may act exclusively in {FormatViewMembers(later.View)} from {later.From / 1e6:F3} ms, "
            + $"but the lease of {earlier.Node} in {FormatViewMembers(earlier.View)} lasts until {earlier.Until / 1e6:F3} ms");
    }

    private static bool ContainsNode(View view, IncarnationRecord node)
    {
        foreach (var member in view.Members)
        {
            if (member.Node == node.Name.Node) return true;
        }

        return false;
    }
}
