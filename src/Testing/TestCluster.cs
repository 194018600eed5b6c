using System.Diagnostics;
using Membership.Client;
using Membership.Failover;
using Membership.Links;
using Membership.ResourceTypes;

namespace Membership.Testing;

/// <summary>
/// An in-process cluster for unit tests, with real nodes and clients, an in-memory network and virtual time. Needs no daemon, socket or
/// root privileges.
/// </summary>
/// <remarks>
/// Virtual time never passes by itself. It advances when the test advances it, and as far as needed to order a client's join or message.
/// Nodes are numbered from 1 and have one vote each; exactly half of them is not a quorum. This class is thread-safe.
/// </remarks>
/// <example>
/// <code>
/// await using var cluster = await TestCluster.StartAsync(3);
/// await using var group = await cluster.Client(1).JoinAsync("orders");
/// cluster.Partition([1], [2, 3]);
/// await cluster.SettleAsync();
/// Assert.False((await cluster.Client(1).GetQuorumAsync()).Quorate);
/// </code>
/// </example>
public sealed class TestCluster : IAsyncDisposable
{
    /// <summary>The maximum virtual time for which <see cref="SettleAsync"/> waits.</summary>
    public static readonly TimeSpan SettleLimit = TimeSpan.FromSeconds(30);

    /// <summary>The maximum real time to wait for application code.</summary>
    private static readonly TimeSpan ApplicationLimit = TimeSpan.FromSeconds(30);

    /// <summary>The real time between two checks of application code.</summary>
    private static readonly TimeSpan ApplicationPollInterval = TimeSpan.FromMilliseconds(1);

    /// <summary>The virtual time between two checks of application code, well below the margin that it has to stop.</summary>
    private static readonly TimeSpan ApplicationStep = TimeSpan.FromMilliseconds(10);

    private readonly TestClusterEnvironment _world;
    private readonly List<TestApplication> _applications = [];
    private readonly List<MembershipClient> _clients = [];
    private readonly Dictionary<int, MembershipClient> _sharedClients = [];
    private readonly int _seed;

    private TestCluster(int nodes, int seed, IEnumerable<string> consumers)
    {
        var type = ResourceDescriptor.For<ConsumerSettings>().Name;
        _world = new TestClusterEnvironment { Resources = [.. consumers.Select(name => new ResourceSpec(name, type, "{}"))] };
        _seed = seed;
        var table = new NodeTable(Enumerable.Range(1, nodes).Select(number => new NodeId((ushort)number)));
        for (int position = 0; position < nodes; position++) _world.Nodes.Add(new TestNode(_world, table, position, seed));
    }

    /// <summary>The virtual time since the cluster was created.</summary>
    public TimeSpan Now
    {
        get
        {
            lock (_world.Gate) return TimeSpan.FromTicks(_world.Now.Nanoseconds / TimeSpan.NanosecondsPerTick);
        }
    }

    /// <summary>The ids of all nodes, whether running or not.</summary>
    public IReadOnlyList<int> Nodes => [.. Enumerable.Range(1, _world.Nodes.Count)];

    /// <summary>Creates a cluster and waits until all its nodes are in one view.</summary>
    /// <param name="nodes">The number of nodes, 1 to 64.</param>
    /// <param name="seed">
    /// The seed for the nodes' random numbers and incarnation ids. The same seed and calls produce the same sequence of events.
    /// </param>
    /// <param name="cancellationToken">Checked once, before the cluster is created.</param>
    public static Task<TestCluster> StartAsync(int nodes = 3, int seed = 1, CancellationToken cancellationToken = default) =>
        StartWithConsumersAsync([], nodes, seed, cancellationToken);

