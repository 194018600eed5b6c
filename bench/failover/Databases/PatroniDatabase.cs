using System.Text.Json.Nodes;
using Membership.Namespaces;

namespace Membership.Bench.Failover.Databases;

/// <summary>Patroni in synchronous mode with its lowest permitted <c>ttl</c>, and etcd on all three machines.</summary>
internal sealed record PatroniDatabase()
    : DatabaseSystem("patroni", "Patroni with etcd on three machines; synchronous_mode, ttl 20, loop_wait 2, retry_timeout 5")
{
    private const string ConfigurationFile = $"{Home}/patroni.yml";

    public override IReadOnlyList<(string File, string Package)> RequiredFiles =>
    [
        .. base.RequiredFiles, ("/usr/bin/patroni", "patroni"), ("/usr/bin/etcd", "etcd-server"), ("/usr/bin/curl", "curl"),
        ("/usr/lib/python3/dist-packages/etcd/client.py", "python3-etcd"), ("/usr/bin/arping", "iputils-arping"),
    ];

    public override void WriteConfiguration(FailoverTestBed bed, EmulatedMachine machine) => machine.WriteFile(
        ConfigurationFile,
        $$"""
        scope: bench
        name: {{machine.Name}}
        restapi: { listen: "{{GetAddress(machine)}}:8008", connect_address: "{{GetAddress(machine)}}:8008" }
        etcd: { hosts: [{{string.Join(", ", bed.Machines.Select(static each => $"\"{GetAddress(each)}:2379\""))}}] }
        watchdog: { mode: "off" }
        bootstrap:
          dcs: { ttl: 20, loop_wait: 2, retry_timeout: 5, synchronous_mode: true, postgresql: { use_pg_rewind: true } }
          initdb: [data-checksums]
          pg_hba: ["{{ClientAccess}}", "host all,replication postgres samenet trust"]
        postgresql:
          listen: "0.0.0.0:5432"
          connect_address: "{{GetAddress(machine)}}:5432"
          data_dir: {{DataDirectory}}
          bin_dir: {{Programs}}
          pgpass: {{Home}}/pgpass
          callbacks: { {{(HasVirtualIp ? "on_start: /run/callback, on_role_change: /run/callback" : "")}} }
          basebackup: [checkpoint: fast]
          authentication: { superuser: { username: postgres }, replication: { username: postgres } }

        """,
        UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.OtherRead);

    public override EmulatedMachine? FindSettledPrimary(FailoverTestBed bed)
    {
        if (!bed.Machines.All(static machine => Request(machine, "2379/health").Length > 0)
            || Request(bed.Machines[0], "8008/cluster") is not { Length: > 0 } cluster)
            return null;
        var members = JsonNode.Parse(cluster)?["members"]?.AsArray() ?? [];
        return Find("sync_standby") is null ? null : Find("leader");

        EmulatedMachine? Find(string role) => bed.Machines.FirstOrDefault(machine => members.Any(
            member => ((string?)member?["name"], (string?)member?["role"], (string?)member?["state"]) == (machine.Name, role, "running")));
    }

    public override void SwitchOver(EmulatedMachine primary, EmulatedMachine secondary) => Request(
        primary, "8008/switchover", $$"""--data '{"leader": "{{primary.Name}}", "candidate": "{{secondary.Name}}"}'""");

    protected override string GetBootScript(FailoverTestBed bed, EmulatedMachine machine) => $"""
        etcd --name {machine.Name} --data-dir '{machine.DiskDirectory}/etcd' --enable-v2 \
            --listen-peer-urls http://{GetAddress(machine)}:2380 --initial-advertise-peer-urls http://{GetAddress(machine)}:2380 \
            --listen-client-urls http://{GetAddress(machine)}:2379 --advertise-client-urls http://{GetAddress(machine)}:2379 \
            --initial-cluster {string.Join(',', bed.Machines.Select(static each => $"{each.Name}=http://{GetAddress(each)}:2380"))} \
            >>/var/log/etcd.log 2>&1 &
        if [ {machine.HostNumber} -le {ServerCount} ]; then
            # Patroni has no virtual IP. Its callback passes each role to a loop with the rights to move one.
            printf '#!/bin/sh\necho $2 >/run/roles\n' >/run/callback; chmod 755 /run/callback; mkfifo -m 666 /run/roles
            while read -r role; do
                case $role in
                    master | primary) ip address replace {bed.VirtualIps[0]}/24 dev l0; arping -qU -c 1 -I l0 {bed.VirtualIps[0]} ;;
                    *) ip address flush dev l0 to {bed.VirtualIps[0]}/32 ;;
                esac
            done <>/run/roles &
            {AsPostgres} env -i HOME={Home} PATH=/usr/bin:/bin LANG=C.UTF-8 patroni {ConfigurationFile} >>/var/log/patroni.log 2>&1 &
        fi
        """;

    private static string GetAddress(EmulatedMachine machine) => VirtualNetwork.Address(machine.HostNumber).ToString();

    /// <summary>Returns the response of a machine's own HTTP server, or nothing if the request fails.</summary>
    private static string Request(EmulatedMachine machine, string portAndPath, string arguments = "") =>
        machine.RunShellCommand($"curl --silent --fail --noproxy '*' --max-time 30 {arguments} http://{GetAddress(machine)}:{portAndPath}");
}
