using Xunit;
using Xunit.Abstractions;
using static Membership.EndToEnd.Databases.PostgresCluster;

namespace Membership.EndToEnd.Databases;

/// <summary>Checks that nothing optional keeps a PostgreSQL copy from serving, and that its WAL decides how it rejoins.</summary>
/// <remarks>Each test begins with the primary on n2, and ends with a check that no acknowledged record is lost.</remarks>
[Trait("Depth", "system")]
public sealed class PostgresRecoveryTests(ITestOutputHelper output)
{
    private const string Maintenance = "recipes/postgresql-maintenance.md";

    [LabFact]
    public Task Full_server_and_full_disks_cost_neither_a_server_nor_a_full_copy() => RunAsync(async (cluster, hosts) =>
    {
        const string CountRefusals = $"grep -c '{PostgresShortages.Refusal}' /var/log/postgresql/postgresql-17-main.log";
        var shortages = new PostgresShortages(cluster);
        var directory = await cluster.ReadDirectoryIdAsync("n2");

        // The primary crashes with WAL that only it has, and returns to a full successor.
        await hosts.RunAsync("n2", $"""
            kill -STOP $({Psql} -c 'select pid from pg_stat_replication')
            {Psql} -c 'set synchronous_commit = local' -c 'create table unconfirmed ()'
            """);
        hosts.Lab.PowerOff("n2");
        await shortages.UseUpConnectionsAsync("n1");
        var refusals = (await hosts.RunAsync("n1", CountRefusals)).Trim();
        await cluster.PowerOnAsync("n2");
        await hosts.RunAsync("n1", $"(($({CountRefusals}) >= {refusals} + 2))", isRepeated: true);
        await shortages.FreeConnectionsAsync("n1");
        Assert.Equal("n1", await cluster.WaitForSyncAsync());
        Assert.Equal(directory, await cluster.ReadDirectoryIdAsync("n2"));
        Assert.Equal("t\n", await hosts.RunAsync("n2", $"{Psql} -c \"select to_regclass('unconfirmed') is null\""));

        await shortages.FillDisksAsync();

        var secondary = GetPeer(await cluster.WaitForSyncAsync());
        await ApplyAsync(hosts, RequireTwoCopies);
        await shortages.RebootBesideFullServerAsync();

        var marker = await cluster.ReadMarkerAsync(secondary);
        await hosts.RunAsync("n1", $"if mbr resource rebuild db {secondary}; then exit 1; fi");
        await cluster.WaitForWritesAsync();
        Assert.Equal(marker, await cluster.ReadMarkerAsync(secondary));
    });

    [LabFact]
    public Task Intact_copy_is_kept_when_the_promoted_one_has_lost_the_end_of_its_WAL() => RunAsync(static async (cluster, _) =>
    {
        await PostgresWalLoss.RunAsync(cluster, hitsPrimary: true);
        await cluster.AssertNothingLostAsync();
        await PostgresWalLoss.RunAsync(cluster, hitsPrimary: false);
    });

    [LabFact]
    public Task Copy_that_is_not_ahead_follows_a_new_branch_without_a_full_copy() => RunAsync(static async (cluster, hosts) =>
    {
        const string Backup = "/var/lib/db.tar";
        await cluster.MoveAsync("n1");
        var directory = await cluster.ReadDirectoryIdAsync("n2");

        await cluster.TypeAsync(Maintenance, "Take the database out of the cluster");
        await hosts.RunAsync("n1", "mbr config apply /etc/membership/with-db.yaml --yes");
        await hosts.RunAsync("n1", "mbr resource promote db n1 --lose-writes", isRepeated: true);
        Assert.Equal("n1", await cluster.WaitForSyncAsync());
        Assert.Equal(directory, await cluster.ReadDirectoryIdAsync("n2"));
        await cluster.AssertNothingLostAsync();

        await hosts.RunAsync("n1", $"mbr cluster backup {Backup}; scp -p {Backup} n2:{Backup}");
        hosts.Lab.PowerOff("n2");
        hosts.Lab.PowerOff("n1");
        foreach (var node in Nodes)
        {
            hosts.Lab.Rescue(node, "rm -r /var/lib/membership; systemctl disable membershipd");
            await cluster.PowerOnAsync(node);
            await hosts.RunAsync(node, $"mbr cluster restore {Backup} --yes");
        }

        await cluster.WaitForStatusAsync("n1", "mbr resource promote db n[12]");
        await cluster.TypeAsync(Maintenance, "Start after a restore of the cluster");
        Assert.Equal("n1", await cluster.WaitForSyncAsync());
        Assert.Equal(directory, await cluster.ReadDirectoryIdAsync("n2"));
    });

