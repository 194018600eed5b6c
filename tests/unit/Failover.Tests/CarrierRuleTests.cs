using Membership.Failover.Lifecycle;
using Membership.KeeperContract;

namespace Membership.Failover.Tests;

/// <summary>Tests how long the keeper of node 1 may leave its address without a carrier.</summary>
public sealed class CarrierRuleTests
{
    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(8);
    private static readonly NotReadyResource NoCarrier = new("ip", NotReadyCause.NoCarrier);

    private readonly FailoverTestCluster _cluster = FailoverTestCluster.CreateFormed(3, "ip type=ip prefer=1; web type=systemd with=ip");

    public CarrierRuleTests()
    {
        _cluster[1].Failover.RideThrough.SetGrace(Grace);
        _cluster[1].Failover.RideThrough.OnKeeperConnected(canSuspend: true);
        _cluster[1].ReportNotReady([NoCarrier]);
        _cluster[2].ReportNotReady([NoCarrier]);
    }

    [Fact]
    public void Address_stays_until_another_node_has_a_carrier()
    {
        _cluster[3].ReportNotReady([NoCarrier]);
        Assert.Equal(CarrierRule.Unlimited, SettleGrace());
        Assert.True(_cluster.StatusOf("ip").LacksCarrier);

        _cluster[3].ReportNotReady([]);

        Assert.Equal(CarrierRule.PortSpread, SettleGrace());
    }

    [Fact]
    public void Node_that_cannot_run_the_whole_group_is_not_better_off()
    {
        _cluster[3].ReportNotReady([new NotReadyResource("web", NotReadyCause.UnitMissing)]);

        Assert.Equal(CarrierRule.Unlimited, SettleGrace());
    }

    [Fact]
    public void Node_whose_check_fails_is_still_better_off()
    {
        _cluster[3].ReportNotReady([new NotReadyResource("ip", NotReadyCause.ServiceDown)]);

        Assert.Equal(CarrierRule.PortSpread, SettleGrace());
    }

    [Fact]
    public void Node_in_standby_is_not_better_off()
    {
        _cluster.SetStandby(3);

        Assert.Equal(CarrierRule.Unlimited, SettleGrace());
    }

    [Fact]
    public void Address_stays_with_a_held_service()
    {
        _cluster.ActOnResource("web", ResourceAction.Hold);

        Assert.Equal(CarrierRule.Unlimited, SettleGrace());
    }

    private TimeSpan SettleGrace()
    {
        _cluster.RunForSeconds(2);
        return TimeSpan.FromMilliseconds(_cluster[1].ExpiryPolicies["ip"].CarrierGraceMs);
    }
}
