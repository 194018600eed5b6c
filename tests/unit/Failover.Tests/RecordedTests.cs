using Membership.Tests;

namespace Membership.Failover.Tests;

/// <summary>Checks that, under protocol version 0, all resource messages and disk records are byte for byte those of commit a2ae137. The expected bytes are in Recorded.txt.</summary>
public sealed class RecordedTests
{
    [Fact]
    public void Messages_and_records_of_resources_are_those_of_older_versions()
    {
        var cluster = Cluster.Formed(3, "db prefer=2,1 exclusive; web with=db failback=10s; ip both; big probes=a,b restarts=2", rules: 0);
        cluster[1].Broken.Add("web");
        cluster.Act("db", ResourceAction.Move, 3);
        cluster.Standby(1);
        cluster.Views([1, 2], [3]);
        cluster.Run(4);
        cluster[1].FailProbes("a");
        cluster.Act("web", ResourceAction.Hold);
        cluster[3].Note("late");
        cluster.Views([1, 2, 3]);
        cluster.Run(4);
        cluster.Standby(1, isOn: false);
        cluster[2].ReadSection("db prefer=2,1 exclusive");

        Recorded.AreEqual(cluster.Said);
    }
}
