using Membership.Namespaces;
using Membership.Tests;
using Xunit;
using Xunit.Abstractions;
using Xunit.Sdk;
using static Membership.EndToEnd.Databases.PostgresCluster;

namespace Membership.EndToEnd.Databases;

/// <summary>Runs Debian's PostgreSQL on two nodes and a witness, as docs/recipes/postgresql.md sets them up.</summary>
/// <remarks>The simulated power loss kills a host's processes, but keeps what they had written to the page cache.</remarks>
[Trait("Depth", "system")]
public sealed class PostgresTests(ITestOutputHelper output)
{
    [LabFact]
    public async Task No_acknowledged_record_is_lost_under_random_faults()
    {
        using var cluster = new PostgresCluster(output.WriteLine);
        await cluster.SetUpAsync();
        var claims = new SyncClaimWatcher(cluster);
        await claims.StartAsync();
        var faults = new PostgresFaults(cluster).All.ToArray();
        var (seed, rounds) = (TestSeedSource.Next(), TestVariables.ReadNumber("MEMBERSHIP_FAULT_ROUNDS") ?? faults.Length);
        var random = new Random(seed);
        var primary = await cluster.WaitForSyncAsync();
        for (var round = 0; round < rounds; round++)
        {
            if (round % faults.Length == 0) random.Shuffle(faults);
            var (fault, node) = (faults[round % faults.Length], random.Next(3) == 0 ? GetPeer(primary) : primary);
            output.WriteLine($"== seed {seed}, round {round + 1}: {fault.Name}, on {node}; the primary is {primary}");
            try
            {
                await fault.Run(fault.Name == "move" ? GetPeer(primary) : node);
                await cluster.WaitForWritesAsync();
                await cluster.WaitForSyncAsync();
            }
            catch (Exception e) when (e is TimeoutException or CommandFailedException or XunitException)
            {
                await cluster.ShowStatusAsync();
                throw;
            }

            output.WriteLine($"== both copies have all {await cluster.AssertNothingLostAsync()} acknowledged records");
            output.WriteLine($"== {claims.AssertClaimsWereTrue()} samples of \"in sync\" have been checked");
            primary = await cluster.WaitForSyncAsync();
        }
    }

    [LabFact]
    public async Task Copy_with_damaged_WAL_does_not_become_the_primary()
    {
        using var cluster = new PostgresCluster(output.WriteLine);
        await cluster.SetUpAsync();
        try
        {
            foreach (var (name, run) in new PostgresFaults(cluster).DamagedWal)
            {
                // The damage hits the same node as the primary, and then as the secondary.
                foreach (var node in Enumerable.Repeat(await cluster.WaitForSyncAsync(), 2))
                {
                    output.WriteLine($"== {name}, on {node}");
                    await run(node);
                    await cluster.AssertNothingLostAsync();
                }
            }
        }
        finally
        {
            await cluster.ShowStatusAsync();
        }
    }

    [LabFact]
    public async Task Transaction_that_keeps_the_standbys_closed_after_a_power_cut_does_not_prevent_a_promotion()
    {
        const string Subtransactions = "create table s (); for i in 1..100 loop begin insert into s default values; "
            + "exception when unique_violation then null; end; end loop";
        using var cluster = new PostgresCluster(output.WriteLine);
        await cluster.SetUpAsync();

        // The keeper reads a closed standby's progress from its process title, so it must override this.
        foreach (var node in Nodes)
            await cluster.Hosts.RunAsync(node, "echo 'update_process_title = off' >>/etc/postgresql/17/main/postgresql.conf");
        foreach (var (work, flush) in new[] { (Subtransactions, "checkpoint"), ("lock pg_authid", "select pg_switch_wal()") })
        {
            var primary = await cluster.WaitForSyncAsync();
            await cluster.Hosts.RunAsync(primary, $"""
                rm -f /run/postgresql/open
                {Psql} -v ON_ERROR_STOP=1 -c begin -c 'do $$ begin {work}; end $$' -c '{flush}' -c '\! touch /run/postgresql/open' \
                    -c 'select pg_sleep(600)' &>/dev/null </dev/null &
                """);
            await cluster.Hosts.RunAsync(primary, "test -e /run/postgresql/open", isRepeated: true);
            if (work == Subtransactions)
            {
                await cluster.WaitForWritesAsync();
                await cluster.Hosts.RunAsync(GetPeer(primary), $"{Psql} -c checkpoint");
            }

            foreach (var node in Nodes) cluster.Hosts.Lab.PowerOff(node);
            foreach (var node in Nodes) await cluster.PowerOnAsync(node);

            await cluster.WaitForWritesAsync();
            Assert.Equal("on\n", await cluster.QueryAsync(await cluster.WaitForSyncAsync(), "show update_process_title"));
            await cluster.AssertNothingLostAsync();
        }
    }