    [LabFact]
    public Task Copies_are_rebuilt_in_sync_report_a_replaced_program_and_need_no_PLpgSQL() => RunAsync(static async (cluster, hosts) =>
    {
        const string Programs = "/usr/lib/postgresql/17/bin";

        // Without CAP_SYS_RESOURCE, nobody may lower the score, and all processes keep the one that they have inherited.
        await hosts.RunAsync("n2", $"""
            server=$(cat /proc/self/oom_score_adj); child=$server
            if (echo -900 >/proc/self/oom_score_adj) 2>/dev/null; then server=-900 child=0; fi
            checkpointer=$({Psql} -c "select pid from pg_stat_activity where backend_type = 'checkpointer'")
            grep -x -e "$server" /proc/$(head -n 1 {DataDirectory}/postmaster.pid)/oom_score_adj
            grep -x -e "$child" /proc/$checkpointer/oom_score_adj
            """);

        var directory = await cluster.ReadDirectoryIdAsync("n1");
        await hosts.RunAsync("n2", "mbr resource rebuild db n1; (mbr resource list || true) | grep 'db@n1 .* secondary, in sync'");
        Assert.NotEqual(directory, await cluster.ReadDirectoryIdAsync("n1"));
        await cluster.AssertNothingLostAsync();

        await hosts.RunAsync("n1", $"cd {Programs}; cp -p postgres postgres.new; mv postgres.new postgres");
        await cluster.WaitForListAsync("n2", "db@n1 .*pending restart");
        await hosts.RunAsync("n2", "(mbr status --json || true) | grep -o resource-restart-pending", isRepeated: true);
        await hosts.RunAsync("n2", "mbr resource restart db@n1");
        await hosts.RunAsync("n2", "if (mbr resource list || true) | grep 'pending restart'; then exit 1; fi", isRepeated: true);
        Assert.Equal("n2", await cluster.WaitForSyncAsync());

        // The secondary can reconnect only after the new keeper has set the password again.
        await hosts.RunAsync("n2", $"{Psql} -c 'drop extension plpgsql'");
        await hosts.RunAsync("n2", "systemctl restart membership-keeper");
        await hosts.RunAsync("n2", $"""
            {Psql} -c "alter role replicator password 'other'" -c 'select pg_terminate_backend(pid, 10000) from pg_stat_replication'
            """);
        await hosts.RunAsync("n2", $"{Psql} -c 'select sync_state from pg_stat_replication' | grep -x sync", isRepeated: true);
        Assert.Equal("n2", await cluster.WaitForSyncAsync());
    });

    [LabFact]
    public Task Directory_that_cannot_be_renamed_is_reported_before_it_is_copied() => RunAsync(static async (cluster, hosts) =>
    {
        const string Parent = "/var/lib/postgresql/17";
        await hosts.RunAsync("n1", $"""
            mbr resource stop db@n1
            mkdir /run/layers; mount -t tmpfs tmpfs /run/layers; cd /run/layers
            cp -a {Parent} lower; install -d -o postgres upper work
            mount -t overlay -o lowerdir=lower,upperdir=upper,workdir=work,userxattr overlay {Parent}
            mbr resource start db@n1
            """);
        await cluster.WaitForSyncAsync();
        var postmaster = await cluster.ReadPostmasterAsync("n1");

        await hosts.RunAsync("n1", "(mbr resource rebuild db n1 2>&1 || true) | grep 'a full copy has to rename'");

        Assert.Equal(postmaster, await cluster.ReadPostmasterAsync("n1"));
    });

