using System.Net;
using System.Text;
using Membership.Configuration;

namespace Membership.Daemon.Tests.Configuration;

/// <summary>Tests how the daemon detects which configured node it is when --node is not given.</summary>
public sealed class LocalNodeDetectorTests
{
    [Theory]
    [InlineData("alpha,beta", "alpha", "alpha")]
    [InlineData("alpha,beta", "Alpha", "alpha")]
    [InlineData("alpha,beta", "alpha.example.com", "alpha")]
    [InlineData("alpha.example.com,beta.example.com", "beta", "beta.example.com")]
    [InlineData("alpha.one,alpha.two", "alpha", null)]
    [InlineData("alpha.one,alpha.two", "alpha.two", "alpha.two")]
    [InlineData("n1,n2", "db2", null)]
    [InlineData("n1,n2", "db2", "n2", "10.0.0.2")]
    [InlineData("n1,n2", "db2", null, "10.0.0.1", "10.0.0.2")]
    public void Local_node_is_detected_by_full_or_short_host_name_or_by_address(
        string nodes, string host, string? expected, params string[] addresses)
    {
        var yaml = "cluster: web\nkey_file: k\nnodes:\n"
            + string.Concat(
                nodes.Split(',')
                    .Select(static (name, index) => $"  - {{ name: {name}, id: {index + 1}, links: [\"10.0.0.{index + 1}:5405\"] }}\n"));
        var configuration = ConfigurationReader.Read("m.yaml", Encoding.UTF8.GetBytes(yaml), self: null).Configuration;

        Assert.Equal(expected, LocalNodeDetector.Find(configuration!.Nodes, host, [.. addresses.Select(IPAddress.Parse)])?.Name);
    }
}