    [LabFact]
    public async Task Outdated_copy_is_promoted_only_with_lose_writes_and_the_diverged_copy_is_kept_until_it_is_rebuilt()
    {
        using var cluster = new PostgresCluster(output.WriteLine);
        var hosts = cluster.Hosts;
        await cluster.SetUpAsync();
        Assert.Equal("n2", await cluster.WaitForSyncAsync());
        hosts.Lab.PowerOff("n1");
        await hosts.RunAsync("n2", "(mbr resource list || true) | grep 'db@n1 .* outdated'", isRepeated: true);
        await cluster.WaitForWritesAsync("n2");
        await cluster.QueryAsync("n2", "insert into orders values ('only on n2')");
        hosts.Lab.PowerOff("n2");
        await cluster.PowerOnAsync("n1");
        await hosts.RunAsync("n1", "(mbr resource list || true) | grep '^ *db .* blocked'", isRepeated: true);
        await hosts.RunAsync("n1", "(mbr resource list || true) | grep 'db@n1 .* running .* secondary'", isRepeated: true);
        await hosts.RunAsync("n1", "if mbr resource promote db n1; then exit 1; fi");

        var page = ManualHosts.ReadCodeBlocks("reference/replicated-data.md");
        foreach (var block in page.Where(static block => block.Section == "Give up writes")) await hosts.RunBlockAsync(block);
        await cluster.WaitForWritesAsync("n1");
        await cluster.PowerOnAsync("n2");
        await hosts.RunAsync("n1", "(mbr status || true) | grep 'mbr resource rebuild db n2'", isRepeated: true);
        await hosts.RunAsync("n2", "pg_isready", isRepeated: true);
        Assert.Contains("only on n2", await cluster.QueryAsync("n2", "select * from orders"), StringComparison.Ordinal);

        foreach (var block in page.Where(static block => block.Section == "Rebuild a diverged copy")) await hosts.RunBlockAsync(block);
        Assert.Equal("n1", await cluster.WaitForSyncAsync());
        Assert.Equal("first\n", await cluster.QueryAsync("n2", "select * from orders"));
        await hosts.RunAsync("n2", $"test -f {DataDirectory}.replaced-*/PG_VERSION");
    }

    [LabFact]
    public async Task Status_whatif_metrics_and_the_web_page_show_the_state_of_each_copy()
    {
        const string Fetch = "exec 3<>/dev/tcp/127.0.0.1/7800; printf 'GET /%s HTTP/1.0\\r\\nHost: 127.0.0.1:7800\\r\\n\\r\\n' ";
        using var cluster = new PostgresCluster(output.WriteLine);
        var hosts = cluster.Hosts;
        await cluster.SetUpAsync();
        await cluster.EnableWebPageAsync();
        await hosts.RunAsync("n2", "mbr resource move db n2", isRepeated: true);
        Assert.Equal("n2", await cluster.WaitForSyncAsync());
        await hosts.RunAsync("n2", "mbr whatif power n2");
        var healthy = await hosts.RunAsync("n2", $"{Fetch} metrics >&3; grep '^membership_resource_copy' <&3");
        Assert.Contains("copy_primary{resource=\"db\",node=\"n2\"} 1\n", healthy, StringComparison.Ordinal);
        Assert.Contains("copy_in_sync{resource=\"db\",node=\"n1\"} 1\n", healthy, StringComparison.Ordinal);
        Assert.Contains("copy_lag_bytes{resource=\"db\",node=\"n1\"} 0\n", healthy, StringComparison.Ordinal);

        await hosts.RunAsync("n1", $"{Psql} -c 'select pg_wal_replay_pause()'");
        await hosts.RunAsync("n2", "mbr resource list | grep 'db@n1 .* in sync, replay .* behind'", isRepeated: true);
        Assert.Matches("timeline [0-9]+ at 0/", await hosts.RunAsync("n2", "mbr resource show db@n1"));
        await hosts.RunAsync("n2", $$"""{{Fetch}} metrics >&3; grep 'copy_replay_lag_bytes{resource="db",node="n1"} [1-9]' <&3""");
        await hosts.RunAsync("n2", "mbr resource list | grep 'db-read .* running .* n2'", isRepeated: true);
        await hosts.RunAsync("n1", $"{Psql} -c 'select pg_wal_replay_resume()'");
        await hosts.RunAsync("n2", "mbr resource list | grep 'db-read .* running .* n1'", isRepeated: true);

        await hosts.RunAsync("n1", "nft 'table ip fault { chain in { type filter hook input priority 0; tcp sport 5432 drop; }; }'");

        await hosts.RunAsync("n2", "(mbr status || true) | grep 'copy of db on n1 does not replicate'", isRepeated: true);
        Assert.Matches("db .*no in-sync copy", await hosts.RunAsync("n2", "if mbr whatif power n2; then exit 1; fi"));
        await hosts.RunAsync("n2", $$"""{{Fetch}} metrics >&3; grep -F 'copy_in_sync{resource="db",node="n1"} 0' <&3""");
        await hosts.RunAsync(
            "n2", $$"""{{Fetch}} live >&3; timeout 20 grep -qF '"node":1,"role":"secondary","sync_state":"outdated"' <&3""");
    }
}
