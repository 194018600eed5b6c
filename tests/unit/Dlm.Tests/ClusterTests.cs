using Membership.Links;

namespace Membership.Dlm.Tests;

/// <summary>Multi-node regression scenarios in which a lock once had two holders at the same time, or was never granted again.</summary>
public sealed class ClusterTests
{
    [Fact]
    public void Fencing_tokens_reserve_a_range_for_local_acquisitions_and_increase_across_era_rollover()
    {
        const uint acquisitionsAllowed = 1024;
        var cluster = new LockCluster { MaxStepsPerEra = 10 };
        var (n1, n2) = (cluster.Start(1, 11), cluster.Start(2, 21));
        var session = n1.OpenSession();
        cluster.FormFirstView(n1, n2);
        for (var request = 1UL; request <= 20; request++)
        {
            n1.Acquire(session, request: request);
            cluster.DeliverAll();
            n1.RunInput(() => n1.Locks.Release(session, request, n1));
            cluster.DeliverAll();
        }

        var granted = n1.Events.Where(static lockEvent => lockEvent.Kind == LockEventKind.Granted).ToList();
        Assert.Equal(Enumerable.Repeat(acquisitionsAllowed, 20), granted.Select(static lockEvent => lockEvent.LocalAcquisitionsAllowed));
        Assert.All(granted.Zip(granted.Skip(1)), pair => Assert.True(pair.Second.Token >= pair.First.Token + acquisitionsAllowed));
        Assert.Equal([4, 5, 6, 7], n1.StartedEras);
    }

    /// <summary>
    /// The absent peer may hold locks for as long as the partition lasts, but a lock that was released on this node is known to be free.
    /// </summary>
    [Fact]
    public void Isolated_quorate_node_keeps_granting_a_released_lock_across_era_rollover()
    {
        var cluster = new LockCluster { MaxStepsPerEra = 10, NodesQuorateAlone = [new NodeId(1), new NodeId(2)] };
        var (n1, n2) = (cluster.Start(1, 11), cluster.Start(2, 21));
        var session = n1.OpenSession();
        cluster.FormFirstView(n1, n2);
        n1.Acquire(session);
        cluster.DeliverAll();
        cluster.InstallView(8, true, n1);
        cluster.DeliverAll();

        for (var request = 1UL; request <= 20; request++)
        {
            n1.RunInput(() => n1.Locks.Release(session, request, n1));
            cluster.DeliverAll();
            n1.Acquire(session, request: request + 1);
            cluster.DeliverAll();
        }

        Assert.Equal(21, n1.Events.Count(static lockEvent => lockEvent.Kind == LockEventKind.Granted));
    }

    /// <summary>Node 2's table is adopted. It lacks whatever node 1 may have granted until the merge.</summary>
    [Fact]
    public void Node_whose_table_is_discarded_in_a_merge_waits_for_earlier_leases_again()
    {
        var cluster = new LockCluster { NodesQuorateAlone = [new NodeId(1), new NodeId(2)] };
        var (n1, n2) = (cluster.Start(1, 11), cluster.Start(2, 21));
        cluster.FormFirstView(n1, n2);
        cluster.InstallView(8, true, n1);
        cluster.InstallView(12, true, n2);
        cluster.DeliverAll();
        cluster.SetTime(30);

        cluster.InstallView(16, true, n1, n2);
        cluster.DeliverAll();

        Assert.Equal(cluster.Now + n1.ReplicationCore.LeaseExpiryWait, n1.ReplicationCore.NextDeadline);
    }

    /// <summary>Node 2 renews its own lease until it is fenced, and its client on another host outlives it.</summary>
    [Fact]
    public void Lock_of_a_node_that_was_quorate_alone_is_reassigned_one_lease_wait_after_it_is_confirmed_down()
    {
        var cluster = new LockCluster { NodesQuorateAlone = [new NodeId(1), new NodeId(2)] };
        var (n1, n2) = (cluster.Start(1, 11), cluster.Start(2, 21));
        var (waiter, holder) = (n1.OpenSession(), n2.OpenSession());
        cluster.FormFirstView(n1, n2);
        n2.Acquire(holder);
        n1.Acquire(waiter);
        cluster.DeliverAll();
        cluster.InstallView(8, true, n1);
        cluster.DeliverAll();
        AdvanceTo(30);

        n1.Resources.ConfirmedDown = [n2.Id];
        AdvanceTo(31);
        AdvanceTo(30.9 + n1.ReplicationCore.LeaseExpiryWait.TotalSeconds);

        Assert.DoesNotContain(n1.Events, static lockEvent => lockEvent.Kind == LockEventKind.Granted);
        AdvanceTo(31.1 + n1.ReplicationCore.LeaseExpiryWait.TotalSeconds);
        Assert.Contains(n1.Events, static lockEvent => lockEvent.Kind == LockEventKind.Granted);

        void AdvanceTo(double second)
        {
            cluster.SetTime(second);
            cluster.ConfirmRing(n1);
            cluster.Tick(n1);
        }
    }

