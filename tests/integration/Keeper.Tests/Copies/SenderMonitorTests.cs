using Membership.Keeper.Postgres;
using Membership.KeeperContract;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Keeper.Tests.Copies;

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
            ["primary", "", "900", "on"], ["sender", "membership_2_b2", "800", "membership_2 10.0.0.2"],
            ["sender", "pg_basebackup", "900", " 10.0.0.9"], ["sender", "membership_nobody", "900", " 10.0.0.9"],
            ["sender", "membership_x_1", "900", " 10.0.0.9"],
        ], []);

        Assert.Equal([KeyValuePair.Create(Second, 800UL)], snapshot?.Secondaries.ToList());
    }

    [Theory]
    [InlineData(" 10.0.0.2")]
    [InlineData("membership_2 10.0.0.9")]
    public void Standby_with_the_name_of_a_copy_but_another_slot_or_address_is_an_impostor(string slotAndAddress)
    {
        Dictionary<string, string> none = [];
        var snapshot = SenderSnapshot.Parse(
            [["primary", "", "900", "on"], ["sender", "membership_2_b2", "900", slotAndAddress]],
            [new ClusterNodeState(2, "n2", true, none, none, ["10.0.0.2"])]);

        Assert.NotNull(snapshot);
        Assert.Empty(snapshot.Secondaries);
        Assert.Equal(Second, Assert.Single(snapshot.Impostors).Key);
    }

    [Fact]
    public void Replay_lags_only_if_it_has_not_reached_the_end_of_the_reading_before()
    {
        var replay = new ReplayMonitor(1, _clock);

        Assert.Equal(0UL, Observe(flushed: 1000, replayed: 900).LagBytes);
        Assert.Equal(0UL, Observe(flushed: 2000, replayed: 1500).LagBytes);
        Assert.Equal(new CopyReplay(2, 3, 1500, 1500), Observe(flushed: 3000, replayed: 1500));

        CopyReplay Observe(int flushed, int replayed) => replay.Observe(SenderSnapshot.Parse(
        [
            ["primary", "", $"{flushed}", "on"], ["segment", "000000030000000000000001", "0", ""],
            ["sender", "membership_2_b2", $"{flushed}", $"membership_2 10.0.0.2 {replayed}"],
        ], [])!)[1];
    }

    [Fact]
    public void Copy_stays_untrusted_for_a_while_after_an_impostor_has_gone()
    {
        var proofs = new ProofMonitor(static _ => { }, static id => $"n{id}", _clock);
        proofs.Observe(CreateSnapshot(900, 900) with { Impostors = new() { [Second] = "10.0.0.9" } }, [Second]);
        Assert.Equal([Second], proofs.Unproved);

        proofs.OnWaitSetApplied([]);
        proofs.Observe(CreateSnapshot(900, 900), []);
        Assert.Contains("10.0.0.9", proofs.Problem, StringComparison.Ordinal);
        Assert.False(proofs.IsTrusted(Second));

        _clock.Advance(TimeSpan.FromMinutes(1));
        proofs.Observe(CreateSnapshot(900, 900), []);
        Assert.True(proofs.IsTrusted(Second));
    }

    [Fact]
    public void Copy_that_has_less_than_it_confirmed_loses_its_proof()
    {
        var proofs = new ProofMonitor(static _ => { }, static id => $"n{id}", _clock);
        proofs.Observe(CreateSnapshot(900, 900), [Second]);
        Assert.Empty(proofs.Unproved);

        proofs.Observe(CreateSnapshot(900, 500), [Second]);

        Assert.Equal([Second], proofs.Unproved);
    }

    [Fact]
    public void Commit_that_a_secondary_does_not_confirm_is_reported_and_is_not_secured()
    {
        var (commits, waitSet) = (new CommitMonitor(MaxStall, static id => $"n{id}", _clock), new CopyWaitSet([Second], false));
        commits.OnCommitted(1000);
        _clock.Advance(MaxStall);
        commits.Observe(CreateSnapshot(1000, 900), waitSet);
        Assert.Null(commits.Blockage);

        _clock.Advance(MaxStall);
        commits.Observe(CreateSnapshot(1000, 900), waitSet);
        Assert.Equal(("commits wait for the copy on node n2, which does not confirm them", 0UL), (commits.Blockage, commits.Secured));

        commits.Observe(CreateSnapshot(1000, 1000), waitSet);
        Assert.Equal((null, 1000UL), (commits.Blockage, commits.Secured));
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
    public void Wait_while_the_primary_has_no_lease_is_no_stall()
    {
        Read(primary: 1000, secondary: 900, Second);
        _clock.Advance(MaxStall);

        _monitor.Excuse();

        Assert.Single(Read(primary: 1000, secondary: 900, Second));
    }

    [Fact]
    public void Stalled_secondary_is_dropped_and_may_return_at_once_only_the_first_time()
    {
        Read(primary: 900, secondary: 800, Second);
        _clock.Advance(MaxStall);
        Assert.Empty(Read(primary: 900, secondary: 800, Second));
        Assert.Empty(Read(primary: 900, secondary: 800, Second));
        Assert.True(Assert.Single(Read(primary: 900, secondary: 900)).IsCaughtUp);

        Assert.Single(Read(primary: 1000, secondary: 900, Second));

        _clock.Advance(MaxStall);
        Assert.Empty(Read(primary: 1000, secondary: 900, Second));

        _clock.Advance(MaxStall);
        Assert.False(Assert.Single(Read(primary: 1000, secondary: 1000)).IsCaughtUp);

        _clock.Advance(MaxStall * 3);
        Assert.True(Assert.Single(Read(primary: 1000, secondary: 1000)).IsCaughtUp);
    }

    private List<CopyConnection> Read(ulong primary, ulong secondary, params CopyReference[] waitSet) =>
        _monitor.Judge(CreateSnapshot(primary, secondary), waitSet);

    private static SenderSnapshot CreateSnapshot(ulong primary, ulong secondary) => new(primary, new() { [Second] = secondary });
}
