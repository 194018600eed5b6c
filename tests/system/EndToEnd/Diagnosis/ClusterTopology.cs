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

    /// <summary>Configures the witness and issues all certificates. n2 also gets one that is about to expire.</summary>
    private const string WitnessScript = """
        mbr ca init --dir pki
        mbr ca issue witness --node --san 10.0.0.3 --dir pki --out /etc/membership/witness
        cp pki/ca.pem /etc/membership
        printf 'listen: "10.0.0.3:5403"\ntls: { ca: ca.pem, certificate: witness.pem, key: witness.key }\nclusters: any\n' \
            >/etc/membership/witness.yaml
        for node in n1 n2; do
            mkdir $node
            mbr ca issue $node --san membership://web/node/$node --dir pki --out $node/node
            scp -p pki/ca.pem $node/* $node:/etc/membership/
        done
        mbr ca issue ending --san membership://web/node/n2 --days 1 --dir pki
        scp -p pki/ending.* n2:/var/lib/
        """;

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
        WantedBy=multi-user.target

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
        "{ mode: majority, witness: { address: \"10.0.0.3:5403\", algorithm: ffsplit, ca_file: ca.pem, certificate_file: "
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

    /// <summary>Boots the hosts, and installs the configuration, keys and services. Starts no daemon.</summary>
    /// <param name="options">Options of <c>lab.sh up</c>.</param>
    public DebianLab CreateHosts(Action<string> output, params string[] options)
    {
        var hosts = new DebianLab(output, HostNames, options);
        var key = $"1 active {Convert.ToBase64String(RandomNumberGenerator.GetBytes(32))}\n";
        foreach (var name in Nodes)
        {
            hosts.WriteFile(name, "/etc/membership/membership.yaml", ConfigurationYaml);
            hosts.WriteFile(name, "/etc/membership/cluster.key", key, isSecret: true);
            hosts.WriteFile(name, "/usr/sbin/web", WebServerScript);
            hosts.WriteFile(name, "/usr/lib/systemd/system/web.service", WebSystemdUnit);
            hosts.WriteFile(name, "/var/lib/web", "data");
            hosts.WriteFile(name, "/usr/sbin/db", DbInitScript);
        }

        if (HostNames.Contains(WitnessHostName)) hosts.Run(WitnessHostName, WitnessScript);
        return hosts;
    }

    /// <summary>Enables and starts the daemon or the witness on these hosts.</summary>
    public static Task StartAsync(DebianLab hosts, params IEnumerable<string> names) => Task.WhenAll(names.Select(name => Task.Run(() =>
        hosts.Run(name, $"systemctl enable --now {(name == WitnessHostName ? "membership-witness" : "membershipd")}"))));

    private string FormatNode(string name, int index)
    {
        var links = Enumerable.Range(0, LinkCount).Select(link => $"\"10.0.{link}.{index + 1}:5405\"");
        return $"  - {{ name: {name}, id: {index + 1}, links: [{string.Join(", ", links)}]{ExtraNodeKeys(name)} }}";
    }

    private string ConfigurationYaml => $$"""
        cluster: web
        key_file: cluster.key
        timing: lan
        quorum: {{Quorum}}
        nodes:
        {{string.Join('\n', Nodes.Select(FormatNode))}}
        resources:
          - { name: web-ip, type: ip, address: 10.0.0.100/24, prefer: n1, failback: always{{ExtraServiceKeys}} }
          - { name: web, type: systemd, unit: web, with: web-ip, check: 1s{{ExtraServiceKeys}} }
        {{ExtraResources}}
        """;
}
