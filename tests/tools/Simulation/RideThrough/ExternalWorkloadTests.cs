using Membership.Failover;
using Membership.Quorum;
using Membership.Simulation.Maintenance;
using Membership.Virtual;
using Xunit;
using static Membership.Simulation.Maintenance.MaintainedCluster;

namespace Membership.Simulation.RideThrough;

/// <summary>Tests the wait for a workload that only its stop commands end. The simulated cluster checks I123 at each start.</summary>
public sealed class ExternalWorkloadTests
{
    private const string Container = "container";

    private static readonly ResourceSpec Spec =
        new(Container, "systemd", "{}") { StopTimeout = TimeSpan.FromSeconds(20), Prefer = [new(1)] };

    private readonly MaintainedCluster _cluster = new(QuorumSetup.Majority, false, null, static options => options with
    {
        Grace = TimeSpan.FromSeconds(2),
        Resources = [Spec, new("web", "systemd", "{}") { Prefer = [new(1)] }],
    });

    [Theory]
    [InlineData("nothing")]
    [InlineData("the owner's daemon")]
    [InlineData("the owner's keeper")]
    [InlineData("the others")]
    public void Successor_waits_for_the_stop_limit_whatever_has_restarted(string restarted)
    {
        foreach (var host in _cluster.Hosts) host.ClockDriftPpm = host.NodeIndex == 0 ? -90_000 : 90_000;
        var owner = Start();
        var others = _cluster.Hosts.Where(host => host != owner).ToList();
        if (restarted == "the owner's daemon") _cluster.RestartDaemon(owner);
        if (restarted == "the owner's keeper") owner.KillKeeper(Second / 10, withProcesses: false);
        _cluster.Settle("the restart");

        _cluster.Isolate(owner);
        if (restarted == "the others")
        {
            others.ForEach(static host => host.LosePower());
            others.ForEach(static host => host.Start(hasDisk: true));
        }

        _cluster.Wait(35 * Second);
        Assert.Contains(_cluster.GetOwner(Container), others);
    }

    [Fact]
    public void Stop_limit_follows_the_own_grace()
    {
        var owner = Start();
        _cluster.Reload(static file => file.Select(static spec => spec with { Grace = TimeSpan.FromSeconds(10) }));
        _cluster.Settle("the reload");

        _cluster.Isolate(owner);

        _cluster.Wait(45 * Second);
        Assert.NotSame(owner, _cluster.GetOwner(Container));
    }

    [Fact]
    public void Wait_is_named_delays_no_other_resource_and_ends_with_a_confirmation()
    {
        var owner = Start();
        var other = _cluster.GetOther(owner);

        owner.LosePower();
        _cluster.Wait(5 * Second);

        var status = other.Node!.Resources.Resources[0];
        Assert.Equal(ReasonCodes.AwaitsStopLimit, status.Code);
        Assert.Equal(new Wait(WaitStep.StopLimit, owner.Id, Container), Assert.IsType<Outlook.Until>(status.Outlook).Wait);
        Assert.NotSame(owner, _cluster.GetOwner("web"));

        other.SubmitOperatorCommand(new Operation.ConfirmDown(owner.Id));
        _cluster.Wait(2 * Second);
        Assert.NotSame(owner, _cluster.GetOwner(Container));
    }

    private SimulatedHost Start()
    {
        _cluster.World.ExternalWorkloads.Add(Container);
        _cluster.StartAll();
        return _cluster.GetOwner(Container);
    }
}
