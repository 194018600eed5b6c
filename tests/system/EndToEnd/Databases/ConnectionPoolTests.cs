using System.Globalization;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;
using static Membership.EndToEnd.Databases.PostgresCluster;

namespace Membership.EndToEnd.Databases;

/// <summary>Runs pgbench through PgBouncer and a virtual IP on the lab, while the database switches over and restarts.</summary>
[Trait("Depth", "system")]
public sealed class ConnectionPoolTests(ITestOutputHelper output)
{
    private const int Rounds = 10, Clients = 4;
    private const string Pool = "n3";

    /// <summary>PgBouncer gives up a silent login after this long, so a longer pause means that a connection hung.</summary>
    private static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(15);

    /// <summary>pgbench ends at an error. Each transaction keeps its connection waiting for an answer most of the time.</summary>
    private const string Client = """
        #!/bin/bash
        cat >"/run/script$1" <<END
        insert into records select $1, extract(epoch from clock_timestamp()) * 1e6 from pg_sleep(0.1) returning n \\gset
        \\shell echo $1 :n >>/lab/acknowledged
        END
        while sleep 0.05; do /usr/lib/postgresql/17/bin/pgbench -n -T 3600 -f "/run/script$1" -h 127.0.0.1 -p 6432 postgres; done
        """;

    [LabFact]
    public async Task No_client_hangs_no_row_or_slot_is_lost_and_nothing_is_copied_in_ten_switchovers_and_restarts()
    {
        using var lab = new DebianLab(output.WriteLine);
        await StartAsync(lab);
        var (primary, copies) = ("n1", CountFullCopies(lab));

        for (var round = 0; round < Rounds; round++)
        {
            // In the second half, one node has a slot that cannot follow the primary.
            var (isMove, hasSlot) = (round % 2 == 0, round >= Rounds / 2);
            if (round == Rounds / 2) lab.Run(primary, $"{Psql} -c \"select pg_create_physical_replication_slot('backup', true)\"");
            var keepsSlot = lab.Run(primary, $"{Psql} -c 'table pg_replication_slots'").Contains("backup", StringComparison.Ordinal);
            if (isMove || !keepsSlot) primary = GetPeer(primary);

            lab.Run(Pool, isMove ? $"mbr resource move db {primary}; mbr resource move db" : "mbr resource restart db");

            await WaitUntilSettledAsync(lab, primary);
            await WaitForEveryClientAsync(lab);
            if (hasSlot)
                await lab.WaitUntilAsync(
                    primary, $"{Psql} -c 'table pg_replication_slots' | grep backup || (mbr status || true) | grep 'left behind.*backup'");
        }

        lab.Run(Pool, "systemctl stop 'client*'");
        var acknowledged = await File.ReadAllLinesAsync(Path.Join(lab.SharedDirectory, "acknowledged"));
        Assert.Empty(acknowledged.Except(lab.Execute(primary, $"{Psql} -F ' ' -c 'table records'").Output.Split('\n')));
        Assert.Equal(copies, CountFullCopies(lab));
        var pause = TimeSpan.FromMicroseconds(acknowledged.Select(static line => line.Split(' '))
            .GroupBy(static row => row[0], static row => long.Parse(row[1], CultureInfo.InvariantCulture))
            .Max(static times => times.Zip(times.Skip(1), static (earlier, later) => later - earlier).Max()));
        output.WriteLine($"== {acknowledged.Length} rows; the longest pause of a client was {pause.TotalSeconds:0.00} s");
        Assert.InRange(pause, TimeSpan.Zero, PauseMax);
    }

    private static async Task StartAsync(DebianLab lab)
    {
        foreach (var node in lab.Names)
            lab.Run(node, $"""
                (umask 077; echo change-me >/etc/membership/db.secret)
                echo 'host postgres postgres samenet trust' >>/etc/postgresql/17/main/pg_hba.conf
                [ {node} = n1 ] || rm -r {DataDirectory}
                """);
        lab.StartCluster($$"""
            resources:
              - { name: db-ip, type: ip, address: 10.0.0.100/24, with: db }
              - name: db
                type: postgresql
                copies: [n1, n2]
                data: {{DataDirectory}}
                config: /etc/postgresql/17/main/postgresql.conf
                replication: { secret_file: db.secret }
            """, hasFencing: false);
        await lab.WaitUntilAsync("n1", "mbr resource promote db n1");
        await WaitUntilSettledAsync(lab, "n1");
        lab.Run("n1", $"{Psql} -c 'create table records (client int, n bigint)'");
        lab.WriteFile(Pool, "/etc/pgbouncer/pgbouncer.ini", $"""
            [databases]
            postgres = host=10.0.0.100 user=postgres
            [pgbouncer]
            listen_addr = 127.0.0.1
            auth_type = any
            pool_mode = transaction
            default_pool_size = {Clients}
            server_login_retry = 1

            """);
        lab.WriteFile(Pool, "/usr/local/sbin/client", Client);
        lab.Run(Pool, $"systemctl start pgbouncer; touch /lab/acknowledged; seq {Clients} | xargs -I N systemd-run -u clientN client N");
        await WaitForEveryClientAsync(lab);
    }

    private static Task WaitUntilSettledAsync(DebianLab lab, string primary) => lab.WaitUntilAsync(Pool, $"""
        list=$(mbr resource list) || true; echo "$list"
        grep -q 'db-ip .* running .* {primary}' <<<"$list"
        grep -q 'db@{GetPeer(primary)} .* running .* secondary, in sync' <<<"$list"
        """);

    private static Task WaitForEveryClientAsync(DebianLab lab)
    {
        var count = File.ReadLines(Path.Join(lab.SharedDirectory, "acknowledged")).Count();
        return lab.WaitUntilAsync(Pool, $"(($(tail -n +{count + 1} /lab/acknowledged | cut -d ' ' -f 1 | sort -u | wc -l) == {Clients}))");
    }

    private static int CountFullCopies(DebianLab lab) =>
        Nodes.Sum(node => lab.ReadJournal(node, "-u", "membership-keeper").AsSpan().Count("copying the primary's data"));
}
