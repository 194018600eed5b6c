using Membership.Virtual;

namespace Membership.Exploration.Cluster.Suites;

/// <summary>Suites in which clients on several nodes contend for a lock while the view changes within the holder's lease. Mutual exclusion is checked by the clients' own clocks.</summary>
/// <remarks>The invariants are the simulator's (World.Locks.cs). These suites search the orderings of a few events, and also test each grant's fencing token against a <see cref="Ledger"/>.</remarks>
internal static class Locks
{
    private const string Safety = "I44, I45: two clients never hold a lock at the same instant by their own clocks, and each holder's fencing token is greater than all earlier ones";
    private const string Liveness = "all nodes are in one view, a client that requests the lock gets it, and no unwanted lock is still held";

    private const string Name = "orders";
    private const string Further = "invoices";

    /// <summary>The time allowed for a grant, in nanoseconds. It exceeds the wait for earlier leases to expire plus the clients' messages before and after it.</summary>
    private const long GrantTimeMax = 2_000_000_000;

    public static IEnumerable<ClusterSuite> All =>
    [
        Of("lock-and-partition", Safety + "; this also holds across repeated partitions", Part),
        Of("lock-and-pause", Safety + "; this also holds when the holder, its daemon or both freeze and then resume unaware, in which case the holder's late writes are rejected", Freeze),
        Of("lock-and-view-change", Safety + "; this also holds when the lock is released and granted during a view change, and the next view has received only some of those messages", GrantWhileViewEnds),
        Of("lock-and-restart", Safety + "; this also holds when all daemons crash and restart, after which no earlier lock is held", RestartAll),
        Of("lock-and-old-table", Safety + "; this also holds when the holder is partitioned and no other node remembers the grant", ForgetHolder),
        Of("lock-circle", "when two clients deadlock, exactly one of their requests is rejected, regardless of view changes", WaitForEachOther),
    ];

    private static ClusterSuite Of(string name, string safety, Action<Play> script) => new(name, safety, Liveness, new Template { Options = SplitBrain.WithQuorum(3, quorum => quorum) }, script);

    /// <summary>Creates one client per node, in an order that the explorer chooses, and lets the first client acquire the lock.</summary>
    private static LockUser[] Begin(Play play)
    {
        play.World.KeepWords();   // No disk is lost and only one partition is quorate at a time, so fencing tokens must increase.
        var ledger = new Ledger();
        LockUser[] users = [.. play.Shuffled(0, 1, 2).Select(position => new LockUser(play.World, play.Hosts[position], ledger))];
        play.WhenTogether = () => End(play, users, new LockUser(play.World, users[0].Host, ledger));
        play.DoNow(() => users[0].Want(Name));
        play.Pass(GrantTimeMax, () => users[0].Holds(Name) is not null);
        return users;
    }

    private static void End(Play play, LockUser[] users, LockUser last)
    {
        foreach (var user in users) user.End();
        last.Want(Name);
        play.Pass(GrantTimeMax, () => last.Holds(Name) is not null);
        play.Assert(last.Holds(Name) is not null, $"L1: a client on node {last.Host.Id} did not get {Name}, although the cluster has converged and no other client wants it: {string.Join("; ", play.Hosts.Select(Describe))}");
        last.End();
    }

    private static string Describe(Host host) => host.Node is not { } node ? $"{host.Id} is down"
        : $"{host.Id} {(node.Locks.EarlierLeasesExpired ? "knows that all earlier leases have expired" : node.Locks.IsLive ? "is waiting for earlier leases to expire" : "has no lock table")} and lists ({string.Join(", ", node.Locks.Entries)})";

    /// <summary>Offers an action in which the client, if it holds the lock, releases it and requests it again.</summary>
    private static void OfferTurn(this Play play, LockUser user) => play.Offer(
        user.Host.Position,
        () =>
        {
            user.GiveBack(Name);
            user.Want(Name);
        },
        play.Steps, () => !user.IsFrozen && user.Holds(Name) is not null, "release and request again");

    private static void Part(Play play)
    {
        var users = Begin(play);
        play.DoNow(() => users[1].Want(Name));
        for (var left = 2 + play.Choose(2); left > 0; left--)
        {
            var alone = play.ChooseHost();
            if (play.Choose()) play.OfferTurn(users[play.Choose(2)]);
            play.Within(12, play.Hosts.Count, () => play.Isolate(alone));
            play.Wait();
        }

        if (play.Choose()) play.DoNow(play.Heal);
        play.Explore(12);
        play.Settle();
    }

    private static void Freeze(Play play)
    {
        var users = Begin(play);
        play.DoNow(() => users[1].Want(Name));
        for (var left = 1 + play.Choose(2); left > 0; left--)
        {
            var length = (1 + play.Choose(20)) * 100_000_000L;   // From 0.1 s to 2 s, which is long enough for another client to get the lock.
            var (user, what) = (users[play.Choose(2)], play.Choose(3));
            if (what != 1) play.Offer(user.Host.Position, () => user.Freeze(length), play.Steps);
            if (what != 0) play.Offer(user.Host.Position, () => user.Host.Pause(length), play.Steps);
            play.Explore(15);
            if (play.Choose()) play.Wait();
            if (play.Choose()) play.Offer(play.Hosts.Count, () => play.Isolate(user.Host), play.Steps);
            play.Explore(10);
            play.Wait();
        }

        play.Settle();
    }

