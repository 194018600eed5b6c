using Membership.Namespaces;
using Membership.V1;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>
/// The base class for tests that run a cluster. Always removes the cluster afterwards, and shows its logs if the test failed.
/// </summary>
public abstract class ClusterTest(ITestOutputHelper output) : IAsyncLifetime
{
    private NamespaceCluster? _cluster;

    /// <summary>The test output, which the runner shows if the test fails.</summary>
    protected ITestOutputHelper Output { get; } = output;

    /// <summary>The cluster under test.</summary>
    protected NamespaceCluster Cluster => _cluster ?? throw new InvalidOperationException("the test has not created a cluster");

    /// <summary>Returns the node with the given id.</summary>
    protected ClusterNode Node(int id) => Cluster.Node(id);

    /// <summary>Returns the nodes with the given ids.</summary>
    protected ClusterNode[] NodesOf(params ReadOnlySpan<int> ids)
    {
        var nodes = new ClusterNode[ids.Length];
        for (var i = 0; i < ids.Length; i++) nodes[i] = Node(ids[i]);
        return nodes;
    }

    /// <summary>Creates the network and the files without starting any daemon.</summary>
    protected void Prepare(NamespaceClusterOptions? plan = null) => _cluster = NamespaceCluster.CreateWithoutStarting(plan);

    /// <summary>Starts all daemons, waits until they are in the same view and returns that view.</summary>
    protected async Task<View> StartAsync(NamespaceClusterOptions? plan = null)
    {
        Prepare(plan);
        foreach (var node in Cluster.Nodes) node.Start();
        return await Cluster.WaitForViewAsync(NamespaceCluster.FormationTimeout);
    }

    /// <summary>Cleans up anything that must be removed before the cluster's network is.</summary>
    protected virtual void BeforeClusterDisposal()
    {
    }

    /// <inheritdoc/>
    public Task InitializeAsync() => Task.CompletedTask;

    /// <inheritdoc/>
    public async Task DisposeAsync()
    {
        BeforeClusterDisposal();
        if (_cluster is null) return;
        Output.WriteLine(_cluster.FormatAllLogs());
        await _cluster.DisposeAsync();
    }

    /// <summary>Returns the id of the only process with this executable name on a node, or 0 if there is none.</summary>
    protected int FindProcessId(int node, string program) =>
        ExternalCommand.Run("ip", "netns", "pids", Cluster.Network.GetNamespaceName(node))
            .Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Select(int.Parse).SingleOrDefault(
                id => new FileInfo($"/proc/{id}/exe").LinkTarget?.EndsWith($"/{program}", StringComparison.Ordinal) == true);
}
