using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;
using Membership.Virtual;
using Membership.Virtual.Witness;
using Xunit;

namespace Membership.Simulation;

/// <summary>Tests restarts and switchovers of a replicated database, and an address that follows its secondary, on three nodes.</summary>
public class RollingRestartTests
{
    private const long Second = 1_000_000_000;
    private const string Name = ReplicatedDatabase.Name, Reader = "reader";

    [Theory]
    [InlineData(2, 1)]
    [InlineData(2, 2)]
    [InlineData(3, 1)]
    [InlineData(3, 2)]
    public void Copies_restart_one_at_a_time_and_the_primary_last(int copies, int minInSync)
    {
        var (world, scenario) = Boot(copies, minInSync);
        var primary = GetStatus(world, Name).Owner;

        scenario.ExpectRollingRestart();

        Assert.NotEqual(primary, GetStatus(world, Name).Owner);
    }

    [Fact]
    public void Primary_keeps_running_while_a_restarted_secondary_does_not_replicate()
    {
        var (world, scenario) = Boot(2);
        var before = GetStatus(world, Name);

        Restart(world);
        scenario.Database.Copies[1].DisconnectedUntil = world.Now + (60 * Second);
        Wait(world);

        var after = GetStatus(world, Name);
        Assert.Equal((before.StartNumber, ReasonCodes.ChangeDeferred), (after.StartNumber, after.Code));
        Assert.Contains("the copy on node 2", after.Reason.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public void Primary_without_a_secondary_restarts_in_place()
    {
        var (world, _) = Boot(2);
        var before = GetStatus(world, Name);
        world.Hosts[1].LosePower();
        Wait(world);

        Restart(world);
        Wait(world);

        var after = GetStatus(world, Name);
        Assert.Equal((before.Owner, ResourceState.Running), (after.Owner, after.State));
        Assert.NotEqual(before.StartNumber, after.StartNumber);
    }

    [Theory]
    [InlineData(500)]
    [InlineData(1000)]
    [InlineData(2000)]
    [InlineData(6000)]
    public void Primary_keeps_its_role_if_its_crashed_daemon_returns_within_the_grace(long milliseconds)
    {
        var (world, _) = Boot(3, grace: TimeSpan.FromSeconds(8));
        var before = GetStatus(world, Name);

        world.Hosts[0].Crash();
        world.RunTo(world.Now + (milliseconds * Second / 1000), static () => false);
        world.Hosts[0].Start(hasDisk: true);
        Wait(world);

        var after = GetStatus(world, Name);
        Assert.Equal((new NodeId(1), before.StartNumber, ResourceState.Running), (after.Owner, after.StartNumber, after.State));
    }

    [Theory]
    [InlineData("a slot that cannot follow")]
    [InlineData("a slot that has not followed yet")]
    [InlineData("a lagging secondary")]
    [InlineData("a move")]
    public void Primary_restarts_in_place_because_of(string cause)
    {
        var (world, scenario) = Boot(2);
        var (primary, secondary, before) = (scenario.Database.Copies[0], scenario.Database.Copies[1], GetStatus(world, Name));
        if (cause == "a move") Move(world, 1);
        else if (cause == "a lagging secondary") secondary.IsLagging = true;
        else primary.Slots = [new CopySlot("feed", FollowsPrimary: cause != "a slot that cannot follow")];

        Restart(world);
        world.RunTo(world.Now + (30 * Second), () => secondary.IsPrimary);

        Assert.True(primary.IsPrimary);
        Assert.NotEqual(before.StartNumber, GetStatus(world, Name).StartNumber);
    }

    [Fact]
    public void Secondary_takes_over_if_the_node_fails_during_a_restart_in_place()
    {
        var (world, scenario) = Boot(2);
        Move(world, 1);
        Restart(world);
        world.RunTo(world.Now + (30 * Second), () => scenario.Database.Copies[0].StartNumber == 0);

        world.Hosts[0].LosePower();
        Wait(world);

        Assert.True(scenario.Database.Copies[1].IsPrimary);
    }

    [Theory]
    [InlineData(1, 2)]
    [InlineData(2, 1)]
    public void Standby_prepares_the_primary_before_its_address_stops_and_avoids_a_lagging_copy(int lagging, int ready)
    {
        var (world, scenario) = Boot(3);
        scenario.Database.Copies[lagging].IsLagging = true;
        Wait(world);

        world.Hosts[0].SubmitOperatorCommand(new Operation.Standby(new NodeId(1), IsOn: true));
        world.RunTo(world.Now + (30 * Second), () => GetStatus(world, "address").State != ResourceState.Running);
        Assert.True(scenario.Database.Copies[0].IsPrepared);
        Wait(world);

        Assert.True(scenario.Database.Copies[ready].IsPrimary);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Primary_with_a_damaged_log_waits_for_a_secondary_that_is_restarting(bool hasSecondaryCrashed)
    {
        var (world, scenario) = Boot(2, minInSync: 2);
        var (primary, secondary) = (scenario.Database.Copies[0], scenario.Database.Copies[1]);
        world.RunTo(world.Now + (3 * Second / 2), static () => false);
        secondary.Host.FreezeKeeper(2 * Second);
        if (hasSecondaryCrashed) secondary.Crash();
        else Restart(world);

        primary.Data.DamagedAt = secondary.Data.Log.Count - 1;
        primary.Crash();
        Wait(world);

        Assert.True(secondary.IsPrimary);
    }

    [Fact]
    public void Recorded_positions_do_not_fill_the_decision_log_and_it_still_replays()
    {
        var (world, _) = Boot(2);
        Wait(world);
        var log = Assert.IsType<DecisionLog>(world.Hosts[0].Decisions);
        var (steps, offset) = (log.Steps.Count, GetStatus(world, Name).CopySet?.Record?.LogOffset);

        Wait(world);

        Assert.True(GetStatus(world, Name).CopySet?.Record?.LogOffset > offset);
        Assert.Equal(steps, log.Steps.Count);
        Move(world, 2);
        Wait(world);
        world.Hosts[0].CheckDecisionReplay();
    }

    [Fact]
    public void Move_that_cannot_be_carried_out_does_not_happen_later()
    {
        var (world, scenario) = Boot(2);
        var (primary, secondary) = (scenario.Database.Copies[0], scenario.Database.Copies[1]);
        primary.Slots = [new CopySlot("feed", FollowsPrimary: true)];
        Wait(world);

        Move(world, 2);
        Wait(world);
        Assert.True(primary.IsPrimary);

        secondary.Slots = primary.Slots;
        Wait(world);
        Assert.True(primary.IsPrimary);

        Move(world, 2);
        Wait(world);
        Assert.True(secondary.IsPrimary);
    }

    [Fact]
    public void Move_ends_when_the_promotion_fails()
    {
        var (world, scenario) = Boot(2);
        var (primary, secondary) = (scenario.Database.Copies[0], scenario.Database.Copies[1]);
        secondary.Data.DamagedAt = secondary.Data.Log.Count - 1;

        Move(world, 2);
        Wait(world);

        Assert.True(scenario.IsHealthy());
        Assert.True(primary.IsPrimary);
        Assert.Null(GetStatus(world, Name).MovedTo);
    }

    [Fact]
    public void Move_outlasts_a_restart_and_a_standby_of_its_target()
    {
        var (world, scenario) = Boot(2);
        Move(world, 1);
        Restart(world);
        Wait(world);

        foreach (var isStandby in (bool[])[true, false])
        {
            world.Hosts[0].SubmitOperatorCommand(new Operation.Standby(new NodeId(1), isStandby));
            Wait(world);
            Assert.Equal(!isStandby, scenario.Database.Copies[0].IsPrimary);
        }
    }

    [Fact]
    public void Address_runs_with_the_secondary_while_that_replicates_and_otherwise_with_the_primary()
    {
        var (world, scenario) = Boot(2);
        Wait(world);
        Assert.Equal(new NodeId(2), GetStatus(world, Reader).Owner);

        scenario.Database.Copies[1].DisconnectedUntil = world.Now + (40 * Second);
        Wait(world);
        Assert.Equal(new NodeId(1), GetStatus(world, Reader).Owner);

        Wait(world);
        Assert.Equal(new NodeId(2), GetStatus(world, Reader).Owner);
    }

    [Fact]
    public void Reader_does_not_start_on_an_outdated_copy_while_there_is_no_primary()
    {
        var (world, _) = Boot(2);
        world.Hosts[1].LosePower();
        Wait(world);

        world.Hosts[0].LosePower();
        world.Hosts[1].Start(hasDisk: true);
        Wait(world);

        Assert.Equal((ReasonCodes.NotInSync, null), (GetStatus(world, Name).Code, GetStatus(world, Reader).Owner));
    }

    [Fact]
    public void Reader_keeps_running_on_an_asynchronous_copy_through_a_switchover_and_a_failover()
    {
        var (world, _) = Boot(3, distant: [new NodeId(3)]);
        Wait(world);
        var before = GetStatus(world, Reader);

        Move(world, 2);
        Wait(world);
        world.Hosts[1].LosePower();
        Wait(world);

        Assert.Equal(new NodeId(1), GetStatus(world, Name).Owner);
        Assert.Equal((ResourceState.Running, before.StartNumber), (GetStatus(world, Reader).State, GetStatus(world, Reader).StartNumber));
    }

    /// <param name="distant">The nodes whose copies are asynchronous, and to which the reader is restricted.</param>
    internal static (SimulatedCluster World, CopyScenario Scenario) Boot(
        int copies, int minInSync = 1, TimeSpan? grace = null, Func<int, int>? choose = null, NodeId[]? distant = null)
    {
        var replication = new ReplicationSpec { MinInSync = minInSync, Async = distant ?? [] };
        var quorum = new QuorumOptions
        {
            Self = new NodeId(1),
            Voters = [.. Enumerable.Range(1, 3).Select(static id => new Voter(new NodeId((ushort)id), 1))],
        };
        var options = CopyScenario.AddDatabase(new SimulatedClusterOptions { NodeCount = 3, Quorum = quorum }, static _ => 1) with
        {
            Grace = grace,
            Resources =
            [
                .. ReplicatedDatabase.CreateResources(copies, isExclusive: false, replication),
                new ResourceSpec(Reader, "ip", "{}") { WithCopy = [Name], WithSecondary = Name, Only = distant ?? [] },
            ],
        };
        var world = new SimulatedCluster(options, 1, new KeyedHashCipherSuite());
        var scenario = new CopyScenario(
            world, choose ?? (static _ => 0), (time, until) => world.RunTo(world.Now + time, until), static action => action());
        scenario.Boot();
        return (world, scenario);
    }

    private static void Restart(SimulatedCluster world)
    {
        var before = GetStatus(world, $"{Name}@n2");
        world.Hosts[0].SubmitOperatorCommand(new Operation.ResourceCommand(Name, ResourceAction.Restart, default));
        world.RunTo(world.Now + Second, () => GetStatus(world, $"{Name}@n2").State != before.State);
    }

    private static void Move(SimulatedCluster world, ushort node) =>
        world.Hosts[0].SubmitOperatorCommand(new Operation.ResourceCommand(Name, ResourceAction.Move, new NodeId(node)));

    internal static void Wait(SimulatedCluster world) => world.RunTo(world.Now + (30 * Second), static () => false);

    internal static ResourceStatus GetStatus(SimulatedCluster world, string name) =>
        Assert.Single(world.Hosts[^1].Node?.Resources.Resources ?? [], each => each.Spec.Name == name);
}
