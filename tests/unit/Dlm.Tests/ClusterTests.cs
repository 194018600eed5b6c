using Membership.Links;

namespace Membership.Dlm.Tests;

/// <summary>Multi-node regression scenarios in which a lock once had two holders at the same time, or was never granted again.</summary>
public sealed class ClusterTests
{
    [Theory]
    [InlineData(0, 1)]
    [InlineData(1, 1024)]
    public void Tokens_leave_room_for_takings_and_rise_also_where_an_era_has_used_up_its_steps(uint rules, uint takings)
    {
        var cluster = new LockCluster { Rules = rules, StepsMax = 10 };
        var (n1, n2) = (cluster.Start(1, 11), cluster.Start(2, 21));
        var session = n1.Open();
        cluster.Form(n1, n2);
        for (var request = 1UL; request <= 20; request++)
        {
            n1.Ask(session, request: request);
            cluster.Order();
            n1.Input(() => n1.Locks.Release(session, request, n1));
            cluster.Order();
        }

        var granted = n1.Heard.Where(static news => news.Kind == LockEventKind.Granted).ToList();
        Assert.Equal(Enumerable.Repeat(takings, 20), granted.Select(static news => news.AcquisitionsAllowed));
        Assert.All(granted.Zip(granted.Skip(1)), pair => Assert.True(pair.Second.Token >= pair.First.Token + takings));
        Assert.Equal(rules > 0 ? [4, 5, 6, 7] : [4], n1.Eras);
    }

    /// <summary>The absent peer may hold locks for as long as the partition lasts, but a lock that was released on this node is known to be free.</summary>
    [Fact]
    public void A_node_alone_hands_its_locks_on_also_after_an_era_has_used_up_its_steps()
    {
        var cluster = new LockCluster { Rules = 3, StepsMax = 10, QuorateAlone = [new NodeId(1), new NodeId(2)] };
        var (n1, n2) = (cluster.Start(1, 11), cluster.Start(2, 21));
        var session = n1.Open();
        cluster.Form(n1, n2);
        n1.Ask(session);
        cluster.Order();
        cluster.Install(8, true, n1);
        cluster.Order();

        for (var request = 1UL; request <= 20; request++)
        {
            n1.Input(() => n1.Locks.Release(session, request, n1));
            cluster.Order();
            n1.Ask(session, request: request + 1);
            cluster.Order();
        }

        Assert.Equal(21, n1.Heard.Count(static news => news.Kind == LockEventKind.Granted));
    }

    /// <summary>
    /// Node 1 is partitioned for less than its lease. Its client releases the lock during the partition or right after node 1 rejoins. While the table snapshot is being sent to node 1, node 2 is killed and node 3 is partitioned. If the release was already ordered, the lock may have a new holder on node 3. Neither node 1 nor the restarted node 2 knows this.
    /// </summary>
    [Theory]
    [InlineData(0, false)]
    [InlineData(1, false)]
    [InlineData(0, true)]
    [InlineData(1, true)]
    public void What_is_given_back_again_in_a_later_view_may_have_another_holder_outside(uint rules, bool isBack)
    {
        var cluster = new LockCluster { Rules = rules };
        var (n1, n2, n3) = (cluster.Start(1, 11), cluster.Start(2, 21), cluster.Start(3, 31));
        var (first, next, waiting) = (n1.Open(), n1.Open(), n3.Open());
        cluster.Form(n1, n2, n3);
        n1.Ask(first);
        cluster.Order();
        n3.Ask(waiting);
        for (var request = 2UL; request < 50; request++) n3.Ask(waiting, $"item {request}", request);   // makes the snapshot span many chunks
        cluster.Order();
        cluster.At(8);
        cluster.Confirm(n1, n2, n3);

        cluster.At(11);
        cluster.Install(8, true, n2, n3);
        cluster.Install(9, false, n1);
        cluster.Order();
        cluster.At(11.2);
        if (!isBack) n1.Input(() => n1.Locks.Release(first, 1, n1));
        cluster.At(11.5);
        cluster.Install(12, true, n1, n2, n3);
        while (cluster.HasReports) cluster.OrderOne();
        if (isBack) n1.Input(() => n1.Locks.Release(first, 1, n1));
        while (cluster.HasOperations) cluster.OrderOne();
        cluster.Confirm(n1, n2, n3);
        Assert.True(n1.Tables.IsReceivingSnapshot);
        Assert.Equal(isBack, n3.Heard.Exists(news => news is { Request: 1, Kind: LockEventKind.Granted } && news.Session.Number == waiting));
        var holdsUntil = n3.Tables.LeaseExpiresAt;
        cluster.Lose();

        cluster.At(14.6);
        var again = cluster.Start(2, 22);
        cluster.Install(16, true, n1, again);
        cluster.Order();
        n1.Ask(next);
        cluster.Order();
        Assert.True(cluster.Now < holdsUntil);
        Assert.DoesNotContain(n1.Heard, news => news.Session.Number == next && news.Kind == LockEventKind.Granted);

        cluster.At(25);
        cluster.Tick(n1, again);
        cluster.Confirm(n1, again);
        Assert.Contains(n1.Heard, news => news.Session.Number == next && news.Kind == LockEventKind.Granted);
    }

