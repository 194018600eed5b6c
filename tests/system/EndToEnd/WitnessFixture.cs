using Membership.Namespaces;

namespace Membership.EndToEnd;

/// <summary>Runs a witness in a separate namespace on the cluster's first link, with certificates for the witness and every node.</summary>
internal sealed class WitnessFixture : IDisposable
{
    /// <summary>The witness's host number, which is that of the first external host.</summary>
    public static readonly int Host = VirtualNetwork.FirstExternalHost;

    private const int Port = 5403;

    private readonly NamespaceCluster _cluster;
    private readonly List<DaemonProcess> _runs = [];

    /// <summary>Creates a directory for each node with its certificate and a copy of the cluster configuration.</summary>
    public WitnessFixture(NamespaceCluster cluster)
    {
        _cluster = cluster;
        using var authority = new TestAuthority();
        foreach (var node in cluster.Nodes)
        {
            var folder = Directory.CreateDirectory(Path.Combine(cluster.Folder, node.Name)).FullName;
            authority.WriteAuthority(Path.Combine(folder, "ca.pem"));
            authority.WriteNode(folder, "node", cluster.Plan.ClusterName, node.Name);
            File.Copy(cluster.KeyPath, Path.Combine(folder, Path.GetFileName(cluster.KeyPath)));
            node.ConfigurationPath = Path.Combine(folder, "membership.yaml");
            File.Copy(cluster.ConfigurationPath, node.ConfigurationPath);
        }

        authority.WriteAuthority(Path.Combine(cluster.Folder, "ca.pem"));
        authority.WriteServer(cluster.Folder, "witness", VirtualNetwork.Address(Host));
        File.WriteAllText(ConfigurationPath, $"listen: \"{VirtualNetwork.Address(Host)}:{Port}\"\ntls: {{ ca: ca.pem, certificate: witness.pem, key: witness.key }}\nclusters: any\n");
    }

    /// <summary>The time that a view needs to settle: the sum of the lan profile's token and consensus timeouts.</summary>
    public static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(2.2);

    /// <summary>The witness lease: twice the lan profile's settle time, allowing for clock drift. This minimum applies because the timeout in <see cref="Quorum"/> is shorter.</summary>
    public static readonly TimeSpan Lease = TimeSpan.FromSeconds(5.28);

    /// <summary>The <c>quorum</c> setting for a witness with algorithm ffsplit, which adds one vote to an even number of nodes.</summary>
    public static string Quorum => QuorumWithAlgorithm("ffsplit");

    /// <summary>Returns the <c>quorum</c> setting for a witness with the given algorithm.</summary>
    /// <param name="algorithm">ffsplit or lms.</param>
    public static string QuorumWithAlgorithm(string algorithm) => $"{{ mode: majority, witness: {{ address: \"{VirtualNetwork.Address(Host)}:{Port}\", algorithm: {algorithm}, ca_file: ca.pem, certificate_file: node.pem, key_file: node.key, timeout: 2s }} }}";

    /// <summary>The running witness process, or the most recent one.</summary>
    public DaemonProcess Process => _runs[^1];

    /// <summary>The combined logs of all witness processes.</summary>
    public string Log => string.Join('\n', _runs.Select(run => $"---- witness ----\n{run.Log}"));

    private string ConfigurationPath => Path.Combine(_cluster.Folder, "witness.yaml");

    /// <summary>Starts a witness process.</summary>
    public void Start() => _runs.Add(DaemonProcess.StartProgram(DaemonProgram.Daemon, _cluster.Network.Namespace(Host), _cluster.Errors,
        "--witness", "--config", ConfigurationPath, "--state-dir", Path.Combine(_cluster.Folder, "witness-state")));

    /// <inheritdoc/>
    public void Dispose()
    {
        foreach (var run in _runs) run.Dispose();
    }
}
