using System.Globalization;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Membership.Grpc.Tls;
using Membership.V1;

namespace Membership.Namespaces;

/// <summary>A cluster of real daemons on loopback addresses. It needs neither root nor network namespaces.</summary>
/// <remarks>Any number of these clusters can run concurrently. <see cref="DisposeAsync"/> removes all processes and files.</remarks>
public sealed class LoopbackCluster : IAsyncDisposable
{
    private static readonly TimeSpan FormationTimeout = TimeSpan.FromSeconds(90);

    private readonly int _nodes;
    private readonly int _port;
    private readonly string _configurationHeader;
    private readonly string _extraConfiguration;
    private readonly DaemonProcess?[] _daemons;
    private readonly List<DaemonProcess> _runs = [];
    private readonly NodeApiClient?[] _apis;
    private IssuedCertificate? _authority;
    private bool _hasSeparateDirectories;

    /// <summary>Writes the configuration and the cluster key. Does not start any daemon.</summary>
    /// <param name="nodes">The number of nodes, from 1 to 40. They are named n1, n2 and so on.</param>
    /// <param name="extraConfiguration">
    /// Additional top-level YAML lines. <c>{api}</c> is replaced with the network and port for <c>api.tcp</c>.
    /// </param>
    /// <param name="timing">
    /// The value of <c>timing</c> in the configuration file. The default is the daemon's; tests pass <c>wan</c> unless timing is
    /// their subject.
    /// </param>
    /// <param name="quorumMode">The value of <c>quorum.mode</c>.</param>
    public LoopbackCluster(int nodes = 3, string extraConfiguration = "", string timing = "lan", string quorumMode = "majority")
    {
        (_nodes, _port) = (nodes, FreePorts.AllocatePair());
        _daemons = new DaemonProcess?[nodes + 1];
        _apis = new NodeApiClient?[nodes + 1];
        Folder = Directory.CreateTempSubdirectory("membership-loopback-").FullName;
        WritePrivate("cluster.key", $"1 active {Convert.ToBase64String(RandomNumberGenerator.GetBytes(32))}\n");
        _configurationHeader = $"cluster: loopback\nkey_file: cluster.key\ntiming: {timing}\nquorum: {{ mode: {quorumMode} }}\nnodes:\n";
        _extraConfiguration = extraConfiguration.Replace("{api}", $"127.0.2.0/24:{ApiPort}", StringComparison.Ordinal);
        RewriteConfiguration([.. Enumerable.Range(1, nodes)]);
    }

    /// <summary>
    /// Rewrites the configuration file with the given nodes. Running daemons keep the old configuration until they reload it.
    /// </summary>
    public void RewriteConfiguration(params int[] nodes) => RewriteConfiguration(nodes, firstNodeVotes: 1);

    /// <inheritdoc cref="RewriteConfiguration(int[])"/>
    public void RewriteConfiguration(IEnumerable<int> nodes, int firstNodeVotes)
    {
        var yaml = new StringBuilder(_configurationHeader);
        foreach (var node in nodes)
            yaml.Append(
                CultureInfo.InvariantCulture,
                $"  - {{ name: n{node}, id: {node}, votes: {(node == 1 ? firstNodeVotes : 1)}, links: [\"{Address(node)}:{_port}\"] }}\n");
        WritePrivate("membership.yaml", yaml.Append(_extraConfiguration).ToString());
    }

    /// <summary>Starts sending messages through a node at a steady rate, until the returned load is stopped.</summary>
    public RingLoadGenerator StartLoad(int node, int perSecond) => new(Api(node), perSecond, sizeBytes: 100);

    /// <summary>The temporary directory with the configuration, key, certificates, sockets and state directories.</summary>
    public string Folder { get; }

    /// <summary>The executable that <see cref="Start"/> runs: the daemon under test, or one from another build.</summary>
    public string DaemonExecutablePath { get => field ?? ExecutablesUnderTest.DaemonPath; init; }

    /// <summary>Returns additional command-line arguments for the daemon of a given node.</summary>
    public Func<int, IReadOnlyList<string>> ExtraArguments { get; init; } = static _ => [];

    /// <summary>
    /// Unexpected exceptions in the logs of all runs. Disposing the cluster throws for those that the test has not declared.
    /// </summary>
    public UnexpectedErrorCollector Errors { get; } = new();

    /// <summary>The TCP port for remote API clients.</summary>
    public int ApiPort => _port + 1;

    /// <summary>The combined logs of the daemons, for test failure messages.</summary>
    public string Log => string.Join("\n", _daemons.Select((daemon, node) => daemon is null ? "" : $"--- n{node}\n{daemon.Log}"));

    /// <summary>Returns the path of a node's Unix socket.</summary>
    public string GetSocketPath(int node) => Path.Combine(Folder, $"n{node}.sock");

    /// <summary>Returns the URI at which a node serves remote clients if <c>api.tcp</c> is configured.</summary>
    public Uri GetRemoteApiUri(int node) => new($"https://{Address(node)}:{ApiPort}");

    /// <summary>Returns the running daemon of a node.</summary>
    /// <exception cref="InvalidOperationException">The node is not running.</exception>
    public DaemonProcess Daemon(int node) => _daemons[node] ?? throw new InvalidOperationException($"n{node} is not running");

    /// <summary>Creates a CA and one certificate for all nodes, at the paths where the daemons expect them.</summary>
    public void CreateCertificates()
    {
        _authority = CertificateAuthority.Create("loopback authority", DateTimeOffset.UtcNow, TimeSpan.FromDays(2));
        Directory.CreateDirectory(Path.Combine(Folder, "tls"));
        WritePrivate(Path.Combine("tls", "ca.pem"), _authority.CertificatePem);
        IssueCertificate("node", CertificateUse.Node, [.. Enumerable.Range(1, _nodes).Select(Address)]);
    }

