using Membership.Failover.Table;
using Membership.Quorum;
using Membership.Tests;

namespace Membership.Failover.Tests;

/// <summary>
/// Checks that, under protocol version 5, all resource messages and disk records are byte for byte those of release 0.1.0. The expected
/// bytes are in Recorded.txt.
/// </summary>
public sealed class RecordedBytesTests
{
    private const uint Version = ProtocolVersions.V5;

    [Fact]
    public void Version_5_resource_messages_and_disk_records_match_the_recorded_bytes()
    {
        var cluster = new FailoverTestCluster(3, "db prefer=2,1 exclusive; web with=db failback=10s; ip both; big probes=a,b restarts=2")
        {
            QuorumStateOverride = static state => state with { ProtocolVersion = Version },
        };

        // Without a record, that release labels its first report with version 4.
        var empty = new StateWriter { ProtocolVersion = Version };
        new ResourceTable().WriteDurable(empty);
        foreach (var node in cluster.Nodes) node.StartFrom(new(default, [empty.ToArray(), [0, 0]]) { ProtocolVersion = Version });
        cluster.FenceDevices.Configure();
        cluster[2].ArmWatchdog(10);
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(2);
        cluster[1].FailingResources.Add("web");
        cluster.ActOnResource("db", ResourceAction.Move, 3);
        cluster.SetStandby(1);
        cluster.FormViews([1, 2], [3]);
        cluster.RunForSeconds(4);
        cluster[1].FailProbes("a");
        cluster.ActOnResource("web", ResourceAction.Hold);
        cluster[3].SubmitNote("late");
        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(4);
        cluster.SetStandby(1, isOn: false);
        cluster[2].ReloadResources("db prefer=2,1 exclusive");
        cluster[2].Depart();

        GoldenFile.AssertMatches(cluster.RecordedBytes);
    }
}
