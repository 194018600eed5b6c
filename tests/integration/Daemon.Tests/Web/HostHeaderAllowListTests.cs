using System.Net.Sockets;
using System.Text;
using Membership.Configuration;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.Telemetry;

namespace Membership.Daemon.Tests.Web;

/// <summary>Tests which Host header values the web page accepts.</summary>
public sealed class HostHeaderAllowListTests
{
    [Theory]
    [InlineData("10.0.0.1", true)]
    [InlineData("[::1]", true)]
    [InlineData("localhost", true)]
    [InlineData("n1", true)]
    [InlineData("server7", true)]
    [InlineData("server7.example.com", true)]
    [InlineData("Server7.Example.COM.", true)]
    [InlineData("CLUSTER.example.com", true)]
    [InlineData("server7.evil.example", false)]
    [InlineData("n1.evil.example", false)]
    [InlineData("cluster.example.com.evil.example", false)]
    [InlineData("", false)]
    public async Task Only_IP_addresses_local_names_and_configured_names_are_allowed(string host, bool expected) =>
        Assert.Equal(
            expected, await CreateAllowList(static _ => Task.FromResult("server7.example.com")).AllowsAsync(host, CancellationToken.None));

    [Fact]
    public async Task A_failed_lookup_refuses_the_name_and_is_not_repeated_for_each_request()
    {
        var lookups = 0;
        var allowList = CreateAllowList(_ =>
        {
            lookups++;
            return Task.FromException<string>(new SocketException((int)SocketError.HostNotFound));
        });

        Assert.False(await allowList.AllowsAsync("server7.example.com", CancellationToken.None));
        Assert.False(await allowList.AllowsAsync("server7.example.org", CancellationToken.None));
        Assert.True(await allowList.AllowsAsync("cluster.example.com", CancellationToken.None));
        Assert.Equal(1, lookups);
    }

    [Theory]
    [InlineData("https://cluster.example.com")]
    [InlineData("cluster.example.com:443")]
    [InlineData("cluster.example.com/page")]
    [InlineData("*.example.com")]
    [InlineData("")]
    public void A_page_host_that_could_never_match_is_a_configuration_error(string host) =>
        Assert.Equal("api.page_hosts[0]", Assert.Single(Read(host).Errors).Path);

    private static HostHeaderAllowList CreateAllowList(Func<string, Task<string>> resolve)
    {
        var configuration = Read("cluster.example.com").Configuration;
        Assert.NotNull(configuration);
        return new HostHeaderAllowList(new CurrentConfiguration(configuration), "server7", resolve, TimeProvider.System);
    }

    private static ConfigurationResult Read(string host) => ConfigurationReader.Read("m.yaml", Encoding.UTF8.GetBytes($$"""
        cluster: lab
        key_file: k
        api: { page_hosts: ["{{host}}"] }
        nodes: [{ name: n1, id: 1, links: ["127.0.0.1:5405"] }]
        """), "n1");
}
