using Membership.Namespaces;

namespace Membership.EndToEnd;

/// <summary>Runs a witness in a separate namespace on the cluster's first link, with certificates for the witness and every node.</summary>
internal sealed class WitnessFixture : IDisposable
{
    /// <summary>The witness's host number, which is that of the first external host.</summary>
    public static readonly int HostNumber = VirtualNetwork.FirstExternalHost;

    private const int Port = 5403;

    private readonly NamespaceCluster _cluster;
    private readonly List<DaemonProcess> _processes = [];

    /// <summary>Creates a directory for each node with its certificate and a copy of the cluster configuration.</summary>
    public WitnessFixture(NamespaceCluster cluster)
    {
        _cluster = cluster;
        using var authority = new TestCertificateAuthority();
        foreach (var node in cluster.Nodes)
        {
            var folder = Directory.CreateDirectory(Path.Combine(cluster.Folder, node.Name)).FullName;
            authority.WriteCaCertificate(Path.Combine(folder, "ca.pem"));
            authority.WriteNodeCertificate(folder, "node", cluster.Options.ClusterName, node.Name);
            File.Copy(cluster.KeyPath, Path.Combine(folder, Path.GetFileName(cluster.KeyPath)));
            node.ConfigurationPath = Path.Combine(folder, "membership.yaml");
            File.Copy(cluster.ConfigurationPath, node.ConfigurationPath);
        }

        authority.WriteCaCertificate(Path.Combine(cluster.Folder, "ca.pem"));
        authority.WriteServerCertificate(cluster.Folder, "witness", VirtualNetwork.Address(HostNumber));
        File.WriteAllText(
            ConfigurationPath,
            $"listen: \"{VirtualNetwork.Address(HostNumber)}:{Port}\"\ntls: {{ ca: ca.pem, certificate: witness.pem, key: witness.key }}\n"
            + $"clusters: any\n");
    }

    /// <summary>The time that a view needs to settle: the sum of the lan profile's token and consensus timeouts.</summary>
    public static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(2.2);

    /// <summary>
    /// The witness lease: twice the lan profile's settle time, allowing for clock drift. This minimum applies because the timeout in
    /// <see cref="QuorumYaml"/> is shorter.
    /// </summary>
    public static readonly TimeSpan LeaseDuration = TimeSpan.FromSeconds(5.28);

    /// <summary>The <c>quorum</c> setting for a witness with algorithm ffsplit, which adds one vote to an even number of nodes.</summary>
    public static string QuorumYaml => FormatQuorumYaml("ffsplit");

    /// <summary>Returns the <c>quorum</c> setting for a witness with the given algorithm.</summary>
    /// <param name="algorithm">ffsplit or lms.</param>
    public static string FormatQuorumYaml(string algorithm) =>
        $"{{ mode: majority, witness: {{ address: \"{VirtualNetwork.Address(HostNumber)}:{Port}\", algorithm: {algorithm}, ca_file: "
        + $"ca.pem, certificate_file: node.pem, key_file: node.key, timeout: 2s }} }}";

    /// <summary>The running witness process, or the most recent one.</summary>
    public DaemonProcess Process => _processes[^1];

    /// <summary>The combined logs of all witness processes.</summary>
    public string Log => string.Join('\n', _processes.Select(run => $"---- witness ----\n{run.Log}"));

    private string ConfigurationPath => Path.Combine(_cluster.Folder, "witness.yaml");

    /// <summary>Starts a witness process.</summary>
    public void Start() =>
        _processes.Add(
            DaemonProcess.StartProgram(ExecutablesUnderTest.DaemonPath, _cluster.Network.GetNamespaceName(HostNumber), _cluster.Errors,
                "--witness", "--config", ConfigurationPath, "--state-dir", Path.Combine(_cluster.Folder, "witness-state")));

    /// <inheritdoc/>
    public void Dispose()
    {
        foreach (var run in _processes) run.Dispose();
    }
}
