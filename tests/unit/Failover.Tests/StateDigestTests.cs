namespace Membership.Failover.Tests;

/// <summary>Tests that a state exchange sends each distinct state once, and never loses one (I76).</summary>
public sealed class StateDigestTests
{
    private static readonly string LongNote = new('x', 2000);

    [Fact]
    public void Only_the_first_surviving_member_sends_the_table()
    {
        var cluster = FailoverTestCluster.CreateFormed(5);
        cluster[3].SubmitNote(LongNote);
        cluster.Settle();
        var survivors = cluster.Nodes.Skip(1).ToDictionary(node => node, node => node.SentBytes);

        cluster.FormViews([1], [2, 3, 4, 5]);

        Assert.Equal(1, survivors.Count(each => each.Key.SentBytes - each.Value > LongNote.Length));
        Assert.All(survivors.Keys, node => Assert.True(node.Replication.IsPrimary));
        Assert.All(survivors.Keys, node => Assert.StartsWith(LongNote, node.Notes.Text));
    }

    /// <summary>The test cluster's views list no joined members, so nodes 2 and 3 wrongly expect node 1 to send their state.</summary>
    [Fact]
    public void State_that_no_other_member_has_sent_is_sent_in_full_and_adopted()
    {
        var cluster = FailoverTestCluster.CreateFormed(3);
        cluster.FormViews([1], [2, 3]);
        cluster[3].SubmitNote(LongNote);
        cluster.Settle();

        cluster.FormViews([1, 2, 3]);

        Assert.All(cluster.Nodes, node => Assert.True(node.Replication.IsPrimary));
        Assert.All(cluster.Nodes, node => Assert.StartsWith(LongNote, node.Notes.Text));
    }
}
