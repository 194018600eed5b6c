using System.Globalization;
using System.Net;
using Membership.Configuration;
using Membership.Namespaces;

namespace Membership.Daemon.Tests.Reconfiguration;

/// <summary>
/// Tests configuration changes in a running cluster: a reload, followed by a rolling restart. No running node may be lost, and all nodes
/// must report the same state of the configuration files.
/// </summary>
[Collection(NonParallelCollection.Name)]
[Trait("Depth", "daemons")]
public sealed class RollingReconfigurationTests : IAsyncLifetime
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("membership-moving-");
    private readonly int _port = FreePorts.AllocateEndpoint(IPAddress.Loopback).Port;
    private readonly ReloadableNode?[] _nodes = new ReloadableNode?[3];
    private TimingConfiguration _timing = TimingConfiguration.Wan;

    /// <summary>
    /// Each letter is a network, and each word lists a node's links. One word applies to all nodes; three words apply to n1, n2 and n3.
    /// </summary>
    [Theory]
    [InlineData("A", "A A C", 1, 2, 3)]
    [InlineData("A", "C D A", 2, 3, 1)]
    [InlineData("A", "BA", 1, 2, 3)]
    [InlineData("AB", "B", 3, 2, 1)]
    public async Task Running_node_is_reached_at_its_old_address_until_it_restarts_with_the_new_file(
        string before, string after, params int[] order)
    {
        _timing = TimingConfiguration.Lan;   // This test waits for the failure detection time.
        WriteConfigurations(before, 1, 2, 3);
        foreach (var node in order) Start(node);
        await WaitForFullViewAsync();

        WriteConfigurations(after, 1, 2, 3);
        foreach (var node in _nodes) node!.RequestReload();   // not null: all nodes are running
        // Not null: this test wrote a valid file.
        var text = ConfigurationDigest.ToCanonicalText(ConfigurationReader.ReadFile(GetFilePath(1), null).Configuration!);
        await WaitOnAllNodesAsync(
            async node => (await node.GetConfigurationStateAsync()).Active.ClusterConfigurationText == text,
            "the new configuration is active");
        await Task.Delay(_timing.MaxFailureDetectionTime);   // long enough for a lost node to be removed from the view
        await WaitForFullViewAsync();

        foreach (var node in order)
        {
            await StopAsync(node);
            Start(node);
            await WaitForFullViewAsync();
        }
    }

    [Fact]
    public async Task Node_restarted_with_an_address_changed_only_in_its_own_file_rejoins()
    {
        WriteConfigurations("A", 1, 2, 3);
        for (var node = 1; node <= 3; node++) Start(node);
        await WaitForFullViewAsync();

        WriteConfigurations("A A C", 3);
        await StopAsync(3);
        Start(3);

        await WaitForFullViewAsync();
    }

    [Fact]
    public async Task Differing_resources_section_is_reported_by_all_nodes_until_all_files_match()
    {
        WriteConfigurations("A", 1, 2, 3);
        AddResource("1", 1, 2, 3);
        for (var node = 1; node <= 3; node++) Start(node);
        await WaitForFullViewAsync();
        // Settled would not do: it is also true for a node that is alone.
        await WaitOnAllNodesAsync(static async node => (await node.GetResourcesAsync()).ConfigurationDigest != 0, "the resources section is active");

        WriteConfigurations("A", 2);
        AddResource("2", 2);
        _nodes[1]!.RequestReload();   // not null: the node is running
        await WaitOnAllNodesAsync(
            static async node => await node.GetConfigurationResponseAsync() is { Settled: false } response
                && response.Files.Where(static file => file.State != V1.NodeFileState.InForce)
                    .Select(static file => file.Name)
                    .SequenceEqual(["n2"])
                && response.State.Contains("n2", StringComparison.Ordinal),
            "n2 is reported with a different resources section");

        WriteConfigurations("A", 1, 3);
        AddResource("2", 1, 3);
        // Not null: the node is running.
        Assert.Equal(
            ["resources.web"],
            (await _nodes[0]!.Reload.RunAsync(apply: false, CancellationToken.None)).Differences
                .Select(static difference => difference.What));
        _nodes[0]!.RequestReload();
        _nodes[2]!.RequestReload();
        await WaitOnAllNodesAsync(static async node => (await node.GetConfigurationResponseAsync()).Settled, "all nodes have the new file");
        await WaitOnAllNodesAsync(
            static async node => (await node.Reload.RunAsync(apply: false, CancellationToken.None)).Differences.Count == 0,
            "no file differs from the active configuration");
    }

    [Fact]
    public async Task Credentials_for_the_witness_outlast_the_file_that_removes_it()
    {
        WriteConfigurations("A", 1, 2, 3);
        for (var node = 1; node <= 3; node++) Start(node);
        await WaitForFullViewAsync();
        for (var node = 1; node <= 3; node++)
        {
            File.AppendAllText(
                GetFilePath(node),
                "quorum: { witness: { address: \"127.0.0.9:5403\", algorithm: lms, ca_file: a, certificate_file: b, key_file: c } }\n");
            _nodes[node - 1]!.RequestReload();   // not null: the node is running
        }

        await WaitOnAllNodesAsync(HasCredentials, "the witness is active");

        WriteConfigurations("A", 1);
        _nodes[0]!.RequestReload();   // not null: the node is running
        await WaitOnAllNodesAsync(
            static async node => (await node.GetConfigurationResponseAsync()).Files[0].State == V1.NodeFileState.Differs, "n1 differs");

        Assert.True(await HasCredentials(_nodes[0]!));

        static Task<bool> HasCredentials(ReloadableNode node) =>
            Task.FromResult(node.ActiveConfiguration.Value.Quorum.Witness is { HasClientCertificate: true });
    }

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        for (var node = 1; node <= 3; node++) await StopAsync(node);
        _directory.Delete(recursive: true);
    }

    private string GetFilePath(int node) => Path.Combine(_directory.FullName, $"n{node}.yaml");

    private void Start(int node) => _nodes[node - 1] = new ReloadableNode(GetFilePath(node), $"n{node}");

    private async Task StopAsync(int node)
    {
        if (_nodes[node - 1] is { } running) await running.DisposeAsync();
        _nodes[node - 1] = null;
    }

    private void WriteConfigurations(string links, params int[] files)
    {
        var linksByNode = links.Split(' ');
        var nodes = Enumerable.Range(1, 3).Select(node => string.Create(CultureInfo.InvariantCulture,
            $"  - {{ name: n{node}, id: {node}, links: "
            + $"[{string.Join(", ", linksByNode[linksByNode.Length == 1 ? 0 : node - 1].Select(network => $"\"127.0.{network - 'A'}.{node}:{_port}\""))}] }}"));
        foreach (var file in files)
            File.WriteAllText(
                GetFilePath(file), $"cluster: web\nkey_file: k\ntiming: {_timing.Profile}\nnodes:\n{string.Join('\n', nodes)}\n");
    }

    private void AddResource(string argument, params int[] files)
    {
        foreach (var file in files)
            File.AppendAllText(
                GetFilePath(file), $"resources: [{{ name: web, type: process, command: [/usr/bin/sleep, \"{argument}\"] }}]\n");
    }

    private Task WaitForFullViewAsync() =>
        WaitOnAllNodesAsync(static node => Task.FromResult(node.ViewMemberIds.SequenceEqual([1, 2, 3])), "all three nodes are in one view");

    private async Task WaitOnAllNodesAsync(Func<ReloadableNode, Task<bool>> condition, string description)
    {
        foreach (var node in _nodes.OfType<ReloadableNode>())
            await Eventually.HoldsAsync(
                description, () => condition(node),
                () => string.Join("; ", _nodes.Select(static each => $"[{string.Join(',', each?.ViewMemberIds ?? [])}]")));
    }
}
