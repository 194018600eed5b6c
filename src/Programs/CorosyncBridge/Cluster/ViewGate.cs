using Membership.V1;

namespace Membership.Corosync.Cluster;

/// <summary>Decides which of the daemon's quorum records are reported to clients. Performs no I/O.</summary>
/// <param name="wait">Null for a bridge that the daemon runs as a resource, which follows the daemon's quorum from the start.</param>
internal sealed class ViewGate(FirstQuorumWait? wait = null)
{
    /// <summary>The reported members that have been in every view since the last report, without a restart.</summary>
    private HashSet<uint> _continuous = [];

    private Quorum? _latest;

    public ReportedView Reported { get; private set; } = ReportedView.None;

    /// <summary>Ends the bridge's own wait. Returns the record to observe again, or null if it did not wait.</summary>
    public Quorum? CancelWait()
    {
        if (wait is not { IsActive: true }) return null;
        wait.Cancel();
        return _latest;
    }

    /// <summary>Takes the next record. Returns true if it is to be reported.</summary>
    public bool Observe(Quorum record)
    {
        if (record.View is not { } view) return false;
        if (view.Id != _latest?.View.Id)
            _continuous.IntersectWith(view.Members.Except(view.Joined).Select(static member => member.Node));
        _latest = record;
        if (!record.Synchronizing) wait?.Observe(record);
        var losesQuorum = Reported.Quorum.Quorate && !record.Quorate;
        return !record.Synchronizing || losesQuorum;
    }

    /// <summary>Returns true unless a newer record has replaced this one.</summary>
    public bool IsLatest(Quorum record) => ReferenceEquals(record, _latest);

    /// <summary>Makes an observed record the reported state. Returns false if a newer record has replaced it.</summary>
    public bool TryReport(Quorum record)
    {
        if (!IsLatest(record)) return false;
        var ring = CorosyncRing.From(record.View);
        Reported = new ReportedView(
            ring,
            record.Quorate && wait is { IsActive: true }
                ? new Quorum(record) { Quorate = false, Flags = { ReportedView.WaitingFlag } }
                : record,
            Joined: [.. ring.Members.Except(_continuous)],
            Left: [.. Reported.Ring.Members.Except(_continuous)],
            Known: [.. Reported.Known.Union(ring.Members).Order()]);
        _continuous = [.. ring.Members];
        return true;
    }
}
