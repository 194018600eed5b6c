using System.Text;
using Membership.Configuration;
using Membership.Links;

namespace Membership.Daemon.Tests.Reconfiguration;

/// <summary>Which values are active on n1 as files are loaded and agreed on.</summary>
public sealed class ConfigurationResolverTests
{
    private const string Witness =
        "quorum: { witness: { address: \"127.0.0.9:5403\", algorithm: ffsplit, ca_file: a, certificate_file: b, key_file: c } }";

    [Theory]
    [InlineData("timing: fast", "timing.token", KeySource.Agreed)]
    [InlineData("quorum: { start_wait: 5s }", "quorum.start_wait", KeySource.Agreed)]
    [InlineData("fencing: { delay: 50s }", "fencing.delay", KeySource.Local)]
    [InlineData("alerts: [{ name: ops, command: [/bin/true] }]", "alerts", KeySource.Local)]
    [InlineData("api: { roles: { read: [\"user:alice\"] } }", "api.roles.read", KeySource.Local)]
    [InlineData("api: { lock_lease_max: 5s }", "api.lock_lease_max", KeySource.Local)]
    [InlineData("api: { login: { listen: \"127.0.0.1:8443\" } }", "api.login.listen", KeySource.Local)]
    [InlineData("api: { page: \"127.0.0.1:9000\" }", "api.page", KeySource.Startup)]
    [InlineData("telemetry: { interval: 30s }", "telemetry.interval", KeySource.Startup)]
    [InlineData("dscp: 46", "dscp", KeySource.Startup)]
    [InlineData("link_policy: active", "link_policy", KeySource.Startup)]
    [InlineData("link_priorities: [7]", "link_priorities", KeySource.Startup)]
    [InlineData("datagram_max: 1400B", "datagram_max", KeySource.Startup)]
    [InlineData("ring: { window_frames: 2048 }", "ring.window_frames", KeySource.Startup)]
    public void Value_becomes_active_as_the_table_of_keys_states(string edit, string key, KeySource source)
    {
        var (started, file) = (Start(Parse("")), Parse(edit));
        var loaded = Load(started, file);
        var agreed = Agree(loaded, file);

        Assert.Equal(source, ConfigurationKeys.FindSource(key));
        Assert.Equal((false, source == KeySource.Local, source != KeySource.Startup), (Has(started), Has(loaded), Has(agreed)));
        Assert.Equal(source == KeySource.Agreed, agreed.ChangesRing);
        Assert.Equal(source == KeySource.Startup, Inspect(agreed).AwaitingRestart.Contains(key));

        bool Has(ConfigurationState state) => state.ListDifferences(file).All(difference => difference.What != key);
    }

    [Fact]
    public void Settings_that_a_ring_depends_on_are_changed_by_hand()
    {
        Assert.Equal(
            ["cluster", "key_file", "link_policy", "link_priorities", "datagram_max", "ring"],
            ConfigurationKeys.Root.Keys.Select(static key => key.Name).Where(ConfigurationKeys.IsManual));
        Assert.True(ConfigurationKeys.IsManual("ring.window"));
    }

    [Fact]
    public void Credentials_for_the_witness_outlast_the_file_that_removes_it()
    {
        var (without, with) = (Parse(""), Parse(Witness));
        var added = Agree(Load(Start(without), with), with);

        var removing = Agree(Load(added, without), with);

        Assert.Equal(with.Quorum.Witness?.Tls, Assert.IsType<WitnessConfiguration>(removing.Active.Quorum.Witness).Tls);
        Assert.Null(Agree(removing, without).Active.Quorum.Witness);
    }

    [Fact]
    public void Node_keeps_its_bound_addresses_until_it_restarts()
    {
        var (before, after) = (Parse(""), Parse("", network: 7));

        var running = Agree(Load(Start(before), after), after);

        Assert.Equal(["127.0.0.1:5405", "127.0.7.2:5405"], ListAddresses(running));
        Assert.Equal(["nodes.n1.links"], Inspect(running).AwaitingRestart);
        Assert.Equal(["127.0.7.1:5405", "127.0.7.2:5405"], ListAddresses(Start(after, committed: after)));
    }

    [Fact]
    public void Start_takes_the_committed_votes_and_timing_and_the_addresses_of_the_file()
    {
        var state = Start(Parse("timing: fast", network: 7, nodes: 3), committed: Parse(""));

        Assert.Equal(TimingConfiguration.Lan, state.Active.Timing);
        Assert.Equal([1UL, 1UL, 0UL], state.Active.Nodes.Select(static node => node.Votes));
        Assert.Equal(["127.0.7.1:5405", "127.0.7.2:5405", "127.0.7.3:5405"], ListAddresses(state));
    }

    [Fact]
    public void Removed_node_stays_reachable_for_as_long_as_the_ring_needs_it()
    {
        var two = Parse("");

        var leaving = Agree(Load(Start(Parse("", nodes: 3)), two), two, new NodeId(3));

        Assert.True(leaving.Active.FindNode("n3")?.IsNonVotingMember);
        Assert.Null(Agree(leaving, two).Active.FindNode("n3"));
    }

    [Fact]
    public void Devices_for_the_keeper_are_active_from_its_start_until_the_next_load()
    {
        var (before, next) = (Parse(""), Parse("fencing: { delay: 50s }"));
        var started = Start(before);

        var prepared = ConfigurationResolver.Resolve(started.Facts with { KeeperFile = next }, started);

        Assert.Equal(next.Fencing, Agree(prepared, Parse("timing: fast")).Active.Fencing);
        Assert.Equal(before.Fencing, Load(prepared, Parse("")).Active.Fencing);
    }

    private static ConfigurationState Start(ClusterConfiguration file, ClusterConfiguration? committed = null)
    {
        var facts = new ConfigurationFacts(file, file.Nodes[0]);
        return ConfigurationResolver.Resolve(committed is null ? facts : facts with { Agreed = ParseAgreed(facts, committed) }, null);
    }

    private static ConfigurationState Load(ConfigurationState state, ClusterConfiguration file) =>
        ConfigurationResolver.Resolve(state.Facts.WithLoaded(file), state);

    private static ConfigurationState Agree(ConfigurationState state, ClusterConfiguration file, params NodeId[] required) =>
        ConfigurationResolver.Resolve(
            state.Facts with { Agreed = ParseAgreed(state.Facts, file) with { RequiredNodes = required } }, state);

    private static ConfigurationState Inspect(ConfigurationState state) =>
        ConfigurationResolver.Resolve(state.Facts with { Disk = new(new(state.Offered, [], []), null, new()) }, state);

    private static AgreedConfiguration ParseAgreed(ConfigurationFacts facts, ClusterConfiguration file) =>
        AgreedConfiguration.Parse(facts, file.VoterSet, [], out var error) ?? throw new InvalidOperationException(error);

    private static IEnumerable<string> ListAddresses(ConfigurationState state) =>
        state.Active.Nodes.Select(static each => $"{each.Links[0]}");

    private static ClusterConfiguration Parse(string settings, int network = 0, int nodes = 2)
    {
        var list = Enumerable.Range(1, nodes).Select(id => $"  - {{ name: n{id}, id: {id}, links: [\"127.0.{network}.{id}:5405\"] }}\n");
        var result = ConfigurationReader.Read(
            "/m.yaml", Encoding.UTF8.GetBytes($"cluster: web\nkey_file: k\n{settings}\nnodes:\n{string.Concat(list)}"), null);
        return result.Configuration ?? throw new InvalidOperationException(string.Join('\n', result.Errors));
    }
}
