using System.Text.RegularExpressions;

namespace Membership.Cli.Tests;

/// <summary>Tests the import of keepalived files that differ between the nodes, and of the probes of interfaces.</summary>
public sealed class NodeCommandImportTests : IDisposable
{
    private const string Tracked = "track_script { chk }";

    private readonly RouterImportHarness _import = new();

    public void Dispose() => _import.Dispose();

    [Theory]
    [InlineData(Tracked, "", "lb1")]
    [InlineData("", Tracked, "lb2")]
    public async Task Script_of_one_file_runs_only_on_that_node(string first, string second, string node)
    {
        var text = await ImportAsync(Script("/etc/a") + Instance(101, first), Script("/etc/a") + Instance(100, second));

        Assert.Contains($"required: true, run_on: ['{node}'] }}", text, StringComparison.Ordinal);
        Assert.Contains($"the nodes' files differ here, so this runs only on {node}", text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Each_node_keeps_its_own_arguments()
    {
        static string File(int priority, string own, string peer) =>
            Script($"/etc/check {own}") + Instance(priority, $"{Tracked}\nnotify_master \"/etc/take {peer}\"");

        var text = await ImportAsync(File(101, "10.0.0.1", "lb2"), File(100, "10.0.0.2", "lb1"));

        Assert.Matches(@"'10.0.0.1'\][^}]*run_on: \['lb1'\] }, { command: \['/etc/check', '10.0.0.2'\][^}]*run_on: \['lb2'\]", text);
        Assert.Contains("started: ['/etc/take', 'lb2'], run_on: ['lb1']", text, StringComparison.Ordinal);
        Assert.Contains("started: ['/etc/take', 'lb1'], run_on: ['lb2']", text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Equal_commands_are_shared_although_the_priorities_differ()
    {
        const string Lines = $"{Tracked}\nnotify /etc/generic\nnotify_master /etc/up";

        var text = await ImportAsync(Script("/etc/a") + Instance(101, Lines), Script("/etc/a") + Instance(100, Lines));

        Assert.DoesNotContain("run_on", text, StringComparison.Ordinal);
        Assert.Equal(2, Regex.Count(text, "type: hook"));
    }

    [Fact]
    public async Task Positive_weight_of_one_file_counts_for_the_preference()
    {
        var text = await ImportAsync(Script("/etc/a") + Instance(100, "track_script { chk weight 10 }"), Instance(105, ""));

        Assert.Matches(@"prefer: \['lb1', 'lb2'\], failback: always, probes: [^}]*rise: 1, run_on: \['lb1'\]", text);
    }

    [Fact]
    public async Task Weight_of_the_backup_alone_moves_nothing()
    {
        var text = await ImportAsync(Instance(101, ""), Script("/etc/a") + Instance(100, "track_script { chk weight -10 }"));

        Assert.DoesNotMatch("type: ip.*probes", text);
    }

    [Fact]
    public async Task What_only_the_first_file_has_is_reported()
    {
        var text = await ImportAsync(
            Instance(101, "virtual_routes { 10.9.0.0/24 via 10.0.0.254 }") + Instance(101, "", id: 52), Instance(100, ""));

        Assert.Matches("10.9.0.0/24 via 10.0.0.254.*: now applies to all nodes, although .*b.conf does not contain it", text);
        Assert.Matches("vrrp_instance V52: now applies to all nodes, although .*b.conf has no virtual router", text);
    }

    [Theory]
    [InlineData("", 1)]
    [InlineData("track_interface { eth0 }", 1)]
    [InlineData("dont_track_primary", 0)]
    public async Task Instance_without_an_address_probes_its_carrier(string line, int probes)
    {
        var text = await _import.ImportAsync($"vrrp_instance V {{\ninterface eth0\nnotify_master /etc/up\n{line}\n}}\n");

        Assert.Equal(probes, Regex.Count(text, "/sys/class/net/eth0/carrier[^}]*required: true"));
    }

    [Fact]
    public async Task Sync_group_with_more_interfaces_than_probes_checks_all_carriers()
    {
        var ids = Enumerable.Range(1, 20).ToList();

        var text = await _import.ImportAsync(
            $"vrrp_sync_group G {{\ngroup {{ {string.Join(' ', ids.Select(static id => $"V{id}"))} }}\n}}\n"
            + string.Concat(ids.Select(static id => Instance(100, $"interface vlan{id}", id))));

        Assert.All(ids, id => Assert.Contains($"'/sys/class/net/vlan{id}/carrier'", text, StringComparison.Ordinal));
    }

    [Fact]
    public async Task Address_on_the_loopback_interface_is_reported() => Assert.Contains(
        "10.0.1.250: this host has the address on lo", await _import.ImportAsync(Instance(100, "", id: 250)), StringComparison.Ordinal);

    [Fact]
    public async Task Notes_about_thousands_of_servers_do_not_make_the_file_too_large()
    {
        var servers = Enumerable.Range(0, 10_000).Select(static each => $"real_server 10.8.{each / 250}.{(each % 250) + 1} 80 {{\n}}\n");

        var text = await _import.ImportPartlyAsync(
            $"{Instance(100, "")}virtual_server 10.0.1.51 80 {{\nlb_kind DR\n{string.Concat(servers)}}}\n");

        Assert.Contains("# Notes that are only in the output of the import: ", text, StringComparison.Ordinal);
    }

    private static string Script(string command) => $"vrrp_script chk {{\nscript \"{command}\"\n}}\n";

    private static string Instance(int priority, string lines, int id = 51) =>
        $"vrrp_instance V{id} {{\ninterface eth0\nvirtual_router_id {id}\npriority {priority}\n"
        + $"virtual_ipaddress {{ 10.0.1.{id} }}\n{lines}\n}}\n";

    private async Task<string> ImportAsync(string first, string second)
    {
        await File.WriteAllTextAsync(_import.Scratch["b.conf"], second);
        return await _import.ImportAsync(first, _import.Scratch["b.conf"]);
    }
}
