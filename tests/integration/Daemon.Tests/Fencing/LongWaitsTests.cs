using Membership.Daemon.Fencing;
using Membership.Dlm;
using Membership.Links;

namespace Membership.Daemon.Tests.Fencing;

/// <summary>Tests which lock waits justify fencing a missing node.</summary>
public sealed class LongWaitsTests
{
    private static readonly NodeId Self = new(1);
    private static readonly NodeId Gone = new(2);

    [Fact]
    public void Who_waits_for_a_missing_machine_counts_after_ten_seconds()
    {
        var waits = new LongLockWaitDetector(Self);

        Assert.False(Look(waits, 0, Waiting(), Held(Gone, isLost: true)));
        Assert.False(Look(waits, 9, Waiting(), Held(Gone, isLost: true)));
        Assert.True(Look(waits, 10, Waiting(), Held(Gone, isLost: true)));
    }

    [Fact]
    public void What_looks_free_and_is_not_given_counts_too()
    {
        var waits = new LongLockWaitDetector(Self);
        Look(waits, 0, Waiting());

        Assert.True(Look(waits, 11, Waiting()));
    }

    [Fact]
    public void Who_waits_for_a_member_or_at_another_node_or_anew_does_not()
    {
        var (member, other, anew) = (new LongLockWaitDetector(Self), new LongLockWaitDetector(Self), new LongLockWaitDetector(Self));
        Look(member, 0, Waiting(), Held(Self, isLost: false));
        Look(other, 0, Waiting() with { Session = new SessionId(Gone, 1, 1) });
        Look(anew, 0, Waiting());

        Assert.False(Look(member, 60, Waiting(), Held(Self, isLost: false)));
        Assert.False(Look(other, 60, Waiting() with { Session = new SessionId(Gone, 1, 1) }));
        Assert.False(Look(anew, 60, Waiting() with { Request = 2 }));
    }

    [Fact]
    public void A_wait_that_nobody_looked_at_meanwhile_begins_anew()
    {
        var waits = new LongLockWaitDetector(Self);
        Look(waits, 0, Waiting());
        waits.Reset();

        Assert.False(Look(waits, 60, Waiting()));
    }

    private static bool Look(LongLockWaitDetector waits, int second, params LockEntryState[] lines)
    {
        var now = new Instant(second * 1_000_000_000L);
        waits.Observe(new LockState("order", [], false, lines), now);
        return waits.FinishScan(now);
    }

    private static LockEntryState Waiting() => new("order", new SessionId(Self, 1, 7), 1, null, LockMode.Exclusive, 0, false, 1, false);

    private static LockEntryState Held(NodeId node, bool isLost) => new("order", new SessionId(node, 1, 8), 1, LockMode.Exclusive, null, 5, isLost, 1, false);
}
