using System.Text;
using Membership.V1;

namespace Membership.Namespaces;

/// <summary>A cluster of real daemons, each in a network namespace.</summary>
/// <remarks>Use with <c>await using</c>. Disposal removes everything that the cluster created, and throws if anything is left.</remarks>
public sealed class NamespaceCluster : IAsyncDisposable
{
    /// <summary>
    /// The timeout for the first view. It covers runtime startup and one membership consensus, which are slow on two busy cores.
    /// </summary>
    public static readonly TimeSpan FormationTimeout = TimeSpan.FromSeconds(20);

    private readonly List<RingRecorder> _recorders = [];

    private NamespaceCluster(NamespaceClusterOptions plan)
    {
        Options = plan;
        Folder = Directory.CreateTempSubdirectory("membership-e2e.").FullName;
        Network = new VirtualNetwork(plan.NodeCount, plan.LinkCount, plan.ExternalHostCount);
        WriteConfiguration(ConfigurationPath, plan);
        Nodes = [.. Enumerable.Range(1, plan.NodeCount).Select(id => new ClusterNode(this, id))];
    }

    /// <summary>The options that the cluster was built with.</summary>
    public NamespaceClusterOptions Options { get; }

    /// <summary>
    /// Unexpected exceptions in the logs of all runs. Disposing the cluster throws for those that the test has not declared.
    /// </summary>
    public UnexpectedErrorCollector Errors { get; } = new();

    /// <summary>The virtual network that connects the nodes.</summary>
    public VirtualNetwork Network { get; }

    /// <summary>The temporary directory with the configuration, key, sockets and state directories.</summary>
    public string Folder { get; }

    /// <summary>The nodes; index 0 is node 1.</summary>
    public IReadOnlyList<ClusterNode> Nodes { get; }

    /// <summary>The path of the configuration file that all nodes share.</summary>
    public string ConfigurationPath => Path.Combine(Folder, "membership.yaml");

    /// <summary>The path of the cluster key file.</summary>
    public string KeyPath => Path.Combine(Folder, "cluster.key");

    /// <summary>Creates the network and the files without starting any daemon.</summary>
    public static NamespaceCluster CreateWithoutStarting(NamespaceClusterOptions? plan = null) =>
        new(plan ?? new NamespaceClusterOptions());

    /// <summary>Creates the cluster, starts all daemons and waits until they are in the same view.</summary>
    public static async Task<NamespaceCluster> StartAsync(NamespaceClusterOptions? plan = null)
    {
        var cluster = CreateWithoutStarting(plan);
        try
        {
            foreach (var node in cluster.Nodes) node.Start();
            await cluster.WaitForViewAsync(FormationTimeout);
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync();
            throw;
        }
    }

    /// <summary>Returns the node with the given id.</summary>
    public ClusterNode Node(int id) => Nodes[id - 1];

    /// <summary>Waits until all nodes are in the same view, and returns that view.</summary>
    public Task<View> WaitForViewAsync(TimeSpan deadline) => WaitForViewAsync(deadline, [.. Nodes]);

    /// <summary>Waits until the given nodes share a view that contains exactly these nodes, and returns that view.</summary>
    public async Task<View> WaitForViewAsync(TimeSpan deadline, params IReadOnlyList<ClusterNode> members)
    {
        var wanted = members.Select(node => (uint)node.Id).Order().ToArray();
        View?[] views = [];
        await Eventually.HoldsAsync($"one view of nodes {string.Join(',', wanted)}", deadline, async () =>
        {
            views = await Task.WhenAll(members.Select(node => node.GetCurrentViewAsync()));
            return views.All(
                view => view is not null && view.Id == views[0]?.Id && view.Members.Select(member => member.Node).SequenceEqual(wanted));
        }, () => Describe(members, views));
        return views[0] ?? throw new InvalidOperationException("the view is missing although the wait for it succeeded");
    }

    /// <summary>Starts recording the totally ordered event stream of each given node, beginning with its current view.</summary>
    public Task<IReadOnlyList<RingRecorder>> StartRecordingAsync(params IReadOnlyList<ClusterNode> nodes) =>
        StartRecordingAsync(viewsOnly: false, nodes);

    /// <summary>Starts recording only the view changes of each given node, beginning with its current view.</summary>
    public Task<IReadOnlyList<RingRecorder>> StartRecordingViewsAsync(params IReadOnlyList<ClusterNode> nodes) =>
        StartRecordingAsync(viewsOnly: true, nodes);

