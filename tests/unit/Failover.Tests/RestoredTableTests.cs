using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Tests;

/// <summary>Tests nodes that start from the operator commands of a backup (I127).</summary>
public sealed class RestoredTableTests
{
    private static readonly Operation StopWeb = new Operation.ResourceCommand("web", ResourceAction.Stop, default);

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void Commands_are_in_force_before_the_first_start(int restoredNodes)
    {
        var cluster = new FailoverTestCluster(3, "web; db exclusive; mail prefer=1,2; cron prefer=2");
        var drained = new ServerIntent("10.0.0.9", ServerMode.Drained);
        var record = CreateRecord(1,
        [
            StopWeb, new Operation.ResourceCommand("db", ResourceAction.Hold, default), new Operation.Standby(new NodeId(1), IsOn: true),
            new Operation.ResourceCommand("cron", ResourceAction.Move, new NodeId(3)), new Operation.ServerCommand("web", drained, false),
        ]);
        foreach (var node in cluster.Nodes.TakeLast(restoredNodes)) node.StartFrom(record);

        Form(cluster, 1, 2, 3);

        Assert.Equal(2, cluster.KeeperActionLog.Count);
        Assert.True(cluster[2].HoldsResource("mail") && cluster[3].HoldsResource("cron"));
        Assert.True(cluster.StatusOf("web").IsStopped && cluster.StatusOf("db").IsHeld);
        Assert.Equal([drained], cluster.StatusOf("web").Servers.Intents);
    }

    [Fact]
    public void Latest_backup_prevails()
    {
        var cluster = new FailoverTestCluster(2, "web; db");
        cluster[1].StartFrom(CreateRecord(1, [new Operation.ResourceCommand("db", ResourceAction.Stop, default)]));
        cluster[2].StartFrom(CreateRecord(2, [StopWeb]));

        Form(cluster, 1, 2);

        Assert.Equal((true, false), (cluster.StatusOf("web").IsStopped, cluster.StatusOf("db").IsStopped));
    }

    [Fact]
    public void Node_that_is_restored_by_mistake_changes_no_running_pair()
    {
        var cluster = new FailoverTestCluster(2, "web prefer=1", quorateAloneCount: 2);
        Form(cluster, 1, 2);

        cluster[2].StartFrom(CreateRecord(ulong.MaxValue, [StopWeb, new Operation.Standby(new NodeId(1), IsOn: true)]));
        Form(cluster, 1, 2);

        Assert.False(cluster.StatusOf("web").IsStopped);
        Assert.True(cluster[1].HoldsResource("web"));
    }

    /// <summary>A test node has a second table.</summary>
    private static PersistedTableState CreateRecord(ulong backupNumber, Operation[] commands)
    {
        var (record, notes) = (RestoredTable.Create(backupNumber, commands), new StateWriter());
        new NoteTable().WriteDurable(notes);
        return record with { Tables = [.. record.Tables, notes.ToArray()] };
    }

    private static void Form(FailoverTestCluster cluster, params int[] nodes)
    {
        cluster.FormViews(nodes);
        cluster.RunForSeconds(5);
    }
}