    /// <summary>
    /// Node 3 releases or downgrades its lock, and node 2 acquires it. Node 4, which knows this, restarts and forms a view with nodes 1 and 5, which do not. Node 3 joins them while its own lease and that of node 2 are still valid.
    /// </summary>
    [Theory]
    [InlineData(LockMode.ProtectedWrite, null, LockMode.Exclusive, false)]
    [InlineData(LockMode.ProtectedWrite, null, LockMode.Exclusive, true)]
    [InlineData(LockMode.Exclusive, LockMode.ProtectedRead, LockMode.ProtectedRead, false)]
    public void An_older_table_gives_nothing_by_what_it_says_of_a_node_that_knows_a_newer_one(LockMode had, LockMode? keeps, LockMode outside, bool breaksUp)
    {
        var cluster = new LockCluster { Rules = 3 };
        var (n1, n2, n3, n4, n5) = (cluster.Start(1, 11), cluster.Start(2, 21), cluster.Start(3, 31), cluster.Start(4, 41), cluster.Start(5, 51));
        var (first, second) = (n3.Open(), n2.Open());
        cluster.Form(n1, n2, n3, n4, n5);
        n3.Ask(first, mode: had);
        cluster.Order();
        cluster.Install(8, true, n2, n3, n4);
        cluster.Install(9, false, n1, n5);
        cluster.Order();
        cluster.At(9);
        cluster.Confirm(n2, n3, n4);
        cluster.At(12);
        cluster.Confirm(n2, n3, n4);
        cluster.Tick(n2, n3, n4);
        if (keeps is { } less) n3.Input(() => n3.Locks.Convert(first, new LockOperation.Convert(first, 1, less, Waits: true), n3));
        else n3.Input(() => n3.Locks.Release(first, 1, n3));
        n2.Ask(second, mode: outside);
        cluster.Order();
        Assert.Equal(outside, Assert.Single(n2.Heard).Mode);

        n4 = cluster.Start(4, 42);
        cluster.Install(12, true, n1, n4, n5);
        n1.Ask(n1.Open(), mode: LockMode.ConcurrentRead);
        cluster.Order();
        cluster.Confirm(n1, n4, n5);
        n3.Heard.Clear();
        cluster.Install(16, true, n1, n3, n4, n5);
        if (breaksUp)
        {
            while (!n3.Tables.IsPrimary) cluster.OrderOne();
            cluster.Lose();   // node 3 has adopted the stale table, and its corrections are not ordered yet
            cluster.Install(20, true, n1, n3, n4, n5);
        }

        cluster.Order();
        Assert.True(cluster.Now < n2.Tables.LeaseExpiresAt);
        Assert.DoesNotContain(n1.Heard.Concat(n3.Heard), static news => news.Kind == LockEventKind.Granted);

        cluster.At(18);
        cluster.Confirm(n1, n3, n4, n5);
        cluster.Tick(n1, n3, n4, n5);
        Assert.Equal(keeps is null, n1.Heard.Exists(static news => news.Kind == LockEventKind.Granted));   // after a downgrade, node 3 holds the lock until its client's lease expires
    }

