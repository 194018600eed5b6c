using Membership.Tests;

namespace Membership.Failover.Tests;

/// <summary>
/// Checks that, under protocol version 0, all resource messages and disk records are byte for byte those of commit a2ae137. The expected
/// bytes are in Recorded.txt.
/// </summary>
public sealed class RecordedBytesTests
{
    [Fact]
    public void Version_0_resource_messages_and_disk_records_match_the_recorded_bytes()
    {
        var cluster = FailoverTestCluster.CreateFormed(
            3, "db prefer=2,1 exclusive; web with=db failback=10s; ip both; big probes=a,b restarts=2", protocolVersion: 0);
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

        GoldenFile.AssertMatches(cluster.RecordedBytes);
    }
}