    /// <summary>Two clients request the lock while the holder releases it. A message from one of them is lost and its node is then isolated, so that each partition has a different wait queue.</summary>
    private static void GrantWhileViewEnds(Play play)
    {
        var users = Begin(play);
        var alone = users[1 + play.Choose(2)];
        var lost = play.Choose(3);
        foreach (var host in play.Hosts)
        {
            if (host != alone.Host) play.Lose(DatagramKind.Data, lost, host.Position);
        }

        play.Offer(users[0].Host.Position, () => users[0].GiveBack(Name), play.Steps + play.Choose(6));
        foreach (var user in users[1..]) play.Offer(user.Host.Position, () => user.Want(Name), play.Steps + play.Choose(6));
        play.Within(30, play.Hosts.Count, () => play.Isolate(alone.Host));
        play.Explore(15);
        play.Wait();
        play.Explore(15);
        play.Settle();
    }

    private static void RestartAll(Play play)
    {
        var users = Begin(play);
        play.DoNow(() => users[1].Want(Name));
        foreach (var host in play.Hosts) play.Offer(host.Position, () => play.Crash(host), play.Steps, () => host.IsRunning, "crash");
        play.Explore(12);
        foreach (var host in play.Hosts) play.DoNow(() => play.Crash(host), "crash");
        play.AfterEachStep = () => CheckNothingIsLeft(play);
        play.Wait();
        foreach (var host in play.Hosts) play.Offer(host.Position, () => host.Start(hasDisk: true), play.Steps + play.Choose(10), () => !host.IsRunning, "start");
        play.Explore(40);
        play.Wait();
        play.Settle();
    }

    private static void CheckNothingIsLeft(Play play)
    {
        foreach (var host in play.Hosts)
        {
            if (host.Node is not { Locks.IsLive: true } node) continue;
            foreach (var line in node.Locks.Entries)
            {
                var owner = play.Hosts.First(other => other.Id == line.Session.Node);
                play.Assert(line.Session.Incarnation == owner.Boot.Short, $"I46: node {host.Id} still lists {line} after all daemons crashed");
            }
        }
    }

    /// <summary>One node misses the grant, and the node that saw it restarts and forgets it. Those two then form a view while the holder is partitioned.</summary>
    private static void ForgetHolder(Play play)
    {
        var users = Begin(play);
        var (holder, witness, absent) = (users[0], users[1], users[2]);
        if (play.Choose()) MissForAMoment(play, witness.Host);
        if (play.Choose()) play.DoNow(() => holder.GiveBack(Name));
        play.Within(12, play.Hosts.Count, () => play.Isolate(absent.Host));
        play.Wait();
        play.Offer(holder.Host.Position, () => holder.Want(Name), play.Steps, () => holder.Holds(Name) is null);
        play.Explore(12);
        play.Wait();
        play.Offer(witness.Host.Position, () => play.Crash(witness.Host), play.Steps);
        play.Offer(play.Hosts.Count, () => play.Isolate(holder.Host), play.Steps);
        play.Explore(12);
        play.Offer(witness.Host.Position, () => witness.Host.Start(hasDisk: true), play.Steps, () => !witness.Host.IsRunning);
        play.Offer(absent.Host.Position, () => absent.Want(Name), play.Steps);
        play.Explore(20);
        play.Wait();
        play.Explore(12);
        play.Settle();
    }

    /// <summary>Isolates a node briefly. In the resulting view of all nodes, earlier leases have not expired yet, so the cluster must remember a release that happens in it.</summary>
    private static void MissForAMoment(Play play, Host missed)
    {
        play.DoNow(() => play.Isolate(missed));
        play.Pass(GrantTimeMax, () => play.Hosts.Any(host => host.View?.Members.Count == 2));
        play.DoNow(play.Heal);
        play.Pass(GrantTimeMax, () => play.Hosts.All(host => host.View?.Members.Count == 3 && host.Node is { Locks.IsLive: true }));
    }

    private static void WaitForEachOther(Play play)
    {
        var users = Begin(play);
        var (one, other) = (users[0], users[1]);
        play.DoNow(() => other.Want(Further));
        play.Pass(GrantTimeMax, () => other.Holds(Further) is not null);
        var alone = play.ChooseHost();
        if (play.Choose()) play.Offer(play.Hosts.Count, () => play.Isolate(alone), play.Steps);
        play.Within(10, one.Host.Position, () => one.Want(Further));
        play.Within(10, other.Host.Position, () => other.Want(Name));
        play.Explore(10);
        play.Wait();
        var end = play.WhenTogether;
        play.WhenTogether = () =>
        {
            // A partitioned client loses its lock. In that case there is no deadlock, and the other client may hold both locks.
            play.Pass(GrantTimeMax, () => one.Refusals + other.Refusals > 0 || HasBoth(one) || HasBoth(other));
            play.Assert(one.Refusals + other.Refusals > 0 || HasBoth(one) || HasBoth(other), "L9: two clients are deadlocked, but neither request was rejected");
            play.Assert(one.Refusals + other.Refusals < 2, "S16: the requests of both deadlocked clients were rejected, instead of one");
            end?.Invoke();
        };
        play.Settle();
    }

    private static bool HasBoth(LockUser user) => user.Holds(Name) is not null && user.Holds(Further) is not null;
}
