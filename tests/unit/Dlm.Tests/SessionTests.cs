using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Dlm.Tests;

/// <summary>Tests which lock events the clients of one node receive, and when their sessions end.</summary>
public sealed class SessionTests : ILockEffects
{
    private static readonly NodeId Self = new(1);
    private static readonly TimeSpan Lease = TimeSpan.FromSeconds(1);
    private static readonly Instant RemoteLeasesExpireAt = new(9_000_000_000);

    private readonly List<LockEvent> _events = [];
    private readonly List<byte[]> _submitted = [];
    private readonly List<LatencyHint> _latencyHints = [];
    private readonly LockNode _node;
    private readonly uint _session;
    private ulong _era;
    private int _inFlightLimit = int.MaxValue;
    private bool _hasLease = true;

    public SessionTests()
    {
        _node = new LockNode(Self, 1, null!);   // these tests never query the nodes that are confirmed down
        _session = _node.OpenSession(default, default, Lease);
        BeginView();
    }

    private IReplicatedTable Table => _node;

    [Fact]
    public void Grant_ordered_during_a_view_change_is_reported_once_the_next_view_has_it()
    {
        Acquire();
        Table.Suspend();
        ApplyAll();
        Assert.Empty(_events);
        BeginView();
        Assert.Equal([LockEventKind.Granted], _events.Select(lockEvent => lockEvent.Kind));
    }

    [Fact]
    public void Grant_is_withheld_if_the_next_view_ends_within_the_same_input()
    {
        Acquire();
        Table.Suspend();
        ApplyAll();
        BeginView(isViewInterrupted: true);
        Assert.Empty(_events);
        BeginView();
        Assert.Equal([LockEventKind.Granted], _events.Select(lockEvent => lockEvent.Kind));
    }

    [Fact]
    public void Grant_is_withheld_until_the_node_has_a_lease()
    {
        _hasLease = false;
        Acquire();
        ApplyAll();
        Assert.Empty(_events);
        Assert.False(_node.HoldsAnyLock);   // so a lease expiry has nothing to revoke
        _hasLease = true;
        ApplyAll();
        Assert.Equal([LockEventKind.Granted], _events.Select(lockEvent => lockEvent.Kind));
    }

    [Fact]
    public void Session_revoked_during_a_view_change_cannot_renew_its_lease()
    {
        Acquire();
        ApplyAll();
        Table.Suspend();
        LockNode.RevokeSession(_node.GetSessionId(_session), this);
        ApplyAll();
        BeginView();
        Assert.Null(_node.RenewSessionLease(_session, default, default, Lease));
    }

    [Fact]
    public void Release_ordered_during_a_view_change_lets_the_next_view_grant_the_lock_immediately()
    {
        Acquire(1);
        Acquire(2);
        ApplyAll();
        Table.Suspend();
        _node.Release(_session, 1, this);
        ApplyAll();
        BeginView(earlierLeasesExpired: false);
        Assert.Equal(
            [1UL, 2UL], _events.Where(lockEvent => lockEvent.Kind == LockEventKind.Granted).Select(lockEvent => lockEvent.Request));
    }

    [Fact]
    public void Request_missing_from_the_next_views_table_is_resubmitted()
    {
        Acquire();
        Table.Suspend();
        _submitted.Clear();   // the request was ordered, but no other node delivered it
        BeginView();
        Assert.Single(_submitted);
        ApplyAll();
        Assert.Equal([LockEventKind.Granted], _events.Select(lockEvent => lockEvent.Kind));
    }

    [Fact]
    public void Session_that_does_not_renew_its_lease_loses_its_locks()
    {
        Acquire();
        ApplyAll();
        _node.RenewSessionLease(_session, default, new Instant(2_000_000_000), Lease);
        _node.OnTick(new Instant(2_100_000_000), this);
        Assert.Single(_events);
        _node.OnTick(_node.NextDeadline, this);
        Assert.Equal((LockEventKind.Lost, 0UL), (_events[^1].Kind, _events[^1].Request));
        Assert.Null(_node.RenewSessionLease(_session, default, default, Lease));
        ApplyAll();
        Assert.Empty(_node.Entries);
    }

    [Fact]
    public void Drift_margin_of_a_session_covers_a_node_lease_that_is_longer_than_a_new_one()
    {
        Acquire();
        ApplyAll();

        _node.RenewSessionLease(_session, default, new Instant(10_000_000_000), Lease);

        AssertSessionExpiresAt(new Instant(12_000_000_000));
    }

