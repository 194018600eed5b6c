using Xunit;
using Xunit.Abstractions;
using static Membership.EndToEnd.Databases.PostgresCluster;

namespace Membership.EndToEnd.Databases;

/// <summary>Checks that the keeper works whatever the administrator and the clients do with the server's settings and limits.</summary>
[Trait("Depth", "system")]
public sealed class PostgresSettingsTests(ITestOutputHelper output)
{
    [LabFact]
    public async Task Rewind_needs_neither_a_free_connection_nor_English_nor_patience_nor_a_writable_file()
    {
        const string AutoFile = $"{DataDirectory}/postgresql.auto.conf", MainFile = "/etc/postgresql/17/main/postgresql.conf";
        using var cluster = new PostgresCluster(output.WriteLine);
        await cluster.TestAsync(async (_, hosts) =>
        {
            foreach (var node in Nodes) await hosts.RunAsync(node, $"localedef -i de_DE -f UTF-8 de_DE.UTF-8; chmod 400 {AutoFile}");
            await ApplyAsync(hosts, "$a \\      lc_messages: de_DE.UTF-8\\n      max_connections: 15");
            await hosts.RunAsync("n1", "mbr resource restart db");
            Assert.Equal("n1", await cluster.WaitForSyncAsync());
            await ApplyAsync(hosts, RequireTwoCopies);
            await hosts.RunAsync("n1", $"({Psql} -c 'select 1/0' 2>&1 || true) | grep FEHLER");
            await hosts.RunAsync("n1", $"""
                {Psql} -c 'alter role replicator set transaction_timeout = 1' -c 'alter role replicator set idle_session_timeout = 1'
                """);
            var directory = await cluster.ReadDirectoryIdAsync("n1");

            // The primary crashes with WAL that only it has, and waiting commits fill its successor.
            await hosts.RunAsync("n1", $"""
                kill -STOP $({Psql} -c 'select pid from pg_stat_replication')
                {Psql} -c 'set synchronous_commit = local' -c 'create table unconfirmed ()'
                """);
            hosts.Lab.PowerOff("n1");
            await hosts.RunAsync("n2", $"{Psql} -c 'select pg_is_in_recovery()' | grep -x f", isRepeated: true);
            await hosts.RunAsync(Witness, """
                export PGPASSWORD=change-me
                setsid psql -X -h n2 -U app -c "insert into orders values ('waits')" &>>/var/log/waiting </dev/null &
                grep -i reserv /var/log/waiting
                """, isRepeated: true);
            await cluster.PowerOnAsync("n1");
            Assert.Equal("n2", await cluster.WaitForSyncAsync());
            Assert.Equal(directory, await cluster.ReadDirectoryIdAsync("n1"));
            Assert.Equal("400\n", await hosts.RunAsync("n1", $"stat -c %a {AutoFile}"));

            // The cause of a failed start is found among German lines, and so is a primary's lack of its history file.
            await hosts.RunAsync("n2", $"rm {DataDirectory}/pg_wal/*.history");
            await hosts.RunAsync("n1", $"echo 'shared_preload_libraries = absent' >>{MainFile}; mbr resource restart db@n1 || true");
            await hosts.RunAsync("n1", "(mbr resource show db || true) | grep 'could not access file .*absent'", isRepeated: true);
            await hosts.RunAsync("n1", $"sed -i '$d' {MainFile}");
            Assert.Equal("n2", await cluster.WaitForSyncAsync());
            Assert.Equal(directory, await cluster.ReadDirectoryIdAsync("n1"));
        });
    }
}
