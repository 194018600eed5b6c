using Membership.Checkpoints;
using Membership.Quorum;
using Membership.Simulation.Runs;
using Membership.Virtual;
using Xunit;

namespace Membership.Simulation.Checkpoints;

/// <summary>Tests in which situations checkpoints continue, and in which they wait.</summary>
public sealed class CheckpointTests
{
    private const long Second = CheckpointCluster.Second;

    private static readonly QuorumOptions Three = QuorumModes.Majority(3);
    private static readonly QuorumOptions Pair = QuorumModes.Majority(2) with { Mode = QuorumMode.TwoNode, WaitForAll = true };
    private static readonly QuorumOptions Witnessed =
        QuorumModes.Majority(2) with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1 };

    private CheckpointCluster _cluster = null!;   // set by Start

    private IReadOnlyList<SimulatedHost> Hosts => _cluster.Hosts;

    [Fact]
    public void Reading_creates_nothing_and_the_first_write_needs_all_nodes()
    {
        Start(Three);
        Assert.Equal(CheckpointOutcome.Done, Get(0).Outcome);
        Assert.False(AcceptLoss(0).IsLossAccepted);
        Then(Hosts[2].LosePower);

        AssertWaits(Put(0, 1), CheckpointWaitReason.FirstTable, 2);
        Assert.All(Hosts, static host => Assert.Null(host.CheckpointsOnDisk));
        Assert.Equal(CheckpointWaitReason.FirstTable, Hosts[0].Node?.Checkpoints.GetStatus(Hosts[0].LocalTime)?.Wait?.Reason);

        // Without an application that asks, the wait is no problem.
        _cluster.Advance(61 * Second);
        CheckpointCluster.Ask(_cluster.World, Hosts[0], new CheckpointRequest(CheckpointAction.List, ""));
        Assert.All(Hosts, static host => Assert.Null(host.Node?.Checkpoints.GetStatus(host.LocalTime)));
    }

    [Fact]
    public void A_repeated_creation_does_not_undo_a_deletion()
    {
        _cluster = new CheckpointCluster(new SimulatedClusterOptions { NodeCount = 3 });
        Then(_cluster.StartAll);
        var creation = new CheckpointRequest(CheckpointAction.Put, "a") { WriteId = 7 };
        CheckpointCluster.Ask(_cluster.World, Hosts[0], creation);
        var deletion = new CheckpointRequest(CheckpointAction.Delete, "a") { ExpectedVersion = Put(1, 2).Entries[0].Version, Token = 5 };
        Assert.Equal(CheckpointOutcome.Done, CheckpointCluster.Ask(_cluster.World, Hosts[1], deletion).Outcome);
        _cluster.CutPower();
        Then(_cluster.StartAll);

        Assert.Equal(CheckpointOutcome.Conflict, CheckpointCluster.Ask(_cluster.World, Hosts[2], creation).Outcome);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(DeletedTokens.LatestMax)]
    public void A_fenced_holder_cannot_recreate_a_deleted_checkpoint(int laterDeletions)
    {
        const ulong Fenced = 5UL << 40;
        Start(Three);
        CreateAndDelete("a", Fenced + 1);
        for (var other = 0; other < laterDeletions; other++) CreateAndDelete($"{other}", 7);
        _cluster.CutPower();
        Then(_cluster.StartAll);

        Assert.Equal(CheckpointOutcome.Fenced, Create("a", Fenced).Outcome);
        Assert.InRange(Hosts[0].CheckpointsOnDisk?.Table.Header.Deleted.Latest.Count ?? 0, 1, DeletedTokens.LatestMax);

        // A writer without a lock opens no way for it.
        var unlocked = Assert.Single(Create("a", 0).Entries);
        var write = new CheckpointRequest(CheckpointAction.Put, "a") { ExpectedVersion = unlocked.Version, Token = Fenced };
        Assert.Equal(CheckpointOutcome.Fenced, CheckpointCluster.Ask(_cluster.World, Hosts[0], write).Outcome);
        Assert.Equal(CheckpointOutcome.Done, CheckpointCluster.Ask(_cluster.World, Hosts[0], write with { Token = Fenced + 2 }).Outcome);
    }

    [Fact]
    public void An_applications_own_tokens_are_compared_only_within_one_name()
    {
        Start(Three);
        for (var other = 0; other <= DeletedTokens.LatestMax; other++) CreateAndDelete($"{other}", 7);

        Assert.Equal(CheckpointOutcome.Fenced, Create("1", 6).Outcome);
        Assert.Equal(CheckpointOutcome.Done, Create("1", 7).Outcome);
        Assert.Equal(CheckpointOutcome.Done, Create("a", 6).Outcome);
    }

    [Fact]
    public void A_holder_from_before_a_restore_can_write_no_checkpoint()
    {
        const ulong Fenced = (1UL << 32) + 1024;
        _cluster = new CheckpointCluster(new SimulatedClusterOptions { NodeCount = 3, Quorum = Three });
        for (var host = 0; host < 3; host++) Restore(host, 9, 1);
        Then(_cluster.StartAll);

        var write = new CheckpointRequest(CheckpointAction.Put, "a") { ExpectedVersion = Get(0).Entries[0].Version, Token = Fenced };
        Assert.Equal(CheckpointOutcome.Fenced, CheckpointCluster.Ask(_cluster.World, Hosts[0], write).Outcome);
        Assert.Equal(CheckpointOutcome.Fenced, Create("deleted", Fenced).Outcome);

        // A backup without any checkpoint leaves no table.
        Start(Three);
        Assert.Equal(CheckpointOutcome.Fenced, Create("deleted", Fenced).Outcome);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void The_survivor_of_a_pair_with_a_witness_continues_and_can_restart(int survivor)
    {
        Start(Witnessed);
        Write(0, 1);
        Then(Hosts[1 - survivor].LosePower);
        Write(survivor, 2);
        _cluster.CutPower();
        _cluster.Witness?.Restart();
        Then(() => Hosts[survivor].Start(hasDisk: true));

        Assert.Equal(2, Read(survivor));
    }

    [Fact]
    public void Two_node_mode_continues_after_a_clean_stop_or_a_confirmation()
    {
        Start(Pair);
        Write(0, 1);
        Then(Hosts[0].StopCleanly);
        Write(1, 2);
        Then(_cluster.StartAll);
        Then(Hosts[1].LosePower);
        AssertWaits(Get(0), CheckpointWaitReason.PeerOff, 1);
        AssertWaits(AcceptLoss(0), CheckpointWaitReason.PeerOff, 1);

        Then(() => CheckpointCluster.ConfirmDown(Hosts[0]));
        Assert.Equal(2, Read(0));
    }

    [Fact]
    public void A_node_that_missed_writes_waits_and_an_accepted_loss_outranks_the_returning_disk()
    {
        Start(Witnessed);
        Write(0, 1);
        Then(Hosts[1].LosePower);
        for (var era = 0; era < 5; era++)
        {
            Hosts[0].Crash();
            Then(() => Hosts[0].Start(hasDisk: true));
        }

        var lost = Put(0, 2).Entries[0];
        Hosts[0].LosePower();
        Then(() => Hosts[1].Start(hasDisk: true));
        AssertWaits(Get(1), CheckpointWaitReason.ReadQuorum, 0);

        Assert.True(AcceptLoss(1).IsLossAccepted);
        Assert.True(Get(1).Entries is [{ Value: [1], Token: 0, MayBeStale: true } kept] && kept.Version > lost.Version);
        Write(1, 3);
        Then(_cluster.StartAll);
        Assert.False(AcceptLoss(0).IsLossAccepted);
        Assert.True(Get(0).Entries is [{ Value: [3], MayBeStale: false }]);
    }

    [Fact]
    public void Forced_quorum_serves_checkpoints_only_after_an_accepted_loss()
    {
        Start(Three);
        Write(0, 1);
        Hosts[1].LosePower();
        Then(Hosts[2].LosePower);
        Assert.Equal(CheckpointWaitReason.Quorum, AcceptLoss(0).Wait?.Reason);
        Then(() => CheckpointCluster.ForceQuorum(_cluster.World, Hosts[0]));
        Assert.Equal(CheckpointWaitReason.ReadQuorum, Get(0).Wait?.Reason);

        Assert.True(AcceptLoss(0).IsLossAccepted);
        Assert.Equal(1, Read(0));
    }

    [Fact]
    public void A_full_table_refills_each_replaced_disk_through_the_smallest_queue()
    {
        _cluster = new CheckpointCluster(new SimulatedClusterOptions { NodeCount = 3, MessageBytesMax = 1024, QueueBytesMax = 64 * 1024 });
        Then(_cluster.StartAll);
        var outcomes = Enumerable.Range(0, 63).Select(number =>
            CheckpointCluster.Ask(_cluster.World, Hosts[0],
                new CheckpointRequest(CheckpointAction.Put, $"{number}") { Value = new byte[2048] }).Outcome).ToList();
        Assert.Equal([.. Enumerable.Repeat(CheckpointOutcome.Done, 62), CheckpointOutcome.Full], outcomes);

        foreach (var host in Hosts) Then(() => CheckpointCluster.ReplaceDisk(host));
        Assert.All(Hosts, static host => Assert.Equal(62, host.CheckpointsOnDisk?.Table.Entries.Count));
    }

    [Fact]
    public void Hung_files_are_named_and_delay_no_change_of_the_cluster()
    {
        Start(Three);
        Write(0, 1);
        Hosts[1].CheckpointFileHangsUntil = _cluster.World.Now + (100 * Second);
        Write(1, 2);
        Then(Hosts[2].LosePower);
        AssertWaits(Get(0), CheckpointWaitReason.Disks, 1);

        Then(() => Reload(QuorumModes.Majority(2)));
        Assert.True(Hosts[1].Node?.Quorum is { IsQuorate: true, Members.Count: 2 });
        _cluster.Advance(100 * Second);
        Assert.Equal(2, Read(0));
    }

    [Fact]
    public void The_table_follows_the_cluster_from_one_node_to_another()
    {
        _cluster = new CheckpointCluster(new SimulatedClusterOptions { NodeCount = 2, Quorum = QuorumModes.Majority(1) });
        Then(() => Hosts[0].Start(hasDisk: true));
        Write(0, 1);
        var both = QuorumModes.Majority(2);
        Reload(both);
        Hosts[1].CheckpointFileHangsUntil = _cluster.World.Now + (70 * Second);
        Then(_cluster.StartAll);

        Then(() => Reload(both with { Voters = [both.Voters[1]] }));
        Assert.True(Hosts[0].Node?.Checkpoints.GetStatus(Hosts[0].LocalTime)?.IsNeededAfterRemoval);
        _cluster.Advance(30 * Second, () => Hosts[0].Node?.Checkpoints.GetStatus(Hosts[0].LocalTime) is { IsNeededAfterRemoval: false });
        _cluster.CutPower();
        Then(() => Hosts[1].Start(hasDisk: true));
        Assert.Equal(1, Read(1));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_survivor_of_a_pair_can_become_a_cluster_of_its_own(bool hasWitness)
    {
        Start(hasWitness ? Witnessed : Pair);
        Write(0, 1);
        Then(Hosts[1].LosePower);
        Then(() => CheckpointCluster.ConfirmDown(Hosts[0]));
        var file = Hosts[0].ConfigurationFile;
        Then(() => Hosts[0].ReloadConfiguration(
            QuorumModes.Majority(1) with { LeaseDuration = file.LeaseDuration, LinkDownTimeout = file.LinkDownTimeout }));
        Assert.Equal(1UL, Hosts[0].Node?.Quorum.Expected);
        Write(0, 2);

        Hosts[0].LosePower();
        Then(() => Hosts[0].Start(hasDisk: true));
        Assert.Equal(2, Read(0));
    }

    [Fact]
    public void Concurrent_writes_share_a_flush_and_a_repetition_succeeds()
    {
        Start(Three);
        Write(0, 1);
        Hosts[0].DiskLatency = Second / 2;
        var before = CountFlushes();
        var requests = Enumerable.Range(1, 100).Select(static id => new CheckpointRequest(CheckpointAction.Put, $"{id}") { WriteId = 7 });
        List<CheckpointResult> results = [];
        foreach (var request in requests) Hosts[0].RequestCheckpoint(request, results.Add);
        _cluster.Advance(2 * Second);

        Assert.Equal(100, results.Count(static result => result.Outcome == CheckpointOutcome.Done));
        Assert.True(CountFlushes() - before <= 3);
        var first = new CheckpointRequest(CheckpointAction.Put, "1");
        Assert.Equal(CheckpointOutcome.Done, CheckpointCluster.Ask(_cluster.World, Hosts[1], first with { WriteId = 7 }).Outcome);
        Assert.Equal(CheckpointOutcome.Conflict, CheckpointCluster.Ask(_cluster.World, Hosts[1], first with { WriteId = 8 }).Outcome);

        long? CountFlushes() => Hosts[0].Node?.Checkpoints.GetStatus(Hosts[0].LocalTime)?.WriteCount;
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void The_latest_backup_is_served_from_the_first_read_despite_power_losses(int restoredNodes)
    {
        const ulong SavedVersion = 1UL << 60;
        // The power fails in each of the steps from the first view to the first answer.
        for (var writes = 0; writes <= 2; writes++)
        {
            _cluster = new CheckpointCluster(new SimulatedClusterOptions { NodeCount = 3, Quorum = Three });
            for (var host = 0; host < restoredNodes; host++) Restore(2 - host, (byte)(9 - host), SavedVersion);
            _cluster.StartAll();
            _cluster.Advance(30 * Second, () => Hosts[2].Node?.Checkpoints.GetStatus(Hosts[2].LocalTime)?.WriteCount >= writes);
            _cluster.CutPower();
            Then(_cluster.StartAll);

            var entry = Assert.Single(Get(0).Entries);
            Assert.Equal((9, 0UL, true), (entry.Value[0], entry.Token, entry.MayBeStale));
            Assert.True(entry.Version > SavedVersion);
            Write(1, 10);
            Assert.Equal(10, Read(2));
        }
    }

    [Fact]
    public void A_backup_neither_replaces_a_write_nor_stands_in_for_a_lost_disk()
    {
        Start(Three);
        Write(0, 1);
        Then(Hosts[1].LosePower);
        Write(0, 2);
        _cluster.CutPower();
        Restore(2, 9, 1UL << 60);

        Then(() => Array.ForEach([1, 2], host => Hosts[host].Start(hasDisk: true)));
        Assert.Equal(CheckpointWaitReason.ReadQuorum, Get(1).Wait?.Reason);

        Then(() => Hosts[0].Start(hasDisk: true));
        Assert.Equal(2, Read(2));
    }

    [Fact]
    public void A_backup_waits_for_an_absent_node_until_its_loss_is_accepted()
    {
        _cluster = new CheckpointCluster(new SimulatedClusterOptions { NodeCount = 3, Quorum = Three });
        foreach (var host in (int[])[0, 1]) Restore(host, 9, 1);
        Then(() => Array.ForEach([0, 1], host => Hosts[host].Start(hasDisk: true)));
        Then(() => Hosts[0].ChangeQuorum(new QuorumChange.CancelWaitForAll()));
        AssertWaits(Get(0), CheckpointWaitReason.ReadQuorum, 2);

        Assert.True(AcceptLoss(0).IsLossAccepted);
        Assert.Equal(9, Read(1));
    }

    private CheckpointResult Create(string name, ulong token) =>
        CheckpointCluster.Ask(_cluster.World, Hosts[0], new CheckpointRequest(CheckpointAction.Put, name) { Token = token });

    private void CreateAndDelete(string name, ulong token)
    {
        var version = Assert.Single(Create(name, token).Entries).Version;
        var deletion = new CheckpointRequest(CheckpointAction.Delete, name) { ExpectedVersion = version, Token = token };
        Assert.Equal(CheckpointOutcome.Done, CheckpointCluster.Ask(_cluster.World, Hosts[1], deletion).Outcome);
    }

    private void Restore(int host, byte value, ulong version)
    {
        var table = CheckpointTable.FromBackup(value, [new CheckpointEntry("a", [value], version, Token: 77)]);
        Assert.NotNull(table);
        Hosts[host].RestoreCheckpoints(table);
    }

    private void Start(QuorumOptions quorum)
    {
        _cluster = new CheckpointCluster(new SimulatedClusterOptions { NodeCount = quorum.Voters.Count, Quorum = quorum });
        Then(_cluster.StartAll);
    }

    private void Then(Action action)
    {
        action();
        _cluster.Advance(30 * Second);
    }

    private void Reload(QuorumOptions file)
    {
        foreach (var host in Hosts) host.ReloadConfiguration(host.ConfigurationFile with { Voters = file.Voters });
    }

    private CheckpointResult Get(int host) =>
        CheckpointCluster.Ask(_cluster.World, Hosts[host], new CheckpointRequest(CheckpointAction.Get, "a"));

    private CheckpointResult AcceptLoss(int host) =>
        CheckpointCluster.Ask(_cluster.World, Hosts[host], new CheckpointRequest(CheckpointAction.AcceptLoss, ""));

    private CheckpointResult Put(int host, byte value) => CheckpointCluster.Ask(_cluster.World, Hosts[host], new(CheckpointAction.Put, "a")
    {
        Value = [value],
        ExpectedVersion = Get(host).Entries.SingleOrDefault()?.Version ?? 0,
        Token = 5,
    });

    private int Read(int host) => Assert.Single(Get(host).Entries).Value[0];

    private void Write(int host, byte value) => Assert.Equal(CheckpointOutcome.Done, Put(host, value).Outcome);

    private void AssertWaits(CheckpointResult result, CheckpointWaitReason reason, int host)
    {
        Assert.NotNull(result.Wait);
        Assert.Equal((CheckpointOutcome.Unavailable, reason), (result.Outcome, result.Wait.Reason));
        Assert.Equal([Hosts[host].Id], result.Wait.Nodes);
    }
}
