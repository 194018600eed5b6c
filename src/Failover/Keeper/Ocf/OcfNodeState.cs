using Membership.KeeperContract;

namespace Membership.Keeper.Ocf;

/// <summary>The data that this node's agents and daemon exchange: cluster state, transient attributes and warnings. Thread-safe.</summary>
/// <remarks>A restarted keeper reads the state from files, because adopted resources are monitored before the daemon reconnects.</remarks>
internal sealed class OcfNodeState
{
    private readonly Lock _gate = new();
    private readonly BootScopedFile<KeeperCommand.SetClusterState> _clusterFile;
    private volatile KeeperCommand.SetClusterState _cluster;
    private bool _isPersisted;

    /// <param name="keeperDirectory">The keeper's runtime directory.</param>
    public OcfNodeState(string keeperDirectory, KeeperLog log)
    {
        Directory = Path.Combine(keeperDirectory, "ocf");
        _clusterFile = new(Path.Combine(Directory, "cluster.json"), static () => BootScopedJsonContext.Default.Cluster, log);
        _cluster = _clusterFile.Read() ?? new KeeperCommand.SetClusterState("", IsQuorate: false, [], []);
        Attributes = new(new(Path.Combine(Directory, "attributes.json"), static () => BootScopedJsonContext.Default.Attributes, log));
        Warnings = new OcfWarnings(log);
        TrustedStops = new TrustedStopMarks(Directory, log);
    }

    /// <summary>The directory for everything about OCF resources. It exists once an agent has been run.</summary>
    public string Directory { get; }

    /// <summary>The directory that contains Pacemaker's commands.</summary>
    public string ShimDirectory => Path.Combine(Directory, "bin");

    /// <summary>The latest state from the daemon. It has no nodes before the daemon has sent one.</summary>
    public KeeperCommand.SetClusterState Cluster => _cluster;

    public TransientAttributeStore Attributes { get; }

    public OcfWarnings Warnings { get; }

    public DurableAttributeClient Durable { get; } = new();

    public void SetCluster(KeeperCommand.SetClusterState cluster)
    {
        lock (_gate)
        {
            _cluster = cluster;
            if (_isPersisted) _clusterFile.Write(cluster);
        }
    }

    public void SetNodeName(string name)
    {
        if (_cluster.Node != name) SetCluster(new KeeperCommand.SetClusterState(name, IsQuorate: false, [], []));
    }

    /// <summary>Writes the cluster's state now and at each change. A node without OCF resources is spared that.</summary>
    public void BeginPersisting()
    {
        lock (_gate)
        {
            _isPersisted = true;
            _clusterFile.Write(_cluster);
        }
    }

    public TrustedStopMarks TrustedStops { get; }
}
