using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;
using static Membership.EndToEnd.Databases.PostgresCluster;

namespace Membership.EndToEnd.Databases;

/// <summary>Types the rest of docs/recipes/postgresql.md and postgresql-maintenance.md while clients write.</summary>
[Trait("Depth", "system")]
public sealed class PostgresManualTests(ITestOutputHelper output)
{
    private const string Maintenance = "recipes/postgresql-maintenance.md";
    private const string TakeOut = "Take the database out of the cluster", RunAlone = "Run it without the cluster", PutBack = "Put it back";

    [LabFact]
    public Task Parameters_reach_all_copies_and_no_change_stops_them_all() => RunAsync(null, async (cluster, hosts) =>
    {
        await cluster.TypeAsync("recipes/postgresql.md", "Change PostgreSQL's settings");
        Assert.Equal("n1", await cluster.WaitForSyncAsync());
        await ExpectSettingAsync(hosts, "max_connections", "80");
        await hosts.RunAsync("n1", "mbr status", isRepeated: true);
        await hosts.RunAsync("n1", "grep 'received promote request' /var/log/postgresql/postgresql-17-main.log");

        await hosts.RunAsync("n1", $"{Psql} -c 'alter system set log_connections = on' -c 'select pg_reload_conf()'");
        await ApplyAsync(hosts, "$a \\      work_mem: 9MB\\n      wrok_mem: 1MB");
        await hosts.RunAsync("n1", "(mbr status || true) | grep 'wrok_mem is not applied'", isRepeated: true);
        await ExpectSettingAsync(hosts, "work_mem", "9MB");
        await ExpectSettingAsync(hosts, "log_connections", "off");

        await ApplyAsync(hosts, "s/wrok_mem: 1MB/shared_preload_libraries: missing/");
        await hosts.RunAsync("n1", "mbr resource restart db --wait 0");
        await hosts.RunAsync("n1", "(mbr status || true) | grep 'n2 has failed.*missing'", isRepeated: true);
        await hosts.RunAsync("n1", "mbr why db | grep 'restart waits until the copy on node n2'");
        await cluster.WaitForWritesAsync("n1");
        await ApplyAsync(hosts, "/shared_preload_libraries/d");
        await hosts.RunAsync("n1", "mbr resource list | grep 'db@n2 .* primary'; mbr status", isRepeated: true);
        Assert.Equal("n2", await cluster.WaitForSyncAsync());
        await cluster.AssertNothingLostAsync();

        await ApplyAsync(hosts, "s/user: replicator/user: copier/");
        await hosts.RunAsync("n2", $"{Psql} -c 'select usename from pg_stat_replication' | grep copier; mbr status", isRepeated: true);
    });

    [LabFact]
    public Task Archive_has_no_gap_spares_a_full_copy_and_allows_a_recovery_to_a_point_in_time() => RunAsync(null, async (cluster, hosts) =>
    {
        const string Switch = $"{Psql} -c \"select pg_logical_emit_message(true, 'a', '')\" -c 'select pg_switch_wal()'";
        await cluster.TypeAsync(Maintenance, "Set up pgBackRest", "Take a backup", "Minor upgrade");
        Assert.Equal("n2", await cluster.WaitForSyncAsync());

        // The primary cannot archive, and does not return before its successor has closed the gap.
        await hosts.RunAsync("n2", $"rm /srv/backup; {Switch}; {Switch}");
        var unarchived = (await hosts.RunAsync("n2", $"cd {DataDirectory}/pg_wal/archive_status; basename -s .ready *.ready")).Split();
        await cluster.WaitForWritesAsync();
        hosts.Lab.PowerOff("n2");
        foreach (var segment in unarchived.SkipLast(1))
            await hosts.RunAsync("n1", $"find /srv/backup/ -name '{segment}-*' | grep .", isRepeated: true);
        hosts.Lab.Rescue("n2", "ln -s /lab/backup /srv/backup");
        await cluster.PowerOnAsync("n2");
        await cluster.WaitForSyncAsync();

        // The primary drops WAL that the absent secondary needs.
        await ApplyAsync(hosts, "$a \\      wal_keep_size: 0");
        await ExpectSettingAsync(hosts, "wal_keep_size", "0");
        var marker = await hosts.RunAsync("n2", $"cat {DataDirectory}/membership.json");
        await hosts.RunAsync("n1", "mbr resource stop db@n2");
        await hosts.RunAsync("n1", $"{Switch}; {Switch}; {Psql} -c \"select pg_drop_replication_slot('membership_2')\" -c checkpoint");
        await hosts.RunAsync("n1", $"{Switch}; {Psql} -c checkpoint -c \"select pg_drop_replication_slot('membership_2')\" || true");
        await hosts.RunAsync("n1", "mbr resource start db@n2");
        await cluster.WaitForSyncAsync();
        Assert.Equal(marker, await hosts.RunAsync("n2", $"cat {DataDirectory}/membership.json"));
        await hosts.RunAsync("n2", "grep 'has already been removed' /var/log/postgresql/*.log");

        var kept = await cluster.AssertNothingLostAsync();
        var target = (await cluster.QueryAsync("n1", "select now()")).Trim();
        await cluster.QueryAsync("n1", "drop table orders");
        await cluster.StopClientsAsync(kept);
        await cluster.TypeAsync(Maintenance, TakeOut);
        await cluster.TypeAsync(
            Maintenance, text => text.Replace("2030-01-31 12:00:00+00", target, StringComparison.Ordinal), "Recover to a point in time",
            RunAlone);
        await hosts.RunAsync("n1", $"{Psql} -c 'create table written_alone ()'", isRepeated: true);
        await cluster.TypeAsync(Maintenance, PutBack, "Take a backup");
        await cluster.StartClientsAsync();
        await cluster.WaitForSyncAsync();
        Assert.Equal("first\n", await cluster.QueryAsync("n2", "select * from orders"));
    });

