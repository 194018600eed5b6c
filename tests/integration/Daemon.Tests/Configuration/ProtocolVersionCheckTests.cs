using System.Text;
using Membership.Configuration;
using Membership.Daemon.Configuration.Review;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Daemon.Tests.Configuration;

/// <summary>Tests the refusal of new settings during a rolling upgrade. The section <c>alerts</c> stands for such a setting.</summary>
public sealed class ProtocolVersionCheckTests
{
    private static readonly ProtocolVersionCheck Alerts =
        new((ProtocolVersions.Newest, static file => file.Alerts.Count > 0 ? "alerts" : null));

    private static readonly QuorumState Mixed = new(null, true, 2, 2, 3, default!, [], 1, false, false, default)
    {
        ProtocolVersion = ProtocolVersions.Oldest,
        NodesBlockingUpgrade = [new NodeId(2), new NodeId(3)],
    };

    private readonly ClusterConfiguration _without = Parse(""), _with = Parse("{ name: a, mail: root }");

    [Fact]
    public void First_use_is_refused_with_the_names_of_the_old_nodes()
    {
        var error = Check(_with, _without, Mixed);

        Assert.Equal("alerts", error?.Path);
        Assert.EndsWith($"version {ProtocolVersions.Newest}. First upgrade or start n2 and n3.", error?.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void File_without_the_setting_is_accepted() => Assert.Null(Check(_without, _without, Mixed));

    [Fact]
    public void Setting_that_is_in_use_already_is_accepted() => Assert.Null(Check(_with, _with, Mixed));

    [Fact]
    public void Setting_is_accepted_once_its_version_is_active() =>
        Assert.Null(Check(_with, _without, Mixed with { ProtocolVersion = ProtocolVersions.Newest }));

    [Theory]
    [InlineData(", label: 'eth0:1'", "", "resources.a.label")]
    [InlineData(", probes: [{ command: [/x], user: web }]", "", "resources.a.probes.user")]
    [InlineData("", "servers: [10.0.0.9], notify: { available: [/x], user: web }", "resources.b.notify.user")]
    [InlineData("", "servers: [{ address: 10.0.0.9, notify: { server_up: [/x], group: web } }]", "resources.b.notify.user")]
    public void Accounts_and_labels_need_the_newest_version(string addressKeys, string balancerKeys, string path)
    {
        var balancer = balancerKeys.Length == 0 ? "" : $", {{ name: b, type: balancer, with: a, ports: 80, {balancerKeys} }}";
        var file = Parse("", $"{{ name: a, type: ip, address: 10.0.0.100{addressKeys} }}{balancer}");

        Assert.Equal(path, ProtocolVersionCheck.OfThisRelease.Check(file, _without, Mixed, static node => $"n{node}")?.Path);
    }

    private static ConfigurationError? Check(ClusterConfiguration file, ClusterConfiguration loaded, QuorumState quorum) =>
        Alerts.Check(file, loaded, quorum, static node => $"n{node}");

    private static ClusterConfiguration Parse(string receivers, string resources = "")
    {
        var text = $"cluster: web\nkey_file: k\nnodes: [{{ name: n1, id: 1, links: [\"10.0.0.1:5405\"] }}]\nalerts: [{receivers}]\n"
            + $"resources: [{resources}]\n";
        var result = ConfigurationReader.Read("/no/such/directory/membership.yaml", Encoding.UTF8.GetBytes(text), null);
        return Assert.IsType<ClusterConfiguration>(result.Configuration);
    }
}
