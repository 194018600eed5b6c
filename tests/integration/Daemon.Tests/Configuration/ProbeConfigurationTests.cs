using System.Text;
using Membership.Configuration;
using Membership.Failover;

namespace Membership.Daemon.Tests.Configuration;

/// <summary>Tests the keys <c>probes</c> and <c>probe_tolerance</c>.</summary>
public sealed class ProbeConfigurationTests
{
    [Fact]
    public void Map_sets_the_schedule_and_the_weight()
    {
        var resource =
            Read("probes: [{ command: [/bin/check, 'a b'], every: 1s, timeout: 3s, fall: 4, rise: 5, weight: 6 }], probe_tolerance: 7");

        var probe = ResourceProbe.Parse(Assert.Single(resource.Probes));
        Assert.Equal(["/bin/check", "a b"], probe.Command);
        Assert.Equal(new(probe.Command) { EveryMs = 1000, TimeoutMs = 3000, Fall = 4, Rise = 5, Weight = 6, Tolerance = 7 }, probe);
    }

    [Theory]
    [InlineData("user: web", "web", null)]
    [InlineData("group: logs, run_on: n1", null, "logs")]
    [InlineData("user: web, group: 7, required: TRUE", "web", "7")]
    public void Account_stands_where_a_daemon_that_does_not_know_it_expects_the_program(string keys, string? user, string? group)
    {
        var text = Assert.Single(Read($"probes: [{{ command: [/bin/check], {keys} }}]").Probes);

        var probe = ResourceProbe.Parse(text);
        Assert.Equal((user, group, "/bin/check"), (probe.User, probe.Group, Assert.Single(probe.Command)));
        Assert.EndsWith($" as={user}:{group} /bin/check", text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("FALSE", "false")]
    [InlineData("True", "true")]
    public void Boolean_may_have_any_spelling_of_YAML(string written, string plain) =>
        Assert.Equal(Read($"conflict_check: {plain}").Settings, Read($"conflict_check: {written}").Settings);

    [Fact]
    public void Command_line_keeps_the_text_that_earlier_releases_replicate() =>
        Assert.Equal(["/bin/ping -c 1 gw"], Read("probes: ['/bin/ping  -c 1 gw', { command: [/bin/ping, -c, 1, gw] }]").Probes);

    [Fact]
    public void Password_inside_an_argument_is_hidden()
    {
        var resource = Read("probes: [{ command: [/bin/sh, -c, 'check --password planted'], fall: 3 }]");

        Assert.DoesNotContain("planted", Assert.Single(SecretRedactor.Redact(resource).Probes), StringComparison.Ordinal);
    }

    private static ResourceSpec Read(string keys) => Assert.IsType<ClusterConfiguration>(ConfigurationReader.Read(
        "m.yaml",
        Encoding.UTF8.GetBytes($$"""
            cluster: web
            key_file: k
            nodes: [{ name: n1, id: 1, links: ["10.0.0.1:5405"] }]
            resources:
              - { name: ip, type: ip, address: 10.0.0.100/24, {{keys}} }
            """),
        null).Configuration).Resources[0];
}