    [LabFact]
    public Task Switchover_does_not_wait_for_a_hung_archive() => RunAsync(null, async (cluster, hosts) =>
    {
        const string Switch = $"{Psql} -c \"select pg_logical_emit_message(true, 'a', '')\" -c 'select pg_switch_wal()'";
        const string Command = "until test -e /run/archive-answers; do sleep 1; done; cp %p /lab/backup/%f";
        await ApplyAsync(hosts, $"$a \\      archive_mode: on\\n      archive_command: {Command}");
        await hosts.RunAsync("n1", "mbr resource restart db");
        Assert.Equal("n1", await cluster.WaitForSyncAsync());
        await ApplyAsync(hosts, RequireTwoCopies);
        await hosts.RunAsync("n1", $"{Switch}; {Switch}");
        await hosts.RunAsync("n1", "pgrep -f '[a]rchive-answers'", isRepeated: true);
        var unarchived = await hosts.RunAsync("n1", $"cd {DataDirectory}/pg_wal/archive_status; basename -s .ready *.ready | xargs");

        await hosts.RunAsync("n1", "mbr resource move db n2 --wait 0", isRepeated: true);

        // Each of these commits needs the former primary.
        await cluster.WaitForWritesAsync("n2");
        Assert.Empty(await hosts.RunAsync("n2", "ls /lab/backup"));
        var current = await hosts.RunAsync("n2", $"{Psql} -c 'select pg_walfile_name(pg_switch_wal())'");
        foreach (var node in Nodes) await hosts.RunAsync(node, "touch /run/archive-answers");
        await hosts.RunAsync("n1", $"cd /lab/backup; ls {unarchived.Trim()} {current.Trim()}", isRepeated: true);
        Assert.Equal("n2", await cluster.WaitForSyncAsync());
    });

    [LabFact]
    public Task Full_copy_keeps_a_mount_point_and_a_linked_WAL_directory_under_a_rate_limit() => RunAsync(null, async (cluster, hosts) =>
    {
        await hosts.RunAsync("n1", "mbr resource stop db@n1");
        await hosts.RunAsync("n1", $"""
            mv {DataDirectory} /srv/old; mkdir {DataDirectory}
            mount -t tmpfs tmpfs {DataDirectory}; cp -a /srv/old/. {DataDirectory}
            install -d -o postgres /srv/wal; mv {DataDirectory}/pg_wal /srv/wal/main; ln -s /srv/wal/main {DataDirectory}/pg_wal
            sed -i 's/"node":1/"node":2/' {DataDirectory}/membership.json
            """);
        await ApplyAsync(hosts, "/copies:/a \\    max_copy_rate: 8MiB");

        await hosts.RunAsync("n1", "mbr resource start db@n1 --wait 0");

        await hosts.RunAsync("n1", "pgrep -af 'pg_[b]asebackup.* -r8192k'", isRepeated: true);
        await hosts.RunAsync("n1", "mbr resource list | grep 'db@n1 .* primary'; mbr status", isRepeated: true);
        await hosts.RunAsync("n1", $"mountpoint {DataDirectory}; test $(readlink {DataDirectory}/pg_wal) = /srv/wal/main");
    });

