using System.Net;
using Membership.Import;
using Membership.Settings;

namespace Membership.Cli.Tests;

/// <summary>Tests the warning for a link whose addresses lie in different networks, as seen from the local host's interfaces.</summary>
public sealed class LinkNetworkTests : IDisposable
{
    private static readonly LocalAddress[] LocalAddresses =
    [
        new("eth0", IPAddress.Parse("10.0.0.1"), 24), new("eth0", IPAddress.Parse("172.16.0.1"), 16),
        new("eth1", IPAddress.Parse("192.168.1.1"), 24),
        new("eth2", IPAddress.Parse("10.0.0.9"), 24), new("eth3", IPAddress.Parse("172.16.5.1"), 24),
        new("eth1", IPAddress.Parse("fd00:1::1"), 64),
    ];

    private readonly ScratchDirectory _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [InlineData("10.0.0.1", "10.0.0.2", false)]
    [InlineData("192.168.1.1", "10.0.0.2", true)]
    [InlineData("192.168.1.7", "10.0.0.2", true)]       // Neither address belongs to this host.
    [InlineData("10.0.0.1", "172.16.0.2", false)]       // Two subnets share one interface.
    [InlineData("10.0.0.9", "10.0.0.2", false)]         // Two interfaces share one subnet.
    [InlineData("10.0.0.1", "10.20.0.2", false)]        // The second address is behind a router.
    [InlineData("10.0.0.1", "172.16.5.2", true)]        // Both 172.16 subnets match, and the longest prefix wins.
    [InlineData("fd00:1::1", "fd00:1::2", false)]
    public void Link_whose_addresses_are_reached_through_different_interfaces_is_detected(string first, string second, bool spansNetworks)
    {
        static (string, IReadOnlyList<LinkAddress>) Node(string name, string address) =>
            (name, [new IPEndPoint(IPAddress.Parse(address), 5405)]);

        Assert.Equal(
            spansNetworks, LinkSubnetChecker.FindLinksSpanningNetworks([Node("n1", first), Node("n2", second)], LocalAddresses).Any());
    }

    [Fact]
    public async Task Config_init_warns_about_a_link_that_spans_two_networks()
    {
        var run = await MbrRun.RunWithSetupAsync(
            new MbrSetup(new FakeConnector()) { Host = new LocalHostFacts("n1", LocalAddresses, static _ => false) },
            "config", "init", "--cluster", "web", "--nodes", "n1=10.0.0.1+192.168.1.1,n2=10.0.0.2+10.0.0.3", "--out", _scratch.Folder);

        Assert.Equal(0, run.ExitCode);
        Assert.Contains(
            "warning: link B spans two networks: this host reaches 192.168.1.1 (n1) through eth1, but 10.0.0.3 (n2) through eth0",
            run.Error, StringComparison.Ordinal);
    }
}
