using System.Collections.Concurrent;
using System.Net;
using Membership.Daemon.Tests.Reconfiguration;
using Membership.Namespaces;

namespace Membership.Daemon.Tests.HostNames;

/// <summary>Tests three nodes with host names on loopback sockets, with a fake resolver. Each node has two links.</summary>
public sealed class NamedRingTests : IAsyncLifetime
{
    private readonly string _directory = Directory.CreateTempSubdirectory("names").FullName;
    private readonly int[] _ports = [.. Enumerable.Range(0, 2).Select(static _ => FreePorts.AllocateEndpoint(IPAddress.Loopback).Port)];
    private readonly Dictionary<int, ReloadableNode> _nodes = [];

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        await StopAsync([.. _nodes.Keys]);
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    public async Task Nodes_that_return_with_each_others_addresses_are_recognized_despite_stale_answers()
    {
        for (var id = 1; id <= 3; id++) Start(id, host: id, Records(1, 2, 3));
        await AssertConnectedAsync(1, 2, 3);

        await StopAsync(2, 3);
        Start(2, host: 3, Records(1, 3, 2));
        Start(3, host: 2, Records(1, 3, 2));

        await AssertConnectedAsync(1, 3, 2);
    }

    [Fact]
    public async Task All_nodes_restart_without_a_resolver()
    {
        for (var id = 1; id <= 3; id++) Start(id, host: id, Records(1, 2, 3));
        await AssertConnectedAsync(1, 2, 3);
        await Eventually.HoldsAsync("all addresses saved", () =>
            Directory.GetFiles(_directory, "addresses", SearchOption.AllDirectories).Sum(file => File.ReadLines(file).Count()) == 18);

        await StopAsync(1, 2, 3);
        for (var id = 1; id <= 3; id++) Start(id, host: id, []);

        await AssertConnectedAsync(1, 2, 3);
    }

    private static string Address(int host) => $"127.0.53.{host}";

    private static ConcurrentDictionary<string, string> Records(params int[] hosts) =>
        new(hosts.Select(static (host, i) => KeyValuePair.Create($"n{i + 1}.localhost", Address(host))));

    private void Start(int id, int host, ConcurrentDictionary<string, string> records)
    {
        var file = Path.Combine(_directory, $"n{id}.yaml");
        var links = Enumerable.Range(1, 3).Select(node => string.Join(' ', _ports.Select(port => $"n{node}.localhost:{port}")));
        File.WriteAllText(file, LinkAddressTests.Render([.. links]) + "timing: wan\n");
        _nodes[id] = new ReloadableNode(file, $"n{id}", new FakeHostNetwork(Address(host)) { Records = records });
    }

    private async Task StopAsync(params int[] ids)
    {
        foreach (var id in ids)
        {
            if (_nodes.Remove(id, out var node)) await node.DisposeAsync();
        }
    }

    private async Task AssertConnectedAsync(params int[] hosts)
    {
        foreach (var node in _nodes.Values)
        {
            await Eventually.HoldsAsync("all links up", async () => node.ViewMemberIds.Count == 3 && await node.Host.InvokeAsync(
                static loop => loop.GetRoutes().All(static route => route.IsUp) && loop.QueryContext.Tripwires.Count == 2, default));
            Assert.All(
                await node.Host.InvokeAsync(static loop => loop.GetRoutes(), default),
                route => Assert.Equal(Address(hosts[route.Node.Value - 1]), route.Address?.ToString()));
        }
    }
}
