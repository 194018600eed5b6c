using System.Net;
using Membership.EndToEnd.Databases;
using Membership.Namespaces;

namespace Membership.EndToEnd.Generative;

/// <summary>Sets up a managed cluster with default timing that runs a web server, a shared disk, PostgreSQL and a balancer.</summary>
internal static class ServiceCluster
{
    public static IPEndPoint Web { get; } = new(VirtualNetwork.Address(100), 80);

    public static IPEndPoint Writer { get; } = new(VirtualNetwork.Address(101), 7000);

    public static IPEndPoint Database { get; } = new(VirtualNetwork.Address(102), 5432);

    public static IPEndPoint Balancer { get; } = new(VirtualNetwork.Address(103), 8080);

    /// <summary>The directory of writer.py and holder.py.</summary>
    public static string Programs { get; } = Path.Join(ExecutablesUnderTest.RepositoryRoot, "tests/system/EndToEnd/Generative");

    public static async Task SetUpAsync(ServiceHosts machines)
    {
        var hosts = machines.Hosts;
        foreach (var node in machines.Names) await InstallAsync(machines, node);
        await hosts.CreateClusterAsync([.. machines.Names]);
        foreach (var node in machines.Names)
        {
            await hosts.RunAsync(
                "n1",
                $"mbr fence add {node} /usr/local/sbin/fence_apc ip={ServiceHosts.PowerStrip} plug={hosts.GetHostNumber(node)} "
                + "username=ha secret_file=apc.secret --yes");
        }

        await hosts.RunAsync("n1", $"""
            cd /etc/membership
            (umask 077; head -c 24 /dev/urandom | base64 >replication.secret)
            cat >>membership.yaml <<END
            {FormatResources(machines.Evidence)}
            END
            mbr config apply --yes
            mbr resource promote db n1
            {PostgresCluster.Psql} -c 'create table records (n bigint primary key)'
            """);
        foreach (var node in machines.Names) await machines.StartLockClientsAsync(node);
    }

    private static async Task InstallAsync(ServiceHosts machines, string node)
    {
        foreach (var (name, server) in new[] { ("web", Web), ("backend", Balancer) })
            machines.Hosts.WriteFile(node, $"/etc/nginx/{name}.conf", FormatNginxConfiguration(name, server.Port));
        await machines.PrepareAsync(node);
        await machines.Hosts.RunAsync(node, $"""
            mkdir -p /var/lib/nginx /var/log/nginx /srv/files
            {PostgresCluster.FormatInstallScript("15")}
            pg_ctlcluster 15 main stop
            echo 'host postgres postgres samenet trust' >>/etc/postgresql/15/main/pg_hba.conf
            [ {node} = n1 ] || rm -r {PostgresCluster.DataDirectory}
            """);
    }

    private static string FormatNginxConfiguration(string name, int port) => $$"""
        daemon off;
        pid /run/{{name}}.pid;
        error_log stderr;
        events {}
        http { access_log off; server { listen {{port}}; return 200 "$hostname"; } }
        """;

    private static string FormatResources(string evidence) => $$"""
        resources:
          - { name: web-ip, type: ip, address: {{Web.Address}}/24 }
          - name: web
            type: process
            command: [/usr/sbin/nginx, -c, /etc/nginx/web.conf]
            with: web-ip
            health: { http: "http://127.0.0.1/", every: 1s, timeout: 1s, fall: 2 }
          - { name: disk, type: mount, device: /run/shared-disk, at: /srv/files, fstype: ext4 }
          - { name: writer, type: process, command: [{{Programs}}/writer.py, {{evidence}}], directory: /srv/files, with: disk }
          - { name: writer-ip, type: ip, address: {{Writer.Address}}/24, with: writer }
          - name: db
            type: postgresql
            copies: [n1, n2, n3]
            data: {{PostgresCluster.DataDirectory}}
            config: /etc/postgresql/15/main/postgresql.conf
            replication: { user: replicator, secret_file: replication.secret }
          - { name: db-ip, type: ip, address: {{Database.Address}}/24, with: db }
          - { name: backend, type: process, command: [/usr/sbin/nginx, -c, /etc/nginx/backend.conf], copies: all }
          - { name: farm-ip, type: ip, address: {{Balancer.Address}}/24 }
          - name: farm
            type: balancer
            with: farm-ip
            ports: {{Balancer.Port}}
            servers: [10.0.0.1, 10.0.0.2, 10.0.0.3]
            health: { http: /, every: 1s, fall: 2 }
        """;
}