    [LabFact]
    public Task Status_warns_of_what_would_prevent_a_start_or_lose_commits() => RunAsync(null, async (_, hosts) =>
    {
        const string Rules = "/etc/postgresql/17/main/pg_hba.conf", Reload = $"kill -HUP $(head -n 1 {DataDirectory}/postmaster.pid)";
        const string Subscribe = "create subscription s connection 'host=/nowhere' publication p with (connect = false)";
        (string Fault, string Warning, string Repair)[] cases =
        [
            ($"echo 'host all all 10.0.0.7 trust' >>{Rules}", "would not start again.*pg_hba", $"sed -i '$d' {Rules}"),
            ($"sed -i '/^local/s/peer/md5/' {Rules}; {Reload}", "Unix socket", $"sed -i '/^local/s/md5/peer/' {Rules}; {Reload}"),
            ($"{Psql} -c 'alter role postgres set synchronous_commit = off'", "role postgres",
                $"{Psql} -c 'alter role postgres reset all'"),
            ($"{Psql} -c \"{Subscribe}\" -c 'alter subscription s enable'", "subscription s", $"{Psql} -c 'alter subscription s disable'"),
            ($"{Psql} -c 'alter system set synchronous_commit = off'; {Reload}", "synchronous_commit is off",
                $"{Psql} -c 'alter system reset synchronous_commit'; {Reload}"),
            ($"{Psql} -c \"alter role replicator valid until 'epoch'\"", "has expired",
                $"{Psql} -c \"alter role replicator valid until 'infinity'\""),
            ($"chmod 755 {DataDirectory}", "needs mode 0700", $"chmod 700 {DataDirectory}"),
            ($"chmod 500 {DataDirectory}", "needs mode 0700", $"chmod 700 {DataDirectory}"),
            ($"touch {DataDirectory}/notes", "a rewind would fail", $"rm {DataDirectory}/notes"),
            ("fallocate -l 32M /srv/space/filler", "is full", "rm /srv/space/filler"),
        ];
        foreach (var node in Nodes)
            await hosts.RunAsync(node, "mkdir /srv/space; mount -t tmpfs -o size=32M tmpfs /srv/space; chown postgres /srv/space");
        await hosts.RunAsync("n2", $"{Psql} -c \"create tablespace space location '/srv/space'\"");

        foreach (var (fault, warning, repair) in cases)
        {
            await hosts.RunAsync("n2", fault);
            await hosts.RunAsync("n1", $"(mbr status || true) | grep '{warning}'", isRepeated: true);
            await hosts.RunAsync("n2", repair);
            await hosts.RunAsync("n1", "mbr status", isRepeated: true);
        }
    });

    [LabFact]
    public Task Status_names_the_way_around_a_secondary_that_cannot_be_compared() => RunAsync(null, async (cluster, hosts) =>
    {
        const string Rules = "/etc/postgresql/17/main/pg_hba.conf", Postmaster = $"$(head -n 1 {DataDirectory}/postmaster.pid)";
        await hosts.RunAsync("n1", $"sed -i '/^local/s/peer/md5/' {Rules}; kill -HUP {Postmaster}");
        await hosts.RunAsync(
            "n1", $"pkill -P {Postmaster} -f '[[]local]' || true; (mbr status || true) | grep 'checked.*password'", isRepeated: true);
        await hosts.RunAsync("n2", $"kill -KILL {Postmaster}");

        await hosts.RunAsync("n2", "(mbr status || true) | grep 'mbr resource stop db@n1'", isRepeated: true);
        await hosts.RunAsync("n2", "mbr resource stop db@n1");

        await cluster.WaitForWritesAsync("n2");
        await hosts.RunAsync("n1", $"sed -i '/^local/s/md5/peer/' {Rules}; mbr resource start db@n1");
        await cluster.WaitForSyncAsync();
    });

    [LabFact]
    public Task Timeouts_variables_TLS_and_roles_of_the_administrator_stay_in_effect() => RunAsync(null, async (cluster, hosts) =>
    {
        const string ShowPassword = $"{Psql} -c \"select rolpassword from pg_authid where rolname = 'backup'\"";
        foreach (var node in Nodes)
            await hosts.RunAsync(node, """
                cd /etc/postgresql/17/main
                runuser -u postgres -- openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=db -keyout db.key -out db.pem
                printf '%s\n' 'ssl = on' "ssl_cert_file = '$PWD/db.pem'" "ssl_key_file = '$PWD/db.key'" >>postgresql.conf
                printf '%s\n' 'wal_sender_timeout = 7min' 'wal_receiver_timeout = 8min' >>postgresql.conf
                echo "BUCKET = 'two words'" >>environment
                """);
        await hosts.RunAsync("n1", "mbr resource move db n2; mbr resource restart db");

        Assert.Equal("n2", await cluster.WaitForSyncAsync());
        Assert.Equal("7min\n8min\n", await cluster.QueryAsync("n2", "show wal_sender_timeout; show wal_receiver_timeout"));
        await hosts.RunAsync("n2", $"{Psql} -c \"copy (select where false) to program 'env | grep -qx BUCKET=two.words'\"");
        await hosts.RunAsync("n1", """
            export PGPASSWORD=$(cat /etc/membership/replication.secret) PGHOST=n2 PGUSER=replicator PGDATABASE=postgres
            PGSSLMODE=require psql -c select
            if PGSSLMODE=disable psql -c select; then exit 1; fi
            """);

        var password = await hosts.RunAsync("n2", $"{Psql} -c \"create role backup login replication password 'own'\"; {ShowPassword}");
        await ApplyAsync(hosts, "s/user: replicator/user: backup/");
        await hosts.RunAsync("n1", "(mbr status || true) | grep 'backup exists with another password'", isRepeated: true);
        Assert.Equal(password, await hosts.RunAsync("n2", ShowPassword));
        await hosts.RunAsync("n2", $"{Psql} -c \"alter role backup password '$(cat /etc/membership/replication.secret)'\"");
        await cluster.WaitForSyncAsync();
    });

