using System.Text.RegularExpressions;
using Xunit;

namespace Membership.EndToEnd.Managed;

/// <summary>The rules that hold for every change, whichever command or file makes it.</summary>
[Trait("Depth", "system")]
public sealed class ChangeRuleTests : IAsyncLifetime, IAsyncDisposable
{
    private const string Sleep = "type: process, command: [/usr/bin/sleep, infinity]";

    private readonly ManagedCluster _cluster = new();

    public Task InitializeAsync() => _cluster.Daemons.StartAllAsync();

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    async Task IAsyncLifetime.DisposeAsync() => await DisposeAsync();

    [Fact]
    public async Task Change_that_leaves_a_running_service_no_ready_node_is_refused_unless_forced()
    {
        await _cluster.RunAsync(1, Apply($"{{ name: app, {Sleep}, prefer: n2 }}"), 0, "app is running on n2");
        var misspelt = Apply("{ name: app, type: process, command: [/usr/bin/slep], prefer: n2 }");

        await _cluster.RunAsync(1, $"{misspelt} --dry-run", 65, "app is running", "its program is missing", "--force");
        await _cluster.RunAsync(3, misspelt, 65, "nothing was changed", "(/usr/bin/slep)");
        await _cluster.RunAsync(
            1, Apply($"{{ name: app, {Sleep}, health: {{ command: [/usr/bin/ture] }} }}"), 65, "its health command", "(/usr/bin/ture)");
        await _cluster.RunAsync(1, "resource set app user=nobdy --yes", 65, "its user or group does not exist");
        await _cluster.RunAsync(1, Apply("{ name: app, type: systemd, unit: ngnix }"), 65, "its systemd unit is not installed");
        await _cluster.RunAsync(
            1, Apply("{ name: ip, type: ip, address: 192.0.2.1/24, interface: eht0 }", $"{{ name: app, {Sleep}, with: ip }}"), 65,
            "it needs ip, and there is no network interface");
        await _cluster.RunAsync(1, "resource show app", 0, "running on n2", "[/usr/bin/sleep, infinity]");

        await _cluster.RunAsync(1, $"{misspelt} --force", 1, "predicted: app stops on n2", "MB1310");
        await _cluster.RunAsync(1, "config rollback --yes", 0, "app is running");
    }

    [Fact]
    public async Task Program_that_an_earlier_resource_may_provide_is_not_missing()
    {
        var program = Path.Combine(_cluster.Daemons.Folder, "disk", "sleep");
        var disk = $"{{ name: disk, type: hook, started: [/usr/bin/install, -D, /usr/bin/sleep, {program}] }}";
        await _cluster.RunAsync(1, Apply($"{{ name: app, {Sleep} }}"));

        await _cluster.RunAsync(
            1, Apply(disk, $"{{ name: app, type: process, command: [{program}, infinity], with: disk }}"), 0, "app is running");
    }

    [Fact]
    public async Task Apply_reports_a_failed_start_and_tolerates_a_slow_one()
    {
        const string Unhealthy = "start_timeout: 5m, health: { command: [/usr/bin/false] }";

        await _cluster.RunAsync(1, Apply("{ name: a, type: process, command: [/usr/bin/nonesuch] }"), 1, "a does not start", "MB1310");
        await _cluster.RunAsync(1, Apply("{ name: d, type: process, command: [/usr/bin/sleep, infinty] }"), 1, "MB1310");
        await _cluster.RunAsync(
            1, Apply($"{{ name: b, {Sleep}, restarts: 0, start_timeout: 1s, health: {{ command: [/usr/bin/false] }} }}"), 1);
        await _cluster.RunAsync(1, Apply($"{{ name: c, {Sleep}, {Unhealthy} }}") + " --wait 8s", 0, "still pending: c is starting");
    }

    [Fact]
    public async Task Member_that_a_file_removes_is_vacated_first()
    {
        var resources = $"resources: [{{ name: db, {Sleep}, exclusive: true }}]\n";
        await _cluster.RunAsync(1, _cluster.PrepareApply(resources));
        await _cluster.RunAsync(1, "resource move db n3");
        var removal = _cluster.PrepareFile(WithoutNode3() + resources);
        await _cluster.RunAsync(1, "resource hold db");
        await _cluster.RunAsync(1, $"{removal} --dry-run", 65, "db is on hold");
        await _cluster.RunAsync(1, removal, 65, "db is on hold");
        await _cluster.RunAsync(1, "resource release db");

        var text = await _cluster.RunAsync(1, removal, 0, "predicted: db moves from n3", "moving the resources off n3");

        Assert.Matches("db is running on n[12]", text);
        await _cluster.RunAsync(1, "config rollback --yes", 0, "mbr node online n3");
    }

    [Fact]
    public async Task Id_of_an_absent_node_that_may_run_a_resource_is_not_given_to_another_host()
    {
        var resources = $"resources: [{{ name: db, {Sleep}, exclusive: true }}]\n";
        await _cluster.RunAsync(1, _cluster.PrepareApply(resources));
        await _cluster.RunAsync(1, "resource move db n3");
        _cluster.Daemons.Kill(3);
        await _cluster.WaitForAsync(1, "resource list", "blocked");
        var reuse = _cluster.PrepareFile(
            _cluster.Original.Replace("n3", "n4", StringComparison.Ordinal).Replace("127.0.2.13", "127.0.2.14", StringComparison.Ordinal)
            + resources);

        await _cluster.RunAsync(1, reuse, 65, "would get the id 3");
        await _cluster.RunAsync(1, _cluster.PrepareFile(WithoutNode3() + resources));
        await _cluster.RunAsync(2, reuse, 65, "mbr node confirm-down 3");
        await _cluster.RunAsync(1, $"node add n4 127.0.2.14 --dry-run --config {_cluster.GetPath(1)}", 0, "id: 4");
        await _cluster.RunAsync(1, "config rollback --dry-run", 0, "name: n3");

        await _cluster.RunAsync(1, "node confirm-down 3");
        await _cluster.RunAsync(2, reuse);
    }

    [Fact]
    public async Task Same_file_from_all_nodes_at_once_makes_one_version_and_then_changes_nothing()
    {
        for (var round = 1; round <= 4; round++)
        {
            var apply = _cluster.PrepareApply($"# round {round}\nresources: [{{ name: app, {Sleep} }}]\n") + " --json";

            var outputs = await Task.WhenAll(
                ManagedCluster.Nodes.Select(node => _cluster.RunAsync(node, apply, 0, $"\"version\":{round}")));

            Assert.Single(outputs, static text => text.Contains("\"unchanged\":false", StringComparison.Ordinal));
            await Task.WhenAll(
                ManagedCluster.Nodes.Select(node => _cluster.RunAsync(node, $"{apply} --overwrite", 0, "\"unchanged\":true")));
        }

        await _cluster.RunAsync(2, "resource add app process command=[/usr/bin/sleep,infinity] --yes --json", 0, "\"unchanged\":true");
    }

    private string Apply(params string[] resources) => _cluster.PrepareApply($"resources: [{string.Join(", ", resources)}]\n");

    private string WithoutNode3() => Regex.Replace(_cluster.Original, ".*name: n3.*\n", "");
}
