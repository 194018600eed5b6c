using Membership.Quorum;
using Xunit;

namespace Membership.Node.Tests;

/// <summary>Tests that a message between hosts reaches no daemon that would pass it to its clients.</summary>
public sealed class HostMessageTests
{
    [Theory]
    [InlineData(ProtocolVersions.V5, false)]
    [InlineData(ProtocolVersions.V6, false)]
    [InlineData(ProtocolVersions.V7, true)]
    public void Message_is_sent_only_from_protocol_7(uint protocol, bool isSent)
    {
        var cluster = new TestCluster(2, protocol: protocol);
        cluster.StartAndFormRing();
        cluster.RunFor(TimeSpan.FromSeconds(1));

        Assert.Equal(isSent, cluster.Nodes[0].SendToHosts("hello"u8));
        cluster.RunFor(TimeSpan.FromSeconds(1));

        Assert.Equal(isSent ? ["hello"u8.ToArray()] : [], cluster.Nodes[1].HostMessages);
    }
}
