namespace Membership.EndToEnd.Agents;

/// <summary>One agent of Debian's resource-agents, and the shell scripts with which a test sets up, uses and breaks its service.</summary>
/// <param name="Name">The resource's name.</param>
/// <param name="Keys">The resource's keys apart from its name and type.</param>
/// <param name="Install">Prepares the service on each node.</param>
/// <param name="Request">Succeeds only if the service works on this node, and returns the stored value if it has one.</param>
/// <param name="Break">Ends the service behind the cluster's back.</param>
internal sealed record AgentCase(string Name, string Keys, string Install, string Request, string Break)
{
    /// <summary>Creates the service's data on the shared disk, which is mounted on /srv/data.</summary>
    public string CreateData { get; init; } = "";

    /// <summary>Stores the value that <see cref="Request"/> expects, through the running service.</summary>
    public string Store { get; init; } = "";

    /// <summary>Returns the cases in the order of their dependencies.</summary>
    /// <param name="dataDevice">The block device that holds the databases.</param>
    /// <param name="spareDevice">A block device that no service uses, so that it can be unmounted by hand.</param>
    public static AgentCase[] CreateAll(string dataDevice, string spareDevice) =>
    [
        Filesystem("data", dataDevice) with { Break = "" }, Filesystem("spare", spareDevice),
        Address, Route, Apache, Nginx, MariaDb, PostgreSql, Slapd, Named, Postfix, Rsyncd,
    ];

    private static AgentCase Filesystem(string name, string device) => new(
        name, $$"""agent: "heartbeat:Filesystem", parameters: { device: {{device}}, directory: /srv/{{name}}, fstype: ext4 }""",
        $"mkdir /srv/{name}", $"findmnt --source {device} --mountpoint /srv/{name} && grep stored /srv/{name}/value", $"umount /srv/{name}")
    {
        Store = $"echo stored >/srv/{name}/value; sync /srv/{name}/value",
    };

    private static AgentCase Address => new(
        "address", """agent: "heartbeat:IPaddr2", parameters: { ip: 10.0.0.100, cidr_netmask: 24, nic: eth0 }""",
        "", "ip -brief address show dev eth0 | grep -F 10.0.0.100/24", "ip address delete 10.0.0.100/24 dev eth0");

    private static AgentCase Route => new(
        "route", """agent: "heartbeat:Route", parameters: { destination: 192.0.2.0/24, gateway: 10.0.0.3, device: eth0 }""",
        "", "ip route get 192.0.2.1 | grep -F 'via 10.0.0.3'", "ip route delete 192.0.2.0/24");

    private static AgentCase Apache => new(
        "apache", """agent: "heartbeat:apache", parameters: { statusurl: "http://127.0.0.1/server-status" }""",
        """
        a2dissite -q 000-default
        printf 'ServerName test\nDocumentRoot /srv/www\n<Directory /srv/www>\nRequire all granted\n</Directory>\n' \
            >/etc/apache2/sites-enabled/test.conf
        mkdir -p /srv/www; hostname >/srv/www/index.html
        """,
        "curl -fsS -m 5 http://127.0.0.1/ | grep $(hostname)", KillWithChildren("/run/apache2/apache2.pid"));

    private static AgentCase Nginx => new(
        // The agent's validate-all rejects its own default of status10url.
        "nginx", """agent: "heartbeat:nginx", parameters: { status10url: "http://127.0.0.1:81/" }""",
        """echo 'server { listen 81; return 200 $hostname; }' >/etc/nginx/sites-enabled/default""",
        "curl -fsS -m 5 http://127.0.0.1:81/ | grep $(hostname)", KillWithChildren("/run/nginx.pid"));

    private static AgentCase MariaDb => new(
        "mysql", """agent: "heartbeat:mysql", with: data, parameters: { datadir: /srv/data/mysql }""",
        "install -d -o mysql -g mysql /var/log/mysql",
        "mariadb -e 'select * from shop.items' | grep stored",
        // mysqld_safe, the server's parent, would restart it without the cluster.
        "server=$(cat /run/mysqld/mysqld.pid); kill -9 $(ps -o ppid= -p $server) $server")
    {
        CreateData = "mariadb-install-db --rpm --user=mysql --datadir=/srv/data/mysql --skip-test-db >/dev/null",
        Store = "mariadb -e \"create database shop; create table shop.items as select 'stored' as name\"",
    };