    /// <summary>Creates a cluster with resources of type <c>consumer</c>, for <c>AddFailoverConsumer</c> and <c>ServeAsync</c>.</summary>
    /// <param name="consumers">The distinct names of the resources. All their settings have the default values.</param>
    /// <inheritdoc cref="StartAsync"/>
    public static async Task<TestCluster> StartWithConsumersAsync(
        IReadOnlyCollection<string> consumers, int nodes = 3, int seed = 1, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(consumers);
        if (consumers.Any(string.IsNullOrEmpty) || consumers.Distinct().Count() < consumers.Count)
            throw new ArgumentException("resource names must be distinct and not empty", nameof(consumers));
        cancellationToken.ThrowIfCancellationRequested();
        var cluster = new TestCluster(nodes, seed, consumers);
        lock (cluster._world.Gate)
        {
            foreach (var node in cluster._world.Nodes) node.Start();
        }
        await cluster.SettleAsync().ConfigureAwait(false);
        if (consumers.Count > 0) await cluster.AdvanceUntilAsync(cluster.CanPlaceResources, SettleLimit).ConfigureAwait(false);
        return cluster;
    }

    /// <summary>
    /// Gets the shared client of a node, through which the code under test uses that node. The same instance is returned for the cluster's
    /// lifetime.
    /// </summary>
    public MembershipClient Client(int node)
    {
        lock (_world.Gate)
        {
            if (!_sharedClients.TryGetValue(node, out var client)) _sharedClients[node] = client = NewClient(node);
            return client;
        }
    }

    /// <summary>Creates an additional client on a node, like a second process. The cluster disposes it if you do not.</summary>
    public MembershipClient NewClient(int node) => CreateClient(node, null, new MembershipClientOptions());

    /// <summary>Creates an additional client with a <see cref="MembershipClientOptions.LockLease"/>, which runs in virtual time.</summary>
    public MembershipClient NewClient(int node, TimeSpan lockLease) =>
        CreateClient(node, null, new MembershipClientOptions { LockLease = lockLease });

    /// <summary>Gets the members of a node's current view. Empty before its first view and while the node is not running.</summary>
    public IReadOnlyList<int> Members(int node)
    {
        lock (_world.Gate) return GetNode(node).Members;
    }

    /// <summary>Returns whether a node has quorum. False while the node is not running.</summary>
    public bool IsQuorate(int node)
    {
        lock (_world.Gate) return GetNode(node) is { IsUp: true } running && running.ProtocolStack.Quorum.IsQuorate;
    }

    /// <summary>
    /// Partitions the network so that nodes can communicate only within their own list. Unlisted nodes are isolated. Replaces all earlier
    /// network faults.
    /// </summary>
    public void Partition(params IReadOnlyList<int>[] sides)
    {
        lock (_world.Gate)
        {
            _world.UnblockAllRoutes();
            foreach (int from in Nodes)
            {
                foreach (int to in Nodes)
                {
                    if (from != to && !sides.Any(side => side.Contains(from) && side.Contains(to))) _world.BlockRoute(from - 1, to - 1);
                }
            }
        }
    }

    /// <summary>Drops all packets from one node to another. The opposite direction is not affected.</summary>
    public void CutOneWay(int from, int to)
    {
        lock (_world.Gate) _world.BlockRoute(GetNode(from).Id.Value - 1, GetNode(to).Id.Value - 1);
    }

    /// <summary>Removes all partitions and one-way faults, so that all nodes can communicate again.</summary>
    public void Heal()
    {
        lock (_world.Gate) _world.UnblockAllRoutes();
    }

    /// <summary>
    /// Crashes a node. Its clients lose their connections, and the other nodes detect the crash. Virtual time does not advance.
    /// </summary>
    public void Crash(int node)
    {
        lock (_world.Gate) GetRunningNode(node).Crash();
    }

    /// <summary>Shuts a node down gracefully, advancing virtual time as far as needed.</summary>
    public void Stop(int node)
    {
        lock (_world.Gate) GetRunningNode(node).Leave();
    }

    /// <summary>Restarts a stopped or crashed node with its persisted state. It rejoins as virtual time advances.</summary>
    public void Start(int node)
    {
        lock (_world.Gate) GetNode(node).Start();
    }

