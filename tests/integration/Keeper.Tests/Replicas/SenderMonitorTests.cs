using Membership.Keeper.Postgres;
using Membership.KeeperContract;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Keeper.Tests.Replicas;

/// <summary>Tests how a PostgreSQL primary names its secondaries, and decides which of them keep up.</summary>
public class SenderMonitorTests
{
    private static readonly CopyReference Second = new(2, 0xb2), Third = new(3, 0xc3);
    private static readonly TimeSpan MaxStall = TimeSpan.FromSeconds(5);

    private readonly FakeTimeProvider _clock = new();
    private readonly SenderMonitor _monitor;

    public SenderMonitorTests() => _monitor = new SenderMonitor(MaxStall, _clock);

    [Fact]
    public void Commit_needs_every_copy_of_the_wait_set()
    {
        var both = new CopyWaitSet([Second, Third], MayAcknowledgeAlone: true);

        Assert.Equal("FIRST 2 (membership_2_b2, membership_3_c3)", ReplicationNames.FormatWaitSet(both));
        Assert.Equal(
            "FIRST 3 (membership_2_b2, membership_3_c3, membership_nobody)", ReplicationNames.FormatWaitSet(both, holdsCommits: true));
        Assert.Equal("FIRST 1 (membership_nobody)", ReplicationNames.FormatWaitSet(ReplicationNames.Closed));
        Assert.Equal("", ReplicationNames.FormatWaitSet(new CopyWaitSet([], MayAcknowledgeAlone: true)));
    }

    [Fact]
    public void Replication_clients_that_are_not_copies_are_ignored()
    {
        var snapshot = SenderSnapshot.Parse(
        [
            ["primary", "", "900"], ["sender", "membership_2_b2", "800"], ["sender", "pg_basebackup", "900"],
            ["sender", "membership_nobody", "900"], ["sender", "membership_x_1", "900"],
        ]);

        Assert.Equal([KeyValuePair.Create(Second, 800UL)], snapshot?.Secondaries.ToList());
    }

    [Fact]
    public void Secondary_has_caught_up_once_it_reaches_the_previous_end_of_the_log()
    {
        Assert.Equal([new CopyConnection(2, 0xb2, IsCaughtUp: false, LagBytes: 900)], Read(primary: 1000, secondary: 100));

        _clock.Advance(TimeSpan.FromSeconds(1));

        Assert.Equal([new CopyConnection(2, 0xb2, IsCaughtUp: true, LagBytes: 50)], Read(primary: 1050, secondary: 1000));
    }

    [Fact]
    public void Idle_secondary_in_the_wait_set_never_stalls()
    {
        Read(primary: 1000, secondary: 1000, Second);

        _clock.Advance(MaxStall * 10);

        Assert.True(Assert.Single(Read(primary: 1000, secondary: 1000, Second)).IsCaughtUp);
    }

    [Fact]
    public void Stalled_secondary_is_dropped_and_is_not_waited_for_again_at_once()
    {
        Assert.Single(Read(primary: 1000, secondary: 900, Second));

        _clock.Advance(MaxStall);
        Assert.Empty(Read(primary: 1000, secondary: 900, Second));

        _clock.Advance(MaxStall);
        Assert.False(Assert.Single(Read(primary: 1000, secondary: 1000)).IsCaughtUp);

        _clock.Advance(MaxStall * 3);
        Assert.True(Assert.Single(Read(primary: 1000, secondary: 1000)).IsCaughtUp);
    }

    private List<CopyConnection> Read(ulong primary, ulong secondary, params CopyReference[] waitSet) =>
        _monitor.Judge(new SenderSnapshot(primary, new() { [Second] = secondary }, [], HasLostSlot: false), waitSet);
}
