using System.Text;
using Membership.Configuration;
using Membership.ResourceTypes;

namespace Membership.Daemon.Tests.Configuration;

/// <summary>Tests the keys of <c>type: balancer</c>.</summary>
public sealed class BalancerConfigurationTests
{
    private const string Service = "with: ip, ports: 80";
    private const string Valid = $"{Service}, servers: [10.0.0.11]";
    private const string Header = """
        cluster: farm
        key_file: k
        nodes: [{ name: n1, id: 1, links: ["10.0.0.1:5405"] }]
        resources:
          - { name: ip, type: ip, address: 10.0.0.100/24 }
          - { name: mail, type: balancer, with: ip, ports: 25, servers: [10.0.0.11] }

        """;

    [Fact]
    public void Servers_override_the_defaults_of_the_balancer()
    {
        var result = Read(
            $"{Service}, method: nat, on_failure: drain, health: {{ https: /ready, port: 81, host: a.example, expect: OK }}, servers: "
            + "[{ address: 10.0.0.11, port: 80 }, { address: 10.0.0.11, port: 8080, weight: 0, on_failure: remove, health: none }]");

        var settings = Assert.IsType<ClusterConfiguration>(result.Configuration).Resources[2].FindSettings<BalancerSettings>()!;
        Assert.Equal("10.0.0.100", settings.Address);
        Assert.Equal([new("10.0.0.11", null, 1, DrainsOnFailure: true), new("10.0.0.11", 8080, 0, Check: new())], settings.Servers);
        Assert.Equal(
            """{"https":"/ready","host":"a.example","expect":"OK","every_ms":5000,"timeout_ms":5000,"fall":3,"rise":1}""",
            SettingsJson.Write(settings.ServerCheck?.Health));
        Assert.Equal(81, settings.ServerCheck?.Port);
    }

    [Fact]
    public void Server_on_a_node_turns_on_local_clients()
    {
        Assert.True(ReadSettings($"{Service}, servers: [10.0.0.1, 10.0.0.11]").LocalClients);
        Assert.False(ReadSettings(Valid).LocalClients);
    }

    [Fact]
    public void Ranges_networks_and_checks_reach_the_settings()
    {
        var settings = ReadSettings(
            "with: ip, ports: [30000-30100, 53], method: nat, source_nat: [10.0.0.0/24], min_servers: 2, servers: "
            + "[10.0.0.1, { address: 10.0.0.11, health: { smtp: true } }], health: { dns: a.example, record: A, expect: 10.0.0.5 }");

        Assert.Equal([new(53, 53), new(30000, 30100)], settings.ListPorts());
        Assert.Equal(["10.0.0.0/24"], settings.SourceNat);
        Assert.Equal(2, settings.MinServers);
        Assert.Equal(new DnsQuestion("a.example", "A", "10.0.0.5"), settings.ServerCheck?.Dns);
        Assert.Equal("", settings.Servers[1].Check?.SmtpName);
    }

    [Fact]
    public void Balancer_takes_a_thousand_servers()
    {
        var servers = string.Join(", ", Enumerable.Range(0, 1023).Select(static index => $"10.1.{index / 200}.{1 + (index % 200)}"));

        Assert.Equal(1023, ReadSettings($"{Service}, servers: [{servers}]").Servers.Count);
    }

    [Theory]
    [InlineData("ports: 80, servers: [10.0.0.11]", "with is missing")]
    [InlineData("with: mail, ports: 80, servers: [10.0.0.11]", "must be a resource of type ip")]
    [InlineData("with: ip, ports: 25, servers: [10.0.0.11]", "mail already balances")]
    [InlineData("with: ip, ports: [0], servers: [10.0.0.11]", "from 1 to 65535")]
    [InlineData(Service, "servers is missing")]
    [InlineData($"{Service}, servers: []", "1 to 1024 servers")]
    [InlineData($"{Service}, servers: [web1]", "must be an IP address")]
    [InlineData($"{Service}, method: nat, servers: [10.0.0.1]", "belongs to node n1")]
    [InlineData("with: ip, ports: 20-30, servers: [10.0.0.11]", "mail already balances")]
    [InlineData("with: ip, ports: [80, 70-90], servers: [10.0.0.11]", "already in the list")]
    [InlineData("with: ip, ports: 90-80, servers: [10.0.0.11]", "the lower first")]
    [InlineData("with: ip, ports: 80-90, method: nat, servers: [{ address: 10.0.0.11, port: 80 }]", "a single port")]
    [InlineData($"{Valid}, source_nat: true", "needs method: nat")]
    [InlineData($"{Valid}, method: nat, source_nat: [office]", "must be a network")]
    [InlineData($"{Valid}, method: nat, source_nat: ['fd00::/64']", "same IP version")]
    [InlineData($"{Valid}, min_servers: 2", "has only 1")]
    [InlineData($"{Valid}, notify: {{ server_up: [report] }}", "absolute path")]
    [InlineData($"{Valid}, health: {{ dns: 'a b' }}", "must be a domain name")]
    [InlineData($"{Valid}, health: {{ dns: a.example, expect: 10.0.0.1 }}", "with record: A")]
    [InlineData($"{Valid}, health: {{ smtp: false }}", "true or a host name")]
    [InlineData($"{Service}, servers: [10.0.0.100]", "is the virtual IP")]
    [InlineData($"{Service}, servers: [127.0.0.1]", "only the fallback")]
    [InlineData($"{Service}, servers: ['fd00::11']", "same IP version")]
    [InlineData($"{Service}, servers: [{{ address: 10.0.0.11, port: 81 }}]", "needs method: nat")]
    [InlineData($"{Valid}, fallback: 10.0.0.11", "already a server")]
    [InlineData($"{Valid}, method: nat, idle_timeout: 1h", "only with method direct")]
    [InlineData($"{Valid}, health: {{ http: 'http://a/' }}", "must be a path")]
    [InlineData($"{Valid}, health: {{ tcp: true, expect: OK }}", "only with http, https or dns")]
    [InlineData($"{Valid}, health: {{ every: 1s }}", "exactly one of")]
    public void Mistake_is_reported_once(string keys, string message) =>
        Assert.Contains(message, Assert.Single(Read(keys).Errors).ToString(), StringComparison.Ordinal);

    private static BalancerSettings ReadSettings(string keys) =>
        Assert.IsType<ClusterConfiguration>(Read(keys).Configuration).Resources[2].FindSettings<BalancerSettings>()!;

    private static ConfigurationResult Read(string keys) =>
        ConfigurationReader.Read("m.yaml", Encoding.UTF8.GetBytes($"{Header}  - {{ name: lb, type: balancer, {keys} }}\n"), null);
}
