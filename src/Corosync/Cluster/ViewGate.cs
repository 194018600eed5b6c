using Membership.V1;

namespace Membership.Corosync.Cluster;

/// <summary>Decides which of the daemon's quorum records are reported to clients, and when. Performs no I/O.</summary>
/// <param name="wait">Null for a bridge that the daemon runs as a resource, which follows the daemon's quorum from the start.</param>
internal sealed class ViewGate(FirstQuorumWait? wait = null)
{
    /// <summary>The reported members that have been in every view since the last report, without a restart.</summary>
    private HashSet<uint> _continuous = [];

    /// <summary>The members of the last view that was reported as quorate, and of all later views.</summary>
    private readonly HashSet<uint> _seen = [];

    private Quorum? _latest;

    public ReportedView Reported { get; private set; } = ReportedView.None;

    /// <summary>Takes the next record. Returns the delay before <see cref="TryReport"/>, or null if the record is not reported.</summary>
    public TimeSpan? Observe(Quorum record)
    {
        if (record.View is not { } view) return null;
        if (view.Id != _latest?.View.Id)
            _continuous.IntersectWith(view.Members.Except(view.Joined).Select(static member => member.Node));
        _latest = record;
        _seen.UnionWith(view.Members.Select(static member => member.Node));
        if (!record.Synchronizing) wait?.Observe(record);
        var losesQuorum = Reported.Quorum.Quorate && !record.Quorate;
        if (record.Synchronizing && !losesQuorum) return null;
        return record.Quorate ? TimeSpan.FromMilliseconds(record.EarlierLeasesEndInMs) : TimeSpan.Zero;
    }

    /// <summary>Returns true unless a newer record has replaced this one.</summary>
    public bool IsLatest(Quorum record) => ReferenceEquals(record, _latest);

    /// <summary>
    /// Returns the only nodes outside the latest view that may still look quorate. Once all have left cleanly, the delay may end.
    /// Returns null if there may be others, because a member or the witness may have been in a partition that this node does not know.
    /// </summary>
    public IReadOnlyList<uint>? ListNodesThatMayLookQuorate()
    {
        if (_latest is not { } record) return null;
        var members = record.View.Members.Select(static member => member.Node).ToList();
        var isComplete = record.Members.All(configured => members.Contains(configured.Node));
        var isContinuous = Reported.Quorum.Quorate && record.Witness is null && _continuous.IsSupersetOf(members);
        return isComplete || isContinuous ? [.. _seen.Except(members)] : null;
    }

    /// <summary>Ends the bridge's own wait. Returns the record to observe again, or null if it did not wait.</summary>
    public Quorum? CancelWait()
    {
        if (wait is not { IsActive: true }) return null;
        wait.Cancel();
        return _latest;
    }

    /// <summary>Makes a record the reported state. Returns false if a newer record has replaced it during its delay.</summary>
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
        if (record.Quorate) _seen.IntersectWith(ring.Members);
        return true;
    }
}
