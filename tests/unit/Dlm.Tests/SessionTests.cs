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
    private static readonly Instant OthersEnd = new(9_000_000_000);

    private readonly List<LockEvent> _news = [];
    private readonly List<byte[]> _submitted = [];
    private readonly List<LatencyHint> _whoWaits = [];
    private readonly LockNode _node;
    private readonly uint _session;
    private ulong _era;
    private int _room = int.MaxValue;
    private bool _mayHold = true;

    public SessionTests()
    {
        _node = new LockNode(Self, 1, null!);   // these tests never query the nodes that are confirmed down
        _session = _node.Open(default, default, Lease);
        BeginView();
    }

    private IReplicatedTable Table => _node;

    [Fact]
    public void What_is_granted_while_a_view_breaks_up_is_told_when_the_next_one_knows_it()
    {
        Acquire();
        Table.Suspend();
        ApplyAll();
        Assert.Empty(_news);
        BeginView();
        Assert.Equal([LockEventKind.Granted], _news.Select(news => news.Kind));
    }

    [Fact]
    public void What_a_view_knows_that_has_ended_with_the_same_input_is_not_told()
    {
        Acquire();
        Table.Suspend();
        ApplyAll();
        BeginView(breaksUp: true);
        Assert.Empty(_news);
        BeginView();
        Assert.Equal([LockEventKind.Granted], _news.Select(news => news.Kind));
    }

    [Fact]
    public void What_is_granted_before_the_node_has_a_lease_is_told_when_it_has_one()
    {
        _mayHold = false;
        Acquire();
        ApplyAll();
        Assert.Empty(_news);
        Assert.False(_node.HoldsAnyLock);   // so a lease expiry has nothing to revoke
        _mayHold = true;
        ApplyAll();
        Assert.Equal([LockEventKind.Granted], _news.Select(news => news.Kind));
    }

    [Fact]
    public void Whom_an_operator_ends_while_a_view_breaks_up_gets_no_new_time()
    {
        Acquire();
        ApplyAll();
        Table.Suspend();
        _node.Revoke(_node.IdOf(_session), this);
        ApplyAll();
        BeginView();
        Assert.Null(_node.Extend(_session, default, default, Lease));
    }

    [Fact]
    public void What_is_given_back_while_a_view_breaks_up_the_next_one_on_this_side_has()
    {
        Table.SetProtocolVersion(1);
        Acquire(1);
        Acquire(2);
        ApplyAll();
        Table.Suspend();
        _node.Release(_session, 1, this);
        ApplyAll();
        BeginView(isClear: false);
        Assert.Equal([1UL, 2UL], _news.Where(news => news.Kind == LockEventKind.Granted).Select(news => news.Request));
    }

    [Fact]
    public void What_the_next_view_does_not_know_is_asked_for_again()
    {
        Acquire();
        Table.Suspend();
        _submitted.Clear();   // the request was ordered, but no other node delivered it
        BeginView();
        Assert.Single(_submitted);
        ApplyAll();
        Assert.Equal([LockEventKind.Granted], _news.Select(news => news.Kind));
    }

    [Fact]
    public void Who_is_silent_for_longer_than_his_time_has_lost_his_locks()
    {
        Acquire();
        ApplyAll();
        _node.Extend(_session, default, new Instant(2_000_000_000), Lease);
        _node.OnTick(new Instant(2_100_000_000), this);
        Assert.Single(_news);
        _node.OnTick(_node.NextDeadline, this);
        Assert.Equal((LockEventKind.Lost, 0UL), (_news[^1].Kind, _news[^1].Request));
        Assert.Null(_node.Extend(_session, default, default, Lease));
        ApplyAll();
        Assert.Empty(_node.Entries);
    }

    [Fact]
    public void The_end_of_the_lease_ends_who_holds_and_nobody_else()
    {
        Acquire();
        ApplyAll();
        var other = _node.Open(default, default, Lease);
        _node.OnLeaseExpired(this);
        Assert.Null(_node.Extend(_session, default, default, Lease));
        Assert.NotNull(_node.Extend(other, default, default, Lease));
    }

    [Fact]
    public void What_only_the_next_view_believes_to_be_held_is_given_back_again()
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
    public void Who_comes_from_another_node_hears_what_he_has_and_has_no_time_before(bool breaksUp)
    {
        Acquire();
        ApplyAll();
        var next = _node.Open(default, new Instant(900), Lease);
        Assert.True(_node.Resume(next, _node.IdOf(_session), this));
        Assert.Equal(default(Instant), _node.Extend(next, default, new Instant(900), Lease));
        _news.Clear();
        if (breaksUp) Table.Suspend();
        ApplyAll();
        if (breaksUp)
        {
            Assert.Empty(_news);
            BeginView();
        }

        Assert.Equal([(1UL, LockEventKind.Granted), (0UL, LockEventKind.Resumed)], _news.Where(news => news.Session.Number == next).Select(news => (news.Request, news.Kind)));
        Assert.Equal(new Instant(900), _node.Extend(next, default, new Instant(900), Lease));
    }

    [Fact]
    public void Who_comes_from_another_node_is_silent_when_the_time_is_over_that_it_may_have_given_him()
    {
        var next = ComeFromAnotherNode();
        _node.OnTick(new Instant(5_000_000_000), this);   // this node was partitioned in the meantime
        ApplyAll();
        Assert.DoesNotContain(_news, news => news.Session.Number == next && news.Kind == LockEventKind.Lost);
        _node.OnTick(new Instant(8_000_000_000), this);
        ApplyAll();
        Assert.Single(_node.Entries);
        _node.OnTick(OthersEnd, this);
        ApplyAll();
        Assert.Empty(_node.Entries);
    }

    [Theory]
    [InlineData(null)]
    [InlineData(0u)]
    [InlineData(1u)]
    public void What_ends_with_the_lease_nobody_else_gets_before_a_program_with_a_slow_clock_has_stopped(uint? rulesOfNewView)
    {
        _node.Extend(_session, default, new Instant(1_000_000_000), Lease);
        Acquire();
        ApplyAll();
        _news.Clear();

        _node.IsLeaseExpired = true;
        _node.OnLeaseExpired(this);

        Assert.Equal(LockEventKind.Lost, Assert.Single(_news).Kind);
        Assert.Null(_node.Extend(_session, new Instant(1_000_000_000), new Instant(2_000_000_000), Lease));
        if (rulesOfNewView is { } rules)
        {
            Table.EndView();
            BeginView(rules: rules);
        }

        _node.OnTick(new Instant(1_199_000_000), this);
        ApplyAll();
        Assert.Single(_node.Entries);
        _node.OnTick(new Instant(1_200_000_000), this);
        ApplyAll();
        Assert.Empty(_node.Entries);
    }

    [Theory]
    [InlineData(0u)]
    [InlineData(1u)]
    public void Who_comes_from_another_node_and_hears_nothing_while_the_lease_ends_keeps_others_out_as_long_as_he_may_act(uint rules)
    {
        var next = ComeFromAnotherNode();
        Table.Suspend();
        ApplyAll();

        _node.IsLeaseExpired = true;
        Table.EndView();
        BeginView(rules: rules);

        Assert.Null(_node.Extend(next, default, new Instant(900), Lease));
        _node.OnTick(new Instant(8_000_000_000), this);
        ApplyAll();
        Assert.Single(_node.Entries);
        _node.OnTick(OthersEnd, this);
        ApplyAll();
        Assert.Empty(_node.Entries);
    }

    [Fact]
    public void Who_is_gone_before_he_hears_what_he_has_leaves_nothing()
    {
        var next = ComeFromAnotherNode();
        _node.Close(next, isLost: false, this);
        ApplyAll();
        Assert.Empty(_node.Entries);
    }

    [Fact]
    public void Who_gives_back_more_than_may_be_under_way_has_nothing_left()
    {
        const int count = 100;
        for (var request = 1UL; request <= count; request++) Acquire(request, $"item {request}");
        ApplyAll();
        Assert.Equal(count, _node.Entries.Count());

        _room = 10;
        for (var request = 1UL; request <= count; request++) _node.Release(_session, request, this);
        Assert.Equal(LockSubmitResult.TooManyInFlight, _node.Acquire(_session, [new LockOperation.Acquire(_session, count + 1, "orders", LockMode.Exclusive, Waits: true)], this));   // only new requests are refused, never releases
        while (_submitted.Count > 0) ApplyAll();
        Assert.Empty(_node.Entries);
    }

    [Fact]
    public void What_could_not_be_said_before_a_new_view_is_not_said_there_as_if_it_were_news()
    {
        Acquire();
        ApplyAll();
        _room = 0;
        _node.Release(_session, 1, this);
        _room = int.MaxValue;
        BeginView();
        Assert.Equal([new LockOperation.Release(_session, 1, IsReplay: true)], _submitted.Select(static operation => LockOperation.Read(operation)));
    }

    [Fact]
    public void What_was_given_back_in_another_view_is_sent_as_something_that_others_may_have_had_since()
    {
        var rewritten = Table.Rewrite(new LockOperation.Release(_session, 1).ToBytes(), encodedVersion: 0);
        Assert.Equal(new LockOperation.Release(_session, 1, IsReplay: true), LockOperation.Read(rewritten));
    }

    [Fact]
    public void Each_question_for_another_mode_has_an_answer()
    {
        Table.SetProtocolVersion(1);
        LockSubmitResult Convert(LockMode mode, ulong request = 1) => _node.Convert(_session, new LockOperation.Convert(_session, request, mode, Waits: true), this);
        Assert.Equal(LockSubmitResult.NotHeld, Convert(LockMode.Exclusive));
        var other = _node.Open(default, default, Lease);
        foreach (var session in (uint[])[_session, other]) _node.Acquire(session, [new LockOperation.Acquire(session, 1, "orders", LockMode.ProtectedRead, Waits: true)], this);
        Assert.Equal(LockSubmitResult.NotHeld, Convert(LockMode.Exclusive));   // the request is not granted yet
        ApplyAll();
        Assert.Equal(LockSubmitResult.Accepted, Convert(LockMode.Exclusive));
        ApplyAll();
        Assert.Equal(LockSubmitResult.Converting, Convert(LockMode.ProtectedWrite));
        _news.Clear();

        Assert.Equal(LockSubmitResult.Accepted, Convert(LockMode.ProtectedRead));   // converting to the held mode cancels the pending conversion

        ApplyAll();
        Assert.Equal((LockEventKind.Granted, LockMode.ProtectedRead), (Assert.Single(_news).Kind, _news[0].Mode));
        Assert.All(_node.Entries, static line => Assert.Null(line.Wanted));
    }

    [Fact]
    public void A_number_names_one_lock_and_who_comes_from_another_node_may_ask_again_for_what_he_waits_for()
    {
        Acquire();
        ApplyAll();
        LockSubmitResult Ask(uint session, ulong request) => _node.Acquire(session, [new LockOperation.Acquire(session, request, "mail", LockMode.Exclusive, Waits: true)], this);
        Assert.Equal(LockSubmitResult.NumberInUse, Ask(_session, 1));

        var former = _node.Open(default, default, Lease);
        Ask(_session, 2);
        Ask(former, 1);
        ApplyAll();
        var next = _node.Open(default, default, Lease);
        _node.Resume(next, _node.IdOf(former), this);
        ApplyAll();
        _submitted.Clear();   // drops the operation that closes the former session
        Assert.Equal((LockSubmitResult.Accepted, LockSubmitResult.NumberInUse), (Ask(next, 1), Ask(next, 1)));
        Assert.Empty(_submitted);
    }

    [Theory]
    [InlineData(false, LatencyHint.NoMemberWaits, LatencyHint.SenderWaits)]
    [InlineData(true, LatencyHint.AnyMemberWaits, LatencyHint.AnyMemberWaits)]
    public void The_ring_may_take_its_time_only_with_a_lock_that_no_other_node_wants(bool isWanted, LatencyHint forRelease, LatencyHint forNext)
    {
        var (other, writer) = (new NodeId(2), new StateWriter());
        Table.WriteLocal(writer);
        Table.BeginView(new LogPosition(++_era, 0), [new ReplicaMember(Self, 1, writer.ToArray(), 0), new ReplicaMember(other, 1, writer.ToArray(), 0)], earlierLeasesExpired: true);
        Acquire();
        ApplyAll();
        if (isWanted) Table.Apply(new LogPosition(_era, 2), other, new LockOperation.Acquire(_session, 1, "orders", LockMode.Exclusive, Waits: true).ToBytes());

        _node.Release(_session, 1, this);
        Acquire(request: 2);

        Assert.Equal([LatencyHint.SenderWaits, forRelease, forNext], _whoWaits);
    }

    ulong ILockEffects.SubmitLockOperation(ReadOnlySpan<byte> operation, LatencyHint whoWaits)
    {
        if (_submitted.Count >= _room) return 0;
        _submitted.Add(operation.ToArray());
        _whoWaits.Add(whoWaits);
        return 1;
    }

    void ILockEffects.OnLockEvent(in LockEvent lockEvent) => _news.Add(lockEvent);

    /// <summary>Acquires a lock and starts to migrate its session to a new one. Returns the new session's number.</summary>
    private uint ComeFromAnotherNode()
    {
        Acquire();
        ApplyAll();
        var next = _node.Open(default, default, Lease);
        _node.Resume(next, _node.IdOf(_session), this);
        return next;
    }

    private void Acquire(ulong request = 1, string name = "orders") => Assert.Equal(LockSubmitResult.Accepted, _node.Acquire(_session, [new LockOperation.Acquire(_session, request, name, LockMode.Exclusive, Waits: true)], this));

    private void ApplyAll()
    {
        foreach (var operation in _submitted) Table.Apply(new LogPosition(_era, 1), Self, operation);
        _submitted.Clear();   // frees the in-flight capacity
        _node.ProcessPendingWork(1, OthersEnd, _mayHold, this);
    }

    private void BeginView(bool breaksUp = false, bool isClear = true, uint rules = 0)
    {
        var writer = new StateWriter { ProtocolVersion = rules };
        Table.WriteLocal(writer);
        Table.BeginView(new LogPosition(++_era, 0), [new ReplicaMember(Self, 1, writer.ToArray(), rules)], isClear);
        if (breaksUp) Table.Suspend();
        _node.ProcessPendingWork(1, OthersEnd, _mayHold, this);
    }
}
