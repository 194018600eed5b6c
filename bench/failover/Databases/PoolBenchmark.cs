using System.Globalization;
using static Membership.Bench.Failover.Databases.DatabaseSystem;

namespace Membership.Bench.Failover.Databases;

/// <summary>Measures planned switchovers as pgbench sees them, through PgBouncer on the third machine and a virtual IP.</summary>
internal static class PoolBenchmark
{
    private const int Clients = 4, RowsAfterPause = 50;
    private const string Connection = "-h 127.0.0.1 -p 6432 -U postgres";

    public static (string File, string Package) RequiredFile => ("/usr/sbin/pgbouncer", "pgbouncer");

    /// <summary>Returns the longest pause of any client in each round, in seconds.</summary>
    public static async Task<double[]> RunAsync(DatabaseSystem system, int rounds, CancellationToken cancellationToken)
    {
        using var bed = new FailoverTestBed(MachineCount, addresses: 1);
        var (runner, pool) = (new DatabaseRoundRunner(system with { HasVirtualIp = true }, bed, cancellationToken), bed.Machines[^1]);
        await runner.StartAsync();

        // pgbench ends at an error, so each client has its own.
        pool.RunShellCommand($"""
            cd /run; exec >/var/log/pool.log 2>&1 </dev/null
            printf '%s\n' '[databases]' 'postgres = host={bed.VirtualIps[0]} user=postgres' '[pgbouncer]' listen_addr=127.0.0.1 \
                unix_socket_dir= auth_type=any pool_mode=transaction server_login_retry=1 >pool.ini
            {AsPostgres} {RequiredFile.File} pool.ini &
            echo 'insert into records select :client, clock_timestamp() from pg_sleep(0.01)' >script
            for client in $(seq {Clients}); do
                while sleep 0.05; do {Programs}/pgbench -n -T 3600 -D client=$client -f script {Connection} postgres; done &
            done
            """);
        await runner.WaitUntilAsync("the pool", () => Query("create table records (client int, at timestamptz); select 1") == "1");
        var pauses = new double[rounds];
        for (var round = 0; round < rounds; round++)
        {
            var primary = await runner.WaitForSettledPrimaryAsync();
            var began = await WaitForClientsAsync();
            var secondary = runner.Servers.Single(machine => machine != primary);
            system.SwitchOver(primary, secondary);
            await runner.WaitUntilAsync("the switchover", () => system.FindSettledPrimary(bed) == secondary);
            await WaitForClientsAsync();
            var gaps = $"select at - lag(at) over (partition by client order by at) gap from records where at > '{began:O}'";
            pauses[round] = double.Parse(Query($"select extract(epoch from max(gap)) from ({gaps}) gaps"), CultureInfo.InvariantCulture);
            Console.Error.WriteLine(FormattableString.Invariant($"{system.Name}, pool, {round + 1}/{rounds}: {pauses[round]:0.000} s"));
        }

        return pauses;

        string Query(string statement) => pool.RunShellCommand($"{Programs}/psql -XAtq {Connection} -c \"{statement}\"").Trim();

        async Task<DateTime> WaitForClientsAsync()
        {
            var since = DateTime.UtcNow;
            var busy = $"select client from records where at > '{since:O}' group by 1 having count(*) >= {RowsAfterPause}";
            await runner.WaitUntilAsync("commits of all clients", () => Query(busy).Split('\n').Length == Clients);
            return since;
        }
    }
}