    /// <summary>Issues a client certificate with the given name.</summary>
    public TlsFiles IssueClientCertificate(string name) => IssueCertificate(name, CertificateUse.Client, []);

    /// <summary>Gives each node a directory with its own copy of the files written so far, as on separate hosts.</summary>
    public void SeparateConfigurationDirectories()
    {
        var files = Directory.GetFileSystemEntries(Folder);
        _hasSeparateDirectories = true;
        foreach (var directory in Enumerable.Range(1, _nodes).Select(GetConfigurationDirectory))
        {
            Directory.CreateDirectory(directory, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
            ExternalCommand.Run("cp", ["-a", .. files, directory]);
        }
    }

    /// <summary>Returns the directory of a node's configuration file.</summary>
    public string GetConfigurationDirectory(int node) => _hasSeparateDirectories ? Path.Combine(Folder, $"etc{node}") : Folder;

    /// <summary>Starts a node's daemon without waiting for it to become ready.</summary>
    public void Start(int node) => StartThrough(node, []);

    /// <summary>Starts a node's daemon through a command that replaces itself with the daemon, such as <c>unshare</c>.</summary>
    public void StartThrough(int node, IReadOnlyList<string> launcher)
    {
        string[] command = [.. launcher, DaemonExecutablePath];
        var state = Path.Combine(Folder, $"state{node}");
        Directory.CreateDirectory(state, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        var daemon = _daemons[node] = DaemonProcess.StartProgram(
            command[0], null, Errors,
            [.. command[1..], "--config", Path.Combine(GetConfigurationDirectory(node), "membership.yaml"), "--node", $"n{node}",
                "--state-dir", state, "--socket", GetSocketPath(node), .. ExtraArguments(node)]);
        lock (_runs) _runs.Add(daemon);
    }

    /// <summary>Starts all nodes and waits until they have formed one quorate view.</summary>
    public async Task StartAllAsync()
    {
        for (var node = 1; node <= _nodes; node++) Start(node);
        await WaitForQuorateViewAsync();
    }

    /// <summary>Kills a node's daemon with SIGKILL and waits for it to exit.</summary>
    public void Kill(int node)
    {
        _daemons[node]?.Stop();
        _daemons[node] = null;
    }

    /// <summary>
    /// Isolates a node from all others in one or both directions, or reconnects it. The daemon must run with
    /// <c>--allow-fault-injection</c>.
    /// </summary>
    public async Task IsolateAsync(int node, bool isIsolated = true, Direction direction = Direction.Unspecified) =>
        await Api(node).Faults.SetFaultsAsync(
            new SetFaultsRequest { Faults = { isIsolated ? [new Fault { Loss = 1, Direction = direction }] : Array.Empty<Fault>() } });

    /// <summary>Waits until all running nodes are members of the same quorate view.</summary>
    public async Task WaitForQuorateViewAsync()
    {
        var running = Enumerable.Range(1, _nodes).Where(node => _daemons[node] is not null).ToArray();
        await Eventually.HoldsAsync($"one quorate view of {running.Length} nodes", FormationTimeout, async () =>
        {
            var views = await Task.WhenAll(running.Select(GetStatusAsync));
            return views.All(status =>
                status is { Quorate: true, View: { Transitional: false } view } && view.Id == views[0]?.View.Id
                && view.Members.Count == running.Length);
        }, () => Log);
    }

    /// <inheritdoc/>
    public ValueTask DisposeAsync()
    {
        try
        {
            foreach (var api in _apis) api?.Dispose();
            for (var node = 1; node <= _nodes; node++) Kill(node);
            foreach (var run in _runs) run.Dispose();
        }
        finally
        {
            if (Directory.Exists(Folder))   // The check makes a second disposal harmless.
            {
                // A keeper outlives its daemon, and could create a file while the folder is being emptied.
                Directory.Move(Folder, $"{Folder}.deleted");
                Directory.Delete($"{Folder}.deleted", recursive: true);
            }
        }

        Errors.ThrowIfAny();
        return ValueTask.CompletedTask;
    }

    /// <summary>Returns a node's current status, or null if its daemon does not respond.</summary>
    public Task<GetStatusResponse?> GetStatusAsync(int node) => Api(node).TryGetStatusAsync();

    /// <summary>Returns the current status of every node, with null for those that do not respond.</summary>
    public Task<GetStatusResponse?[]> GetAllStatusesAsync() => Task.WhenAll(Enumerable.Range(1, _nodes).Select(GetStatusAsync));

    private NodeApiClient Api(int node) => _apis[node] ??= new NodeApiClient(GetSocketPath(node));

    private TlsFiles IssueCertificate(string name, CertificateUse use, IReadOnlyList<string> alternativeNames)
    {
        var authority = _authority ?? throw new InvalidOperationException($"call {nameof(CreateCertificates)} first");
        using var signer = X509Certificate2.CreateFromPem(authority.CertificatePem, authority.KeyPem);
        var issued = CertificateAuthority.Issue(signer, use, name, alternativeNames, DateTimeOffset.UtcNow, TimeSpan.FromDays(1));
        var files = new TlsFiles
        {
            Authorities = Path.Combine(Folder, "tls", "ca.pem"),
            Certificate = Path.Combine(Folder, "tls", $"{name}.pem"),
            Key = Path.Combine(Folder, "tls", $"{name}.key"),
        };
        WritePrivate(files.Certificate, issued.CertificatePem);
        WritePrivate(files.Key, issued.KeyPem);
        return files;
    }

    private void WritePrivate(string name, string text)
    {
        var path = Path.Combine(Folder, name);
        File.WriteAllText(path, text);
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite);
    }

    private static string Address(int node) => $"127.0.2.{10 + node}";
}
