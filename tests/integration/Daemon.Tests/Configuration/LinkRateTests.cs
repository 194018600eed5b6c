using System.Text;
using Membership.Configuration;
using Membership.Daemon.Ring;
using Membership.Links;

namespace Membership.Daemon.Tests.Configuration;

public sealed class LinkRateTests
{
    private const string Serial = "link_rates: [any, 115200baud]\n";

    [Theory]
    [InlineData("link_rates: [any, 19200baud]", 2, "too slow")]
    [InlineData("link_rates: [any, 115200]", 2, "must be any or a baud rate")]
    [InlineData("link_rates: [115200baud]", 2, "the number of links is 2")]
    [InlineData("link_rates: [115200baud, any]", 2, "would be preferred")]
    [InlineData(Serial + "link_priorities: [1, 2]", 2, "would be preferred")]
    [InlineData(Serial + "link_policy: active", 2, "link_policy: passive")]
    [InlineData(Serial + "timing: fast", 2, "timing: lan or wan")]
    [InlineData(Serial + "timing: { token: 5s, link_down: 100ms }", 2, "timing: lan or wan")]
    [InlineData(Serial, 3, "only two nodes")]
    public void Setting_that_cannot_work_on_a_serial_line_is_refused(string yaml, int nodes, string expected) =>
        Assert.Contains(expected, Assert.Single(Read(yaml, nodes).Errors).Text, StringComparison.Ordinal);

    [Theory]
    [InlineData(Serial, "any,115200baud")]
    [InlineData("link_rates: [230400baud, any]\nlink_priorities: [1, 2]", "230400baud,any")]
    [InlineData("link_rates: [any, any]\ntiming: fast", "any")]
    public void Rates_are_node_local_and_survive_a_cluster_wide_change(string yaml, string expected)
    {
        var local = Assert.IsType<ClusterConfiguration>(Read(yaml, 2).Configuration);

        var applied = CanonicalConfigurationParser.Parse(local, ConfigurationDigest.ToCanonicalText(local), out _);

        Assert.NotNull(applied);
        Assert.Equal(expected, LinkRateReader.Format(applied.LinkRates));
        Assert.Equal((local with { LinkRates = [] }).Digest, local.Digest);
    }

    [Theory]
    [InlineData(1025, 0)]
    [InlineData(1024, 2)]
    [InlineData(0, 32)]
    public void Budget_refills_at_its_rate_and_saves_at_most_one_second(int bytes, int perSecond)
    {
        var budget = new SerialLinkBudget();
        int CountAccepted(double seconds) =>
            Enumerable.Range(0, 100).Count(_ => budget.TryCharge(default(Instant) + TimeSpan.FromSeconds(seconds), bytes));

        Assert.Equal((perSecond, perSecond / 2, perSecond), (CountAccepted(0), CountAccepted(0.5), CountAccepted(3600)));
    }

    private static ConfigurationResult Read(string yaml, int nodes)
    {
        var lines = Enumerable.Range(1, nodes)
            .Select(static id => $"  - {{ name: n{id}, id: {id}, links: [\"10.0.0.{id}:5405\", \"10.0.9.{id}:5405\"] }}\n");
        return ConfigurationReader.Read(
            "m.yaml", Encoding.UTF8.GetBytes($"cluster: c\nkey_file: k\n{yaml}\nnodes:\n{string.Concat(lines)}"), null);
    }
}
