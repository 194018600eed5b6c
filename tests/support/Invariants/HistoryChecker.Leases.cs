using Membership.Totem;

namespace Membership.Invariants;

/// <summary>Checks I31: the intervals in which nodes of different partitions may act exclusively must not overlap.</summary>
public sealed partial class HistoryChecker
{
    private readonly List<ToldTimes> _told = [];

    /// <summary>Whether I31 applies. This requires that no running node is confirmed down and that no disk needed for quorum is lost.</summary>
    public bool HasExclusiveTimes { get; set; } = true;

    /// <summary>The number of non-empty exclusive intervals that were reported, counted once per node and view.</summary>
    public long ExclusiveTimes { get; private set; }

    /// <summary>The exclusive interval that a node reported for one of its primary views, or would have reported if queried.</summary>
    private sealed record ToldTimes(IncarnationRecord Node, View View, long From)
    {
        public long Until { get; set; }

        public bool IsExclusive { get; set; }
    }

    /// <summary>
    /// Records the interval in which a node may act in its primary view while no node outside that view does. The interval stays valid even if the node
    /// fails, because a client may have read it. If one of two views lacks the node that reported the other, the earlier interval must end before the later one begins.
    /// </summary>
    /// <param name="incarnation">The index of the reporting incarnation.</param>
    /// <param name="at">The time of the report. All times use the clock that the incarnations share.</param>
    /// <param name="view">The node's primary view.</param>
    /// <param name="from">The time from which the node may act exclusively.</param>
    /// <param name="until">The time until which the node is guaranteed to be quorate.</param>
    public void MayActAlone(int incarnation, long at, View view, long from, long until)
    {
        if (!HasExclusiveTimes) return;
        var told = Told(_incarnations[incarnation], at, view, from);
        told.Until = Math.Max(told.Until, until);
        if (!told.IsExclusive && told.Until > told.From)
        {
            told.IsExclusive = true;
            ExclusiveTimes++;
        }

        foreach (var other in _told)
        {
            if (!ReferenceEquals(other.View, view) && other.View.Id != view.Id) CheckTimes(told, other);
        }
    }

    /// <summary>Returns the existing record of an interval or adds a new one, and removes expired records. Called on each return of the token, so it must be cheap.</summary>
    private ToldTimes Told(IncarnationRecord node, long at, View view, long from)
    {
        ToldTimes? told = null;
        for (var i = _told.Count - 1; i >= 0; i--)
        {
            var times = _told[i];
            if (ReferenceEquals(times.Node, node) && times.From == from && (ReferenceEquals(times.View, view) || times.View.Id == view.Id)) told = times;
            else if (times.Until < at && times.From < at) _told.RemoveAt(i);
        }

        if (told is null) _told.Add(told = new ToldTimes(node, view, from));
        return told;
    }

    private void CheckTimes(ToldTimes one, ToldTimes other)
    {
        var (earlier, later) = one.View.Number < other.View.Number ? (one, other) : (other, one);
        // View numbers restart if all disks are lost, so the intervals are accepted in either order.
        if (earlier.Until <= later.From || later.Until <= earlier.From || (Has(earlier.View, later.Node) && Has(later.View, earlier.Node))) return;
        Broken(
            "I31",
            $"{later.Node} may act exclusively in {Members(later.View)} from {later.From / 1e6:F3} ms, but the lease of {earlier.Node} in {Members(earlier.View)} lasts until {earlier.Until / 1e6:F3} ms");
    }

    private static bool Has(View view, IncarnationRecord node)
    {
        foreach (var member in view.Members)
        {
            if (member.Node == node.Name.Node) return true;
        }

        return false;
    }
}
