using Membership.Links;
using Membership.Replication;

namespace Membership.Dlm.Tests;

/// <summary>What the loss of a node does to locks.</summary>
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
        table.Cleared(Next());
        Assert.Equal([Second], Granted(table));
    }

    [Fact]
    public void A_lock_that_looks_free_waits_like_one_of_a_lost_node()
    {
        var table = Begun();
        Begin(table, 2, isClear: false, Second, Third);
        Ask(table, Second, "orders");
        Assert.Empty(Granted(table));
        table.Cleared(Next());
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
        table.News.Clear();
        table.Apply(Next(), Second.Node, new LockOperation.Release(Second.Number, 1, Again: true));
        Assert.Empty(Granted(table));
        table.Cleared(Next());
        Assert.Equal([Third], Granted(table));
    }

    [Fact]
    public void What_was_given_back_in_an_earlier_view_is_not_known_to_be_free()
    {
        var table = Begun();
        Ask(table, Second, "orders");
        Ask(table, Third, "orders", 2, LockMode.Null);   // keeps the name known
        Begin(table, 2, isClear: false, Second, Third);
        table.Apply(Next(), Second.Node, new LockOperation.Release(Second.Number, 1));
        Begin(table, 3, isClear: false, Second, Third);
        table.News.Clear();
        Ask(table, Third, "orders");
        Assert.Empty(Granted(table));
        table.Cleared(Next());
        Assert.Equal([Third], Granted(table));
    }

    [Fact]
    public void What_is_given_back_after_the_lease_was_over_is_not_known_to_be_free()
    {
        var table = Begun();
        Ask(table, Second, "orders");
        Ask(table, Third, "orders");
        table.News.Clear();
        (_era, SessionId[] members) = (2, [Second, Third]);
        table.BeginView(new Place(2, 0), members.Select(session => KeyValuePair.Create(session.Node, session.Boot)), new HashSet<SessionId> { Third }, new HashSet<SessionId> { Second }, isClear: false, new HashSet<NodeId>());
        table.Apply(Next(), Second.Node, new LockOperation.Release(Second.Number, 1));
        Assert.Empty(Granted(table));
        table.Cleared(Next());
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
        Assert.Empty(Granted(table));   // a reader of the lost node may go on
        table.Cleared(Next());
        Assert.Equal([Third], Granted(table));
    }

    [Fact]
    public void Who_comes_back_with_his_session_in_time_has_his_lock_still()
    {
        var table = Begun();
        Ask(table, First, "orders");
        Begin(table, 2, isClear: false, Second, Third);
        Begin(table, 3, isClear: false, First, Second, Third);
        table.Cleared(Next());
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
        table.News.Clear();
        table.BeginView(new Place(9, 0), [KeyValuePair.Create(Second.Node, Second.Boot), KeyValuePair.Create(Third.Node, Third.Boot)], new HashSet<SessionId> { Third }, new HashSet<SessionId>(), isClear: false, new HashSet<NodeId>());
        Assert.Empty(Granted(table));   // what the lost node has may be more by now
    }

    [Fact]
    public void A_value_lasts_as_long_as_somebody_is_at_the_lock_and_is_in_doubt_after_a_loss()
    {
        var table = Begun();
        Ask(table, First, "orders");
        Ask(table, Second, "orders");
        table.Apply(Next(), First.Node, new LockOperation.Write(First.Number, 1, [7]));
        table.Apply(Next(), Second.Node, new LockOperation.Write(Second.Number, 1, [8]));   // it only waits
        table.News.Clear();
        table.Apply(Next(), First.Node, new LockOperation.Release(First.Number, 1));
        Assert.Equal([7], Assert.Single(table.News).Value!);
        Assert.False(table.News[0].IsInDoubt);
        Ask(table, Third, "orders");
        table.News.Clear();
        table.Apply(Next(), Second.Node, new LockOperation.Close(Second.Number));
        Assert.Equal([7], Assert.Single(table.News).Value!);
        Assert.True(table.News[0].IsInDoubt);
        table.Apply(Next(), Third.Node, new LockOperation.Release(Third.Number, 1));
        table.News.Clear();
        Ask(table, First, "orders", 2);
        Assert.Empty(Assert.Single(table.News).Value!);
    }

    [Theory]
    [InlineData("given back", false)]
    [InlineData("ended", false)]
    [InlineData("lost", true)]
    [InlineData("node lost", true)]
    [InlineData("given back before this view", true)]
    public void A_value_is_in_doubt_after_a_loss_also_before_the_first_write_and_not_after_an_end_in_good_order(string how, bool isInDoubt)
    {
        var table = Begun();
        table.Rules = 1;
        Ask(table, First, "orders");
        Ask(table, Second, "orders");
        table.News.Clear();
        if (how == "node lost") Begin(table, 2, isClear: true, Second, Third);
        else
        {
            table.Apply(Next(), First.Node, how switch
            {
                "ended" => new LockOperation.Close(First.Number),
                "lost" => new LockOperation.Close(First.Number, IsLost: true),
                _ => new LockOperation.Release(First.Number, 1, Again: how != "given back"),
            });
        }

        Assert.Equal((Second, LockNewsKind.Granted, isInDoubt), (Assert.Single(table.News).Session, table.News[0].What, table.News[0].IsInDoubt));
    }

    [Fact]
    public void Whoever_only_tries_hears_when_it_is_known_whether_the_lock_is_free()
    {
        var table = Begun();
        Begin(table, 2, isClear: false, Second, Third);
        table.News.Clear();
        Try(table, Second, "orders");
        Assert.Empty(table.News);
        table.Cleared(Next());
        Assert.Equal([Second], Granted(table));

        Begin(table, 10, isClear: false, Second, Third);
        table.News.Clear();
        Try(table, Third, "mail");
        table.Parted(Next());   // the node that is gone may have it for as long as it is away
        Assert.Equal((Third, LockNewsKind.Busy), (Assert.Single(table.News).Session, table.News[0].What));
    }

    [Fact]
    public void Tokens_rise_with_each_view()
    {
        var table = Begun();
        Ask(table, Second, "orders");
        var first = Assert.Single(table.News).Token;
        table.Apply(Next(), Second.Node, new LockOperation.Release(Second.Number, 1));
        Begin(table, 2, isClear: true, Second);
        table.News.Clear();
        Ask(table, Second, "orders", 2);
        Assert.True(Assert.Single(table.News).Token > first);
    }

    [Fact]
    public void Two_holders_that_want_each_other_gone_are_not_left_waiting()
    {
        var table = Begun();
        Ask(table, First, "orders", mode: LockMode.ProtectedRead);
        Ask(table, Second, "orders", mode: LockMode.ProtectedRead);
        table.News.Clear();
        table.Apply(Next(), First.Node, new LockOperation.Convert(First.Number, 1, LockMode.Exclusive, Waits: true));
        table.Apply(Next(), Second.Node, new LockOperation.Convert(Second.Number, 1, LockMode.Exclusive, Waits: true));
        Assert.Equal([(Second, LockNewsKind.Wanted), (Second, LockNewsKind.Deadlock)], table.News.Select(news => (news.Session, news.What)));
    }

    [Fact]
    public void A_program_goes_on_with_its_locks_at_another_member()
    {
        var table = Begun();
        Ask(table, First, "orders");
        Ask(table, First, "mail", 2);
        Ask(table, Third, "orders");
        Ask(table, Third, "mail", 2, LockMode.Null);
        table.News.Clear();
        var next = Second with { Number = 5 };
        table.Apply(Next(), next.Node, new LockOperation.Resume(next.Number, First));
        Assert.Equal([(First, LockNewsKind.Lost), (next, LockNewsKind.Resumed)], table.News.Select(news => (news.Session, news.What)));
        Assert.Equal([1UL, 2UL], table.LocksOf(next).Select(entry => entry.Request));

        table.Apply(Next(), First.Node, new LockOperation.Close(First.Number));   // the last word of its former daemon
        Assert.Equal(LockMode.Exclusive, table.Find(next, 1)?.Held);
        table.News.Clear();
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
        Assert.Equal(LockMode.Exclusive, table.Find(First, 1)?.Held);   // until its time is over
    }

    [Fact]
    public void Who_tries_is_not_refused_because_others_try()
    {
        var table = Begun();
        table.Rules = 1;
        table.Apply(Next(), First.Node, new LockOperation.Acquire(First.Number, 1, "orders", LockMode.Exclusive, Waits: true, Keeps: true));
        foreach (var reader in (SessionId[])[Second, Third]) table.Apply(Next(), reader.Node, new LockOperation.Acquire(reader.Number, 2, "orders", LockMode.ProtectedRead, Waits: false));
        Assert.DoesNotContain(table.News, static news => news.What == LockNewsKind.Busy);
        table.News.Clear();
        table.Apply(Next(), First.Node, new LockOperation.Release(First.Number, 1));
        Assert.Equal([Second, Third], Granted(table));
    }

    [Fact]
    public void Who_was_revoked_at_a_daemon_that_has_gone_is_not_somebody_of_the_next_one()
    {
        var table = Begun();
        table.Apply(Next(), First.Node, new LockOperation.Acquire(First.Number, 1, "orders", LockMode.Exclusive, Waits: true));
        table.News.Clear();

        table.Apply(Next(), Third.Node, new LockOperation.Revoke(First.Number, First.Node, First.Boot + 1));
        Assert.Empty(table.News);
        table.Apply(Next(), Third.Node, new LockOperation.Revoke(First.Number, First.Node, First.Boot));
        Assert.Equal(LockNewsKind.Revoked, Assert.Single(table.News).What);
    }

    [Fact]
    public void Who_asks_again_for_the_first_lock_of_its_work_is_refused_where_others_wait_for_the_rest()
    {
        var table = Begun();
        table.Rules = 1;
        void Ask(SessionId who, ulong request, string name, ulong firstOfWork) =>
            table.Apply(Next(), who.Node, new LockOperation.Acquire(who.Number, request, name, LockMode.Exclusive, Waits: true, FirstOfWork: firstOfWork));
        Ask(First, 2, "b", firstOfWork: 1);   // a view has swallowed the question for its first lock
        Ask(Second, 1, "a", firstOfWork: 0);
        Ask(Second, 2, "b", firstOfWork: 1);
        table.News.Clear();

        Ask(First, 1, "a", firstOfWork: 0);

        Assert.Equal((First, 1UL, LockNewsKind.Deadlock), (table.News[0].Session, table.News[0].Request, table.News[0].What));
    }

    [Fact]
    public void Whoever_has_one_of_several_slots_alone_gets_a_higher_token_than_those_who_had_the_others()
    {
        var table = Begun();
        table.Rules = 3;
        foreach (var one in new[] { First, Second }) table.Apply(Next(), one.Node, new LockOperation.Acquire(one.Number, 1, "slots", LockMode.Exclusive, Waits: true, Slots: 2));
        var highest = table.News.Max(static news => news.Token);
        table.Apply(Next(), Second.Node, new LockOperation.Release(Second.Number, 1));
        table.News.Clear();

        table.Apply(Next(), First.Node, new LockOperation.Convert(First.Number, 1, LockMode.Exclusive, Waits: true));

        Assert.True(Assert.Single(table.News).Token > highest);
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
        table.BeginView(new Place(era, 0), sessions.Select(session => KeyValuePair.Create(session.Node, session.Boot)), sessions.ToHashSet(), new HashSet<SessionId>(), isClear, new HashSet<NodeId>());
    }

    private static Place Next() => new(_era, ++_step);

    private static void Ask(LockTable table, SessionId session, string name, ulong request = 1, LockMode mode = LockMode.Exclusive) =>
        table.Apply(Next(), session.Node, new LockOperation.Acquire(session.Number, request, name, mode, Waits: true));

    private static void Try(LockTable table, SessionId session, string name) => table.Apply(Next(), session.Node, new LockOperation.Acquire(session.Number, 9, name, LockMode.Exclusive, Waits: false));

    private static List<SessionId> Granted(LockTable table)
    {
        var granted = table.News.Where(news => news.What == LockNewsKind.Granted).Select(news => news.Session).ToList();
        table.News.Clear();
        return granted;
    }
}