    /// <summary>
    /// Node 1 is partitioned for less than its lease. Its client releases the lock during the partition or right after node 1 rejoins.
    /// While the table snapshot is being sent to node 1, node 2 is killed and node 3 is partitioned. If the release was already ordered,
    /// node 3 may be about to grant the lock. Neither node 1 nor the restarted node 2 knows this.
    /// </summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Lock_whose_release_is_replayed_in_a_later_view_waits_for_leases_outside_the_view(bool releasesAfterRejoin)
    {
        var cluster = new LockCluster();
        var (n1, n2, n3) = (cluster.Start(1, 11), cluster.Start(2, 21), cluster.Start(3, 31));
        var (first, next, waiting) = (n1.OpenSession(), n1.OpenSession(), n3.OpenSession());
        cluster.FormFirstView(n1, n2, n3);
        n1.Acquire(first);
        cluster.DeliverAll();
        n3.Acquire(waiting);
        // Makes the snapshot span many chunks.
        for (var request = 2UL; request < 50; request++) n3.Acquire(waiting, $"item {request}", request);
        cluster.DeliverAll();
        cluster.SetTime(8);
        cluster.ConfirmRing(n1, n2, n3);

        cluster.SetTime(11);
        cluster.InstallView(8, true, n2, n3);
        cluster.InstallView(9, false, n1);
        cluster.DeliverAll();
        cluster.SetTime(11.2);
        if (!releasesAfterRejoin) n1.RunInput(() => n1.Locks.Release(first, 1, n1));
        cluster.SetTime(11.5);
        cluster.InstallView(12, true, n1, n2, n3);
        while (cluster.HasStateReportsInFlight) cluster.DeliverNext();
        if (releasesAfterRejoin) n1.RunInput(() => n1.Locks.Release(first, 1, n1));
        while (cluster.HasOperationsInFlight) cluster.DeliverNext();
        cluster.ConfirmRing(n1, n2, n3);
        Assert.True(n1.ReplicationCore.IsReceivingSnapshot);
        // Node 1's state differed from the adopted one, so its release proves nothing until earlier leases have expired.
        Assert.DoesNotContain(
            n3.Events, lockEvent => lockEvent is { Request: 1, Kind: LockEventKind.Granted } && lockEvent.Session.Number == waiting);
        var holdsUntil = n3.ReplicationCore.LeaseExpiresAt;
        cluster.DropMessages();

        cluster.SetTime(14.6);
        var restarted = cluster.Start(2, 22);
        cluster.InstallView(16, true, n1, restarted);
        cluster.DeliverAll();
        n1.Acquire(next);
        cluster.DeliverAll();
        Assert.True(cluster.Now < holdsUntil);
        Assert.DoesNotContain(n1.Events, lockEvent => lockEvent.Session.Number == next && lockEvent.Kind == LockEventKind.Granted);

        cluster.SetTime(25);
        cluster.Tick(n1, restarted);
        cluster.ConfirmRing(n1, restarted);
        Assert.Contains(n1.Events, lockEvent => lockEvent.Session.Number == next && lockEvent.Kind == LockEventKind.Granted);
    }

