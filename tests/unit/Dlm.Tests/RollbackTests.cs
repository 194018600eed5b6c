using Membership.Links;

namespace Membership.Dlm.Tests;

/// <summary>
/// Tests lock operations that are ordered while a view breaks up. Some members deliver them in the regular view, others in the transitional
/// view, and some not at all.
/// </summary>
public sealed class RollbackTests
{
    [Fact]
    public void Grant_reported_to_a_client_during_a_view_change_survives_into_the_next_view()
    {
        var cluster = new LockCluster();
        var (n1, n2, n3) = (cluster.Start(1, 11), cluster.Start(2, 21), cluster.Start(3, 31));
        var (session, other) = (n3.OpenSession(), n1.OpenSession());
        cluster.FormFirstView(n1, n2, n3);
        n3.Acquire(session);
        n1.Acquire(other, "invoices");
        cluster.InstallTransitionalView(n1, n2);
        cluster.DeliverNext();
        cluster.DeliverNext(n1, n2);   // n1 and n2 now have the newer table
        Assert.Equal([LockEventKind.Granted], n3.Events.Select(static lockEvent => lockEvent.Kind));

        cluster.InstallView(8, false, n3);
        cluster.InstallView(12, true, n1, n2, n3);
        cluster.DeliverAll();
        WaitForEarlierLeasesToExpire(cluster, n1, n2, n3);

        Assert.True(n3.Locks.EarlierLeasesExpired);
        Assert.Equal([LockEventKind.Granted], n3.Events.Select(static lockEvent => lockEvent.Kind));
        Assert.Equal([LockEventKind.Granted], n1.Events.Select(static lockEvent => lockEvent.Kind));
    }

    [Fact]
    public void Neither_of_two_separating_nodes_grants_a_lock_that_both_could_grant()
    {
        var cluster = CreateTwoNodeCluster(out var n1, out var n2);
        var (first, second) = (n1.OpenSession(), n2.OpenSession());
        n1.Acquire(first);
        n2.Acquire(second);
        PartitionNodes(cluster, n1, n2);
        Assert.Empty(n1.Events);
        Assert.Empty(n2.Events);

        cluster.InstallView(12, true, n1, n2);
        cluster.DeliverAll();
        WaitForEarlierLeasesToExpire(cluster, n1, n2);
        var (holder, waiting) = n1.Events.Count > 0 ? (n1, n2) : (n2, n1);
        Assert.Equal([LockEventKind.Granted, LockEventKind.Wanted], holder.Events.Select(static lockEvent => lockEvent.Kind));
        Assert.Empty(waiting.Events);
        holder.RunInput(() => holder.Locks.Release(holder.Events[0].Session.Number, 1, holder));
        cluster.DeliverAll();
        Assert.Equal([LockEventKind.Granted], waiting.Events.Select(static lockEvent => lockEvent.Kind));
    }

    [Fact]
    public void Conversion_ordered_while_two_nodes_separate_keeps_the_held_mode()
    {
        var cluster = CreateTwoNodeCluster(out var n1, out var n2);
        var (first, second) = (n1.OpenSession(), n2.OpenSession());
        n1.RunInput(
            () => n1.Locks.Acquire(first, [new LockOperation.Acquire(first, 1, "orders", LockMode.ProtectedRead, Waits: true)], n1));
        cluster.DeliverAll();
        n1.RunInput(() => n1.Locks.ConvertLockMode(first, new LockOperation.Convert(first, 1, LockMode.Exclusive, Waits: true), n1));
        n2.RunInput(
            () => n2.Locks.Acquire(second, [new LockOperation.Acquire(second, 1, "orders", LockMode.ProtectedRead, Waits: true)], n2));
        PartitionNodes(cluster, n1, n2);
        Assert.Equal([LockMode.ProtectedRead], n1.Events.Select(static lockEvent => lockEvent.Mode));
        Assert.Equal(
            (LockMode.ProtectedRead, LockMode.Exclusive), n1.Locks.Entries.Select(static entry => (entry.Held, entry.Wanted)).Single());
    }

    /// <summary>
    /// The client's former node sees its session expire and grants the lock to the next waiter there, so the new node must not grant it
    /// too.
    /// </summary>
    [Fact]
    public void Session_that_migrates_while_two_nodes_separate_holds_no_locks_on_the_new_node()
    {
        var cluster = CreateTwoNodeCluster(out var n1, out var n2);
        var (oldSession, newSession) = (n2.OpenSession(), n1.OpenSession());
        n2.Acquire(oldSession);
        cluster.DeliverAll();
        n1.RunInput(() => n1.Locks.ResumeMigratedSession(newSession, n2.Locks.GetSessionId(oldSession), n1));
        cluster.InstallTransitionalView(n1, n2);
        cluster.DeliverNext(n1);
        cluster.InstallView(8, true, n1);
        cluster.DeliverAll();
        Assert.Equal([LockEventKind.Resumed], n1.Events.Select(static lockEvent => lockEvent.Kind));
        n1.Acquire(newSession, request: 2);
        cluster.DeliverAll();
        Assert.Equal([LockEventKind.Resumed], n1.Events.Select(static lockEvent => lockEvent.Kind));
    }

    private static LockCluster CreateTwoNodeCluster(out LockCluster.Member n1, out LockCluster.Member n2)
    {
        var cluster = new LockCluster { NodesQuorateAlone = [new NodeId(1), new NodeId(2)] };
        (n1, n2) = (cluster.Start(1, 11), cluster.Start(2, 21));
        n1.OpenSession();   // without a session, the nodes exchange no lock messages
        cluster.FormFirstView(n1, n2);
        return cluster;
    }

    /// <summary>Partitions the two nodes. Each delivers only its own message and then forms a quorate view alone.</summary>
    private static void PartitionNodes(LockCluster cluster, LockCluster.Member n1, LockCluster.Member n2)
    {
        cluster.InstallTransitionalView(n1, n2);
        cluster.DeliverNext(n1);
        cluster.DeliverNext(n2);
        cluster.InstallView(8, true, n1);
        cluster.InstallView(9, true, n2);
        cluster.DeliverAll();
    }

    private static void WaitForEarlierLeasesToExpire(LockCluster cluster, params LockCluster.Member[] members)
    {
        for (var second = 7; second < 16; second++)
        {
            cluster.ConfirmRing(members);
            cluster.SetTime(second);
            cluster.Tick(members);
        }
    }
}
