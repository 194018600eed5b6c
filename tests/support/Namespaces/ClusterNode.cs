using Membership.V1;

namespace Membership.Namespaces;

/// <summary>A node of a <see cref="NamespaceCluster"/>: its daemon process, if one is running, and its files on disk.</summary>
public sealed class ClusterNode : IDisposable
{
    private readonly NamespaceCluster _cluster;
    private readonly List<DaemonProcess> _runs = [];
    private NodeApiClient? _api;
    private bool _isMounted;

    internal ClusterNode(NamespaceCluster cluster, int id)
    {
        _cluster = cluster;
        Id = id;
        ConfigurationPath = cluster.ConfigurationPath;
        Directory.CreateDirectory(StateDirectory);
        File.SetUnixFileMode(StateDirectory, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        if (cluster.Options.StateDirectorySize is { } size)
        {
            ExternalCommand.Run("mount", "-t", "tmpfs", "-o", $"size={size},mode=0700", "tmpfs", StateDirectory);
            _isMounted = true;
        }
    }

    /// <summary>The node id, starting at 1.</summary>
    public int Id { get; }

    /// <summary>The node's name in the configuration.</summary>
    public string Name => $"{_cluster.Options.NodeNamePrefix}{Id}";

    /// <summary>
    /// The configuration file that the daemon starts with: the cluster's shared file, or a copy in a directory with node-specific files.
    /// </summary>
    public string ConfigurationPath { get; set; }

    /// <summary>The directory for the daemon's persistent state.</summary>
    public string StateDirectory => Path.Combine(_cluster.Folder, $"state{Id}");

    /// <summary>The path of the daemon's Unix socket.</summary>
    public string SocketPath => Path.Combine(_cluster.Folder, $"n{Id}.sock");

    /// <summary>The running daemon process, or the most recent one.</summary>
    /// <exception cref="InvalidOperationException">The node was never started.</exception>
    public DaemonProcess Daemon => _runs.Count > 0 ? _runs[^1] : throw new InvalidOperationException($"{Name} was never started");

    /// <summary>The last line that the daemon logged, or an empty string if it logged nothing.</summary>
    public string LastLogLine => _runs.Count > 0 && Daemon.LogLines is [.., var last] ? last.Text : "";

    /// <summary>All daemon processes that were started for this node, oldest first.</summary>
    public IReadOnlyList<DaemonProcess> DaemonProcesses => _runs;

    /// <summary>True while the node's daemon is running.</summary>
    public bool IsRunning => _runs.Count > 0 && Daemon.IsRunning;

    /// <summary>The gRPC client for the node's daemon. It connects on demand.</summary>
    public NodeApiClient Api => _api ??= new NodeApiClient(SocketPath);

    /// <summary>Starts the daemon without waiting for it to become ready.</summary>
    public void Start(params ReadOnlySpan<string> extraArguments)
    {
        if (IsRunning) throw new InvalidOperationException($"{Name} is already running");
        _runs.Add(DaemonProcess.StartProgram(ExecutablesUnderTest.DaemonPath, _cluster.Network.GetNamespaceName(Id), _cluster.Errors,
            ["--config", ConfigurationPath, "--node", Name, "--state-dir", StateDirectory, "--socket", SocketPath, .. extraArguments]));
    }

    /// <summary>Returns the current regular view, or null if the daemon does not respond or has no view yet.</summary>
    public async Task<View?> GetCurrentViewAsync() => (await Api.TryGetStatusAsync())?.View;

    /// <summary>Stops the daemon, closes the API connection and unmounts the state directory.</summary>
    public void Dispose()
    {
        foreach (var run in _runs) run.Dispose();
        _api?.Dispose();
        _api = null;
        if (!_isMounted) return;
        ExternalCommand.Run("umount", StateDirectory);
        _isMounted = false;
    }
}
