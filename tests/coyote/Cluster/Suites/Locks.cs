using Membership.Virtual;

namespace Membership.Exploration.Cluster.Suites;

/// <summary>A lock that programs on several machines want, while views change within its holder's lease. Everybody judges by the clocks of the programs.</summary>
/// <remarks>The rules are those of the simulator (World.Locks.cs); here the order of few things is searched, and each grant is tried on a <see cref="Ledger"/> too.</remarks>
internal static class Locks
{
    private const string Safety = "I44, I45: never two programs may act on a lock at one instant, by their own clocks, and each holder's token is higher than those before";
    private const string Liveness = "one view of all, where a program that wants the lock gets it, and nobody has what nobody wants";

    private const string Name = "orders";
    private const string Further = "invoices";

    /// <summary>More than the wait for a clear view, and what the programs say before and after.</summary>
    private const long GrantTimeMax = 2_000_000_000;

    public static IEnumerable<ClusterSuite> All =>
    [
        Of("lock-and-partition", Safety + "; also when the network is cut again and again", Part),
        Of("lock-and-pause", Safety + "; also when a holder freezes, or its daemon, or both, and goes on as if nothing had been: then what it writes is refused", Freeze),
        Of("lock-and-view-change", Safety + "; also when it is given back and granted while a view breaks up, and the next one has heard only part of that", GrantWhileViewEnds),
        Of("lock-and-restart", Safety + "; also when all daemons die and start again: then no lock of before is held", RestartAll),
        Of("lock-and-old-table", Safety + "; also when nobody is left who remembers the grant but its holder, who is cut off", ForgetHolder),
        Of("lock-circle", "of two programs that each want what the other one has one is refused, whatever becomes of views meanwhile, and nobody else is", WaitForEachOther),
    ];

    private static ClusterSuite Of(string name, string safety, Action<Play> script) => new(name, safety, Liveness, new Template { Options = SplitBrain.WithQuorum(3, quorum => quorum) }, script);

    /// <summary>One program for each machine, in a drawn order; the first has the lock.</summary>
    private static LockUser[] Begin(Play play)
    {
        play.World.KeepWords();   // no disk is lost, and one side at a time is quorate: tokens rise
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
        play.Assert(last.Holds(Name) is not null, $"L1: all are together and nobody else wants {Name}, and a program of node {last.Host.Id} does not get it: {string.Join("; ", play.Hosts.Select(Describe))}");
        last.End();
    }

    private static string Describe(Host host) => host.Node is not { } node ? $"{host.Id} is down"
        : $"{host.Id} {(node.Locks.EarlierLeasesExpired ? "is sure that nobody outside has one" : node.Locks.IsLive ? "is not sure that nobody outside has one" : "has no table")} and knows of ({string.Join(", ", node.Locks.Entries)})";

    /// <summary>Whoever has it at some step gives it back, and wants it again.</summary>
    private static void OfferTurn(this Play play, LockUser user) => play.Offer(
        user.Host.Position,
        () =>
        {
            user.GiveBack(Name);
            user.Want(Name);
        },
        play.Steps, () => !user.IsFrozen && user.Holds(Name) is not null, "a turn ends");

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
            var length = (1 + play.Choose(20)) * 100_000_000L;   // from a moment to so long that another one has had the lock meanwhile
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

    /// <summary>Two wait, or begin to, while the first gives it back. What one of them says reaches nobody else, and then it is cut off: each side has its own order of those who wait.</summary>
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
                play.Assert(line.Session.Incarnation == owner.Boot.Short, $"I46: after all daemons had died node {host.Id} knows of {line}");
            }
        }
    }

    /// <summary>One machine misses the grant; the one that saw it forgets it; then these two are together, and the holder is not.</summary>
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

    /// <summary>Then there is a view of all in which nobody knows yet whether anything is held outside, and what is given back there is worth remembering.</summary>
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
            // Who was cut off has lost what it had: then there is no circle, and the other one may have got both.
            play.Pass(GrantTimeMax, () => one.Refusals + other.Refusals > 0 || HasBoth(one) || HasBoth(other));
            play.Assert(one.Refusals + other.Refusals > 0 || HasBoth(one) || HasBoth(other), "L9: each of two programs waits for what the other one has, and nobody was refused");
            play.Assert(one.Refusals + other.Refusals < 2, "S16: of two programs that wait for each other both were refused");
            end?.Invoke();
        };
        play.Settle();
    }

    private static bool HasBoth(LockUser user) => user.Holds(Name) is not null && user.Holds(Further) is not null;
}