    [PostgresVersionFact("postgresql-14")]
    public Task Oldest_version_survives_a_power_loss_and_is_upgraded() => RunAsync("postgresql-14", async (cluster, hosts) =>
    {
        await CyclePowerOfPrimaryAsync(cluster);

        await cluster.TypeAsync(Maintenance, TakeOut, RunAlone);
        await cluster.TypeAsync(Maintenance, static text => text.Replace("18", "17", StringComparison.Ordinal), "Major upgrade");
        cluster.Version = "17";
        await cluster.TypeAsync(Maintenance, PutBack);

        await cluster.WaitForSyncAsync();
        await hosts.RunAsync("n2", $"{Psql} -p 5432 -h /run/postgresql -c 'show server_version' | grep '^17'");
    });

    [PostgresVersionFact("postgresql-newest")]
    public Task Newest_version_survives_a_power_loss_with_its_logical_slots() => RunAsync("postgresql-newest", async (cluster, hosts) =>
    {
        const string Consume = $"{Psql} app -c \"select count(*) from pg_logical_slot_get_changes('feed', null, null)\"";
        const string IsSynced = $"{Psql} -c 'select slot_name from pg_replication_slots where synced and not temporary' | grep feed";
        await ApplyAsync(hosts, "$a \\      wal_level: logical");
        await hosts.RunAsync("n1", "mbr resource restart db; mbr resource list");
        Assert.Equal("n1", await cluster.WaitForSyncAsync());
        await hosts.RunAsync(
            "n1", $"{Psql} app -c \"select pg_create_logical_replication_slot('feed', 'test_decoding', failover => true)\"");
        await WaitForSlotAsync("n1");

        await CyclePowerOfPrimaryAsync(cluster);
        await WaitForSlotAsync("n2");
        await hosts.RunAsync("n1", "mbr resource move db n1", isRepeated: true);
        await cluster.WaitForSyncAsync();
        await WaitForSlotAsync("n1");

        // A slot is copied once its consumer has passed what the secondary had when it first saw it.
        async Task WaitForSlotAsync(string primary)
        {
            await hosts.RunAsync(primary, Consume);
            await hosts.RunAsync(primary, $"(while sleep 1 && {Consume}; do :; done) &>/dev/null </dev/null &");
            await hosts.RunAsync(GetPeer(primary), IsSynced, isRepeated: true);
        }
    });

    private static async Task CyclePowerOfPrimaryAsync(PostgresCluster cluster)
    {
        var primary = await cluster.WaitForSyncAsync();
        cluster.Hosts.Lab.PowerOff(primary);
        await cluster.WaitForWritesAsync(GetPeer(primary));
        await cluster.PowerOnAsync(primary);
        Assert.Equal(GetPeer(primary), await cluster.WaitForSyncAsync());
    }

    private static async Task ExpectSettingAsync(ManualHosts hosts, string name, string value)
    {
        foreach (var node in Nodes) await hosts.RunAsync(node, $"{Psql} -c 'show {name}' | grep -x {value}", isRepeated: true);
    }

    private async Task RunAsync(string? otherVersion, Func<PostgresCluster, ManualHosts, Task> steps)
    {
        var set = otherVersion is null ? null : DebianPackageSets.Locate(otherVersion);
        using var cluster = new PostgresCluster(output.WriteLine, set is null ? [] : ["--layer", set]);
        if (set is not null) cluster.Version = (await File.ReadAllTextAsync(Path.Join(set, "packages"))).Trim();
        await cluster.TestAsync(steps);
    }

    private sealed class PostgresVersionFactAttribute : FactAttribute
    {
        /// <param name="set">A set of <c>tests/system/unpack-postgresql.sh</c>.</param>
        public PostgresVersionFactAttribute(string set) => Skip = DebianLab.DescribeMissing()
            ?? (Directory.Exists(DebianPackageSets.Locate(set)) ? null : $"{set} is missing. Run tests/system/unpack-postgresql.sh");
    }
}