    /// <summary>Advances virtual time. Clients that lose their locks in that time have been notified when the task completes.</summary>
    /// <remarks>Singletons and consumers of hosts that called <c>UseTestCluster</c> start and stop at their virtual times.</remarks>
    /// <exception cref="TimeoutException">Such a service did not start or stop within 30 s of real time.</exception>
    public Task AdvanceAsync(TimeSpan by)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(by, TimeSpan.Zero);
        return HasApplications ? AdvanceWithApplicationsAsync(static () => false, by) : AdvanceTimeAsync(() => _world.RunFor(by));
    }

    /// <summary>Advances virtual time until a condition is true.</summary>
    /// <exception cref="TimeoutException">The condition is still false after the given virtual time.</exception>
    public async Task AdvanceUntilAsync(Func<bool> condition, TimeSpan within)
    {
        var holds = false;
        if (HasApplications) holds = await AdvanceWithApplicationsAsync(condition, within).ConfigureAwait(false);
        else await AdvanceTimeAsync(() => holds = _world.RunUntil(condition, within)).ConfigureAwait(false);
        if (holds) return;
        lock (_world.Gate)
            throw new TimeoutException($"The condition does not hold after {within} of virtual time. {DescribeNodeStates()}");
    }

    /// <summary>
    /// Lets both virtual and real time pass until a condition is true. Use this for application code that the cluster cannot follow, such
    /// as your own <c>BackgroundService</c> or the work of a singleton after its first <c>await</c>.
    /// </summary>
    /// <exception cref="TimeoutException">The condition is still false after 30 s of real time.</exception>
    public async Task WaitUntilAsync(Func<bool> condition, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(condition);
        for (var waited = Stopwatch.StartNew(); !condition();)
        {
            ThrowIfOverdue(waited, "the condition does not hold");
            await AdvanceAsync(ApplicationStep).ConfigureAwait(false);
            await Task.Delay(ApplicationPollInterval, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Advances virtual time until every running node is in a view with exactly the nodes that it can reach, and quorum is decided.
    /// </summary>
    /// <exception cref="TimeoutException">
    /// The cluster did not settle within <see cref="SettleLimit"/>, for example because the network faults allow no such views.
    /// </exception>
    public Task SettleAsync() => AdvanceUntilAsync(IsSettled, SettleLimit);

    /// <summary>Disposes all clients, then stops all nodes.</summary>
    public async ValueTask DisposeAsync()
    {
        MembershipClient[] clients;
        lock (_world.Gate) clients = [.. _clients];
        await Task.WhenAll(clients.Select(client => client.DisposeAsync().AsTask())).ConfigureAwait(false);
        lock (_world.Gate)
        {
            foreach (var node in _world.Nodes) node.Dispose();
        }
    }

    internal TestApplication AddApplication(int node)
    {
        var application = new TestApplication(GetNode(node));
        lock (_world.Gate) _applications.Add(application);
        return application;
    }

    internal MembershipClient CreateClient(int node, TestApplication? application, MembershipClientOptions configured)
    {
        var lease = configured.LockLease > TimeSpan.Zero ? configured.LockLease : null;
        var options = new MembershipClientOptions
        {
            // Lost connections are reported immediately. Reconnect delays use real time, so keep them short.
            ReconnectDelayMin = TimeSpan.FromMilliseconds(1),
            ReconnectDelayMax = TimeSpan.FromMilliseconds(20),
            CallTimeout = TimeSpan.FromSeconds(30),
            RetriesCheckpoints = false,
            AwaitsDaemonToPark = false,
            KeepsLocks = configured.KeepsLocks && lease is null,
            ConnectionChanged = configured.ConnectionChanged,
            Warning = configured.Warning,
        };
        lock (_world.Gate)
        {
            var client = MembershipClient.Create(
                options, () => new Random(_seed), CreateCallInvoker(node, application, lease),
                configured.LockLease is null ? CreateCallInvoker(node, application, MembershipClient.ProviderLease) : null);
            _clients.Add(client);
            return client;
        }
    }

    /// <summary>Returns a call invoker for a node's services, which also allows calls that the SDK does not make.</summary>
    internal InMemoryCallInvoker CreateCallInvoker(int node, TestApplication? application = null, TimeSpan? lockLease = null)
    {
        var target = GetNode(node);
        return new InMemoryCallInvoker(() => target.IsUp ? target.StoppedToken : new CancellationToken(true), binder =>
        {
            V1.GroupService.BindService(binder, new InMemoryGroupService(target));
            V1.QuorumService.BindService(binder, new InMemoryQuorumService(target));
            V1.MembershipService.BindService(binder, new InMemoryMembershipService(target));
            V1.LockService.BindService(binder, new InMemoryLockService(target, application, lockLease));
            V1.CheckpointService.BindService(binder, new InMemoryCheckpointService(target));
            V1.ParkingService.BindService(binder, new InMemoryParkingService(target));
            V1.ResourceService.BindService(binder, new InMemoryResourceService(target, application));
        })
        { SurvivingMethod = lockLease is null ? null : nameof(InMemoryLockService.Hold) };
    }

    private bool HasApplications
    {
        get
        {
            lock (_world.Gate) return _applications.Count > 0;
        }
    }

    /// <summary>Advances in short steps, and only while no hosted service lags behind. Returns whether the condition became true.</summary>
    private async Task<bool> AdvanceWithApplicationsAsync(Func<bool> condition, TimeSpan within)
    {
        var (start, waited, holds) = (Now, Stopwatch.StartNew(), false);
        while (true)
        {
            string? lag = null;
            await AdvanceTimeAsync(() =>
            {
                while ((lag = DescribeLaggingService()) is null && !(holds = condition()) && Now - start < within)
                {
                    var left = within - (Now - start);
                    _world.RunFor(left < ApplicationStep ? left : ApplicationStep);
                    waited.Restart();
                }
            }).ConfigureAwait(false);
            if (lag is null) return holds;
            ThrowIfOverdue(waited, lag);
            await Task.Delay(ApplicationPollInterval).ConfigureAwait(false);
        }
    }

    private string? DescribeLaggingService() =>
        _applications.Select(static application => application.DescribeLaggingService()).FirstOrDefault(static lag => lag is not null);

    private void ThrowIfOverdue(Stopwatch waited, string problem)
    {
        if (waited.Elapsed < ApplicationLimit || Debugger.IsAttached) return;
        lock (_world.Gate) throw new TimeoutException($"After {ApplicationLimit} of real time, {problem}. {DescribeNodeStates()}");
    }

    private async Task AdvanceTimeAsync(Action advance)
    {
        List<Task> lossNotifications = [];
        await Task.Run(() =>
        {
            lock (_world.Gate)
            {
                advance();
                lossNotifications.AddRange(_world.PendingLockLossNotifications);
                _world.PendingLockLossNotifications.Clear();
            }
        }).ConfigureAwait(false);
        await Task.WhenAll(lossNotifications).ConfigureAwait(false);
    }

    private bool CanPlaceResources() => _world.Nodes.All(static node => node.ProtocolStack.Resources.IsClear);

    private bool IsSettled() =>
        _world.Nodes.Where(node => node.IsUp).All(node => node.IsSettledWith([.. Nodes.Where(other => CanReach(node, other))]));

    private bool CanReach(TestNode node, int other)
    {
        int from = node.Id.Value - 1;
        int to = other - 1;
        return from == to || (_world.Nodes[to].IsUp && !_world.IsRouteBlocked(from, to) && !_world.IsRouteBlocked(to, from));
    }

    internal TestNode GetNode(int node) =>
        node >= 1 && node <= _world.Nodes.Count
            ? _world.Nodes[node - 1]
            : throw new ArgumentOutOfRangeException(nameof(node), node, $"nodes are numbered 1 to {_world.Nodes.Count}");

    private TestNode GetRunningNode(int node) =>
        GetNode(node) is { IsUp: true } running ? running : throw new InvalidOperationException($"node {node} is not running");

    private string DescribeNodeStates() =>
        string.Join(
            "; ",
            _world.Nodes.Select(node =>
                $"node {node.Id}: {(node.IsUp ? $"{node.ProtocolStack.RingState}, view of {string.Join(',', node.Members)}" : "not running")}"));
}
