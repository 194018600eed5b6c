using Membership.V1;
using Xunit;

namespace Membership.Client.Tests;

public sealed class WaitForGraphTests
{
    [Fact]
    public void Each_deadlock_cycle_is_found_once_and_excludes_clients_that_only_wait_behind_it()
    {
        LockStatus[] locks =
        [
            // 1 waits for 3, which waits for 2, which waits for 1.
            Lock("a", holder: 1, 2, 5), Lock("b", holder: 2, 3), Lock("c", holder: 3, 1, 6),
            Lock("d", holder: 7, 8), Lock("e", holder: 8, 7),
            Lock("f", holder: 9, 10), Lock("g", holder: 10, 11),                               // A chain without a cycle.
        ];
        var cycles = WaitForGraph.FindCycles(locks)
            .Select(static cycle => string.Join(" ", cycle.Select(static wait => $"{wait.Waiter.Session}:{wait.Name}")));
        Assert.Equal(["1:c 3:b 2:a", "7:e 8:d"], cycles);
    }

    [Fact]
    public void Waiting_for_a_cached_lock_or_a_lost_holder_forms_no_cycle()
    {
        var (cached, lost) = (Lock("a", holder: 1, 2), Lock("b", holder: 2, 1));
        cached.Holders[0].Keeps = true;
        Assert.Empty(WaitForGraph.FindCycles([cached, lost]));
        (cached.Holders[0].Keeps, lost.Holders[0].Lost) = (false, true);
        Assert.Empty(WaitForGraph.FindCycles([cached, lost]));
    }

    [Fact]
    public void Waiting_for_a_semaphore_with_several_slots_forms_no_cycle()
    {
        var (slots, other) = (Lock("s", holder: 1, 3), Lock("x", holder: 3, 1));
        slots.Holders.Add(new V1.LockPlace { Node = 1, Session = 2 });
        foreach (var entry in slots.Holders.Concat(slots.Waiting)) entry.Slots = 2;

        Assert.Empty(WaitForGraph.FindCycles([slots, other]));
    }

    [Fact]
    public void Election_standby_forms_no_cycle_but_a_plain_wait_for_the_leader_lock_does()
    {
        var (mailer, order) = (Lock("mailer", holder: 1, 2), Lock("order", holder: 2, 1));
        (mailer.Holders[0].Election, mailer.Waiting[0].Election) = (true, true);
        Assert.Empty(WaitForGraph.FindCycles([mailer, order]));

        mailer.Waiting[0].Election = false;
        Assert.Single(WaitForGraph.FindCycles([mailer, order]));
    }

    [Theory]
    [InlineData(true, "is not waiting for any lock of this client")]
    [InlineData(false, "The clients wait for each other (deadlock)")]
    public void Wait_in_an_election_is_not_explained_as_a_deadlock(bool isElection, string expected)
    {
        var all = new ListLocksResponse { Quorate = true, Locks = { Lock("mailer", holder: 1, 2), Lock("order", holder: 2, 1) } };
        all.Locks[0].Waiting[0].Election = isElection;

        Assert.Contains(expected, WaitForGraph.ExplainUnavailableLock("order", all, all.Locks[0].Holders[0], []), StringComparison.Ordinal);
    }

    private static LockStatus Lock(string name, uint holder, params uint[] waiting) =>
        new()
        {
            Name = name,
            Holders = { new V1.LockPlace { Node = 1, Session = holder } },
            Waiting = { waiting.Select(static session => new V1.LockPlace { Node = 1, Session = session }) },
        };
}
