using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Dlm;

/// <summary>Replicates, stores and expires the long leases, the only lock state that survives the loss of the table.</summary>
/// <remarks>
/// I74, I87: a client gets a long lease only when every possible quorum includes a node that has the lease on disk. Each later primary view
/// adopts the newest list of its members, so it knows of the lease. A member counts the lease from when it learned that no daemon can
/// renew it, which is later than the client does, and adds the clock drift margin. See docs/internals/protocol/long-leases.md.
/// </remarks>
internal sealed class LongLeaseTracker(DaemonRunId self)
{
    private readonly Dictionary<SessionId, LongLease> _leases = [];
    private readonly Dictionary<NodeId, ulong> _members = [];
    private readonly HashSet<SessionId> _missingFromTable = [];
    private readonly Dictionary<SessionId, (LogPosition Since, Instant At)> _expiries = [];
    private readonly HashSet<SessionId> _expiredInView = [];
    private readonly LongLeaseStorage _storage = new();
    private LogPosition _position;
    private LogPosition _ownRestartPosition;
    private bool _hasWork;

    /// <summary>The position at which the latest primary view began on this node; the default value before the first.</summary>
    public LogPosition ViewStart { get; private set; }

    public bool IsEmpty => _leases.Count == 0;

    /// <summary>True if the table does not list the locks of some lease, so that any lock may be held outside the view.</summary>
    public bool CoversUnknownLocks => _missingFromTable.Count > 0;

    /// <summary>The leases whose locks the table does not list.</summary>
    public IEnumerable<LongLease> Missing => _missingFromTable.Select(id => _leases[id]);

    /// <summary>True once this daemon's announcement of a restart has been ordered.</summary>
    public bool HasAnnounced { get; private set; }

    /// <summary>True if every member has this daemon's restart lease on disk.</summary>
    public bool IsOwnRestartLeaseStored =>
        _leases.ContainsKey(LongLease.GetRestartLeaseId(self)) && _storage.IsStoredByAll(_ownRestartPosition);

    public Instant NextDeadline { get; private set; } = Instant.Never;

    public bool HasWork(Instant now) => _hasWork || now >= NextDeadline;

    public LongLease? Find(SessionId id) => _leases.GetValueOrDefault(id);

    public bool IsMissing(SessionId id) => _missingFromTable.Contains(id);

    /// <summary>Returns when this node will end a lease, or null if its time is not running.</summary>
    public Instant? FindExpiry(SessionId id) => _expiries.TryGetValue(id, out var expiry) ? expiry.At : null;

    /// <summary>Returns true if every possible quorum includes a member.</summary>
    public bool CanProtectChosenLease(QuorumState quorum) => LongLeaseStorage.IsInEveryQuorum(_members.Keys, quorum);

    /// <summary>Returns true if, in addition, another member can keep the table.</summary>
    public bool CanProtectRestartLease(QuorumState quorum) => _members.Count > 1 && CanProtectChosenLease(quorum);

    /// <summary>
    /// Returns true if a chosen lease may be renewed. It must have been stored in this view, so that a later view can tell whether its
    /// table has this view's grants.
    /// </summary>
    public bool IsProtected(SessionId id, QuorumState quorum) =>
        Find(id) is { IsRenewable: true } lease
        && _storage.IsStoredInEveryQuorum(lease.Since.IsAfter(ViewStart) ? lease.Since : ViewStart, quorum);

    /// <summary>Returns the list for this node's report at the start of a view.</summary>
    public LongLeaseList CreateReport() => CreateList() with { HasTable = ViewStart != default };

    public void Restore(ReadOnlySpan<byte> record)
    {
        var reader = new StateReader(record);
        Adopt(LongLeaseList.Read(ref reader));
        // The file has a checksum, and an earlier daemon wrote these bytes.
        Invariant.Holds(reader.IsComplete, "DLM-2", $"{record.Length} bytes of stored long leases");
    }

