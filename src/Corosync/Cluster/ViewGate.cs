using Membership.V1;

namespace Membership.Corosync.Cluster;

/// <summary>Decides which of the daemon's quorum records are reported to clients, and when. Performs no I/O.</summary>
internal sealed class ViewGate
{
    /// <summary>The reported members that have been in every view since the last report, without a restart.</summary>
    private HashSet<uint> _continuous = [];
    private Quorum? _latest;

    public ReportedView Reported { get; private set; } = ReportedView.None;

    /// <summary>Takes the next record. Returns the delay before <see cref="TryReport"/>, or null if the record is not reported.</summary>
    public TimeSpan? Observe(Quorum record)
    {
        if (record.View is not { } view) return null;
        if (view.Id != _latest?.View.Id)
            _continuous.IntersectWith(view.Members.Except(view.Joined).Select(static member => member.Node));
        _latest = record;
        var losesQuorum = Reported.Quorum.Quorate && !record.Quorate;
        if (record.Synchronizing && !losesQuorum) return null;
        return record.Quorate ? TimeSpan.FromMilliseconds(record.EarlierLeasesEndInMs) : TimeSpan.Zero;
    }

    /// <summary>Makes a record the reported state. Returns false if a newer record has replaced it during its delay.</summary>
    public bool TryReport(Quorum record)
    {
        if (!ReferenceEquals(record, _latest)) return false;
        var ring = CorosyncRing.From(record.View);
        Reported = new ReportedView(
            ring,
            record,
            Joined: [.. ring.Members.Except(_continuous)],
            Left: [.. Reported.Ring.Members.Except(_continuous)],
            Known: [.. Reported.Known.Union(ring.Members).Order()]);
        _continuous = [.. ring.Members];
        return true;
    }
}
