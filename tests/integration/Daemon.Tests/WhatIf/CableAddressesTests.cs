using System.Net;
using Membership.Daemon.WhatIf;
using Membership.Failover;
using Membership.Settings;

namespace Membership.Daemon.Tests.WhatIf;

/// <summary>Tests which virtual IPs a what-if scenario takes to be on the cable of a link.</summary>
public sealed class CableAddressesTests
{
    private static readonly LocalAddress[] LocalAddresses =
    [
        new("eth0", IPAddress.Parse("10.24.0.1"), 24),
        new("eth0", IPAddress.Parse("fd00::1"), 64),
        new("eth1", IPAddress.Parse("10.25.0.1"), 24),
    ];

    [Theory]
    [InlineData("""{"address":"10.24.0.100/24"}""", true)]
    [InlineData("""{"address":"10.24.0.100/32"}""", true)]
    [InlineData("""{"address":"10.24.0.100"}""", true)]
    [InlineData("""{"address":"fd00::100/64"}""", true)]
    [InlineData("""{"address":"192.0.2.7/24","interface":"eth0"}""", true)]
    [InlineData("""{"address":"192.0.2.7/24","interface":"eth0.10"}""", true)]
    [InlineData("""{"address":"10.24.0.100/24","interface":"eth1"}""", false)]
    [InlineData("""{"address":"10.25.0.100/24"}""", false)]
    [InlineData("""{"address":"10.25.0.100"}""", false)]
    public void Address_is_on_the_cable_if_it_shares_the_interface_or_a_subnet_of_the_link(string settings, bool isOnCable)
    {
        ResourceSpec[] resources = [new("web-ip", "ip", settings), new("web", "systemd", """{"unit":"nginx.service"}""")];

        var found = CableAddresses.Find(resources, IPAddress.Parse("10.24.0.2"), IPAddress.Parse("10.24.0.1"), LocalAddresses);

        Assert.Equal(isOnCable ? ["web-ip"] : [], found);
    }
}
