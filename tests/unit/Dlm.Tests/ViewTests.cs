using Membership.Links;
using Membership.Replication;

namespace Membership.Dlm.Tests;

/// <summary>Tests how view changes and node failures affect the lock table.</summary>
public sealed class ViewTests
{
    private static ulong _era, _step;

    private static readonly SessionId First = new(new NodeId(1), 10, 1), Second =
        new(new NodeId(2), 20, 1), Third = new(new NodeId(3), 30, 1);

    [Fact]
    public void Lock_of_a_failed_node_is_reassigned_after_earlier_leases_expire()
    {
        var table = CreateTable();
        Acquire(table, First, "orders");
        Acquire(table, Second, "orders");
        Assert.Equal([First], TakeGrantedSessions(table));
        BeginView(table, 2, earlierLeasesExpired: false, Second, Third);
        Assert.Empty(TakeGrantedSessions(table));
        table.OnEarlierLeasesExpired(NextPosition());
        Assert.Equal([Second], TakeGrantedSessions(table));
    }

    [Fact]
    public void Apparently_free_lock_is_not_granted_until_earlier_leases_expire()
    {
        var table = CreateTable();
        BeginView(table, 2, earlierLeasesExpired: false, Second, Third);
        Acquire(table, Second, "orders");
        Assert.Empty(TakeGrantedSessions(table));
        table.OnEarlierLeasesExpired(NextPosition());
        Assert.Equal([Second], TakeGrantedSessions(table));
    }

    [Fact]
    public void Lock_released_in_the_current_view_is_granted_immediately()
    {
        var table = CreateTable();
        Acquire(table, Second, "orders");
        BeginView(table, 2, earlierLeasesExpired: false, Second, Third);
        Acquire(table, Third, "orders");
        table.Apply(NextPosition(), Second.Node, new LockOperation.Release(Second.Number, 1));
        Assert.Equal([Second, Third], TakeGrantedSessions(table));
        BeginView(table, 3, earlierLeasesExpired: false, Second, Third);
        table.Apply(NextPosition(), Third.Node, new LockOperation.Release(Third.Number, 1));
        Acquire(table, Second, "orders", 2);
        Assert.Equal([Second], TakeGrantedSessions(table));
    }

    [Fact]
    public void Replayed_release_does_not_allow_a_grant_before_earlier_leases_expire()
    {
        var table = CreateTable();
        Acquire(table, Second, "orders");
        Acquire(table, Third, "orders");
        BeginView(table, 2, earlierLeasesExpired: false, Second, Third);
        table.PendingEvents.Clear();
        table.Apply(NextPosition(), Second.Node, new LockOperation.Release(Second.Number, 1, IsReplay: true));
        Assert.Empty(TakeGrantedSessions(table));
        table.OnEarlierLeasesExpired(NextPosition());
        Assert.Equal([Third], TakeGrantedSessions(table));
    }

    [Fact]
    public void Release_in_an_earlier_view_does_not_allow_a_grant_before_earlier_leases_expire()
    {
        var table = CreateTable();
        Acquire(table, Second, "orders");
        Acquire(table, Third, "orders", 2, LockMode.Null);   // keeps the lock's queue in the table
        BeginView(table, 2, earlierLeasesExpired: false, Second, Third);
        table.Apply(NextPosition(), Second.Node, new LockOperation.Release(Second.Number, 1));
        BeginView(table, 3, earlierLeasesExpired: false, Second, Third);
        table.PendingEvents.Clear();
        Acquire(table, Third, "orders");
        Assert.Empty(TakeGrantedSessions(table));
        table.OnEarlierLeasesExpired(NextPosition());
        Assert.Equal([Third], TakeGrantedSessions(table));
    }

    [Fact]
    public void Release_after_the_holders_lease_expired_does_not_allow_an_immediate_grant()
    {
        var table = CreateTable();
        Acquire(table, Second, "orders");
        Acquire(table, Third, "orders");
        table.PendingEvents.Clear();
        (_era, SessionId[] members) = (2, [Second, Third]);
        table.BeginView(
            new LogPosition(2, 0), members.Select(session => KeyValuePair.Create(session.Node, session.Incarnation)),
            new HashSet<SessionId> { Third }, new HashSet<SessionId> { Second }, earlierLeasesExpired: false, new HashSet<NodeId>());
        table.Apply(NextPosition(), Second.Node, new LockOperation.Release(Second.Number, 1));
        Assert.Empty(TakeGrantedSessions(table));
        table.OnEarlierLeasesExpired(NextPosition());
        Assert.Equal([Third], TakeGrantedSessions(table));
    }