    private async Task<IReadOnlyList<RingRecorder>> StartRecordingAsync(bool viewsOnly, IReadOnlyList<ClusterNode> nodes)
    {
        var recorders = nodes.Select(node => new RingRecorder(node, viewsOnly)).ToArray();
        _recorders.AddRange(recorders);
        await Eventually.HoldsAsync(
            "a first view from each recorder", TimeSpan.FromSeconds(10), () => recorders.All(recorder => recorder.Views.Count > 0));
        return recorders;
    }

    /// <summary>Returns the logs of all daemons, for test failure messages.</summary>
    public string FormatAllLogs()
    {
        var text = new StringBuilder();
        foreach (var node in Nodes)
            for (var run = 0; run < node.DaemonProcesses.Count; run++)
                text.AppendLine($"---- {node.Name}, run {run + 1} ----").AppendLine(node.DaemonProcesses[run].Log);
        return text.ToString();
    }

    /// <summary>
    /// Stops all daemons and removes the network and the files. A failed cleanup step does not prevent the remaining steps.
    /// </summary>
    /// <exception cref="AggregateException">The cleanup was incomplete.</exception>
    /// <exception cref="InvalidOperationException">A daemon has logged an unexpected exception.</exception>
    public async ValueTask DisposeAsync()
    {
        var problems = new List<Exception>();
        foreach (var recorder in _recorders) await TryAsync(recorder.DisposeAsync);
        if (Environment.GetEnvironmentVariable("MEMBERSHIP_E2E_LOGS") is { Length: > 0 } logs)
            await TryAsync(async () => await File.AppendAllTextAsync(logs, FormatAllLogs()));
        if (Options.HasResources)   // A keeper and its resources outlive the daemon by ten seconds.
        {
            foreach (var node in Nodes) Try(() => Network.PowerOff(node.Id));
        }

        foreach (var node in Nodes) Try(node.Dispose);
        Try(Network.Dispose);
        Try(() => Directory.Delete(Folder, recursive: true));
        if (problems.Count > 0) throw new AggregateException("the cluster could not be removed completely", problems);
        Errors.ThrowIfAny();

        async ValueTask TryAsync(Func<ValueTask> part)
        {
            try
            {
                await part();
            }
            catch (Exception e)
            {
                problems.Add(e);
            }
        }

        void Try(Action part)
        {
            try
            {
                part();
            }
            catch (Exception e)
            {
                problems.Add(e);
            }
        }
    }

    private void WriteConfiguration(string path, NamespaceClusterOptions plan)
    {
        var text = new StringBuilder(
            $"cluster: {plan.ClusterName}\nkey_file: cluster.key\ntiming: {plan.Timing}\nquorum: {plan.Quorum}\nnodes:\n");
        for (var id = 1; id <= plan.NodeCount; id++)
        {
            var links = Enumerable.Range(0, plan.LinkCount).Select(link => $"\"{VirtualNetwork.Address(id, link)}:{plan.Port}\"");
            text.Append(null, $"  - {{ name: {plan.NodeNamePrefix}{id}, id: {id}, links: [{string.Join(", ", links)}] }}\n");
        }

        File.WriteAllText(path, text.Append(plan.ExtraConfiguration).ToString());
        WriteKey(plan.ClusterKeyBytes);
    }

    /// <summary>Replaces the cluster key file and gives it mode 0600.</summary>
    public void WriteKey(byte[] secret)
    {
        File.Delete(KeyPath);
        using (File.Open(KeyPath, new FileStreamOptions
        {
            Mode = FileMode.CreateNew,
            Access = FileAccess.Write,
            UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
        }))
        {
        }

        File.WriteAllText(KeyPath, $"1 active {Convert.ToBase64String(secret)}\n");
    }

    private static string Describe(IReadOnlyList<ClusterNode> nodes, View?[] views) =>
        string.Join("; ", nodes.Select((node, i) => i >= views.Length || views[i] is not { } view
            ? $"{node.Name} {(node.IsRunning ? "has no view" : "is not running")}, last log line: '{node.LastLogLine}'"
            : $"{node.Name} is in {view.Id} of {string.Join(',', view.Members.Select(member => member.Node))}"));
}