    /// <summary>Adopts the newest list of a view's members, and compares it with the table that the view has adopted.</summary>
    public void BeginView(LogPosition position, IReadOnlyList<TableMember> members, LongLeaseList newest, LockTable table)
    {
        _members.Clear();
        foreach (var member in members) _members[member.Node] = member.Incarnation;
        _storage.BeginView(_members.Keys);
        if (!_leases.Keys.ToHashSet().SetEquals(newest.Leases.Select(static lease => lease.Id))) _storage.RequestWrite();
        Adopt(newest with { Position = ViewStart = position });
        _missingFromTable.Clear();
        _expiredInView.Clear();
        table.DropReservations(id => !_leases.ContainsKey(id));

        // A client gains locks under its chosen lease, so an older table may lack some of them.
        if (!newest.HasTable) table.ForgetChosenLeases();
        foreach (var lease in newest.Leases)
        {
            if (!table.HasReservations(lease.Id)) _missingFromTable.Add(lease.Id);
            else if (lease.IsChosen) _storage.RequestAcknowledgedWrite(position);
            else if (_members.TryGetValue(lease.Id.Node, out var incarnation) && incarnation == lease.Id.Incarnation)
                AwaitDisks(DaemonRunId.Of(lease.Id));
        }
    }

    /// <summary>Returns the operation in the form in which the table must apply it, given what only the list knows.</summary>
    public LockOperation Admit(NodeId sender, LockOperation operation) => operation switch
    {
        // The client has reclaimed its lease since the sender's timer ran out.
        LockOperation.EndLease end when end.Since != default && Find(end.Lease)?.Since != end.Since => new LockOperation.Sweep(),
        LockOperation.Restore restore => restore.View == ViewStart && IsMissing(restore.Lease)
            ? restore with { Milliseconds = _leases[restore.Lease].Milliseconds }
            : new LockOperation.Sweep(),
        LockOperation.Describe describe when IsMissing(new SessionId(sender, _members.GetValueOrDefault(sender), describe.Session)) =>
            describe with { Milliseconds = 0 },
        _ => operation,
    };

    /// <summary>Follows an operation that the table has just applied.</summary>
    public void OnApplied(LogPosition position, NodeId sender, LockOperation operation, LockTable table)
    {
        if (!_members.TryGetValue(sender, out var incarnation)) return;
        switch (operation)
        {
            case LockOperation.AnnounceRestart restart:
                var announcer = new DaemonRunId(sender, incarnation);
                HasAnnounced |= announcer == self;
                var id = LongLease.GetRestartLeaseId(announcer);
                _missingFromTable.Remove(id);
                if (!table.HasReservations(id))
                {
                    Remove(position, id);
                    break;
                }

                Put(position, new LongLease(id, restart.Milliseconds));
                AwaitDisks(announcer);
                break;
            case LockOperation.RestartLeasesStored stored: _storage.OnAcknowledged(sender, stored.Position); break;
            case LockOperation.EndRestartLease end: Remove(position, LongLease.GetRestartLeaseId(end.Daemon)); break;
            case LockOperation.EndLease { Lease.Number: > 0 } end: Remove(position, end.Lease); break;
            default: break;
        }
    }

    /// <summary>Brings the leases whose reservations have changed up to date with the table.</summary>
    /// <param name="haveOrdinaryLeasesExpired">True if no daemon outside the view can renew a lease.</param>
    public void Follow(LogPosition position, LockTable table, bool haveOrdinaryLeasesExpired)
    {
        foreach (var id in table.ChangedLeases) Follow(position, id, table, haveOrdinaryLeasesExpired);
        table.ChangedLeases.Clear();
    }

    /// <summary>Like <see cref="Follow(LogPosition, LockTable, bool)"/>, after an event that concerns all leases.</summary>
    public void FollowAll(LogPosition position, LockTable table, bool haveOrdinaryLeasesExpired)
    {
        table.ChangedLeases.UnionWith(_leases.Keys);
        Follow(position, table, haveOrdinaryLeasesExpired);
    }

