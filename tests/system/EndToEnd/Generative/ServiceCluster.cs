using System.Net;
using Membership.EndToEnd.Databases;
using Membership.Namespaces;

namespace Membership.EndToEnd.Generative;

/// <summary>Sets up a managed cluster with default timing that runs web servers, shared disks, two databases and a balancer.</summary>
internal static class ServiceCluster
{
    public static IPEndPoint Web { get; } = new(IPAddress.Parse("10.0.0.100"), 8000);

    public static IPEndPoint Writer { get; } = new(IPAddress.Parse("10.0.0.101"), 7000);

    public static IPEndPoint Database { get; } = new(IPAddress.Parse("10.0.0.102"), 5432);

    public static IPEndPoint Balancer { get; } = new(IPAddress.Parse("10.0.0.103"), 8080);

    public static IPEndPoint Site { get; } = new(IPAddress.Parse("10.0.0.104"), 80);

    public static IPEndPoint MariaDb { get; } = new(IPAddress.Parse("10.0.0.105"), 3306);

    public static void SetUp(DebianLab lab)
    {
        var sources = Path.Join(ExecutablesUnderTest.RepositoryRoot, "tests/system/EndToEnd/Generative");
        foreach (var name in (string[])["writer.py", "holder.py"])
            File.Copy(Path.Join(sources, name), Path.Join(lab.SharedDirectory, name));
        foreach (var node in lab.Names) Install(lab, node);
        lab.Run("n1", """
            mount /dev/shared-db /var/lib/mysql
            systemctl start mariadb
            mariadb -e 'create database lab; create table lab.records (n bigint primary key); create user lab; grant all on lab.* to lab'
            systemctl stop mariadb
            umount /var/lib/mysql
            """);
        lab.StartCluster("");
        lab.Run("n1", $"""
            cd /etc/membership
            (umask 077; head -c 24 /dev/urandom | base64 >replication.secret)
            cat >>membership.yaml <<END
            {FormatResources()}
            END
            mbr config apply --yes
            mbr resource promote db n1
            {PostgresCluster.Psql} -c 'create table records (n bigint primary key)'
            """);
        foreach (var node in lab.Names) lab.Run(node, "systemctl enable --quiet --now lock-client-ordinary lock-client-long");
    }

    private static void Install(DebianLab lab, string node)
    {
        foreach (var (name, server) in new[] { ("web", Web), ("backend", Balancer) })
            lab.WriteFile(node, $"/etc/nginx/{name}.conf", FormatNginxConfiguration(name, server.Port));
        lab.WriteFile(node, "/etc/systemd/system/lock-client-ordinary.service", FormatLockClient("ordinary"));
        lab.WriteFile(node, "/etc/systemd/system/lock-client-long.service", FormatLockClient("long --lease 20s"));
        lab.WriteFile(node, "/etc/needrestart/conf.d/lock-client.conf", "$nrconf{override_rc}{qr(^lock-client)} = 0;\n");
        lab.WriteFile(node, "/etc/mysql/conf.d/quiet.cnf", "[mysqld]\nlog_warnings=1\n");   // Otherwise it logs each closed connection.
        lab.Run(node, $"""
            mkdir /srv/files
            pg_conftool set ssl off
            pg_conftool set shared_buffers 16MB
            echo 'host postgres postgres samenet trust' | tee -a /etc/postgresql/*/main/pg_hba.conf
            [ {node} = n1 ] || rm -r /var/lib/postgresql/{DebianLab.PostgresVersion}/main
            """);
    }

    /// <summary>Returns a unit that takes turns with those of the other hosts at a lock.</summary>
    private static string FormatLockClient(string arguments) => $"""
        [Service]
        ExecStart=bash -c 'while sleep 0.5; do mbr lock run {arguments} -- /lab/holder.py /lab; done'
        [Install]
        WantedBy=multi-user.target
        """;

    private static string FormatNginxConfiguration(string name, int port) => $$"""
        daemon off;
        pid /run/{{name}}.pid;
        error_log stderr;
        events {}
        http { access_log off; server { listen {{port}}; return 200 "$hostname"; } }
        """;

    private static string FormatResources() => $$"""
        resources:
          - { name: web-ip, type: ip, address: {{Web.Address}}/24 }
          - name: web
            type: process
            command: [/usr/sbin/nginx, -c, /etc/nginx/web.conf]
            with: web-ip
            exclusive: false
            health: { http: "http://127.0.0.1:{{Web.Port}}/", every: 1s, timeout: 1s, fall: 2 }
          - { name: disk, type: mount, device: /dev/shared-files, at: /srv/files, fstype: ext4 }
          - { name: writer, type: process, command: [/lab/writer.py, /lab], directory: /srv/files, with: disk }
          - { name: writer-ip, type: ip, address: {{Writer.Address}}/24, with: writer }
          - name: db
            type: postgresql
            copies: [n1, n2, n3]
            data: /var/lib/postgresql/{{DebianLab.PostgresVersion}}/main
            config: /etc/postgresql/{{DebianLab.PostgresVersion}}/main/postgresql.conf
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
          - { name: site-ip, type: ip, address: {{Site.Address}}/24 }
          - { name: site, type: systemd, unit: nginx, check: 3s, with: site-ip, exclusive: false }
          - { name: mariadb-disk, type: mount, device: /dev/shared-db, at: /var/lib/mysql, fstype: ext4 }
          - { name: mariadb, type: systemd, unit: mariadb, check: 3s, with: mariadb-disk, exclusive: true }
          - { name: mariadb-ip, type: ip, address: {{MariaDb.Address}}/24, with: mariadb, exclusive: true }
        """;
}
