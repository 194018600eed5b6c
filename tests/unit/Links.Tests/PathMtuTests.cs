namespace Membership.Links.Tests;

/// <summary>Tests path MTU discovery.</summary>
public sealed class PathMtuTests
{
    private static readonly NodeId Two = new(2);

    [Theory]
    [InlineData(8952, 8952)]
    [InlineData(4000, 3900)]
    [InlineData(1472, 1472)]
    [InlineData(1452, 1452)]
    [InlineData(1400, 1392)]
    [InlineData(1300, 1285)]
    [InlineData(1232, 1232)]
    public void Path_MTU_is_discovered_within_five_seconds(int pathMtu, int atLeast)
    {
        using var cluster = new TestCluster(2);
        cluster.ShouldDrop = packet => packet.Bytes.Length > pathMtu;
        cluster.Start();

        cluster.RunFor(TimeSpan.FromSeconds(5));

        Assert.InRange(cluster[1].GetPeerStatus(2).Links[0].PathMtuBytes, atLeast, pathMtu);
        Assert.Equal(cluster[1].GetPeerStatus(2).Links[0].PathMtuBytes - 52, cluster[1].Links.FrameBytesMax);
        if (pathMtu > 1232) Assert.Equal(cluster[1].Links.FrameBytesMax, cluster[1].FrameLimits[^1]);
    }

    [Fact]
    public void Path_MTU_is_settled_only_when_the_search_has_finished()
    {
        using var cluster = new TestCluster(2);
        cluster.ShouldDrop = packet => packet.Bytes.Length > 1472;
        List<int> settledSizes = [];
        cluster.Start();

        for (var step = 0; step < 500; step++)
        {
            cluster.RunFor(TimeSpan.FromMilliseconds(10));
            if (cluster[1].GetPeerStatus(2).Links[0] is { IsPathMtuSettled: true } link) settledSizes.Add(link.PathMtuBytes);
        }

        Assert.Equal([1472], settledSizes.Distinct());
    }

    [Fact]
    public void Frame_size_limit_follows_the_smallest_path_MTU_among_reachable_peers()
    {
        using var cluster = new TestCluster(3);
        cluster.ShouldDrop = packet => packet.To == Two && packet.Bytes.Length > 1472;
        cluster.StartAndWaitUntilConnected();
        Assert.Equal(1472 - 52, cluster[1].Links.FrameBytesMax);

        TestCluster.Kill(cluster[2]);
        cluster.RunFor(TimeSpan.FromSeconds(2));

        Assert.Equal(8952 - 52, cluster[1].Links.FrameBytesMax);
    }

    [Theory]
    [InlineData(600)]
    [InlineData(150)]
    public void MTU_black_hole_is_detected_within_five_seconds_and_large_frames_are_delivered_again(int linkDownMs)
    {
        using var cluster = FailureDetectionTests.CreateRingCluster(6, linkDownMs);
        foreach (var node in cluster.Nodes) node.PeerStateChanges.Clear();
        cluster.ShouldDrop = packet => packet.Bytes.Length > 1472;
        var began = cluster.Now;
        while (cluster[1].Links.FrameBytesMax > 1472 && cluster.Now - began < TimeSpan.FromSeconds(10))
        {
            cluster[1].Links.Send(cluster.Now, cluster.Table.All, new byte[8000], cluster[1]);
            cluster[1].Links.Flush(cluster[1]);
            cluster.RunFor(TimeSpan.FromMilliseconds(100));
        }
        Assert.True(cluster.Now - began <= TimeSpan.FromSeconds(5), $"{cluster.Now - began}");
        cluster.RunFor(TimeSpan.FromSeconds(5));
        cluster[2].ReceivedFrames.Clear();

        cluster[1].Links.Send(cluster.Now, cluster.Table.All, new byte[8000], cluster[1]);
        cluster[1].Links.Flush(cluster[1]);
        cluster.RunFor(TimeSpan.FromMilliseconds(5));

        Assert.Single(cluster[2].ReceivedFrames);
        Assert.Equal(1472, cluster[1].GetPeerStatus(2).Links[0].PathMtuBytes);
        Assert.All(cluster.Nodes, node => Assert.Empty(node.PeerStateChanges));
    }

    [Fact]
    public void Restored_path_MTU_is_used_again_within_a_minute()
    {
        using var cluster = FailureDetectionTests.CreateRingCluster(2, 600);
        cluster.ShouldDrop = packet => packet.Bytes.Length > 1472;
        for (var i = 0; i < 100; i++)
        {
            cluster[1].Links.Send(cluster.Now, cluster.Table.All, new byte[8000], cluster[1]);
            cluster.RunFor(TimeSpan.FromMilliseconds(100));
        }
        cluster.ShouldDrop = _ => false;

        cluster.RunFor(TimeSpan.FromMinutes(1));

        Assert.Equal(8952, cluster[1].GetPeerStatus(2).Links[0].PathMtuBytes);
    }

    [Fact]
    public void Ten_percent_packet_loss_does_not_reduce_the_path_MTU()
    {
        using var cluster = FailureDetectionTests.CreateRingCluster(3, 600);
        cluster[1].FrameLimits.Clear();
        cluster.LossProbability = 0.1;
        for (var i = 0; i < 600; i++)
        {
            cluster[1].Links.Send(cluster.Now, cluster.Table.All, new byte[8000], cluster[1]);
            cluster.RunFor(TimeSpan.FromMilliseconds(100));
        }

        Assert.Empty(cluster[1].FrameLimits);
    }
}
