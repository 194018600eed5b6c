using System.Net;
using System.Text;
using Membership.Configuration;
using Membership.Linux;
using Membership.Settings;

namespace Membership.Daemon.Tests.HostNames;

/// <summary>Tests host names in the configuration file.</summary>
public sealed class LinkAddressTests
{
    [Theory]
    [InlineData("N1.Example.test:5405", "n1.example.test:5405")]
    [InlineData("web_n1-0.:1", "web_n1-0.:1")]
    [InlineData("[FD00:0::1]:5405", "[fd00::1]:5405")]
    [InlineData("n1", null)]
    [InlineData(".:5405", null)]
    [InlineData("n1:65536", null)]
    [InlineData("10.0.0.256:5405", null)]
    [InlineData("0x7f000001:5405", null)]
    [InlineData("-n1:5405", null)]
    [InlineData("n 1:5405", null)]
    [InlineData("[n1]:5405", null)]
    public void Link_is_normalized_or_rejected(string text, string? expected) =>
        Assert.Equal(expected, LinkAddress.TryParse(text, out var link) ? link.ToString() : null);

    [Fact]
    public void Agreed_configuration_holds_the_name()
    {
        var file = Parse("A.test:5405", "10.0.0.2:5405");

        var text = ConfigurationDigest.ToCanonicalText(file);

        Assert.Contains("node 1 n1 1 a.test:5405\n", text, StringComparison.Ordinal);
        Assert.Equal(file.Digest, CanonicalConfigurationParser.Parse(file, text, out _)?.Digest);
    }

    [Theory]
    [InlineData("already used", "a:1", "A:1")]
    [InlineData("n2 uses IPv4", "a:1", "10.0.0.2:1", "[fd00::3]:1")]
    public void Conflicting_links_are_rejected(string error, params string[] links) =>
        Assert.Contains(error, Assert.Single(Read(links).Errors).Text, StringComparison.Ordinal);

    [Fact]
    public void Host_finds_its_node_by_the_name_in_a_link() =>
        Assert.Equal("n2", LocalNodeDetector.Find(Parse("pod-0.web:1", "pod-1.web:1").Nodes, "pod-1", [])?.Name);

    [Theory]
    [InlineData("127.0.0.5")]
    [InlineData("::1")]
    public async Task System_resolver_returns_addresses_of_both_versions(string numeric) =>
        Assert.Equal([IPAddress.Parse(numeric)], (await HostLookup.ResolveAsync(numeric)).Addresses);

    /// <summary>Returns a file with one node per argument. The links of a node are separated by spaces.</summary>
    internal static string Render(params string[] nodes) => "cluster: web\nkey_file: k\nnodes:\n" + string.Concat(nodes.Select(
        static (links, i) => $"  - {{ name: n{i + 1}, id: {i + 1}, links: [\"{string.Join("\", \"", links.Split(' '))}\"] }}\n"));

    internal static ClusterConfiguration Parse(params string[] nodes) => Assert.IsType<ClusterConfiguration>(Read(nodes).Configuration);

    private static ConfigurationResult Read(string[] nodes) =>
        ConfigurationReader.Read("m.yaml", Encoding.UTF8.GetBytes(Render(nodes)), null);
}