    [Fact]
    public void Later_renewal_does_not_shorten_the_drift_margin_of_an_earlier_one()
    {
        Acquire();
        ApplyAll();
        _node.RenewSessionLease(_session, default, new Instant(10_000_000_000), Lease);

        _node.RenewSessionLease(_session, new Instant(1_000_000_000), new Instant(10_000_000_000), Lease);

        AssertSessionExpiresAt(new Instant(12_000_000_000));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Release_still_unordered_when_the_node_lease_expires_allows_no_immediate_grant(bool expiresWithinView)
    {
        Acquire();
        var waiter = _node.OpenSession(default, default, Lease);
        _node.Acquire(waiter, [new LockOperation.Acquire(waiter, 1, "orders", LockMode.Exclusive, Waits: true)], this);
        ApplyAll();
        _node.Release(_session, 1, this);
        _events.Clear();

        _node.IsLeaseExpired = expiresWithinView;
        Table.EndView();
        if (!expiresWithinView) _node.IsLeaseExpired = true;
        _node.IsLeaseExpired = false;
        BeginView(earlierLeasesExpired: false);
        ApplyAll();

        Assert.DoesNotContain(_events, static lockEvent => lockEvent.Kind == LockEventKind.Granted);
        Table.OnEarlierLeasesExpired(new LogPosition(_era, 2));
        ApplyAll();
        Assert.Contains(_events, lockEvent => lockEvent.Kind == LockEventKind.Granted && lockEvent.Session.Number == waiter);
    }

    [Fact]
    public void Lease_gap_within_a_primary_view_costs_no_locks_in_the_next_view()
    {
        _node.IsLeaseExpired = true;
        _node.IsLeaseExpired = false;
        Acquire();
        ApplyAll();

        Table.EndView();
        BeginView(earlierLeasesExpired: false);
        ApplyAll();

        Assert.Equal([LockEventKind.Granted], _events.Select(lockEvent => lockEvent.Kind));
        Assert.Equal(LockMode.Exclusive, Assert.Single(_node.Entries).Held);
    }

    [Fact]
    public void Node_lease_expiry_ends_only_sessions_that_hold_locks()
    {
        Acquire();
        ApplyAll();
        var other = _node.OpenSession(default, default, Lease);
        _node.OnLeaseExpired(this);
        Assert.Null(_node.RenewSessionLease(_session, default, default, Lease));
        Assert.NotNull(_node.RenewSessionLease(other, default, default, Lease));
    }

    [Fact]
    public void Release_missing_from_the_next_views_table_is_resubmitted()
    {
        Acquire();
        ApplyAll();
        _node.Release(_session, 1, this);
        _submitted.Clear();   // the nodes that delivered the release are gone, and the next view adopts a table without it
        BeginView();
        ApplyAll();
        Assert.Empty(_node.Entries);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Migrating_session_gets_no_lease_until_its_locks_are_reported(bool isViewInterrupted)
    {
        Acquire();
        ApplyAll();
        var next = _node.OpenSession(default, new Instant(900), Lease);
        Assert.True(_node.ResumeMigratedSession(next, _node.GetSessionId(_session), this));
        Assert.Equal(default(Instant), _node.RenewSessionLease(next, default, new Instant(900), Lease));
        _events.Clear();
        if (isViewInterrupted) Table.Suspend();
        ApplyAll();
        if (isViewInterrupted)
        {
            Assert.Empty(_events);
            BeginView();
        }

        Assert.Equal(
            [(1UL, LockEventKind.Granted), (0UL, LockEventKind.Resumed)],
            _events.Where(lockEvent => lockEvent.Session.Number == next).Select(lockEvent => (lockEvent.Request, lockEvent.Kind)));
        Assert.Equal(new Instant(900), _node.RenewSessionLease(next, default, new Instant(900), Lease));
    }

    [Fact]
    public void Migrated_session_expires_only_after_any_lease_from_its_former_node_has_expired()
    {
        var next = BeginMigration();
        _node.OnTick(new Instant(5_000_000_000), this);   // this node was partitioned in the meantime
        ApplyAll();
        Assert.DoesNotContain(_events, lockEvent => lockEvent.Session.Number == next && lockEvent.Kind == LockEventKind.Lost);
        _node.OnTick(new Instant(8_000_000_000), this);
        ApplyAll();
        Assert.Single(_node.Entries);
        _node.OnTick(RemoteLeasesExpireAt, this);
        ApplyAll();
        Assert.Empty(_node.Entries);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Locks_lost_at_lease_expiry_stay_reserved_for_the_clock_drift_margin(bool hasNewView)
    {
        _node.RenewSessionLease(_session, default, new Instant(1_000_000_000), Lease);
        Acquire();
        ApplyAll();
        _events.Clear();

        _node.IsLeaseExpired = true;
        _node.OnLeaseExpired(this);

        Assert.Equal(LockEventKind.Lost, Assert.Single(_events).Kind);
        Assert.Null(_node.RenewSessionLease(_session, new Instant(1_000_000_000), new Instant(2_000_000_000), Lease));
        if (hasNewView)
        {
            Table.EndView();
            BeginView();
        }

        _node.OnTick(new Instant(1_199_000_000), this);
        ApplyAll();
        Assert.Single(_node.Entries);
        _node.OnTick(new Instant(1_200_000_000), this);
        ApplyAll();
        Assert.Empty(_node.Entries);
    }

    [Fact]
    public void Migration_interrupted_by_lease_expiry_reserves_the_locks_until_the_former_lease_expires()
    {
        var next = BeginMigration();
        Table.Suspend();
        ApplyAll();

        _node.IsLeaseExpired = true;
        Table.EndView();
        BeginView();

        Assert.Null(_node.RenewSessionLease(next, default, new Instant(900), Lease));
        _node.OnTick(new Instant(8_000_000_000), this);
        ApplyAll();
        Assert.Single(_node.Entries);
        _node.OnTick(RemoteLeasesExpireAt, this);
        ApplyAll();
        Assert.Empty(_node.Entries);
    }

    [Fact]
    public void Session_closed_during_migration_leaves_no_locks()
    {
        var next = BeginMigration();
        _node.CloseSession(next, isLost: false, this);
        ApplyAll();
        Assert.Empty(_node.Entries);
    }

    [Fact]
    public void Releases_beyond_the_in_flight_limit_are_queued_and_all_applied()
    {
        const int count = 100;
        for (var request = 1UL; request <= count; request++) Acquire(request, $"item {request}");
        ApplyAll();
        Assert.Equal(count, _node.Entries.Count());

        _inFlightLimit = 10;
        for (var request = 1UL; request <= count; request++) _node.Release(_session, request, this);
        // Only new requests are refused, never releases.
        Assert.Equal(
            LockSubmitResult.TooManyInFlight,
            _node.Acquire(_session, [new LockOperation.Acquire(_session, count + 1, "orders", LockMode.Exclusive, Waits: true)], this));
        while (_submitted.Count > 0) ApplyAll();
        Assert.Empty(_node.Entries);
    }

    [Fact]
    public void Release_queued_before_a_view_change_is_submitted_as_a_replay()
    {
        Acquire();
        ApplyAll();
        _inFlightLimit = 0;
        _node.Release(_session, 1, this);
        _inFlightLimit = int.MaxValue;
        BeginView();
        Assert.Equal(
            [new LockOperation.Release(_session, 1, IsReplay: true)], _submitted.Select(static operation => LockOperation.Read(operation)));
    }

    [Fact]
    public void Release_from_an_earlier_view_is_rewritten_as_a_replay()
    {
        var rewritten = Table.Rewrite(new LockOperation.Release(_session, 1).ToBytes(), encodedVersion: 0);
        Assert.Equal(new LockOperation.Release(_session, 1, IsReplay: true), LockOperation.Read(rewritten));
    }

    [Fact]
    public void Every_conversion_request_gets_a_result()
    {
        LockSubmitResult Convert(LockMode mode, ulong request = 1) =>
            _node.ConvertLockMode(_session, new LockOperation.Convert(_session, request, mode, Waits: true), this);
        Assert.Equal(LockSubmitResult.NotHeld, Convert(LockMode.Exclusive));
        var other = _node.OpenSession(default, default, Lease);
        foreach (var session in (uint[])[_session, other])
            _node.Acquire(session, [new LockOperation.Acquire(session, 1, "orders", LockMode.ProtectedRead, Waits: true)], this);
        Assert.Equal(LockSubmitResult.NotHeld, Convert(LockMode.Exclusive));   // the request is not granted yet
        ApplyAll();
        Assert.Equal(LockSubmitResult.Accepted, Convert(LockMode.Exclusive));
        ApplyAll();
        Assert.Equal(LockSubmitResult.Converting, Convert(LockMode.ProtectedWrite));
        _events.Clear();

        // Converting to the held mode cancels the pending conversion.
        Assert.Equal(LockSubmitResult.Accepted, Convert(LockMode.ProtectedRead));

        ApplyAll();
        Assert.Equal((LockEventKind.Granted, LockMode.ProtectedRead), (Assert.Single(_events).Kind, _events[0].Mode));
        Assert.All(_node.Entries, static entry => Assert.Null(entry.Wanted));
    }

    [Fact]
    public void Request_numbers_are_unique_but_a_migrated_session_may_repeat_a_waiting_request_once()
    {
        Acquire();
        ApplyAll();
        LockSubmitResult RequestLock(uint session, ulong request) =>
            _node.Acquire(session, [new LockOperation.Acquire(session, request, "mail", LockMode.Exclusive, Waits: true)], this);
        Assert.Equal(LockSubmitResult.NumberInUse, RequestLock(_session, 1));

        var former = _node.OpenSession(default, default, Lease);
        RequestLock(_session, 2);
        RequestLock(former, 1);
        ApplyAll();
        var next = _node.OpenSession(default, default, Lease);
        _node.ResumeMigratedSession(next, _node.GetSessionId(former), this);
        ApplyAll();
        _submitted.Clear();   // drops the operation that closes the former session
        Assert.Equal((LockSubmitResult.Accepted, LockSubmitResult.NumberInUse), (RequestLock(next, 1), RequestLock(next, 1)));
        Assert.Empty(_submitted);
    }

    [Theory]
    [InlineData(false, LatencyHint.NoMemberWaits, LatencyHint.SenderWaits)]
    [InlineData(true, LatencyHint.AnyMemberWaits, LatencyHint.AnyMemberWaits)]
    public void Latency_hint_is_relaxed_only_for_a_lock_that_no_other_node_waits_for(
        bool isWanted, LatencyHint forRelease, LatencyHint forNext)
    {
        var (other, writer) = (new NodeId(2), new StateWriter());
        Table.WriteLocal(writer);
        Table.BeginView(
            new LogPosition(++_era, 0), [new TableMember(Self, 1, writer.ToArray()), new TableMember(other, 1, writer.ToArray())],
            earlierLeasesExpired: true);
        Acquire();
        ApplyAll();
        if (isWanted)
            Table.Apply(
                new LogPosition(_era, 2), other,
                new LockOperation.Acquire(_session, 1, "orders", LockMode.Exclusive, Waits: true).ToBytes());

        _node.Release(_session, 1, this);
        Acquire(request: 2);

        Assert.Equal([LatencyHint.SenderWaits, forRelease, forNext], _latencyHints);
    }

    ulong ILockEffects.SubmitLockOperation(ReadOnlySpan<byte> operation, LatencyHint latencyHint)
    {
        if (_submitted.Count >= _inFlightLimit) return 0;
        _submitted.Add(operation.ToArray());
        _latencyHints.Add(latencyHint);
        return 1;
    }

    void ILockEffects.OnLockEvent(in LockEvent lockEvent) => _events.Add(lockEvent);

    /// <summary>Acquires a lock and starts to migrate its session to a new one. Returns the new session's number.</summary>
    private uint BeginMigration()
    {
        Acquire();
        ApplyAll();
        var next = _node.OpenSession(default, default, Lease);
        _node.ResumeMigratedSession(next, _node.GetSessionId(_session), this);
        return next;
    }

    private void AssertSessionExpiresAt(Instant expiry)
    {
        _node.OnTick(new Instant(expiry.Nanoseconds - 1), this);
        Assert.DoesNotContain(_events, static lockEvent => lockEvent.Kind == LockEventKind.Lost);
        _node.OnTick(expiry, this);
        Assert.Contains(_events, static lockEvent => lockEvent.Kind == LockEventKind.Lost);
    }

    private void Acquire(ulong request = 1, string name = "orders") =>
        Assert.Equal(
            LockSubmitResult.Accepted,
            _node.Acquire(_session, [new LockOperation.Acquire(_session, request, name, LockMode.Exclusive, Waits: true)], this));

    private void ApplyAll()
    {
        foreach (var operation in _submitted) Table.Apply(new LogPosition(_era, 1), Self, operation);
        _submitted.Clear();   // frees the in-flight capacity
        _node.ProcessPendingWork(1, RemoteLeasesExpireAt, _hasLease, this);
    }

    private void BeginView(bool isViewInterrupted = false, bool earlierLeasesExpired = true)
    {
        var writer = new StateWriter();
        Table.WriteLocal(writer);
        Table.BeginView(new LogPosition(++_era, 0), [new TableMember(Self, 1, writer.ToArray())], earlierLeasesExpired);
        if (isViewInterrupted) Table.Suspend();
        _node.ProcessPendingWork(1, RemoteLeasesExpireAt, _hasLease, this);
    }
}
