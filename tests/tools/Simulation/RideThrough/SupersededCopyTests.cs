using Membership.Failover;
using Membership.Simulation.Maintenance;
using Xunit;
using static Membership.Simulation.Maintenance.MaintainedCluster;

namespace Membership.Simulation.RideThrough;

/// <summary>Tests I122: a copy that another node has taken over is killed, and one that only lacks quorum is not.</summary>
public sealed class SupersededCopyTests
{
    private const string Database = "db";

    private readonly MaintainedCluster _cluster = CreateCluster(
        new("address", "ip", "{}"),
        new("disk", "mount", "{}") { Exclusive = true, With = "address" },
        new(Database, "systemd", "{}") { Exclusive = true, With = "disk" });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Restored_guest_kills_its_copy_even_during_a_stop(bool hasSuccessorStopped)
    {
        _cluster.StartAll();
        var guest = _cluster.GetOwner(Database);
        var other = _cluster.GetOther(guest);
        guest.SaveAsGuest(30 * Second);
        _cluster.Wait(5 * Second);
        other.SubmitOperatorCommand(new Operation.ConfirmDown(guest.Id));
        _cluster.Wait(10 * Second);
        Assert.Equal(2, _cluster.Hosts.Count(static host => host.RunsService(Database)));
        if (hasSuccessorStopped) other.SubmitOperatorCommand(new Operation.ResourceCommand(Database, ResourceAction.Stop, default));
        _cluster.Wait(10 * Second);

        // From now on, a stop of the database would take a minute.
        guest.SlowStopTime = 60 * Second;
        _cluster.Wait(10 * Second);

        Assert.False(guest.RunsService(Database) || guest.RunsService("disk"));
        _cluster.Settle("the guest returned", stopped: hasSuccessorStopped ? [Database] : []);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Guest_that_resumes_after_its_grace_never_stops_its_copy_in_order(bool staysCutOff)
    {
        _cluster.StartAll();
        var guest = _cluster.GetOwner(Database);
        guest.SaveAsGuest(30 * Second);
        _cluster.Isolate(guest);
        _cluster.Wait(5 * Second);
        _cluster.GetOther(guest).SubmitOperatorCommand(new Operation.ConfirmDown(guest.Id));
        _cluster.Wait(27 * Second);

        if (!staysCutOff) _cluster.World.Network.HealAll();
        _cluster.Wait(10 * Second);

        Assert.False(guest.RunsService(Database) || guest.RunsService("disk"));
        Assert.NotEqual(0, guest.KilledProcessCount);
    }

    [Fact]
    public void Copy_that_nobody_has_taken_over_during_a_long_pause_follows_its_address_in_order()
    {
        _cluster.StartAll();
        var guest = _cluster.GetOwner(Database);

        guest.SaveAsGuest(30 * Second);
        _cluster.Wait(40 * Second);

        _cluster.Settle("the guest returned");
        Assert.Equal(0, guest.KilledProcessCount);
    }

    [Fact]
    public void Copy_that_nobody_has_taken_over_during_a_long_pause_continues()
    {
        var cluster = CreateCluster(new ResourceSpec(Database, "systemd", "{}") { Exclusive = true });
        cluster.StartAll();
        var guest = cluster.GetOwner(Database);
        var process = Assert.Single(guest.ListProcesses());

        guest.SaveAsGuest(30 * Second);
        cluster.Wait(40 * Second);

        cluster.Settle("the guest returned");
        Assert.Equal(process, Assert.Single(guest.ListProcesses()));
    }

    [Fact]
    public void Exclusive_copy_that_only_lacks_quorum_stops_in_order_although_its_address_has_moved()
    {
        _cluster.StartAll();
        var owner = _cluster.GetOwner(Database);
        owner.SlowStopTime = 20 * Second;

        _cluster.Isolate(owner);
        _cluster.Wait(10 * Second);
        _cluster.World.Network.HealAll();
        _cluster.Wait(5 * Second);

        Assert.True(owner.RunsService(Database));
        _cluster.Settle("the owner returned");
        Assert.Equal(0, owner.KilledProcessCount);
    }

    private static MaintainedCluster CreateCluster(params ResourceSpec[] resources) =>
        new(QuorumSetup.Majority, false, null, options => options with { Grace = TimeSpan.FromSeconds(4), Resources = resources });
}