    /// <summary>Returns the record that must be written to disk now, or null if there is none.</summary>
    public byte[]? TakeRecordToPersist() => _storage.TakeRecord(CreateList);

    public void OnPersisted(ReadOnlySpan<byte> record) => _hasWork |= _storage.OnPersisted(record);

    /// <summary>Runs the expiry timers and returns the operations to submit.</summary>
    public List<LockOperation> Advance(Instant now, bool isInPrimaryView)
    {
        (_hasWork, NextDeadline) = (false, Instant.Never);
        List<LockOperation> operations = [];
        foreach (var (id, expiry) in _expiries)
        {
            if (Find(id)?.Since != expiry.Since) _expiries.Remove(id);
        }

        foreach (var lease in Sort(_leases.Values.Where(static lease => !lease.IsRenewable)))
        {
            if (!_expiries.TryGetValue(lease.Id, out var expiry))
                _expiries[lease.Id] = expiry =
                    (lease.Since, now + ReplicationOptions.GetLeaseExpiryWait(TimeSpan.FromMilliseconds(lease.Milliseconds)));
            if (now < expiry.At) NextDeadline = expiry.At < NextDeadline ? expiry.At : NextDeadline;
            else if (isInPrimaryView && _expiredInView.Add(lease.Id))
                operations.Add(lease.IsChosen
                    ? new LockOperation.EndLease(lease.Id, lease.Since)
                    : new LockOperation.EndRestartLease(DaemonRunId.Of(lease.Id)));
        }

        if (isInPrimaryView && _storage.TakeAcknowledgement() is { } stored) operations.Add(new LockOperation.RestartLeasesStored(stored));
        return operations;
    }

    private void Follow(LogPosition position, SessionId id, LockTable table, bool haveOrdinaryLeasesExpired)
    {
        if (table.HasReservations(id)) _missingFromTable.Remove(id);
        else if (!IsMissing(id))
        {
            Remove(position, id);   // a lease ends with its last reservation
            return;
        }

        if (id.Number == 0) return;
        var owner = table.FindReservedOwner(id);
        // A lease that is not listed yet is not missing, so it has an owner.
        var lease = Find(id) ?? new LongLease(id, owner!.ChosenMilliseconds) { Processes = owner.Profile?.Processes ?? [] };
        var isRenewable = owner is { HasNodeLeftView: false } || (lease.IsRenewable && !haveOrdinaryLeasesExpired);
        if (isRenewable == lease.IsRenewable && lease.Since != default) return;
        Put(position, lease with { IsRenewable = isRenewable, Since = position });
        if (isRenewable) _storage.RequestAcknowledgedWrite(position);
    }

    private static IEnumerable<LongLease> Sort(IEnumerable<LongLease> leases) =>
        leases.OrderBy(static lease => (lease.Id.Node.Value, lease.Id.Incarnation, lease.Id.Number));

    private LongLeaseList CreateList() => new(_position, [.. Sort(_leases.Values)]);

    private void Adopt(LongLeaseList list)
    {
        _leases.Clear();
        foreach (var lease in list.Leases) _leases[lease.Id] = lease;
        (_position, _hasWork) = (list.Position, true);
    }

    private void Put(LogPosition position, LongLease lease)
    {
        _leases[lease.Id] = lease;
        OnChanged(position, lease.Id);
    }

    private void Remove(LogPosition position, SessionId id)
    {
        _missingFromTable.Remove(id);
        if (_leases.Remove(id)) OnChanged(position, id);
    }

    private void OnChanged(LogPosition position, SessionId id)
    {
        (_position, _hasWork) = (position, true);
        _expiredInView.Remove(id);
        _storage.RequestWrite();
    }

    private void AwaitDisks(DaemonRunId announcer)
    {
        _storage.RequestAcknowledgedWrite(_position);
        if (announcer == self) _ownRestartPosition = _position;
    }
}
