using Xunit;

namespace Membership.Node.Tests;

/// <summary>Tests the messages between hosts.</summary>
public sealed class HostMessageTests
{
    [Fact]
    public void Message_reaches_the_other_host()
    {
        var cluster = new TestCluster(2);
        cluster.StartAndFormRing();
        cluster.RunFor(TimeSpan.FromSeconds(1));

        Assert.True(cluster.Nodes[0].SendToHosts("hello"u8));
        cluster.RunFor(TimeSpan.FromSeconds(1));

        Assert.Equal(["hello"u8.ToArray()], cluster.Nodes[1].HostMessages);
    }
}