    [Fact]
    public void A_circle_that_the_first_rules_overlooked_is_broken_when_newer_ones_begin()
    {
        var cluster = new LockCluster { Rules = 0 };
        var (n1, n2) = (cluster.Start(1, 11), cluster.Start(2, 21));
        var (one, other) = (n1.Open(), n2.Open());
        cluster.Form(n1, n2);
        void Ask(LockCluster.Member node, uint session, ulong request, string name, ulong firstOfWork)
        {
            node.Input(() => node.Locks.Acquire(session, [new LockOperation.Acquire(session, request, name, LockMode.Exclusive, Waits: true, FirstRequestOfWorkUnit: firstOfWork)], node));
            cluster.Order();
        }

        Ask(n1, one, 2, "b", firstOfWork: 1);   // the request for this work unit's first lock was lost in a view change
        Ask(n2, other, 1, "a", firstOfWork: 0);
        Ask(n2, other, 2, "b", firstOfWork: 1);
        Ask(n1, one, 1, "a", firstOfWork: 0);
        Assert.DoesNotContain(n1.Heard.Concat(n2.Heard), static news => news.Kind == LockEventKind.Deadlock);

        cluster.Rules = 3;
        cluster.Install(8, true, n1, n2);
        cluster.Order();

        Assert.Single(n1.Heard.Concat(n2.Heard), static news => news.Kind == LockEventKind.Deadlock);
    }

    /// <summary>Node 3 runs the first release and was briefly absent while the protocol version was raised. It treats every token as a lease renewal.</summary>
    [Fact]
    public void What_a_member_has_that_cannot_learn_of_newer_rules_goes_to_nobody_until_it_has_left()
    {
        var cluster = new LockCluster { Rules = 3 };
        var (n1, n2, n3) = (cluster.Start(1, 11), cluster.Start(2, 21), cluster.Start(3, 31));
        var (holder, waiting) = (n3.Open(), n1.Open());
        cluster.Form(n1, n2, n3);
        n3.Ask(holder);
        n1.Ask(waiting);
        cluster.Order();

        bool IsGrantedIn(ulong view, double second)
        {
            cluster.Install(view, true, n1, n2);
            cluster.Order();
            cluster.At(second);
            cluster.Confirm(n1, n2);
            cluster.Tick(n1, n2);
            return n1.Heard.Exists(static news => news.Kind == LockEventKind.Granted);
        }

        cluster.Unaware = [n3.Id];
        Assert.False(IsGrantedIn(8, 100));
        cluster.Unaware = [];
        Assert.False(IsGrantedIn(12, 105));
        Assert.True(IsGrantedIn(16, 106));
    }

    /// <summary>Two of three nodes restart together and briefly form a view without the third. They know of no locks and must not grant any.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void What_most_nodes_have_forgotten_those_still_know_who_were_away_for_less_than_a_lease(bool breaksUp)
    {
        var cluster = new LockCluster();
        var (n1, n2, n3) = (cluster.Start(1, 11), cluster.Start(2, 21), cluster.Start(3, 31));
        var holder = n2.Open();
        cluster.Form(n1, n2, n3);
        n2.Ask(holder);
        cluster.Order();

        cluster.At(7);
        (n1, n3) = (cluster.Start(1, 12), cluster.Start(3, 32));
        var waiting = n1.Open();
        cluster.Install(8, true, n1, n3);
        n1.Ask(waiting);
        cluster.Order();
        cluster.At(8);
        cluster.Install(12, true, n1, n2, n3);
        if (breaksUp)
        {
            while (cluster.HasReports) cluster.OrderOne();
            cluster.Lose();   // drops the snapshot that is in flight to the two restarted nodes
            cluster.Install(16, true, n1, n3);
            cluster.Order();
            cluster.Install(20, true, n1, n2, n3);
        }

        cluster.Order();
        cluster.Confirm(n1, n2, n3);
        cluster.Order();   // n1 repeats its request as soon as it is allowed to hold locks
        Assert.Equal([LockEventKind.Granted, LockEventKind.Wanted], n2.Heard.Select(static news => news.Kind));
        Assert.Empty(n1.Heard);

        n2.Input(() => n2.Locks.Release(holder, 1, n2));
        cluster.Order();
        Assert.Equal([LockEventKind.Granted], n1.Heard.Select(static news => news.Kind));
    }