    [LabFact]
    public Task Secondary_that_was_promoted_by_hand_is_rewound_and_can_take_over() => RunAsync(static async (cluster, hosts) =>
    {
        var (directory, marker) = (await cluster.ReadDirectoryIdAsync("n1"), await cluster.ReadMarkerAsync("n1"));
        await hosts.RunAsync("n1", $"{Psql} -c 'select pg_promote()'");
        await hosts.RunAsync("n1", $"test \"$(cat {DataDirectory}/membership.json)\" != '{marker.Trim()}'", isRepeated: true);
        await hosts.RunAsync("n1", $"{Psql} -c 'select status from pg_stat_wal_receiver' | grep -x streaming", isRepeated: true);
        Assert.Equal("n2", await cluster.WaitForSyncAsync());

        await hosts.RunAsync("n2", "mbr resource restart db@n1");
        Assert.Equal("n2", await cluster.WaitForSyncAsync());
        await cluster.MoveAsync("n1");

        Assert.Equal(directory, await cluster.ReadDirectoryIdAsync("n1"));
    });

    [LabFact]
    public Task Slow_archive_that_refuses_repeated_files_is_complete_after_a_switchover() => RunAsync(static async (cluster, hosts) =>
    {
        const string Archive = "/run/postgresql/archive";
        foreach (var node in Nodes) await hosts.RunAsync(node, $"install -d -o postgres {Archive}");
        await ApplyAsync(
            hosts, $"$a \\      archive_mode: on\\n      archive_command: sleep 1.5; test ! -f {Archive}/%f && cp %p {Archive}");
        await hosts.RunAsync("n1", "mbr resource restart db");
        Assert.Equal("n1", await cluster.WaitForSyncAsync());
        var backlog = await hosts.RunAsync("n1", $"""
            for i in 1 2 3 4 5 6 7 8; do
                {Psql} -c "select from pg_logical_emit_message(true, 'a', '')" -c 'select pg_walfile_name(pg_switch_wal())'
            done | grep .
            """);

        await cluster.MoveAsync("n2");

        foreach (var segment in backlog.Split('\n', StringSplitOptions.RemoveEmptyEntries))
            await hosts.RunAsync("n1", $"test -f {Archive}/{segment}", isRepeated: true);
        await hosts.RunAsync("n1", $"test -z \"$(ls {DataDirectory}.membership-wal/unarchived)\"; mbr status", isRepeated: true);
    });

    [LabFact]
    public Task Stop_lets_a_slow_archive_command_finish_its_file() => RunAsync(static async (cluster, hosts) =>
    {
        const string Archive = "/run/postgresql/archive";
        foreach (var node in Nodes) await hosts.RunAsync(node, $"install -d -o postgres {Archive}");
        await ApplyAsync(
            hosts,
            $"$a \\      archive_mode: on\\n      archive_command: touch {Archive}/%f; test ! -e /run/slow || sleep 14; cp %p {Archive}");
        await hosts.RunAsync("n1", "mbr resource restart db");
        Assert.Equal("n1", await cluster.WaitForSyncAsync());
        await hosts.RunAsync("n1", $"touch /run/slow; {Psql} -c \"select from pg_logical_emit_message(true, 'a', '')\"");

        await hosts.RunAsync("n1", "mbr resource stop db@n1");

        Assert.NotEmpty(await hosts.RunAsync("n1", $"find {Archive} -size 16M"));
        Assert.Empty(await hosts.RunAsync("n1", $"find {Archive} -type f -empty"));
        await hosts.RunAsync("n1", "rm /run/slow; mbr resource start db@n1");
        await cluster.WaitForSyncAsync();
    });

