using Membership.Links;
using Membership.Replication;

namespace Membership.Dlm.Tests;

/// <summary>Tests how view changes and node failures affect the lock table.</summary>
public sealed class ViewTests
{
    private static ulong _era, _step;

    private static readonly SessionId First = new(new NodeId(1), 10, 1), Second = new(new NodeId(2), 20, 1), Third = new(new NodeId(3), 30, 1);

    [Fact]
    public void A_lock_of_a_lost_node_is_given_when_nobody_outside_can_have_it()
    {
        var table = Begun();
        Ask(table, First, "orders");
        Ask(table, Second, "orders");
        Assert.Equal([First], Granted(table));
        Begin(table, 2, isClear: false, Second, Third);
        Assert.Empty(Granted(table));
        table.OnEarlierLeasesExpired(Next());
        Assert.Equal([Second], Granted(table));
    }

    [Fact]
    public void A_lock_that_looks_free_waits_like_one_of_a_lost_node()
    {
        var table = Begun();
        Begin(table, 2, isClear: false, Second, Third);
        Ask(table, Second, "orders");
        Assert.Empty(Granted(table));
        table.OnEarlierLeasesExpired(Next());
        Assert.Equal([Second], Granted(table));
    }

    [Fact]
    public void A_lock_that_was_given_back_in_this_view_needs_no_waiting()
    {
        var table = Begun();
        Ask(table, Second, "orders");
        Begin(table, 2, isClear: false, Second, Third);
        Ask(table, Third, "orders");
        table.Apply(Next(), Second.Node, new LockOperation.Release(Second.Number, 1));
        Assert.Equal([Second, Third], Granted(table));
        Begin(table, 3, isClear: false, Second, Third);
        table.Apply(Next(), Third.Node, new LockOperation.Release(Third.Number, 1));
        Ask(table, Second, "orders", 2);
        Assert.Equal([Second], Granted(table));
    }

    [Fact]
    public void What_was_given_back_before_and_only_an_old_table_does_not_know_is_not_known_to_be_free()
    {
        var table = Begun();
        Ask(table, Second, "orders");
        Ask(table, Third, "orders");
        Begin(table, 2, isClear: false, Second, Third);
        table.Events.Clear();
        table.Apply(Next(), Second.Node, new LockOperation.Release(Second.Number, 1, IsReplay: true));
        Assert.Empty(Granted(table));
        table.OnEarlierLeasesExpired(Next());
        Assert.Equal([Third], Granted(table));
    }

    [Fact]
    public void What_was_given_back_in_an_earlier_view_is_not_known_to_be_free()
    {
        var table = Begun();
        Ask(table, Second, "orders");
        Ask(table, Third, "orders", 2, LockMode.Null);   // keeps the lock's queue in the table
        Begin(table, 2, isClear: false, Second, Third);
        table.Apply(Next(), Second.Node, new LockOperation.Release(Second.Number, 1));
        Begin(table, 3, isClear: false, Second, Third);
        table.Events.Clear();
        Ask(table, Third, "orders");
        Assert.Empty(Granted(table));
        table.OnEarlierLeasesExpired(Next());
        Assert.Equal([Third], Granted(table));
    }

    [Fact]
    public void What_is_given_back_after_the_lease_was_over_is_not_known_to_be_free()
    {
        var table = Begun();
        Ask(table, Second, "orders");
        Ask(table, Third, "orders");
        table.Events.Clear();
        (_era, SessionId[] members) = (2, [Second, Third]);
        table.BeginView(new LogPosition(2, 0), members.Select(session => KeyValuePair.Create(session.Node, session.Incarnation)), new HashSet<SessionId> { Third }, new HashSet<SessionId> { Second }, earlierLeasesExpired: false, new HashSet<NodeId>());
        table.Apply(Next(), Second.Node, new LockOperation.Release(Second.Number, 1));
        Assert.Empty(Granted(table));
        table.OnEarlierLeasesExpired(Next());
        Assert.Equal([Third], Granted(table));
    }

