using Membership.Failover.Table;
using Membership.Quorum;
using Membership.Tests;

namespace Membership.Failover.Tests;

/// <summary>Checks that, under each released protocol version, the resource messages and disk records are those of that release.</summary>
public sealed class RecordedBytesTests
{
    [Theory]
    [InlineData(ProtocolVersions.V5)]
    [InlineData(ProtocolVersions.V6)]
    public void Resource_messages_and_disk_records_match_the_recorded_bytes(uint version)
    {
        var cluster = new FailoverTestCluster(3, "db prefer=2,1 exclusive; web with=db failback=10s; ip both; big probes=a,b restarts=2")
        {
            QuorumStateOverride = state => state with { ProtocolVersion = version },
        };

        // Without a record, release 0.1.0 labels its first report with version 4.
        var empty = new StateWriter { ProtocolVersion = version };
        new ResourceTable().WriteDurable(empty);
        foreach (var node in cluster.Nodes) node.StartFrom(new(default, [empty.ToArray(), [0, 0]]) { ProtocolVersion = version });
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

        GoldenFile.AssertMatches(cluster.RecordedBytes, $"Recorded-{version}.txt");
    }
}