    [Fact]
    public void After_a_node_failure_readers_join_a_reader_immediately_but_a_writer_waits_for_leases()
    {
        var table = CreateTable();
        Acquire(table, Second, "orders", mode: LockMode.ProtectedRead);
        BeginView(table, 2, earlierLeasesExpired: false, Second, Third);
        Acquire(table, Third, "orders", mode: LockMode.ProtectedRead);
        Assert.Equal([Second, Third], TakeGrantedSessions(table));
        Acquire(table, Third, "orders", 2);
        table.Apply(NextPosition(), Second.Node, new LockOperation.Release(Second.Number, 1));
        table.Apply(NextPosition(), Third.Node, new LockOperation.Release(Third.Number, 1));
        Assert.Empty(TakeGrantedSessions(table));   // a reader on the failed node may still be active
        table.OnEarlierLeasesExpired(NextPosition());
        Assert.Equal([Third], TakeGrantedSessions(table));
    }

    [Fact]
    public void Session_keeps_its_lock_if_its_node_rejoins_before_the_lease_expires()
    {
        var table = CreateTable();
        Acquire(table, First, "orders");
        BeginView(table, 2, earlierLeasesExpired: false, Second, Third);
        BeginView(table, 3, earlierLeasesExpired: false, First, Second, Third);
        table.OnEarlierLeasesExpired(NextPosition());
        Acquire(table, Second, "orders");
        Assert.Equal([First], TakeGrantedSessions(table));
        Assert.Equal(LockMode.Exclusive, table.Find(First, 1)?.HeldMode);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Grants_after_a_node_failure_do_not_depend_on_the_order_of_session_cleanup(bool isLostFirst)
    {
        var table = CreateTable();
        foreach (var session in isLostFirst ? (SessionId[])[First, Second] : [Second, First])
            Acquire(table, session, "orders", mode: LockMode.ConcurrentWrite);
        table.Apply(NextPosition(), Second.Node, new LockOperation.Convert(Second.Number, 1, LockMode.ProtectedWrite, Waits: true));
        Acquire(table, Third, "orders", mode: LockMode.ConcurrentWrite);
        table.PendingEvents.Clear();
        table.BeginView(
            new LogPosition(9, 0),
            [KeyValuePair.Create(Second.Node, Second.Incarnation), KeyValuePair.Create(Third.Node, Third.Incarnation)],
            new HashSet<SessionId> { Third }, new HashSet<SessionId>(), earlierLeasesExpired: false, new HashSet<NodeId>());
        Assert.Empty(TakeGrantedSessions(table));   // the failed node may have converted to a stronger mode in the meantime
    }

    [Fact]
    public void Lock_value_lasts_while_the_lock_has_holders_or_waiters_and_is_in_doubt_after_a_loss()
    {
        var table = CreateTable();
        Acquire(table, First, "orders");
        Acquire(table, Second, "orders");
        table.Apply(NextPosition(), First.Node, new LockOperation.Write(First.Number, 1, [7]));
        // Ignored, because this session is only a waiter.
        table.Apply(NextPosition(), Second.Node, new LockOperation.Write(Second.Number, 1, [8]));
        table.PendingEvents.Clear();
        table.Apply(NextPosition(), First.Node, new LockOperation.Release(First.Number, 1));
        Assert.Equal([7], Assert.Single(table.PendingEvents).Value!);
        Assert.False(table.PendingEvents[0].IsInDoubt);
        Acquire(table, Third, "orders");
        table.PendingEvents.Clear();
        table.Apply(NextPosition(), Second.Node, new LockOperation.Close(Second.Number, IsLost: true));
        Assert.Equal([7], Assert.Single(table.PendingEvents).Value!);
        Assert.True(table.PendingEvents[0].IsInDoubt);
        table.Apply(NextPosition(), Third.Node, new LockOperation.Release(Third.Number, 1));
        table.PendingEvents.Clear();
        Acquire(table, First, "orders", 2);
        Assert.Empty(Assert.Single(table.PendingEvents).Value!);
    }

    [Theory]
    [InlineData("released", false)]
    [InlineData("ended", false)]
    [InlineData("lost", true)]
    [InlineData("node lost", true)]
    [InlineData("released before this view", true)]
    public void Unwritten_lock_value_is_in_doubt_after_a_loss_but_not_after_a_clean_release_or_close(string ending, bool isInDoubt)
    {
        var table = CreateTable();
        Acquire(table, First, "orders");
        Acquire(table, Second, "orders");
        table.PendingEvents.Clear();
        if (ending == "node lost") BeginView(table, 2, earlierLeasesExpired: true, Second, Third);
        else
        {
            table.Apply(NextPosition(), First.Node, ending switch
            {
                "ended" => new LockOperation.Close(First.Number),
                "lost" => new LockOperation.Close(First.Number, IsLost: true),
                _ => new LockOperation.Release(First.Number, 1, IsReplay: ending != "released"),
            });
        }

        Assert.Equal(
            (Second, LockEventKind.Granted, isInDoubt),
            (Assert.Single(table.PendingEvents).Session, table.PendingEvents[0].Kind, table.PendingEvents[0].IsInDoubt));
    }

    [Fact]
    public void Try_lock_gets_its_result_once_it_is_known_whether_the_lock_is_free()
    {
        var table = CreateTable();
        BeginView(table, 2, earlierLeasesExpired: false, Second, Third);
        table.PendingEvents.Clear();
        TryAcquire(table, Second, "orders");
        Assert.Empty(table.PendingEvents);
        table.OnEarlierLeasesExpired(NextPosition());
        Assert.Equal([Second], TakeGrantedSessions(table));

        BeginView(table, 10, earlierLeasesExpired: false, Second, Third);
        table.PendingEvents.Clear();
        TryAcquire(table, Third, "mail");
        table.OnIndefinitePartition(NextPosition());   // the absent node may hold the lock for as long as the partition lasts
        Assert.Equal((Third, LockEventKind.Busy), (Assert.Single(table.PendingEvents).Session, table.PendingEvents[0].Kind));
    }

    [Fact]
    public void Fencing_tokens_increase_with_each_view()
    {
        var table = CreateTable();
        Acquire(table, Second, "orders");
        var first = Assert.Single(table.PendingEvents).Token;
        table.Apply(NextPosition(), Second.Node, new LockOperation.Release(Second.Number, 1));
        BeginView(table, 2, earlierLeasesExpired: true, Second);
        table.PendingEvents.Clear();
        Acquire(table, Second, "orders", 2);
        Assert.True(Assert.Single(table.PendingEvents).Token > first);
    }

    [Fact]
    public void Second_of_two_conflicting_conversions_is_refused_as_a_deadlock()
    {
        var table = CreateTable();
        Acquire(table, First, "orders", mode: LockMode.ProtectedRead);
        Acquire(table, Second, "orders", mode: LockMode.ProtectedRead);
        table.PendingEvents.Clear();
        table.Apply(NextPosition(), First.Node, new LockOperation.Convert(First.Number, 1, LockMode.Exclusive, Waits: true));
        table.Apply(NextPosition(), Second.Node, new LockOperation.Convert(Second.Number, 1, LockMode.Exclusive, Waits: true));
        Assert.Equal(
            [(Second, LockEventKind.Wanted), (Second, LockEventKind.Deadlock)],
            table.PendingEvents.Select(lockEvent => (lockEvent.Session, lockEvent.Kind)));
    }

    [Fact]
    public void Session_migrates_to_another_member_with_its_locks()
    {
        var table = CreateTable();
        Acquire(table, First, "orders");
        Acquire(table, First, "mail", 2);
        Acquire(table, Third, "orders");
        Acquire(table, Third, "mail", 2, LockMode.Null);
        table.PendingEvents.Clear();
        var next = Second with { Number = 5 };
        table.Apply(NextPosition(), next.Node, new LockOperation.Resume(next.Number, First));
        Assert.Equal(
            [(First, LockEventKind.Lost), (next, LockEventKind.Resumed)],
            table.PendingEvents.Select(lockEvent => (lockEvent.Session, lockEvent.Kind)));
        Assert.Equal([1UL, 2UL], table.LocksOf(next).Select(entry => entry.RequestNumber));

        // The former daemon's final operation for this session.
        table.Apply(NextPosition(), First.Node, new LockOperation.Close(First.Number));
        Assert.Equal(LockMode.Exclusive, table.Find(next, 1)?.HeldMode);
        table.PendingEvents.Clear();
        table.Apply(NextPosition(), next.Node, new LockOperation.Release(next.Number, 1));
        Assert.Equal([Third], TakeGrantedSessions(table));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Locks_of_a_failed_node_or_a_revoked_session_cannot_be_migrated(bool isRevoked)
    {
        var table = CreateTable();
        Acquire(table, First, "orders");
        if (isRevoked) table.Apply(NextPosition(), Third.Node, new LockOperation.Revoke(First.Number, First.Node));
        else BeginView(table, 2, earlierLeasesExpired: false, Second, Third);
        var next = Second with { Number = 5 };
        table.Apply(NextPosition(), next.Node, new LockOperation.Resume(next.Number, First));
        Assert.Empty(table.LocksOf(next));
        Assert.Equal(LockMode.Exclusive, table.Find(First, 1)?.HeldMode);   // held until the session's lease expires
    }

    [Fact]
    public void Try_lock_is_not_refused_because_of_another_pending_try_lock()
    {
        var table = CreateTable();
        table.Apply(
            NextPosition(), First.Node,
            new LockOperation.Acquire(First.Number, 1, "orders", LockMode.Exclusive, Waits: true, IsCached: true));
        foreach (var reader in (SessionId[])[Second, Third])
            table.Apply(
                NextPosition(), reader.Node, new LockOperation.Acquire(reader.Number, 2, "orders", LockMode.ProtectedRead, Waits: false));
        Assert.DoesNotContain(table.PendingEvents, static lockEvent => lockEvent.Kind == LockEventKind.Busy);
        table.PendingEvents.Clear();
        table.Apply(NextPosition(), First.Node, new LockOperation.Release(First.Number, 1));
        Assert.Equal([Second, Third], TakeGrantedSessions(table));
    }

    [Fact]
    public void Revocation_applies_only_to_the_daemon_incarnation_that_it_names()
    {
        var table = CreateTable();
        table.Apply(NextPosition(), First.Node, new LockOperation.Acquire(First.Number, 1, "orders", LockMode.Exclusive, Waits: true));
        table.PendingEvents.Clear();

        table.Apply(NextPosition(), Third.Node, new LockOperation.Revoke(First.Number, First.Node, First.Incarnation + 1));
        Assert.Empty(table.PendingEvents);
        table.Apply(NextPosition(), Third.Node, new LockOperation.Revoke(First.Number, First.Node, First.Incarnation));
        Assert.Equal(LockEventKind.Revoked, Assert.Single(table.PendingEvents).Kind);
    }

    [Fact]
    public void Resubmitted_first_request_of_a_work_unit_is_checked_for_deadlock()
    {
        var table = CreateTable();
        void Acquire(SessionId session, ulong request, string name, ulong firstRequestOfWorkUnit) =>
            table.Apply(
                NextPosition(), session.Node,
                new LockOperation.Acquire(
                    session.Number, request, name, LockMode.Exclusive, Waits: true, FirstRequestOfWorkUnit: firstRequestOfWorkUnit));
        Acquire(First, 2, "b", firstRequestOfWorkUnit: 1);   // the request for this work unit's first lock was lost in a view change
        Acquire(Second, 1, "a", firstRequestOfWorkUnit: 0);
        Acquire(Second, 2, "b", firstRequestOfWorkUnit: 1);
        table.PendingEvents.Clear();

        Acquire(First, 1, "a", firstRequestOfWorkUnit: 0);

        Assert.Equal(
            (First, 1UL, LockEventKind.Deadlock),
            (table.PendingEvents[0].Session, table.PendingEvents[0].Request, table.PendingEvents[0].Kind));
    }

    [Fact]
    public void Converting_a_slot_to_sole_ownership_yields_a_higher_token_than_all_slot_holders_had()
    {
        var table = CreateTable();
        foreach (var one in new[] { First, Second })
            table.Apply(
                NextPosition(), one.Node, new LockOperation.Acquire(one.Number, 1, "slots", LockMode.Exclusive, Waits: true, Slots: 2));
        var highest = table.PendingEvents.Max(static lockEvent => lockEvent.Token);
        table.Apply(NextPosition(), Second.Node, new LockOperation.Release(Second.Number, 1));
        table.PendingEvents.Clear();

        table.Apply(NextPosition(), First.Node, new LockOperation.Convert(First.Number, 1, LockMode.Exclusive, Waits: true));

        Assert.True(Assert.Single(table.PendingEvents).Token > highest);
    }

    private static LockTable CreateTable()
    {
        var table = new LockTable();
        BeginView(table, 1, earlierLeasesExpired: true, First, Second, Third);
        return table;
    }

    private static void BeginView(LockTable table, ulong era, bool earlierLeasesExpired, params SessionId[] sessions)
    {
        _era = era;
        table.BeginView(
            new LogPosition(era, 0), sessions.Select(session => KeyValuePair.Create(session.Node, session.Incarnation)),
            sessions.ToHashSet(), new HashSet<SessionId>(), earlierLeasesExpired, new HashSet<NodeId>());
    }

    private static LogPosition NextPosition() => new(_era, ++_step);

    private static void Acquire(LockTable table, SessionId session, string name, ulong request = 1, LockMode mode = LockMode.Exclusive) =>
        table.Apply(NextPosition(), session.Node, new LockOperation.Acquire(session.Number, request, name, mode, Waits: true));

    private static void TryAcquire(LockTable table, SessionId session, string name) =>
        table.Apply(NextPosition(), session.Node, new LockOperation.Acquire(session.Number, 9, name, LockMode.Exclusive, Waits: false));

    private static List<SessionId> TakeGrantedSessions(LockTable table)
    {
        var granted = table.PendingEvents.Where(lockEvent => lockEvent.Kind == LockEventKind.Granted)
            .Select(lockEvent => lockEvent.Session)
            .ToList();
        table.PendingEvents.Clear();
        return granted;
    }
}