    [Fact]
    public void Readers_join_a_reader_at_once_and_a_writer_waits_for_all()
    {
        var table = Begun();
        Ask(table, Second, "orders", mode: LockMode.ProtectedRead);
        Begin(table, 2, isClear: false, Second, Third);
        Ask(table, Third, "orders", mode: LockMode.ProtectedRead);
        Assert.Equal([Second, Third], Granted(table));
        Ask(table, Third, "orders", 2);
        table.Apply(Next(), Second.Node, new LockOperation.Release(Second.Number, 1));
        table.Apply(Next(), Third.Node, new LockOperation.Release(Third.Number, 1));
        Assert.Empty(Granted(table));   // a reader on the failed node may still be active
        table.OnEarlierLeasesExpired(Next());
        Assert.Equal([Third], Granted(table));
    }

    [Fact]
    public void Who_comes_back_with_his_session_in_time_has_his_lock_still()
    {
        var table = Begun();
        Ask(table, First, "orders");
        Begin(table, 2, isClear: false, Second, Third);
        Begin(table, 3, isClear: false, First, Second, Third);
        table.OnEarlierLeasesExpired(Next());
        Ask(table, Second, "orders");
        Assert.Equal([First], Granted(table));
        Assert.Equal(LockMode.Exclusive, table.Find(First, 1)?.Held);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Who_gets_a_lock_after_a_loss_does_not_depend_on_who_is_looked_at_first(bool isLostFirst)
    {
        var table = Begun();
        foreach (var session in isLostFirst ? (SessionId[])[First, Second] : [Second, First]) Ask(table, session, "orders", mode: LockMode.ConcurrentWrite);
        table.Apply(Next(), Second.Node, new LockOperation.Convert(Second.Number, 1, LockMode.ProtectedWrite, Waits: true));
        Ask(table, Third, "orders", mode: LockMode.ConcurrentWrite);
        table.Events.Clear();
        table.BeginView(new LogPosition(9, 0), [KeyValuePair.Create(Second.Node, Second.Incarnation), KeyValuePair.Create(Third.Node, Third.Incarnation)], new HashSet<SessionId> { Third }, new HashSet<SessionId>(), earlierLeasesExpired: false, new HashSet<NodeId>());
        Assert.Empty(Granted(table));   // the failed node may have converted to a stronger mode in the meantime
    }

    [Fact]
    public void A_value_lasts_as_long_as_somebody_is_at_the_lock_and_is_in_doubt_after_a_loss()
    {
        var table = Begun();
        Ask(table, First, "orders");
        Ask(table, Second, "orders");
        table.Apply(Next(), First.Node, new LockOperation.Write(First.Number, 1, [7]));
        table.Apply(Next(), Second.Node, new LockOperation.Write(Second.Number, 1, [8]));   // ignored, because this session is only a waiter
        table.Events.Clear();
        table.Apply(Next(), First.Node, new LockOperation.Release(First.Number, 1));
        Assert.Equal([7], Assert.Single(table.Events).Value!);
        Assert.False(table.Events[0].IsInDoubt);
        Ask(table, Third, "orders");
        table.Events.Clear();
        table.Apply(Next(), Second.Node, new LockOperation.Close(Second.Number));
        Assert.Equal([7], Assert.Single(table.Events).Value!);
        Assert.True(table.Events[0].IsInDoubt);
        table.Apply(Next(), Third.Node, new LockOperation.Release(Third.Number, 1));
        table.Events.Clear();
        Ask(table, First, "orders", 2);
        Assert.Empty(Assert.Single(table.Events).Value!);
    }

    [Theory]
    [InlineData("released", false)]
    [InlineData("ended", false)]
    [InlineData("lost", true)]
    [InlineData("node lost", true)]
    [InlineData("released before this view", true)]
    public void A_value_is_in_doubt_after_a_loss_also_before_the_first_write_and_not_after_an_end_in_good_order(string how, bool isInDoubt)
    {
        var table = Begun();
        table.ProtocolVersion = 1;
        Ask(table, First, "orders");
        Ask(table, Second, "orders");
        table.Events.Clear();
        if (how == "node lost") Begin(table, 2, isClear: true, Second, Third);
        else
        {
            table.Apply(Next(), First.Node, how switch
            {
                "ended" => new LockOperation.Close(First.Number),
                "lost" => new LockOperation.Close(First.Number, IsLost: true),
                _ => new LockOperation.Release(First.Number, 1, IsReplay: how != "released"),
            });
        }

        Assert.Equal((Second, LockEventKind.Granted, isInDoubt), (Assert.Single(table.Events).Session, table.Events[0].Kind, table.Events[0].IsInDoubt));
    }

    [Fact]
    public void Whoever_only_tries_hears_when_it_is_known_whether_the_lock_is_free()
    {
        var table = Begun();
        Begin(table, 2, isClear: false, Second, Third);
        table.Events.Clear();
        Try(table, Second, "orders");
        Assert.Empty(table.Events);
        table.OnEarlierLeasesExpired(Next());
        Assert.Equal([Second], Granted(table));

        Begin(table, 10, isClear: false, Second, Third);
        table.Events.Clear();
        Try(table, Third, "mail");
        table.OnIndefinitePartition(Next());   // the absent node may hold the lock for as long as the partition lasts
        Assert.Equal((Third, LockEventKind.Busy), (Assert.Single(table.Events).Session, table.Events[0].Kind));
    }

    [Fact]
    public void Tokens_rise_with_each_view()
    {
        var table = Begun();
        Ask(table, Second, "orders");
        var first = Assert.Single(table.Events).Token;
        table.Apply(Next(), Second.Node, new LockOperation.Release(Second.Number, 1));
        Begin(table, 2, isClear: true, Second);
        table.Events.Clear();
        Ask(table, Second, "orders", 2);
        Assert.True(Assert.Single(table.Events).Token > first);
    }

    [Fact]
    public void Two_holders_that_want_each_other_gone_are_not_left_waiting()
    {
        var table = Begun();
        Ask(table, First, "orders", mode: LockMode.ProtectedRead);
        Ask(table, Second, "orders", mode: LockMode.ProtectedRead);
        table.Events.Clear();
        table.Apply(Next(), First.Node, new LockOperation.Convert(First.Number, 1, LockMode.Exclusive, Waits: true));
        table.Apply(Next(), Second.Node, new LockOperation.Convert(Second.Number, 1, LockMode.Exclusive, Waits: true));
        Assert.Equal([(Second, LockEventKind.Wanted), (Second, LockEventKind.Deadlock)], table.Events.Select(news => (news.Session, news.Kind)));
    }

    [Fact]
    public void A_program_goes_on_with_its_locks_at_another_member()
    {
        var table = Begun();
        Ask(table, First, "orders");
        Ask(table, First, "mail", 2);
        Ask(table, Third, "orders");
        Ask(table, Third, "mail", 2, LockMode.Null);
        table.Events.Clear();
        var next = Second with { Number = 5 };
        table.Apply(Next(), next.Node, new LockOperation.Resume(next.Number, First));
        Assert.Equal([(First, LockEventKind.Lost), (next, LockEventKind.Resumed)], table.Events.Select(news => (news.Session, news.Kind)));
        Assert.Equal([1UL, 2UL], table.LocksOf(next).Select(entry => entry.Request));

        table.Apply(Next(), First.Node, new LockOperation.Close(First.Number));   // the former daemon's final operation for this session
        Assert.Equal(LockMode.Exclusive, table.Find(next, 1)?.Held);
        table.Events.Clear();
        table.Apply(Next(), next.Node, new LockOperation.Release(next.Number, 1));
        Assert.Equal([Third], Granted(table));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Nobody_goes_on_with_what_a_lost_node_has_or_what_an_operator_took(bool isRevoked)
    {
        var table = Begun();
        Ask(table, First, "orders");
        if (isRevoked) table.Apply(Next(), Third.Node, new LockOperation.Revoke(First.Number, First.Node));
        else Begin(table, 2, isClear: false, Second, Third);
        var next = Second with { Number = 5 };
        table.Apply(Next(), next.Node, new LockOperation.Resume(next.Number, First));
        Assert.Empty(table.LocksOf(next));
        Assert.Equal(LockMode.Exclusive, table.Find(First, 1)?.Held);   // held until the session's lease expires
    }

    [Fact]
    public void Who_tries_is_not_refused_because_others_try()
    {
        var table = Begun();
        table.ProtocolVersion = 1;
        table.Apply(Next(), First.Node, new LockOperation.Acquire(First.Number, 1, "orders", LockMode.Exclusive, Waits: true, IsCached: true));
        foreach (var reader in (SessionId[])[Second, Third]) table.Apply(Next(), reader.Node, new LockOperation.Acquire(reader.Number, 2, "orders", LockMode.ProtectedRead, Waits: false));
        Assert.DoesNotContain(table.Events, static news => news.Kind == LockEventKind.Busy);
        table.Events.Clear();
        table.Apply(Next(), First.Node, new LockOperation.Release(First.Number, 1));
        Assert.Equal([Second, Third], Granted(table));
    }

    [Fact]
    public void Who_was_revoked_at_a_daemon_that_has_gone_is_not_somebody_of_the_next_one()
    {
        var table = Begun();
        table.Apply(Next(), First.Node, new LockOperation.Acquire(First.Number, 1, "orders", LockMode.Exclusive, Waits: true));
        table.Events.Clear();

        table.Apply(Next(), Third.Node, new LockOperation.Revoke(First.Number, First.Node, First.Incarnation + 1));
        Assert.Empty(table.Events);
        table.Apply(Next(), Third.Node, new LockOperation.Revoke(First.Number, First.Node, First.Incarnation));
        Assert.Equal(LockEventKind.Revoked, Assert.Single(table.Events).Kind);
    }

    [Fact]
    public void Who_asks_again_for_the_first_lock_of_its_work_is_refused_where_others_wait_for_the_rest()
    {
        var table = Begun();
        table.ProtocolVersion = 1;
        void Ask(SessionId who, ulong request, string name, ulong firstOfWork) =>
            table.Apply(Next(), who.Node, new LockOperation.Acquire(who.Number, request, name, LockMode.Exclusive, Waits: true, FirstRequestOfWorkUnit: firstOfWork));
        Ask(First, 2, "b", firstOfWork: 1);   // the request for this work unit's first lock was lost in a view change
        Ask(Second, 1, "a", firstOfWork: 0);
        Ask(Second, 2, "b", firstOfWork: 1);
        table.Events.Clear();

        Ask(First, 1, "a", firstOfWork: 0);

        Assert.Equal((First, 1UL, LockEventKind.Deadlock), (table.Events[0].Session, table.Events[0].Request, table.Events[0].Kind));
    }

    [Fact]
    public void Whoever_has_one_of_several_slots_alone_gets_a_higher_token_than_those_who_had_the_others()
    {
        var table = Begun();
        table.ProtocolVersion = 3;
        foreach (var one in new[] { First, Second }) table.Apply(Next(), one.Node, new LockOperation.Acquire(one.Number, 1, "slots", LockMode.Exclusive, Waits: true, Slots: 2));
        var highest = table.Events.Max(static news => news.Token);
        table.Apply(Next(), Second.Node, new LockOperation.Release(Second.Number, 1));
        table.Events.Clear();

        table.Apply(Next(), First.Node, new LockOperation.Convert(First.Number, 1, LockMode.Exclusive, Waits: true));

        Assert.True(Assert.Single(table.Events).Token > highest);
    }

    private static LockTable Begun()
    {
        var table = new LockTable();
        Begin(table, 1, isClear: true, First, Second, Third);
        return table;
    }

    private static void Begin(LockTable table, ulong era, bool isClear, params SessionId[] sessions)
    {
        _era = era;
        table.BeginView(new LogPosition(era, 0), sessions.Select(session => KeyValuePair.Create(session.Node, session.Incarnation)), sessions.ToHashSet(), new HashSet<SessionId>(), isClear, new HashSet<NodeId>());
    }

    private static LogPosition Next() => new(_era, ++_step);

    private static void Ask(LockTable table, SessionId session, string name, ulong request = 1, LockMode mode = LockMode.Exclusive) =>
        table.Apply(Next(), session.Node, new LockOperation.Acquire(session.Number, request, name, mode, Waits: true));

    private static void Try(LockTable table, SessionId session, string name) => table.Apply(Next(), session.Node, new LockOperation.Acquire(session.Number, 9, name, LockMode.Exclusive, Waits: false));

    private static List<SessionId> Granted(LockTable table)
    {
        var granted = table.Events.Where(news => news.Kind == LockEventKind.Granted).Select(news => news.Session).ToList();
        table.Events.Clear();
        return granted;
    }
}
