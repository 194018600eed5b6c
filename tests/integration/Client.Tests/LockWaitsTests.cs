using Membership.V1;
using Xunit;

namespace Membership.Client.Tests;

public sealed class LockWaitsTests
{
    [Fact]
    public void Each_circle_is_found_once_and_who_only_waits_behind_it_is_not_in_it()
    {
        LockStatus[] locks =
        [
            Lock("a", holder: 1, 2, 5), Lock("b", holder: 2, 3), Lock("c", holder: 3, 1, 6),   // 1 waits for 3, which waits for 2, which waits for 1
            Lock("d", holder: 7, 8), Lock("e", holder: 8, 7),
            Lock("f", holder: 9, 10), Lock("g", holder: 10, 11),                               // A chain without a cycle.
        ];
        var circles = WaitForGraph.FindCycles(locks).Select(static circle => string.Join(" ", circle.Select(static wait => $"{wait.Waiter.Session}:{wait.Name}")));
        Assert.Equal(["1:c 3:b 2:a", "7:e 8:d"], circles);
    }

    [Fact]
    public void Nobody_waits_for_a_lock_that_is_only_kept_or_will_be_free()
    {
        var (kept, lost) = (Lock("a", holder: 1, 2), Lock("b", holder: 2, 1));
        kept.Holders[0].Keeps = true;
        Assert.Empty(WaitForGraph.FindCycles([kept, lost]));
        (kept.Holders[0].Keeps, lost.Holders[0].Lost) = (false, true);
        Assert.Empty(WaitForGraph.FindCycles([kept, lost]));
    }

    [Fact]
    public void Who_waits_for_one_of_several_slots_waits_for_nobody_in_particular()
    {
        var (slots, other) = (Lock("s", holder: 1, 3), Lock("x", holder: 3, 1));
        slots.Holders.Add(new V1.LockPlace { Node = 1, Session = 2 });
        foreach (var place in slots.Holders.Concat(slots.Waiting)) place.Slots = 2;

        Assert.Empty(WaitForGraph.FindCycles([slots, other]));
    }

    [Fact]
    public void Waiting_in_an_election_is_no_edge_but_a_plain_wait_for_the_leaders_lock_is()
    {
        var (mailer, order) = (Lock("mailer", holder: 1, 2), Lock("order", holder: 2, 1));
        (mailer.Holders[0].Election, mailer.Waiting[0].Election) = (true, true);
        Assert.Empty(WaitForGraph.FindCycles([mailer, order]));

        mailer.Waiting[0].Election = false;
        Assert.Single(WaitForGraph.FindCycles([mailer, order]));
    }

    [Theory]
    [InlineData("mailer", "is not waiting for any lock of this client")]
    [InlineData("another election", "The clients wait for each other (deadlock)")]
    public void With_a_daemon_that_reports_no_elections_a_program_relies_on_its_own(string election, string expected)
    {
        var all = new ListLocksResponse { Quorate = true, Locks = { Lock("mailer", holder: 1, 2), Lock("order", holder: 2, 1) } };

        Assert.Contains(expected, WaitForGraph.Explain("order", all, all.Locks[0].Holders[0], [election]), StringComparison.Ordinal);
    }

    private static LockStatus Lock(string name, uint holder, params uint[] waiting) =>
        new() { Name = name, Holders = { new V1.LockPlace { Node = 1, Session = holder } }, Waiting = { waiting.Select(static session => new V1.LockPlace { Node = 1, Session = session }) } };
}