    private static AgentCase PostgreSql => new(
        "pgsql",
        """agent: "heartbeat:pgsql", with: data, """
        + "parameters: { pgctl: /usr/local/sbin/pg_ctl, pgdata: /srv/data/pgsql, socketdir: /var/run/postgresql }",
        """
        rm -rf /etc/postgresql/*
        ln -s $(ls -v /usr/lib/postgresql/*/bin/pg_ctl | tail -n 1) /usr/local/sbin/pg_ctl
        """,
        "runuser -u postgres -- psql -c 'select * from items' | grep stored", KillWithChildren("/srv/data/pgsql/postmaster.pid"))
    {
        CreateData = """
            install -d -o postgres /srv/data/pgsql
            runuser -u postgres -- pg_ctl initdb --silent -D /srv/data/pgsql -o '--no-sync --no-locale --auth=peer'
            """,
        Store = "runuser -u postgres -- psql -c \"create table items as select 'stored' as name\"",
    };

    private static AgentCase Slapd => new(
        "slapd", """agent: "heartbeat:slapd", with: data, parameters: { config: /etc/ldap/slapd.conf, user: openldap, group: openldap }""",
        """
        printf '%s\n' 'include /etc/ldap/schema/core.schema' 'pidfile /run/slapd/slapd.pid' 'modulepath /usr/lib/ldap' \
            'moduleload back_mdb' 'database mdb' 'suffix o=shop' 'rootdn o=shop' 'rootpw test' 'directory /srv/data/ldap' \
            >/etc/ldap/slapd.conf
        """,
        "ldapsearch -x -H ldap://127.0.0.1 -b o=shop | grep stored", KillWithChildren("/run/slapd/slapd.pid"))
    {
        CreateData = """
            install -d -o openldap /srv/data/ldap
            printf 'dn: o=shop\nobjectClass: organization\no: shop\n' | runuser -u openldap -- slapadd -f /etc/ldap/slapd.conf
            """,
        Store = """printf 'dn: ou=stored,o=shop\nobjectClass: organizationalUnit\n' | ldapadd -x -H ldap://127.0.0.1 -D o=shop -w test""",
    };

    private static AgentCase Named => new(
        "named", """agent: "heartbeat:named", parameters: { named_user: bind }""",
        """
        echo 'options { directory "/var/cache/bind"; recursion no; dnssec-validation no; };' >/etc/bind/named.conf.options
        echo 'zone "localhost" { type primary; file "/etc/bind/localhost"; };' >/etc/bind/named.conf.local
        printf '@ 60 %s\n' 'SOA @ root 1 60 60 60 60' 'NS @' 'A 127.0.0.1' >/etc/bind/localhost
        """,
        "dig +short +tries=1 +time=2 @127.0.0.1 localhost | grep -x 127.0.0.1", KillWithChildren("/run/named/named.pid"));

    private static AgentCase Postfix => new(
        "postfix", """agent: "heartbeat:postfix" """,
        """
        apt-get install postfix; systemctl disable --now postfix
        cp /usr/share/postfix/master.cf.dist /etc/postfix/master.cf
        printf '%s\n' 'compatibility_level = 3.6' "myhostname = $(hostname).test" 'inet_protocols = ipv4' 'alias_maps =' \
            'smtpd_peername_lookup = no' 'maillog_file = /var/log/postfix.log' >/etc/postfix/main.cf
        touch /etc/postfix/dynamicmaps.cf
        postconf -F '*/*/chroot = n'
        """,
        "(exec 3<>/dev/tcp/127.0.0.1/25 && timeout 5 head -n 1 <&3) | grep \"^220 $(hostname).test\"",
        KillWithChildren("/var/spool/postfix/pid/master.pid"));

    private static AgentCase Rsyncd => new(
        "rsyncd", """agent: "heartbeat:rsyncd", parameters: { binpath: /usr/bin/rsync }""",
        """printf 'pid file = /run/rsyncd.pid\nreverse lookup = no\n[files]\npath = /srv/www\n' >/etc/rsyncd.conf""",
        "rsync --timeout=5 rsync://127.0.0.1/files/ | grep index.html",
        // After SIGKILL the PID file would remain, and this agent then fails every monitor and start until an operator deletes it.
        "kill $(cat /run/rsyncd.pid)");

    private static string KillWithChildren(string pidFile) =>
        $"read -r main <{pidFile}; kill -STOP $main; kill -9 $main $(pgrep -P $main)";
}