    /// <summary>
    /// Node 3 releases or downgrades its lock, and node 2 acquires it. Node 4, which knows this, restarts and forms a view with nodes 1 and
    /// 5, which do not. Node 3 joins them while its own lease and that of node 2 are still valid.
    /// </summary>
    [Theory]
    [InlineData(LockMode.ProtectedWrite, null, LockMode.Exclusive, false)]
    [InlineData(LockMode.ProtectedWrite, null, LockMode.Exclusive, true)]
    [InlineData(LockMode.Exclusive, LockMode.ProtectedRead, LockMode.ProtectedRead, false)]
    public void Stale_table_does_not_grant_based_on_entries_of_a_node_that_saw_a_newer_table(
        LockMode initialMode, LockMode? downgradeMode, LockMode outsideMode, bool isViewInterrupted)
    {
        var cluster = new LockCluster();
        var (n1, n2, n3, n4, n5) =
            (cluster.Start(1, 11), cluster.Start(2, 21), cluster.Start(3, 31), cluster.Start(4, 41), cluster.Start(5, 51));
        var (first, second) = (n3.OpenSession(), n2.OpenSession());
        cluster.FormFirstView(n1, n2, n3, n4, n5);
        n3.Acquire(first, mode: initialMode);
        cluster.DeliverAll();
        cluster.InstallView(8, true, n2, n3, n4);
        cluster.InstallView(9, false, n1, n5);
        cluster.DeliverAll();
        cluster.SetTime(9);
        cluster.ConfirmRing(n2, n3, n4);
        cluster.SetTime(12);
        cluster.ConfirmRing(n2, n3, n4);
        cluster.Tick(n2, n3, n4);
        if (downgradeMode is { } weakerMode)
            n3.RunInput(() => n3.Locks.ConvertLockMode(first, new LockOperation.Convert(first, 1, weakerMode, Waits: true), n3));
        else n3.RunInput(() => n3.Locks.Release(first, 1, n3));
        n2.Acquire(second, mode: outsideMode);
        cluster.DeliverAll();
        Assert.Equal(outsideMode, Assert.Single(n2.Events).Mode);

        n4 = cluster.Start(4, 42);
        cluster.InstallView(12, true, n1, n4, n5);
        n1.Acquire(n1.OpenSession(), mode: LockMode.ConcurrentRead);
        cluster.DeliverAll();
        cluster.ConfirmRing(n1, n4, n5);
        n3.Events.Clear();
        cluster.InstallView(16, true, n1, n3, n4, n5);
        if (isViewInterrupted)
        {
            while (!n3.ReplicationCore.IsPrimary) cluster.DeliverNext();
            cluster.DropMessages();   // node 3 has adopted the stale table, and its corrections are not ordered yet
            cluster.InstallView(20, true, n1, n3, n4, n5);
        }

        cluster.DeliverAll();
        Assert.True(cluster.Now < n2.ReplicationCore.LeaseExpiresAt);
        Assert.DoesNotContain(n1.Events.Concat(n3.Events), static lockEvent => lockEvent.Kind == LockEventKind.Granted);

        cluster.SetTime(18);
        cluster.ConfirmRing(n1, n3, n4, n5);
        cluster.Tick(n1, n3, n4, n5);
        // After a downgrade, node 3 holds the lock until its client's lease expires.
        Assert.Equal(downgradeMode is null, n1.Events.Exists(static lockEvent => lockEvent.Kind == LockEventKind.Granted));
    }

    [Fact]
    public void Deadlock_is_broken_when_the_first_lock_of_a_work_unit_is_resent_after_the_others()
    {
        var cluster = new LockCluster();
        var (n1, n2) = (cluster.Start(1, 11), cluster.Start(2, 21));
        var (one, other) = (n1.OpenSession(), n2.OpenSession());
        cluster.FormFirstView(n1, n2);
        void Acquire(LockCluster.Member node, uint session, ulong request, string name, ulong firstRequestOfWorkUnit)
        {
            node.RunInput(() =>
                node.Locks.Acquire(
                    session,
                    [
                        new LockOperation.Acquire(
                            session, request, name, LockMode.Exclusive, Waits: true, FirstRequestOfWorkUnit: firstRequestOfWorkUnit),
                    ], node));
            cluster.DeliverAll();
        }

        Acquire(n1, one, 2, "b", firstRequestOfWorkUnit: 1);   // the request for this work unit's first lock was lost in a view change
        Acquire(n2, other, 1, "a", firstRequestOfWorkUnit: 0);
        Acquire(n2, other, 2, "b", firstRequestOfWorkUnit: 1);
        Acquire(n1, one, 1, "a", firstRequestOfWorkUnit: 0);

        Assert.Single(n1.Events.Concat(n2.Events), static lockEvent => lockEvent.Kind == LockEventKind.Deadlock);
    }

