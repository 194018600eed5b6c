using System.Text.RegularExpressions;
using Membership.Configuration;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.Keeper;
using Membership.Daemon.Problems;
using Membership.Daemon.Tests.Problems;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Daemon.Tests.Configuration;

/// <summary>
/// Tests what <c>config check</c> and the status report about risky fence devices that do not prevent the daemon from starting.
/// </summary>
[Collection(NonParallelCollection.Name)]   // writes scripts and runs them
public sealed partial class FenceReviewTests : IDisposable
{
    private const string TwoNodeQuorum = "quorum: { mode: two-node }\n";
    private const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    private readonly string _folder = Directory.CreateTempSubdirectory("membership-fence-").FullName;

    private string YamlFile => Path.Combine(_folder, "m.yaml");

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Theory]
    [InlineData("power_timeout=20 login_timeout=5", ", off_within: 10s", "40s")]
    [InlineData("power_timeout=20 power_wait=2", ", off_within: 10s", "45s")]
    [InlineData("power_timeout=60", ", off_within: 60s", "95s")]
    [InlineData("power_timeout=150", "", "215s")]
    [InlineData("power_timeout=30 stonith_status_sleep=2", ", off_within: 40s", "95s")]
    [InlineData("power_timeout=2", ", power-timeout: 60", "95s")]
    [InlineData("power_timeout=20", ", power_timeout: 0, off_within: 10s", "40s")]
    [InlineData("power_timeout=500", "", "600s")]
    public async Task Slow_agent_warning_suggests_an_off_within_that_resolves_it(string defaults, string extraYaml, string expected)
    {
        var device = $"{WriteAgent(defaults)}, plug: @";

        var (code, lines, problems) = await ReviewAsync(3, $"{{ {device}{extraYaml} }}");

        Assert.Equal((0, 3), (code, lines.Length));
        Assert.All(lines, line => Assert.Contains($"Set off_within: {expected} ", line, StringComparison.Ordinal));
        Assert.StartsWith("m.yaml:4:", lines[0], StringComparison.Ordinal);
        var problem = Assert.Single(problems);
        Assert.Equal(("fence-timeout:n1", $"Set off_within: {expected} for this device."), (problem.Id, problem.NextStep));
        Assert.StartsWith("A fence device of each of n1, n2 and n3 may take", problem.Text, StringComparison.Ordinal);
        await AssertNoFindingsAsync(3, $"{{ {device}{OffWithinRegex().Replace(extraYaml, "")}, off_within: {expected} }}");
    }

    [Theory]
    [InlineData("power_timeout=20 power_wait=2", "")]
    [InlineData("power_timeout=20", ", power_timeout: 5, off_within: 10s")]
    [InlineData("power_timeout=NaN power_wait=-1", "")]
    [InlineData("", "")]
    public Task Agent_that_is_fast_or_declares_no_timeout_causes_no_warning_with_three_nodes(string defaults, string extraYaml) =>
        AssertNoFindingsAsync(3, $"{{ {WriteAgent(defaults)}, plug: @{extraYaml} }}");

    [Fact]
    public async Task An_absurd_timeout_is_reported_without_overflow()
    {
        var (_, _, problems) = await ReviewAsync(
            3, $"{{ {WriteAgent($"power_timeout={new string('9', 400)} stonith_status_sleep=99999999999")}, plug: @ }}");

        Assert.StartsWith("Set off_within: 600s, the maximum", Assert.Single(problems).NextStep, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Power_off_times_of_outlets_on_one_device_add_up()
    {
        var device = $"{WriteAgent("power_timeout=20 ip=")}, ip: pdu, off_within: 40s";

        var (_, _, problems) = await ReviewAsync(3, $"[[{{ {device}, plug: a@ }}, {{ {device}, plug: b@ }}]]");

        Assert.StartsWith("Set off_within: 80s", Assert.Single(problems).NextStep, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Default_limit_is_reported_only_while_the_earlier_protocol_version_is_active()
    {
        await AssertNoFindingsAsync(2, $"{{ {WriteAgent("power_timeout=20")}, plug: @ }}", TwoNodeQuorum);
        var agents = await FenceAgentMetadataQuery.QueryAsync(LoadConfiguration(), FenceAgentMetadataQuery.Timeout);

        var problem = Assert.Single(DetectProblems(agents, ProtocolVersions.V7));

        Assert.Contains("Its limit of 10s is too short", problem.Text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("[{ agent: fence_apc, ip: a, plug: 1 }, { agent: fence_wti, ip: b, plug: 1 }]", true)]
    [InlineData("[{ agent: /own, cuts: power, outlet: 1 }, { agent: /own, cuts: power, outlet: 2 }]", true)]
    [InlineData("[[{ agent: fence_apc, ip: a, plug: 1 }, { agent: fence_wti, ip: b, plug: 1 }]]", false)]
    [InlineData("[{ agent: fence_apc, ip: a, plug: 1 }, { agent: fence_apc, ip: b, plug: 1, as_fallback: true }]", false)]
    [InlineData("[{ agent: fence_apc, ip: a, plug: 1 }, { agent: fence_apc_snmp, ip: a, plug: 1 }]", false)]
    [InlineData("[{ agent: fence_pve, ip: a, plug: 1 }, { agent: fence_pve, ip: b, plug: 1 }]", false)]
    [InlineData("[{ agent: fence_ipmilan, ip: a }, { agent: fence_apc, ip: b, plug: 1 }]", false)]
    public void Outlets_in_separate_levels_are_reported_unless_each_level_cuts_all_power(string fence, bool isReported)
    {
        WriteConfiguration([fence]);

        string[] expected = isReported ? ["fence-unsafe:n1"] : [];
        Assert.Equal(expected, DetectProblems(new Dictionary<string, FenceAgentQueryResult>()).Select(static problem => problem.Id));
    }

    [Theory]
    [InlineData("network_fencing")]
    [InlineData("network-fencing")]
    [InlineData("missing-as-off")]
    [InlineData("missing_as-off")]
    public async Task Parameter_that_can_falsely_report_off_fails_the_check_but_not_startup(string name)
    {
        var (code, lines, problems) = await ReviewAsync(1, $"{{ {WriteAgent("network_fencing= missing_as_off=")}, {name}: 1 }}");

        Assert.Equal(ExitCode.Configuration, code);
        Assert.Contains($"nodes[0].fence has the parameter {name}, ", Assert.Single(lines), StringComparison.Ordinal);
        Assert.Equal("fence-unsafe:n1", Assert.Single(problems).Id);
        Assert.Equal([name], GetKeeperDevice(0).NotForStatus);
    }

    [Theory]
    [InlineData("ssl_insecure=", ", ssl-insecure: 1")]
    [InlineData("systems-uri!=", ", systems_uri: /s")]
    [InlineData("vmtype!=qemu", "")]
    public Task Dashes_equal_underscores_and_a_default_satisfies_a_required_parameter(string defaults, string extraYaml) =>
        AssertNoFindingsAsync(1, $"{{ {WriteAgent(defaults)}{extraYaml} }}");

    [Fact]
    public async Task Missing_helper_program_is_reported_once_with_its_package()
    {
        var (code, lines, _) = await ReviewAsync(3, $"{{ {WriteAgent("ipmitool_path=/no/ipmitool")}, plug: @ }}");

        Assert.Equal(0, code);
        Assert.EndsWith("On each node, run: apt install ipmitool (warning)", Assert.Single(lines), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("{ agent: fence_ipmilan, ip: bmc }", "{ agent: fence_ipmilan, ip: bmc }", true, true)]
    [InlineData("{ agent: fence_ipmilan, ip: bmc, lanplus: 1 }", "{ agent: fence_redfish, ipaddr: BMC, username: x }", true, true)]
    [InlineData("{ agent: fence_apc, ip: pdu, plug: 1 }",
        "[[{ agent: fence_apc, ip: pdu, port: 1 }, { agent: fence_apc, ip: b }]]", true, true)]
    [InlineData("{ agent: fence_aws, plug: i-1 }", "{ agent: fence_aws, plug: i-1 }", true, true)]
    [InlineData("[{ agent: fence_virsh, plug: 1 }, { agent: fence_imm, ip: host }]",
        "[{ agent: fence_virsh }, { agent: fence_imm, ip: host }]", true, false)]
    [InlineData("{ agent: fence_apc, ip: pdu, plug: 1 }", "{ agent: fence_apc, ip: pdu, plug: 2 }", false, false)]
    [InlineData("{ agent: fence_ipmilan, ip: bmc, ipport: 6231 }", "{ agent: fence_ipmilan, ip: bmc, ipport: 6232 }", false, false)]
    [InlineData("{ agent: /a, cuts: power, ip: x, username: 1 }", "{ agent: /a, cuts: power, ip: x, username: 2 }", false, false)]
    public void Device_shared_by_two_nodes_is_reported_and_not_used_as_their_first_level(
        string one, string other, bool isShared, bool isRefused)
    {
        WriteConfiguration([one, other, "{ agent: fence_ipmilan, ip: third }"]);

        string[] expected = isShared ? ["fence-shared:n1", "fence-shared:n2"] : [];
        Assert.Equal(expected, DetectProblems(new Dictionary<string, FenceAgentQueryResult>()).Select(static problem => problem.Id));
        Assert.Equal([isRefused, isRefused, false], Enumerable.Range(0, 3).Select(node => GetKeeperDevice(node).Refusal is not null));
    }

    [Fact]
    public async Task Device_shared_in_a_two_node_cluster_causes_a_warning_but_is_still_used()
    {
        var (code, lines, _) = await ReviewAsync(2, $"{{ {WriteAgent("")}, off_within: 10s }}", TwoNodeQuorum);

        Assert.Equal((0, 2), (code, lines.Length));
        Assert.Contains("nodes[0].fence is also configured for n2", lines[0], StringComparison.Ordinal);
        Assert.Null(GetKeeperDevice(0).Refusal);
    }

    [Fact]
    public async Task Setting_after_off_on_a_later_level_applies_to_the_whole_node()
    {
        var (code, lines, problems) = await ReviewAsync(
            3, $"[{{ {WriteAgent("", "bmc")}, plug: @ }}, {{ {WriteAgent("")}, plug: @, after: off, as_fallback: true }}]");

        Assert.Equal((0, 3), (code, lines.Length));
        Assert.Equal("fence-after:n1", Assert.Single(problems).Id);
        Assert.Equal([true, true], LoadConfiguration().CreateFencingPlan(new NodeId(1)).Devices.Select(static target => target.StaysOff));
    }

    [Theory]
    [InlineData("community")]
    [InlineData("snmp-priv-passwd")]
    [InlineData("secret-key")]
    public async Task An_inline_secret_is_masked(string name)
    {
        var device = $"{{ {WriteAgent($"{name}=")}, {name}: hunter2 }}";

        await AssertNoFindingsAsync(1, device);

        Assert.DoesNotContain("hunter2", EffectiveConfiguration.Format(LoadConfiguration()), StringComparison.Ordinal);
        Assert.Equal([name], GetKeeperDevice(0).SecretParameters);
    }

    [Theory]
    [InlineData("agent", "secret_files: { community: s }", "community")]
    [InlineData("fence_aws", "secret_file: s", "secret_key")]
    public async Task Any_secret_parameter_can_be_read_from_an_owner_only_file(string agent, string settings, string parameter)
    {
        var (secret, device) = (Path.Combine(_folder, "s"), $"{{ {WriteAgent($"{parameter}!=", agent)}, {settings} }}");
        File.WriteAllText(secret, "hunter2\n");
        File.SetUnixFileMode(secret, OwnerOnly);

        await AssertNoFindingsAsync(1, device);

        Assert.Equal((null, secret), (GetKeeperDevice(0).SecretFile, GetKeeperDevice(0).SecretFiles?[parameter]));
        File.SetUnixFileMode(secret, OwnerOnly | UnixFileMode.OtherRead);
        Assert.Equal(ExitCode.Configuration, (await ReviewAsync(1, device)).Code);
    }

    [Theory]
    [InlineData("secret_files: { action: s }", "secret_files.action is not a secret")]
    [InlineData("secret_files: { missing-as-off: s }", "secret_files.missing-as-off is not a secret")]
    [InlineData("secret_files: { \"a=b\": s }", "is not a valid parameter name")]
    [InlineData("secret_files: { password: s }, secret_file: t", "secret_files.password is already set")]
    [InlineData("secret_files: { secret-key: s }, secret_key: t", "secret_files.secret-key is already set")]
    [InlineData("secret_files: { community: [s] }", "secret_files.community is a list")]
    public void Invalid_secret_files_entry_is_an_error(string settings, string expected)
    {
        WriteConfiguration([$"{{ agent: fence_apc, {settings} }}"]);

        Assert.Contains(expected, Assert.Single(ConfigurationCheck.Read(YamlFile, null).Errors).ToString(), StringComparison.Ordinal);
    }

    /// <summary>
    /// Writes a fake fence agent that declares plug and the given parameters. Each is NAME=DEFAULT, or NAME!=DEFAULT if it is required.
    /// </summary>
    private string WriteAgent(string defaults, string name = "agent")
    {
        var parameters = $"plug= {defaults}".Split(' ', StringSplitOptions.RemoveEmptyEntries)
            .Select(static each => each.Split('=')).Select(static each =>
                $"<parameter name='{each[0].TrimEnd('!')}' required='{(each[0].EndsWith('!') ? 1 : 0)}'>"
                + $"<content default='{each[1]}'/></parameter>");
        var path = Path.Combine(_folder, name);
        File.WriteAllText(path, $"""
            #!/bin/sh
            echo "<resource-agent>{string.Concat(parameters)}<action name='off'/><action name='status'/></resource-agent>"
            """);
        File.SetUnixFileMode(path, OwnerOnly | UnixFileMode.UserExecute);
        return $"agent: {path}, cuts: power";
    }

    /// <summary>Writes the configuration file. In a device, @ is replaced by the node's id.</summary>
    private void WriteConfiguration(IEnumerable<string> fences, string extraYaml = "")
    {
        var nodes = fences.Select(static (fence, i) =>
            $"  - {{ name: n@, id: @, links: [\"127.0.0.@:5405\"], fence: {fence} }}\n".Replace("@", $"{i + 1}", StringComparison.Ordinal));
        File.WriteAllText(YamlFile, $"cluster: web\nkey_file: web.key\nnodes:\n{string.Concat(nodes)}{extraYaml}");
    }

    /// <summary>
    /// Returns the exit code and the fencing-related lines of --check-config, and the problems that a daemon started with the file reports.
    /// </summary>
    private async Task<(int Code, string[] Lines, Problem[] Problems)> ReviewAsync(int nodes, string fence, string extraYaml = "")
    {
        WriteConfiguration(Enumerable.Repeat(fence, nodes), extraYaml);
        using var errors = new StringWriter();
        var code = await new ConfigurationCheckPrinter(YamlFile, null).RunAsync(TextWriter.Null, errors) ? 0 : ExitCode.Configuration;
        var lines = errors.ToString().Replace($"{_folder}/", "", StringComparison.Ordinal).Split('\n');
        var agents = await FenceAgentMetadataQuery.QueryAsync(LoadConfiguration(), FenceAgentMetadataQuery.Timeout);
        return (code, [.. lines.Where(static line => line.Contains("].fence", StringComparison.Ordinal))], DetectProblems(agents));
    }

    private async Task AssertNoFindingsAsync(int nodes, string fence, string extraYaml = "")
    {
        var (code, lines, problems) = await ReviewAsync(nodes, fence, extraYaml);
        Assert.Empty(lines);
        Assert.Empty(problems);
        Assert.Equal(0, code);
    }

    private Problem[] DetectProblems(IReadOnlyDictionary<string, FenceAgentQueryResult> agents, uint version = ProtocolVersions.Newest) =>
        [.. FenceSetupProblems.Detect(new ProblemFactsBuilder(3).Facts with
        {
            Quorum = new ProblemFactsBuilder(3).Quorum with { ProtocolVersion = version },
            Configuration = LoadConfiguration(),
            Host = HostFacts.Healthy with { FenceAgentMetadata = agents },
        })];

    /// <summary>Reads the configuration file as the daemon does at startup or on reload.</summary>
    private ClusterConfiguration LoadConfiguration()
    {
        var result = ConfigurationCheck.Read(YamlFile);
        Assert.Empty(result.Errors);
        return Assert.IsType<ClusterConfiguration>(result.Configuration);
    }

    /// <summary>Returns a node's first fence device in the form that is sent to the keeper.</summary>
    private FenceDeviceSpec GetKeeperDevice(int node) =>
        KeeperFencingClient.CreateCommand(LoadConfiguration().Nodes[node], FenceAction.PowerOff, 0, null).Levels[0][0];

    [GeneratedRegex(@", off_within: \w+")]
    private static partial Regex OffWithinRegex();
}
