using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Dlm;

/// <summary>Replicates, stores and expires the restart leases, the only lock state that survives the loss of the table.</summary>
/// <remarks>
/// I74: a client gets a restart lease only after every member of one view has it on disk, and only if no quorum can form without these
/// members. Each later primary view adopts the newest list of its members, so it knows of the lease. A member counts the lease from when it
/// learned of it, which is later than the client does, and adds the clock drift margin.
/// </remarks>
internal sealed class RestartLeaseTracker(DaemonRunId self)
{
    private readonly Dictionary<NodeId, ulong> _members = [];
    private readonly HashSet<DaemonRunId> _missingFromTable = [];
    private readonly Dictionary<DaemonRunId, Instant> _expiries = [];
    private readonly HashSet<DaemonRunId> _expiredInView = [];
    private readonly HashSet<NodeId> _awaitedDisks = [];   // the members that have not stored this daemon's lease in this view
    private LogPosition _awaitedPosition;
    private byte[]? _recordBeingWritten;
    private bool _needsWrite;
    private bool _owesAcknowledgement;
    private bool _hasWork;

    public RestartLeaseList Current { get; private set; } = RestartLeaseList.Empty;

    public bool IsEmpty => Current.Leases.Count == 0;

    /// <summary>True if the table does not list the locks of some lease, so that any lock may be held outside the view.</summary>
    public bool CoversUnknownLocks => _missingFromTable.Count > 0;

    /// <summary>True once this daemon's announcement has been ordered.</summary>
    public bool HasAnnounced { get; private set; }

    /// <summary>True if every member has this daemon's lease on disk.</summary>
    public bool IsOwnLeaseStored => Current.Contains(self) && _awaitedDisks.Count == 0;

    public Instant NextDeadline { get; private set; } = Instant.Never;

    public bool HasWork(Instant now) => _hasWork || now >= NextDeadline;

    /// <summary>Returns true if another member can keep the table, and every possible quorum includes a member.</summary>
    public bool CanProtectLease(QuorumState quorum) =>
        _members.Count > 1 && quorum.NodesQuorateAlone.All(_members.ContainsKey) && !quorum.IsQuorumWithout(_members.Keys);

    public void Restore(ReadOnlySpan<byte> record)
    {
        var reader = new StateReader(record);
        (Current, _hasWork) = (RestartLeaseList.Read(ref reader), true);
        // The file has a checksum, and an earlier daemon wrote these bytes.
        Invariant.Holds(reader.IsComplete, "DLM-2", $"{record.Length} bytes of stored restart leases");
    }

    /// <summary>Adopts the newest list of a view's members, and compares it with the table that the view has adopted.</summary>
    public void BeginView(LogPosition position, IReadOnlyList<ReplicaMember> members, RestartLeaseList newest, LockTable table)
    {
        _members.Clear();
        foreach (var member in members) _members[member.Node] = member.Incarnation;
        _needsWrite |= !Current.Leases.SequenceEqual(newest.Leases);
        (Current, _hasWork) = (newest with { Position = position }, true);
        _missingFromTable.Clear();
        _expiredInView.Clear();
        table.DropReservations(daemon => !newest.Contains(daemon));
        foreach (var (daemon, _) in newest.Leases)
        {
            if (!table.HasReservations(daemon)) _missingFromTable.Add(daemon);
            else if (_members.TryGetValue(daemon.Node, out var incarnation) && incarnation == daemon.Incarnation) AwaitDisks(daemon);
        }
    }

    /// <summary>Follows an operation that the table has just applied.</summary>
    public void OnApplied(LogPosition position, NodeId sender, LockOperation operation, LockTable table)
    {
        if (!_members.TryGetValue(sender, out var incarnation)) return;
        switch (operation)
        {
            case LockOperation.AnnounceRestart restart:
                var announcer = new DaemonRunId(sender, incarnation);
                HasAnnounced |= announcer == self;
                _missingFromTable.Remove(announcer);
                if (!table.HasReservations(announcer)) break;
                Replace(position, [.. LeasesExcept(announcer), (announcer, restart.Milliseconds)]);
                AwaitDisks(announcer);
                break;
            case LockOperation.RestartLeasesStored stored when !_awaitedPosition.IsAfter(stored.Position):
                _awaitedDisks.Remove(sender);
                break;
            case LockOperation.EndRestartLease end: _missingFromTable.Remove(end.Daemon); break;
            default: break;
        }

        // A lease ends with its last reservation.
        foreach (var (daemon, _) in Current.Leases)
        {
            if (!table.HasReservations(daemon) && !_missingFromTable.Contains(daemon)) Replace(position, [.. LeasesExcept(daemon)]);
        }
    }

    /// <summary>Returns the record that must be written to disk now, or null if there is none.</summary>
    public byte[]? TakeRecordToPersist()
    {
        if (!_needsWrite) return null;
        _needsWrite = false;
        return _recordBeingWritten = Current.ToBytes();
    }

    public void OnPersisted(ReadOnlySpan<byte> record)
    {
        if (_recordBeingWritten is not null && record.SequenceEqual(_recordBeingWritten)) (_recordBeingWritten, _hasWork) = (null, true);
    }

    /// <summary>Runs the expiry timers and returns the operations to submit. Call <see cref="TakeRecordToPersist"/> first.</summary>
    public List<LockOperation> Advance(Instant now, bool isInPrimaryView)
    {
        (_hasWork, NextDeadline) = (false, Instant.Never);
        List<LockOperation> operations = [];
        foreach (var ended in _expiries.Keys.Where(daemon => !Current.Contains(daemon)).ToList()) _expiries.Remove(ended);
        foreach (var (daemon, milliseconds) in Current.Leases)
        {
            if (!_expiries.TryGetValue(daemon, out var expiry))
                _expiries[daemon] = expiry = now + ReplicationOptions.GetLeaseExpiryWait(TimeSpan.FromMilliseconds(milliseconds));
            if (now < expiry) NextDeadline = expiry < NextDeadline ? expiry : NextDeadline;
            else if (isInPrimaryView && _expiredInView.Add(daemon)) operations.Add(new LockOperation.EndRestartLease(daemon));
        }

        if (!isInPrimaryView || !_owesAcknowledgement || _recordBeingWritten is not null) return operations;
        _owesAcknowledgement = false;
        return [.. operations, new LockOperation.RestartLeasesStored(Current.Position)];
    }

    private IEnumerable<(DaemonRunId, uint)> LeasesExcept(DaemonRunId daemon) => Current.Leases.Where(lease => lease.Daemon != daemon);

    private void Replace(LogPosition position, (DaemonRunId, uint)[] leases) =>
        (Current, _needsWrite, _hasWork) = (new RestartLeaseList(position, leases), true, true);

    private void AwaitDisks(DaemonRunId announcer)
    {
        (_needsWrite, _owesAcknowledgement) = (true, true);
        if (announcer != self) return;
        _awaitedPosition = Current.Position;
        _awaitedDisks.Clear();
        _awaitedDisks.UnionWith(_members.Keys);
    }
}
