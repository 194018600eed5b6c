using Membership.Tests;
using Xunit;
using Xunit.Abstractions;
using static Membership.EndToEnd.Databases.PostgresCluster;

namespace Membership.EndToEnd.Databases;

/// <summary>Cuts the power of both nodes, lets one disk lose the end of its WAL, and boots the nodes in any order.</summary>
[Trait("Depth", "system")]
public sealed class PostgresPowerCutTests(ITestOutputHelper output)
{
    private const int RoundsDefault = 4, LostRecordsMax = 300;

    private static readonly string[] BootOrders = ["damaged first", "damaged first", "intact first", "together"];

    [LabFact]
    public async Task No_acknowledged_record_is_discarded()
    {
        var (seed, rounds) = (TestSeedSource.Next(), TestVariables.ReadNumber("MEMBERSHIP_FAULT_ROUNDS") ?? RoundsDefault);
        var (random, rebuilds, discarded) = (new Random(seed), 0, 0);
        using var cluster = new PostgresCluster(output.WriteLine);
        await cluster.TestAsync(async (_, _) =>
        {
            for (var round = 1; round <= rounds; round++)
            {
                var primary = await cluster.WaitForSyncAsync();
                var (hitsPrimary, order) = (random.Next(3) == 0, BootOrders[random.Next(BootOrders.Length)]);
                var (damaged, count) = (hitsPrimary ? primary : GetPeer(primary), (int)Math.Pow(LostRecordsMax, random.NextDouble()));
                await CutPowerAsync(cluster, primary, damaged, count);
                var acknowledged = cluster.ReadAcknowledged();
                await BootAsync(cluster, order == "intact first" ? GetPeer(damaged) : damaged, isAlone: order != "together");
                var (isRebuilt, missing) = await RepairAsync(cluster, acknowledged);
                (rebuilds, discarded) = (rebuilds + (isRebuilt ? 1 : 0), discarded + missing);
                output.WriteLine(
                    $"== seed {seed}, round {round}: the {(hitsPrimary ? "primary" : "secondary")} loses {count} WAL records, {order}; "
                    + $"{rebuilds} rounds have needed an operator, and {discarded} acknowledged records were discarded");
            }
        });

        Assert.Equal(0, discarded);
    }

    /// <summary>The loss begins after the last checkpoint, so that no page on the disk is newer than the WAL.</summary>
    private static async Task CutPowerAsync(PostgresCluster cluster, string primary, string damaged, int count)
    {
        var hosts = cluster.Hosts;
        await hosts.RunAsync(primary, $"{Psql} -c 'select pg_switch_wal()' -c checkpoint");
        await cluster.WaitForWritesAsync(primary, 1);
        var segment = (await hosts.RunAsync(primary, $"{Psql} -c 'select pg_walfile_name(pg_current_wal_lsn())'")).Trim();
        await cluster.WaitForWritesAsync(primary, count);
        await Task.WhenAll(Nodes.Select(node => Task.Run(() => hosts.Lab.PowerOff(node))));
        hosts.Lab.Rescue(damaged, $"""
            cd {DataDirectory}/pg_wal
            start=$(/usr/lib/postgresql/17/bin/pg_waldump {segment} 2>/dev/null | grep -oP ' lsn: 0/\K[0-9A-F]+' || true)
            start=$(tail -n {count} <<<"$start" | sed -n 1p)
            truncate -s $((16#$start % (1 << 24))) {segment}
            truncate -s 16M {segment}
            """);
    }

    /// <summary>A copy that boots alone is promoted, unless it is behind the recorded position or its record may be stale.</summary>
    private static async Task BootAsync(PostgresCluster cluster, string first, bool isAlone)
    {
        await cluster.PowerOnAsync(first);
        if (isAlone)
            await cluster.Hosts.RunAsync(
                first,
                $"pg_isready; (mbr resource list || true) | grep -E 'db@{first} .* primary, in sync|is behind|acknowledged writes alone'",
                isRepeated: true);
        await cluster.PowerOnAsync(GetPeer(first));
    }

    /// <summary>Saves the records of a diverged copy, and rebuilds it. Returns the number of records that no copy has.</summary>
    private static async Task<(bool IsRebuilt, int Missing)> RepairAsync(PostgresCluster cluster, string[] acknowledged)
    {
        await cluster.WaitForWritesAsync();
        var secondary = (await cluster.Hosts.RunAsync(
            "n1", "(mbr resource list || true) | grep -oE 'db@n. .* (secondary, in sync|diverged)'", isRepeated: true)).Trim();
        var (node, isDiverged) = (secondary["db@".Length.."db@n1".Length], secondary.EndsWith("diverged", StringComparison.Ordinal));
        var lacking = acknowledged.Except(await cluster.ReadStoredAsync(GetPeer(node))).ToList();
        var missing = lacking.Except(await cluster.ReadStoredAsync(node)).Count();
        if (lacking.Count > 0) await cluster.QueryAsync(GetPeer(node), $"insert into records values ({string.Join("), (", lacking)})");
        if (!isDiverged) return (false, lacking.Count);
        await cluster.Hosts.RunAsync(node, $"mbr resource rebuild db {node}; rm -r {DataDirectory}.replaced-*");
        return (true, missing);
    }
}