    [LabFact]
    public Task Truncated_file_in_the_archive_is_reported_and_replaced_and_holds_up_no_other() => RunAsync(static async (cluster, hosts) =>
    {
        const string Archive = "/srv/backup", Switch = $"{Psql} -c 'select pg_walfile_name(pg_switch_wal())'";
        await ApplyAsync(
            hosts,
            $"$a \\      archive_mode: on\\n      restore_command: cp {Archive}/%f %p\\n      archive_command: test ! -f {Archive}/%f && "
            + $"if test -e /run/cut; then head -c 9000 %p >{Archive}/%f; sleep 600; else cp %p {Archive}; fi");
        await hosts.RunAsync("n1", "mbr resource restart db");
        Assert.Equal("n1", await cluster.WaitForSyncAsync());
        await hosts.RunAsync("n1", $"test -z \"$(find {DataDirectory}/pg_wal -name '*.ready')\"", isRepeated: true);

        var cut = (await hosts.RunAsync("n1", $"touch /run/cut; {Switch}")).Trim();
        await hosts.RunAsync("n1", $"test -s {Archive}/{cut}", isRepeated: true);
        await cluster.WaitForWritesAsync();
        hosts.Lab.PowerOff("n1");
        await cluster.WaitForWritesAsync("n2");
        await cluster.PowerOnAsync("n1");
        Assert.Equal("n2", await cluster.WaitForSyncAsync());

        await hosts.RunAsync("n2", $"test -f {Archive}/{(await hosts.RunAsync("n2", Switch)).Trim()}", isRepeated: true);
        foreach (var node in Nodes)
        {
            await cluster.WaitForStatusAsync("n2", $"on {node} .*{cut} has other content");
            await hosts.RunAsync(node, $"test -f {DataDirectory}.membership-wal/unarchived/{cut}");
        }

        await hosts.RunAsync("n2", $"cp {DataDirectory}.membership-wal/unarchived/{cut} /run/good; rm {Archive}/{cut}");
        await hosts.RunAsync("n2", $"cmp /run/good {Archive}/{cut}; mbr status", isRepeated: true);
    });

    [LabFact]
    public Task File_that_a_failed_command_has_left_is_not_trusted_whether_the_retry_fails_or_succeeds() =>
        RunAsync(static async (cluster, hosts) =>
        {
            const string Archive = "/srv/backup", Switch = $"{Psql} -c 'select pg_walfile_name(pg_switch_wal())'";
            await ApplyAsync(
                hosts,
                $"$a \\      archive_mode: on\\n      restore_command: gunzip <{Archive}/%f >%p\\n      archive_command: "
                + $"if test -e {Archive}/%f; then test -e /run/skip; elif rm {Archive}/cut; then gzip <%p | head -c 9000 >{Archive}/%f; "
                + $"false; else gzip <%p >{Archive}/%f; fi");
            await hosts.RunAsync("n1", "mbr resource restart db");
            Assert.Equal("n1", await cluster.WaitForSyncAsync());

            foreach (var retry in new[] { "touch /run/skip", "rm /run/skip" })
            {
                await cluster.WaitForWritesAsync();
                await hosts.RunAsync("n1", $"test -z \"$(find {DataDirectory}/pg_wal -name '*.ready')\"", isRepeated: true);
                var cut = (await hosts.RunAsync("n1", $"{retry}; touch {Archive}/cut; {Switch}")).Trim();

                await cluster.WaitForStatusAsync("n1", $"{cut} has other content");
                await hosts.RunAsync("n1", $"cp {DataDirectory}.membership-wal/unarchived/{cut} /run/good; rm {Archive}/{cut}");
                await hosts.RunAsync("n1", $"gunzip <{Archive}/{cut} | cmp /run/good; mbr status", isRepeated: true);
            }
        });

    private async Task RunAsync(Func<PostgresCluster, ManualHosts, Task> steps)
    {
        using var cluster = new PostgresCluster(output.WriteLine);
        await cluster.TestAsync(steps);
    }
}
