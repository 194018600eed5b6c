using Membership.Daemon.Fencing;
using Membership.Dlm;
using Membership.Links;

namespace Membership.Daemon.Tests.Fencing;

/// <summary>Tests which lock waits justify fencing a missing node.</summary>
public sealed class LongLockWaitDetectorTests
{
    private static readonly NodeId Self = new(1);
    private static readonly NodeId MissingNode = new(2);

    [Fact]
    public void Wait_for_a_lock_held_by_a_missing_node_is_detected_after_ten_seconds()
    {
        var detector = new LongLockWaitDetector(Self);

        Assert.False(Scan(detector, 0, Waiting(), Held(MissingNode, isLost: true)));
        Assert.False(Scan(detector, 9, Waiting(), Held(MissingNode, isLost: true)));
        Assert.True(Scan(detector, 10, Waiting(), Held(MissingNode, isLost: true)));
    }

    [Fact]
    public void Long_wait_for_a_lock_without_a_known_holder_is_detected()
    {
        var detector = new LongLockWaitDetector(Self);
        Scan(detector, 0, Waiting());

        Assert.True(Scan(detector, 11, Waiting()));
    }

    [Fact]
    public void Waits_for_a_member_waits_on_other_nodes_and_new_requests_are_ignored()
    {
        var (member, other, newRequest) = (new LongLockWaitDetector(Self), new LongLockWaitDetector(Self), new LongLockWaitDetector(Self));
        Scan(member, 0, Waiting(), Held(Self, isLost: false));
        Scan(other, 0, Waiting() with { Session = new SessionId(MissingNode, 1, 1) });
        Scan(newRequest, 0, Waiting());

        Assert.False(Scan(member, 60, Waiting(), Held(Self, isLost: false)));
        Assert.False(Scan(other, 60, Waiting() with { Session = new SessionId(MissingNode, 1, 1) }));
        Assert.False(Scan(newRequest, 60, Waiting() with { Request = 2 }));
    }

    [Fact]
    public void Reset_restarts_the_measured_wait_time()
    {
        var detector = new LongLockWaitDetector(Self);
        Scan(detector, 0, Waiting());
        detector.Reset();

        Assert.False(Scan(detector, 60, Waiting()));
    }

    private static bool Scan(LongLockWaitDetector detector, int second, params LockEntryState[] entries)
    {
        var now = new Instant(second * 1_000_000_000L);
        detector.AddLockToScan(new LockState("order", [], false, entries), now);
        return detector.FinishScan(now);
    }

    private static LockEntryState Waiting() => new("order", new SessionId(Self, 1, 7), 1, null, LockMode.Exclusive, 0, false, 1, false);

    private static LockEntryState Held(NodeId node, bool isLost) =>
        new("order", new SessionId(node, 1, 8), 1, LockMode.Exclusive, null, 5, isLost, 1, false);
}
