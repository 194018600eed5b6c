using Membership.Links;

namespace Membership.Dlm.Tests;

/// <summary>Tests lock operations that are ordered while a view breaks up. Some members deliver them in the regular view, others in the transitional view, and some not at all.</summary>
public sealed class LastWordsTests
{
    [Fact]
    public void What_a_program_was_told_while_others_lost_each_other_the_next_view_knows()
    {
        var cluster = new LockCluster();
        var (n1, n2, n3) = (cluster.Start(1, 11), cluster.Start(2, 21), cluster.Start(3, 31));
        var (session, other) = (n3.Open(), n1.Open());
        cluster.Form(n1, n2, n3);
        n3.Ask(session);
        n1.Ask(other, "invoices");
        cluster.BreakUp(n1, n2);
        cluster.OrderOne();
        cluster.OrderOne(n1, n2);   // n1 and n2 now have the newer table
        Assert.Equal([LockEventKind.Granted], n3.Heard.Select(static news => news.Kind));

        cluster.Install(8, false, n3);
        cluster.Install(12, true, n1, n2, n3);
        cluster.Order();
        WaitUntilClear(cluster, n1, n2, n3);

        Assert.True(n3.Locks.EarlierLeasesExpired);
        Assert.Equal([LockEventKind.Granted], n3.Heard.Select(static news => news.Kind));
        Assert.Equal([LockEventKind.Granted], n1.Heard.Select(static news => news.Kind));
    }

    [Fact]
    public void Of_two_machines_that_lose_each_other_none_gives_away_what_both_could()
    {
        var cluster = Pair(out var n1, out var n2);
        var (first, second) = (n1.Open(), n2.Open());
        n1.Ask(first);
        n2.Ask(second);
        LoseEachOther(cluster, n1, n2);
        Assert.Empty(n1.Heard);
        Assert.Empty(n2.Heard);

        cluster.Install(12, true, n1, n2);
        cluster.Order();
        WaitUntilClear(cluster, n1, n2);
        var (holder, waiting) = n1.Heard.Count > 0 ? (n1, n2) : (n2, n1);
        Assert.Equal([LockEventKind.Granted, LockEventKind.Wanted], holder.Heard.Select(static news => news.Kind));
        Assert.Empty(waiting.Heard);
        holder.Input(() => holder.Locks.Release(holder.Heard[0].Session.Number, 1, holder));
        cluster.Order();
        Assert.Equal([LockEventKind.Granted], waiting.Heard.Select(static news => news.Kind));
    }

    [Fact]
    public void Who_wants_another_mode_while_two_machines_lose_each_other_keeps_the_one_that_it_has()
    {
        var cluster = Pair(out var n1, out var n2);
        var (first, second) = (n1.Open(), n2.Open());
        n1.Input(() => n1.Locks.Acquire(first, [new LockOperation.Acquire(first, 1, "orders", LockMode.ProtectedRead, Waits: true)], n1));
        cluster.Order();
        n1.Input(() => n1.Locks.Convert(first, new LockOperation.Convert(first, 1, LockMode.Exclusive, Waits: true), n1));
        n2.Input(() => n2.Locks.Acquire(second, [new LockOperation.Acquire(second, 1, "orders", LockMode.ProtectedRead, Waits: true)], n2));
        LoseEachOther(cluster, n1, n2);
        Assert.Equal([LockMode.ProtectedRead], n1.Heard.Select(static news => news.Mode));
        Assert.Equal((LockMode.ProtectedRead, LockMode.Exclusive), n1.Locks.Entries.Select(static line => (line.Held, line.Wanted)).Single());
    }

    /// <summary>The client's former node sees its session expire and grants the lock to the next waiter there, so the new node must not grant it too.</summary>
    [Fact]
    public void Who_goes_to_the_other_machine_while_both_lose_each_other_has_nothing_there()
    {
        var cluster = Pair(out var n1, out var n2);
        var (there, here) = (n2.Open(), n1.Open());
        n2.Ask(there);
        cluster.Order();
        n1.Input(() => n1.Locks.Resume(here, n2.Locks.IdOf(there), n1));
        cluster.BreakUp(n1, n2);
        cluster.OrderOne(n1);
        cluster.Install(8, true, n1);
        cluster.Order();
        Assert.Equal([LockEventKind.Resumed], n1.Heard.Select(static news => news.Kind));
        n1.Ask(here, request: 2);
        cluster.Order();
        Assert.Equal([LockEventKind.Resumed], n1.Heard.Select(static news => news.Kind));
    }

    private static LockCluster Pair(out LockCluster.Member n1, out LockCluster.Member n2)
    {
        var cluster = new LockCluster { QuorateAlone = [new NodeId(1), new NodeId(2)] };
        (n1, n2) = (cluster.Start(1, 11), cluster.Start(2, 21));
        n1.Open();   // without a session, the nodes exchange no lock messages
        cluster.Form(n1, n2);
        return cluster;
    }

    /// <summary>Partitions the two nodes. Each delivers only its own message and then forms a quorate view alone.</summary>
    private static void LoseEachOther(LockCluster cluster, LockCluster.Member n1, LockCluster.Member n2)
    {
        cluster.BreakUp(n1, n2);
        cluster.OrderOne(n1);
        cluster.OrderOne(n2);
        cluster.Install(8, true, n1);
        cluster.Install(9, true, n2);
        cluster.Order();
    }

    private static void WaitUntilClear(LockCluster cluster, params LockCluster.Member[] members)
    {
        for (var second = 7; second < 16; second++)
        {
            cluster.Confirm(members);
            cluster.At(second);
            cluster.Tick(members);
        }
    }
}
