using System.Security.Cryptography;
using Membership.Namespaces;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>
/// A cluster layout, set up as in the manual, with a service that prefers n1. The service is a virtual IP and a systemd unit that responds
/// with its host name.
/// </summary>
/// <param name="HostNames">The host names. Nodes are named n1, n2 and so on. A host named witness runs the witness.</param>
/// <param name="LinkCount">The number of network links per host.</param>
/// <param name="Quorum">The value of <c>quorum</c> in the configuration file.</param>
/// <param name="ExtraResources">Additional lines for the <c>resources</c> section.</param>
/// <param name="ExtraServiceKeys">Additional YAML keys for both resources of the service.</param>
internal sealed record ClusterTopology(
    IReadOnlyList<string> HostNames, int LinkCount, string Quorum, string ExtraResources = "", string ExtraServiceKeys = "")
{
    /// <summary>The name of the host that runs the witness.</summary>
    public const string WitnessHostName = "witness";

    private const UnixFileMode SecretFileMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    private const string WebServerScript = """
        #!/usr/bin/perl
        use IO::Socket::INET;
        use Sys::Hostname;
        -e '/var/lib/web' or die "/var/lib/web is gone\n";
        my $port = IO::Socket::INET->new(LocalPort => 80, Listen => 20, ReuseAddr => 1) or die "$!\n";
        while (1) { my $client = $port->accept or next; print $client hostname(); close $client }

        """;

    private const string WebSystemdUnit = """
        [Service]
        ExecStart=/usr/sbin/web
        Restart=always
        RestartSec=1
        [Install]
        WantedBy=default.target

        """;

    /// <summary>The init script of the db resource. Its status action hangs while the file /run/hangs exists.</summary>
    private const string DbInitScript = """
        #!/bin/sh
        case $1 in
        start) touch /run/db ;;
        stop) rm -f /run/db ;;
        status) while [ -e /run/hangs ]; do sleep 0.2; done; test -e /run/db ;;
        esac

        """;

    /// <summary>Three nodes with two links each.</summary>
    public static ClusterTopology ThreeNodes { get; } = new(
        ["n1", "n2", "n3"], 2, "{ mode: majority }",
        "  - { name: db, type: script, script: /usr/sbin/db, prefer: n1, failback: always, check: 1s, check_timeout: 1s }\n");

    /// <summary>Five nodes with one link each.</summary>
    public static ClusterTopology FiveNodes { get; } = new(["n1", "n2", "n3", "n4", "n5"], 1, "{ mode: majority }");

    /// <summary>Two nodes and a witness on a third host.</summary>
    public static ClusterTopology PairWithWitness { get; } = new(
        ["n1", "n2", WitnessHostName], 1,
        "{ mode: majority, witness: { address: \"10.98.0.3:5403\", algorithm: ffsplit, ca_file: ca.pem, certificate_file: "
        + "node.pem, key_file: node.key } }");

    /// <summary>
    /// Two nodes without a witness. During a partition, the web service runs on both nodes and the exclusive database on at most one.
    /// </summary>
    public static ClusterTopology PairWithoutWitness { get; } = new(
        ["n1", "n2"], 1, "{ mode: two-node }",
        "  - { name: db, type: script, script: /usr/sbin/db, prefer: n1, failback: always, exclusive: true }\n", ", split: serve-both");

    /// <summary>Returns additional YAML keys for a host's entry in <c>nodes</c>.</summary>
    public Func<string, string> ExtraNodeKeys { get; init; } = static _ => "";

    /// <summary>The names of the hosts that are cluster nodes.</summary>
    public IEnumerable<string> Nodes => HostNames.Where(static name => name != WitnessHostName);

    /// <summary>Writes the configuration, keys and service files to the hosts' disks. Call this before they boot.</summary>
    public void WriteHostFiles(SystemdHosts hosts)
    {
        var key = $"1 active {Convert.ToBase64String(RandomNumberGenerator.GetBytes(32))}\n";
        foreach (var name in Nodes)
        {
            hosts.WriteFile(name, "/etc/membership/membership.yaml", ConfigurationYaml);
            hosts.WriteFile(name, "/etc/membership/cluster.key", key, SecretFileMode);
            hosts.WriteFile(name, "/usr/sbin/web", WebServerScript);
            hosts.WriteFile(name, "/etc/systemd/user/web.service", WebSystemdUnit);
            hosts.WriteFile(name, "/var/lib/web", "data");
            hosts.WriteFile(name, "/usr/sbin/db", DbInitScript);
            hosts.EnableUnit(name, "membershipd");
        }

        if (HostNames.Contains(WitnessHostName)) PrepareWitness(hosts);
    }

    private void PrepareWitness(SystemdHosts hosts)
    {
        var folder = Directory.CreateTempSubdirectory("membership-ca.").FullName;
        ExternalCommand.Run(ExecutablesUnderTest.CliPath, "ca", "init", "--dir", folder);
        ExternalCommand.Run(ExecutablesUnderTest.CliPath, "ca", "issue", WitnessHostName, "--node", "--san", "10.98.0.3", "--dir", folder);
        foreach (var name in Nodes)
            ExternalCommand.Run(
                ExecutablesUnderTest.CliPath, "ca", "issue", name, "--san", $"membership://web/node/{name}", "--dir", folder);
        ExternalCommand.Run(
            ExecutablesUnderTest.CliPath, "ca", "issue", "ending", "--san", "membership://web/node/n2", "--days", "1", "--dir", folder);
        foreach (var name in HostNames)
        {
            var own = name == WitnessHostName ? name : "node";
            foreach (var (file, place) in new[] { ("ca.pem", "ca.pem"), ($"{name}.pem", $"{own}.pem"), ($"{name}.key", $"{own}.key") })
                hosts.WriteFile(name, $"/etc/membership/{place}", File.ReadAllText(Path.Combine(folder, file)), SecretFileMode);
        }

        foreach (var end in (string[])["pem", "key"])
            hosts.WriteFile("n2", $"/var/lib/ending.{end}", File.ReadAllText(Path.Combine(folder, $"ending.{end}")), SecretFileMode);
        hosts.WriteFile(
            WitnessHostName, "/etc/membership/witness.yaml",
            "listen: \"10.98.0.3:5403\"\ntls: { ca: ca.pem, certificate: witness.pem, key: witness.key }\nclusters: any\n");
        hosts.EnableUnit(WitnessHostName, "membership-witness");
        Directory.Delete(folder, recursive: true);
    }

    private string ConfigurationYaml => $$"""
        cluster: web
        key_file: cluster.key
        timing: lan
        quorum: {{Quorum}}
        nodes:
        {{string.Join('\n', Nodes.Select((name, index) => $"  - {{ name: {name}, id: {index + 1}, links: [{string.Join(", ", Enumerable.Range(0, LinkCount).Select(link => $"\"{VirtualNetwork.Address(index + 1, link)}:5405\""))}]{ExtraNodeKeys(name)} }}"))}}
        resources:
          - { name: web-ip, type: ip, address: 10.98.0.100/24, prefer: n1, failback: always{{ExtraServiceKeys}} }
          - { name: web, type: systemd, unit: web, with: web-ip, check: 1s{{ExtraServiceKeys}} }
        {{ExtraResources}}
        """;
}
