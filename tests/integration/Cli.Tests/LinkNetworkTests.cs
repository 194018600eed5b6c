using System.Net;
using Membership.Cli.Run;
using Membership.Daemon.Configuration;

namespace Membership.Cli.Tests;

/// <summary>One link is one network: what this machine can tell of it, and who is told.</summary>
public sealed class LinkNetworkTests : IDisposable
{
    private static readonly LocalAddress[] Own =
    [
        new("eth0", IPAddress.Parse("10.0.0.1"), 24), new("eth0", IPAddress.Parse("172.16.0.1"), 16), new("eth1", IPAddress.Parse("192.168.1.1"), 24),
        new("eth2", IPAddress.Parse("10.0.0.9"), 24), new("eth3", IPAddress.Parse("172.16.5.1"), 24), new("eth1", IPAddress.Parse("fd00:1::1"), 64),
    ];

    private readonly Scratch _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [InlineData("10.0.0.1", "10.0.0.2", false)]
    [InlineData("192.168.1.1", "10.0.0.2", true)]
    [InlineData("192.168.1.7", "10.0.0.2", true)]       // neither is this machine
    [InlineData("10.0.0.1", "172.16.0.2", false)]       // two networks on one cable
    [InlineData("10.0.0.9", "10.0.0.2", false)]         // two cables in one network
    [InlineData("10.0.0.1", "10.20.0.2", false)]        // behind a router
    [InlineData("10.0.0.1", "172.16.5.2", true)]        // in the larger network too, but the smaller one is the way
    [InlineData("fd00:1::1", "fd00:1::2", false)]
    public void A_link_over_two_cables_is_named(string first, string second, bool isMixed)
    {
        static (string, IReadOnlyList<IPEndPoint>) Node(string name, string address) => (name, [new IPEndPoint(IPAddress.Parse(address), 5405)]);

        Assert.Equal(isMixed, LinkNetworks.FindLinksSpanningNetworks([Node("n1", first), Node("n2", second)], Own).Any());
    }

    [Fact]
    public async Task A_new_configuration_with_such_a_link_has_a_warning()
    {
        var run = await MbrRun.With(
            new MbrSetup(new FakeConnector()) { Machine = new LocalHost("n1", Own, static _ => false) },
            "config", "init", "--cluster", "web", "--nodes", "n1=10.0.0.1+192.168.1.1,n2=10.0.0.2+10.0.0.3", "--out", _scratch.Folder);

        Assert.Equal(0, run.ExitCode);
        Assert.Contains("warning: link B lies in two networks: this machine has 192.168.1.1 of n1 on eth1, and 10.0.0.3 of n2 on eth0", run.Error, StringComparison.Ordinal);
    }
}