    [Fact]
    public void What_a_lost_node_had_is_named_once_others_may_have_it()
    {
        var cluster = new LockCluster();
        var (n1, n2, n3) = (cluster.Start(1, 11), cluster.Start(2, 21), cluster.Start(3, 31));
        var session = n1.Open();
        cluster.Form(n1, n2, n3);
        foreach (var (name, request) in new[] { ("orders", 1UL), ("mail", 2UL), ("invoices", 3UL), ("rates", 4UL) }) n1.Ask(session, name, request);
        cluster.Order();
        cluster.Install(8, true, n2, n3);
        cluster.Order();
        Assert.Empty(n2.Freed);

        cluster.At(60);
        cluster.Tick(n2, n3);
        foreach (var node in new[] { n2, n3 })
        {
            var freed = Assert.Single(node.Freed);
            Assert.Equal((n1.Id, 4, "invoices mail orders"), (freed.Node, freed.Count, string.Join(' ', freed.Names)));
        }
    }

    [Fact]
    public void Who_gives_back_more_locks_than_may_be_under_way_leaves_none()
    {
        const int count = 5000;
        var cluster = new LockCluster();
        var (n1, n2) = (cluster.Start(1, 11), cluster.Start(2, 21));
        var session = n1.Open();
        cluster.Form(n1, n2);
        for (var request = 1UL; request <= count; request++)
        {
            Assert.Equal(LockSubmitResult.Accepted, n1.Ask(session, $"item {request}", request));
            cluster.Order();
        }

        Assert.Equal(count, n2.Locks.Entries.Count());
        n1.Input(() =>
        {
            for (var request = 1UL; request <= count; request++) n1.Locks.Release(session, request, n1);
        });
        cluster.Order();

        Assert.Empty(n2.Locks.Entries);
        Assert.NotNull(n1.Locks.Extend(session, cluster.Now, n1.Tables.LeaseExpiresAt, LockCluster.Lease));
        Assert.Equal(LockSubmitResult.Accepted, n1.Ask(session, "item 1", count + 1));
    }

    [Fact]
    public void What_a_program_with_many_locks_leaves_is_swept_also_where_nobody_says_anything()
    {
        var cluster = new LockCluster();
        var (n1, n2) = (cluster.Start(1, 11), cluster.Start(2, 21));
        var session = n2.Open();
        cluster.Form(n1, n2);
        for (var first = 1; first <= 11_000; first += LockOperation.BatchLocksMax)
        {
            var asked = Enumerable.Range(first, LockOperation.BatchLocksMax).Select(number => new LockOperation.Acquire(session, (ulong)number, $"item {number}", LockMode.Exclusive, Waits: true)).ToList();
            n2.Input(() => n2.Locks.Acquire(session, asked, n2));
            cluster.Order();
        }

        Assert.Equal(11_000, n1.Locks.Entries.Count());
        n2.Input(() => n2.Locks.Close(session, isLost: false, n2));
        cluster.OrderOne();
        Assert.Equal(11_000, n1.Locks.Entries.Count());
        cluster.Order();
        Assert.Empty(n1.Locks.Entries);
        Assert.Empty(n2.Locks.Entries);
    }
}
