using Xunit;
using static Membership.EndToEnd.Databases.PostgresCluster;

namespace Membership.EndToEnd.Databases;

/// <summary>The fault in which a disk forgets the end of the WAL in a power cut, and its node boots before the intact one.</summary>
internal static class PostgresWalLoss
{
    private const int LostRecords = 3;

    /// <summary>Checks that the intact copy is kept and reported. Then rebuilds it, which gives up the records that only it has.</summary>
    public static async Task RunAsync(PostgresCluster cluster, bool hitsPrimary)
    {
        // The position that the cluster records once a minute would reveal the loss. A new primary has just recorded it.
        var hosts = cluster.Hosts;
        var secondary = await cluster.WaitForSyncAsync();
        var primary = GetPeer(secondary);
        await cluster.MoveAsync(primary);
        var (damaged, intact) = hitsPrimary ? (primary, secondary) : (secondary, primary);

        // No page on either disk is newer than the cut, and all that follows the cut is in one segment.
        await hosts.RunAsync(primary, $"{Psql} -c 'select pg_switch_wal()' -c checkpoint");
        await cluster.WaitForWritesAsync(primary);
        await hosts.RunAsync(secondary, $"{Psql} -c checkpoint");
        var beforeCut = cluster.ReadAcknowledged().SkipLast(1).ToList();
        var cut = (await hosts.RunAsync(primary, $"{Psql} -c 'select * from pg_walfile_name_offset(pg_current_wal_flush_lsn())'"))
            .Trim().Split('|');
        await cluster.WaitForWritesAsync(primary, LostRecords);

        hosts.Lab.PowerOff(intact);
        hosts.Lab.PowerOff(damaged);
        hosts.Lab.Rescue(
            damaged, $"cd {DataDirectory}/pg_wal; test -f {cut[0]}; truncate -s {cut[1]} {cut[0]}; truncate -s 16M {cut[0]}");
        var acknowledged = cluster.ReadAcknowledged();
        await File.WriteAllLinesAsync(hosts.Lab.GetPath(Witness, AcknowledgedFile), beforeCut);
        await cluster.PowerOnAsync(damaged);
        await hosts.RunAsync(damaged, "pg_isready", isRepeated: true);
        await cluster.WaitForWritesAsync(damaged);
        Assert.NotEmpty(acknowledged.Except(await cluster.ReadStoredAsync(damaged)));
        await cluster.PowerOnAsync(intact);

        await cluster.WaitForStatusAsync(damaged, $"mbr resource rebuild db {intact}");
        await cluster.WaitForListAsync(damaged, $"db@{intact} .* diverged");
        await hosts.RunAsync(damaged, "(mbr resource show db || true) | grep 'may have acknowledged commits'", isRepeated: true);
        Assert.Empty(acknowledged.Except(await cluster.ReadStoredAsync(intact)));

        await hosts.RunAsync(damaged, $"mbr resource rebuild db {intact}");
        Assert.Equal(damaged, await cluster.WaitForSyncAsync());
        await hosts.RunAsync(intact, $"rm -r {DataDirectory}.replaced-*");
    }
}