    /// <summary>
    /// Two of three nodes restart together and briefly form a view without the third. They know of no locks and must not grant any.
    /// </summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Locks_survive_a_majority_restart_if_the_remaining_node_rejoins_within_its_lease(bool isViewInterrupted)
    {
        var cluster = new LockCluster();
        var (n1, n2, n3) = (cluster.Start(1, 11), cluster.Start(2, 21), cluster.Start(3, 31));
        var holder = n2.OpenSession();
        cluster.FormFirstView(n1, n2, n3);
        n2.Acquire(holder);
        cluster.DeliverAll();

        cluster.SetTime(7);
        (n1, n3) = (cluster.Start(1, 12), cluster.Start(3, 32));
        var waiting = n1.OpenSession();
        cluster.InstallView(8, true, n1, n3);
        n1.Acquire(waiting);
        cluster.DeliverAll();
        cluster.SetTime(8);
        cluster.InstallView(12, true, n1, n2, n3);
        if (isViewInterrupted)
        {
            while (cluster.HasStateReportsInFlight) cluster.DeliverNext();
            cluster.DropMessages();   // drops the snapshot that is in flight to the two restarted nodes
            cluster.InstallView(16, true, n1, n3);
            cluster.DeliverAll();
            cluster.InstallView(20, true, n1, n2, n3);
        }

        cluster.DeliverAll();
        cluster.ConfirmRing(n1, n2, n3);
        cluster.DeliverAll();   // n1 repeats its request as soon as it is allowed to hold locks
        Assert.Equal([LockEventKind.Granted, LockEventKind.Wanted], n2.Events.Select(static lockEvent => lockEvent.Kind));
        Assert.Empty(n1.Events);

        n2.RunInput(() => n2.Locks.Release(holder, 1, n2));
        cluster.DeliverAll();
        Assert.Equal([LockEventKind.Granted], n1.Events.Select(static lockEvent => lockEvent.Kind));
    }

    [Fact]
    public void Locks_of_a_failed_node_are_reported_once_they_are_freed()
    {
        var cluster = new LockCluster();
        var (n1, n2, n3) = (cluster.Start(1, 11), cluster.Start(2, 21), cluster.Start(3, 31));
        var session = n1.OpenSession();
        cluster.FormFirstView(n1, n2, n3);
        foreach (var (name, request) in new[] { ("orders", 1UL), ("mail", 2UL), ("invoices", 3UL), ("rates", 4UL) })
            n1.Acquire(session, name, request);
        cluster.DeliverAll();
        cluster.InstallView(8, true, n2, n3);
        cluster.DeliverAll();
        Assert.Empty(n2.FreedLockEvents);

        cluster.SetTime(60);
        cluster.Tick(n2, n3);
        foreach (var node in new[] { n2, n3 })
        {
            var freed = Assert.Single(node.FreedLockEvents);
            Assert.Equal((n1.Id, 4, "invoices mail orders"), (freed.Node, freed.Count, string.Join(' ', freed.Names)));
        }
    }

    [Fact]
    public void Releasing_more_locks_than_the_in_flight_limit_releases_all_of_them()
    {
        const int count = 5000;
        var cluster = new LockCluster();
        var (n1, n2) = (cluster.Start(1, 11), cluster.Start(2, 21));
        var session = n1.OpenSession();
        cluster.FormFirstView(n1, n2);
        for (var request = 1UL; request <= count; request++)
        {
            Assert.Equal(LockSubmitResult.Accepted, n1.Acquire(session, $"item {request}", request));
            cluster.DeliverAll();
        }

        Assert.Equal(count, n2.Locks.Entries.Count());
        n1.RunInput(() =>
        {
            for (var request = 1UL; request <= count; request++) n1.Locks.Release(session, request, n1);
        });
        cluster.DeliverAll();

        Assert.Empty(n2.Locks.Entries);
        Assert.NotNull(n1.Locks.RenewSessionLease(session, cluster.Now, n1.ReplicationCore.LeaseExpiresAt, LockCluster.LeaseDuration));
        Assert.Equal(LockSubmitResult.Accepted, n1.Acquire(session, "item 1", count + 1));
    }

    [Fact]
    public void Locks_of_a_large_closed_session_are_swept_without_further_client_requests()
    {
        var cluster = new LockCluster();
        var (n1, n2) = (cluster.Start(1, 11), cluster.Start(2, 21));
        var session = n2.OpenSession();
        cluster.FormFirstView(n1, n2);
        for (var first = 1; first <= 11_000; first += LockOperation.BatchLocksMax)
        {
            var requests = Enumerable.Range(first, LockOperation.BatchLocksMax)
                .Select(number => new LockOperation.Acquire(session, (ulong)number, $"item {number}", LockMode.Exclusive, Waits: true))
                .ToList();
            n2.RunInput(() => n2.Locks.Acquire(session, requests, n2));
            cluster.DeliverAll();
        }

        Assert.Equal(11_000, n1.Locks.Entries.Count());
        n2.RunInput(() => n2.Locks.CloseSession(session, isLost: false, n2));
        cluster.DeliverNext();
        Assert.Equal(11_000, n1.Locks.Entries.Count());
        cluster.DeliverAll();
        Assert.Empty(n1.Locks.Entries);
        Assert.Empty(n2.Locks.Entries);
    }
}
