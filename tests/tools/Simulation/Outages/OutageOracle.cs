using Membership.Daemon.History;
using Membership.Virtual;
using static Membership.Simulation.Runs.SimulationRun;

namespace Membership.Simulation.Outages;

/// <summary>Whether clients got answers from a service.</summary>
internal enum Truth
{
    Serves,
    Down,

    /// <summary>No member can know: its host is cut off or has no lease or daemon, or a daemon is restarting.</summary>
    Unobservable,
}

/// <summary>Compares the outages in a node's history with what really ran on the hosts (I135).</summary>
internal sealed class OutageOracle(string service)
{
    /// <summary>The time that the cluster needs to detect a fault: the keeper's next check, or a link's timeout and one lease.</summary>
    private const long Detection = 3 * Second / 2;

    private readonly List<(long From, Truth Truth)> _periods = [];
    private long _end;

    public string Service => service;

    public void Observe(long now, Truth truth)
    {
        if (_periods is not [.., var last] || last.Truth != truth) _periods.Add((now, truth));
        _end = now;
    }

    /// <summary>Returns the number of outages in the history.</summary>
    /// <exception cref="InvariantViolationException">An outage is invented, missing, of the wrong length, or does not end once.</exception>
    public int Check(SimulatedHistory history)
    {
        var entries = history.Entries.FindAll(each => each.Kind is HistoryEntry.ResourceKind or HistoryEntry.TransitionKind
            && each.About[0] == service);
        var outages = entries.Where(static each => each.SilentMs > 0).Select(static each =>
            (From: SimulatedHistory.ToNanoseconds(each.At.AddMilliseconds(-each.SilentMs)), To: SimulatedHistory.ToNanoseconds(each.At)))
            .ToList();
        var previousEnd = 0L;
        foreach (var (from, to) in outages)
        {
            if (from < previousEnd - (Second / 1000)) Fail("overlaps the previous one", from, to);
            if (HasServed(from + Detection, to - Detection)) Fail("includes a time in which it served", from, to);
            if (Find(from - Detection, from + (Second / 2)).All(static each => each == Truth.Down)) Fail("had begun earlier", from, to);
            if (Find(to - Detection, to + Detection).All(static each => each == Truth.Down)) Fail("had not ended", from, to);
            previousEnd = to;
        }

        foreach (var (from, to) in ListRealOutages())
        {
            if (history.BlindAt.Exists(at => at >= from - (10 * Detection) && at <= to + Detection)) continue;
            var (middle, isOver) = ((from + to) / 2, to < _end);
            var isRecorded = outages.Exists(each => each.From <= middle && middle <= each.To);
            if (!isRecorded && (isOver || entries[^1].State == "running")) Fail("is missing", from, to);
        }

        var isServing = Find(_end - (4 * Detection), _end).All(static each => each == Truth.Serves);
        if (isServing && !history.BlindAt.Contains(_end) && entries is [.., { State: not "running" } open])
            Fail("has never ended", SimulatedHistory.ToNanoseconds(open.At), _end);
        return outages.Count;

        void Fail(string fault, long from, long to) => throw new InvariantViolationException(
            "I135",
            $"node {history.Host.Id}: the outage of {service} from {from / 1e9:F2} s to {to / 1e9:F2} s {fault}; really: "
            + string.Join(", ", _periods.Select(static each => $"{each.Truth} from {each.From / 1e9:F2}")));
    }

    private IEnumerable<(long From, long To, Truth Truth)> ListPeriods() =>
        _periods.Select((each, index) => (each.From, index + 1 < _periods.Count ? _periods[index + 1].From : _end, each.Truth));

    /// <summary>The time before the first start is no outage.</summary>
    private IEnumerable<(long From, long To)> ListRealOutages() =>
        from period in ListPeriods().Skip(1)
        where period.Truth == Truth.Down && period.To - period.From > 2 * Detection
        select (period.From, period.To);

    /// <summary>A host that is lost just after a start has not been able to report that start.</summary>
    private bool HasServed(long from, long to) => from <= to && ListPeriods().Any(each =>
        each.Truth == Truth.Serves && each.From <= to && each.To >= from && each.To - each.From >= Second / 4);

    private IEnumerable<Truth> Find(long from, long to) =>
        ListPeriods().Where(each => each.From <= to && each.To >= from).Select(static each => each.Truth);
}
