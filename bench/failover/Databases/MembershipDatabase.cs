using System.Security.Cryptography;
using Membership.Bench.Builds;
using Membership.Namespaces;

namespace Membership.Bench.Failover.Databases;

/// <summary>Membership with <c>type: postgresql</c>.</summary>
internal sealed record MembershipDatabase(bool HasGrace) : DatabaseSystem(
    HasGrace ? "membership" : "membership-no-grace", $"Membership, profile lan{(HasGrace ? "" : " with grace: 0s")}, majority of three")
{
    public override void WriteConfiguration(FailoverTestBed bed, EmulatedMachine machine)
    {
        var nodes = bed.Machines.Select(
            static node =>
                $"  - {{ name: {node.Name}, id: {node.HostNumber}, links: [\"{VirtualNetwork.Address(node.HostNumber)}:5405\"] }}");
        var address = HasVirtualIp ? $"- {{ name: db-ip, type: ip, address: {bed.VirtualIps[0]}/24, with: db }}" : "";
        machine.WriteFile("/membership.yaml", $$"""
            cluster: bench
            key_file: cluster.key
            timing: {{(HasGrace ? "lan" : "{ grace: 0s }")}}
            nodes:
            {{string.Join('\n', nodes)}}
            resources:
              - { name: db, type: postgresql, copies: [n1, n2], data: {{DataDirectory}}, replication: { secret_file: db.secret } }
              {{address}}

            """);
        machine.WriteFile("/cluster.key", $"1 active {Convert.ToBase64String(SHA256.HashData("bench"u8))}\n");
        machine.WriteFile("/db.secret", "bench\n");
    }

    public override bool TryInitialize(EmulatedMachine machine) =>
        RunMbr(machine, $"resource promote db {machine.Name}", "&& echo succeeded").EndsWith("succeeded\n", StringComparison.Ordinal);

    public override EmulatedMachine? FindSettledPrimary(FailoverTestBed bed)
    {
        var lines = RunMbr(bed.Machines[^1], "resource list").Split('\n');
        return bed.Machines.Any(machine => HasCopy(machine, "secondary, in sync"))
            ? bed.Machines.FirstOrDefault(machine => HasCopy(machine, "primary, in sync"))
            : null;

        bool HasCopy(EmulatedMachine machine, string state) => lines.Any(
            line => line.Contains($"db@{machine.Name} ", StringComparison.Ordinal) && line.Contains(state, StringComparison.Ordinal));
    }

    public override void SwitchOver(EmulatedMachine primary, EmulatedMachine secondary)
    {
        RunMbr(primary, $"resource move db {secondary.Name}");
        RunMbr(primary, "resource move db");
    }

    protected override string GetBootScript(FailoverTestBed bed, EmulatedMachine machine) => $"""
        if [ {machine.Name} = n1 ] && [ ! -e {DataDirectory} ]; then
            {CreateDatabase}
        fi
        '{BuildExecutables.Current.DaemonPath}' --config '{machine.DiskDirectory}/membership.yaml' --node {machine.Name} \
            --state-dir '{machine.DiskDirectory}/state' --socket '{machine.DiskDirectory}/api.sock' >>/var/log/membershipd.log 2>&1 &
        """;

    private static string RunMbr(EmulatedMachine machine, string command, string suffix = "") =>
        machine.RunShellCommand($"'{BuildExecutables.Current.CliPath}' {command} --socket '{machine.DiskDirectory}/api.sock' {suffix}");
}
