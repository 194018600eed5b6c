using Xunit;
using static Membership.EndToEnd.Databases.PostgresCluster;

namespace Membership.EndToEnd.Databases;

/// <summary>The faults in which a PostgreSQL cluster runs out of connections or of disk space.</summary>
internal sealed class PostgresShortages(PostgresCluster cluster)
{
    public const string Refusal = "remaining connection slots";

    /// <summary>Moves the data to a small file system. The directory never looks empty meanwhile.</summary>
    private const string MountSmallDisk = $"""
        mkdir -p /run/small /run/large
        mount -t tmpfs -o size=$(($(du -sm --apparent-size {DataDirectory} | cut -f 1) + 128))M tmpfs /run/small
        cp -a {DataDirectory} /run/small/data
        mount --bind --make-private {DataDirectory} /run/large
        mount --bind /run/small/data {DataDirectory}
        """;

    private const string UnmountSmallDisk = $"""
        find /run/large -mindepth 1 -delete
        cp -a /run/small/data/. /run/large
        umount --lazy {DataDirectory} /run/small /run/large
        """;

    private ManualHosts Hosts => cluster.Hosts;

    /// <summary>The secondary reboots while the primary has no free connection, and must stream again with the data that it has.</summary>
    public async Task RebootBesideFullServerAsync()
    {
        var primary = await cluster.WaitForSyncAsync();
        var secondary = GetPeer(primary);
        var marker = await cluster.ReadMarkerAsync(secondary);
        await UseUpConnectionsAsync(primary);

        Hosts.Lab.PowerOff(secondary);
        await cluster.PowerOnAsync(secondary);

        await Hosts.RunAsync(secondary, $"{Psql} -c 'select status from pg_stat_wal_receiver' | grep -x streaming", isRepeated: true);
        await cluster.WaitForWritesAsync(primary);
        await cluster.WaitForListAsync(primary, $"db@{secondary} .* secondary, in sync");
        Assert.Equal(marker, await cluster.ReadMarkerAsync(secondary));
        await FreeConnectionsAsync(primary);
    }

    /// <summary>Leaves two connections, which only a superuser may take. The client that writes keeps its own.</summary>
    public async Task UseUpConnectionsAsync(string primary)
    {
        const string Connect = "select count(dblink_connect('c' || i, 'dbname=app')) from generate_series(1, "
            + "(select current_setting('max_connections')::int - 2 - count(*) "
            + "from pg_stat_activity where backend_type = 'client backend')) i";
        await cluster.WaitForWritesAsync(primary);
        await Hosts.RunAsync(primary, $"""
            rm -f /run/postgresql/full
            {Psql} -d 'dbname=app application_name=filler' -v ON_ERROR_STOP=1 -c 'create extension if not exists dblink' \
                -c "{Connect}" -c '\! touch /run/postgresql/full' -c 'select pg_sleep(600)' &>/var/log/filler </dev/null &
            """);
        await Hosts.RunAsync(primary, "test -e /run/postgresql/full", isRepeated: true);
        await AssertFullAsync(primary);
    }

    /// <summary>Checks that the server is still full, and ends the sessions that fill it.</summary>
    public async Task FreeConnectionsAsync(string primary)
    {
        await AssertFullAsync(primary);
        await Hosts.RunAsync(
            primary, $"{Psql} -c \"select pg_terminate_backend(pid) from pg_stat_activity where application_name = 'filler'\"");
    }

    /// <summary>Both disks fill up at once. Both servers must keep running, and the primary must be able to continue alone.</summary>
    public async Task FillDisksAsync()
    {
        await RunWhileStoppedAsync(MountSmallDisk);
        var primary = await cluster.WaitForSyncAsync();
        var secondary = GetPeer(primary);

        // PostgreSQL itself stops if it has no room for a checkpoint or for the next WAL segment.
        await Hosts.RunAsync(primary, $"{Psql} -c 'create table ballast ()' -c 'select pg_switch_wal()' -c checkpoint");
        await cluster.WaitForWritesAsync(primary);
        await Hosts.RunAsync(secondary, $"{Psql} -c checkpoint");
        var (primaryPid, secondaryPid) = (await cluster.ReadPostmasterAsync(primary), await cluster.ReadPostmasterAsync(secondary));

        // In this order, the secondary has room for all that the primary writes.
        foreach (var node in (string[])[primary, secondary]) await Hosts.RunAsync(node, "cat /dev/zero >/run/small/filler || true");

        await cluster.WaitForStatusAsync(primary, $"on {secondary} .*is full");
        await Hosts.RunAsync(primary, $"(mbr resource move db {secondary} 2>&1 || true) | grep 'cannot move: .* is not ready'");
        await Hosts.RunAsync(secondary, $"{Psql} -c 'select status from pg_stat_wal_receiver' | grep -x streaming");
        Assert.Equal(secondaryPid, await cluster.ReadPostmasterAsync(secondary));
        await Hosts.RunAsync(primary, $"mbr resource stop db@{secondary}");
        await Hosts.RunAsync(primary, $"{Psql} -c 'drop table ballast'");

        foreach (var node in Nodes) await Hosts.RunAsync(node, "rm /run/small/filler");
        await Hosts.RunAsync(primary, $"mbr resource start db@{secondary}");
        await cluster.WaitForWritesAsync(primary);
        Assert.Equal(primary, await cluster.WaitForSyncAsync());
        await Hosts.RunAsync(primary, "if (mbr status || true) | grep 'is full'; then exit 1; fi", isRepeated: true);
        Assert.Equal(primaryPid, await cluster.ReadPostmasterAsync(primary));
        await RunWhileStoppedAsync(UnmountSmallDisk);
    }

    private Task<string> AssertFullAsync(string primary) =>
        Hosts.RunAsync(Witness, $"(PGPASSWORD=change-me psql -X -h {primary} -U app -c select 2>&1 || true) | grep '{Refusal}'");

    private async Task RunWhileStoppedAsync(string script)
    {
        await Hosts.RunAsync("n1", "mbr resource stop db");
        foreach (var node in Nodes)
        {
            await Hosts.RunAsync(node, $"test ! -e {DataDirectory}/postmaster.pid", isRepeated: true);
            await Hosts.RunAsync(node, script);
        }

        await Hosts.RunAsync("n1", "mbr resource start db");
    }
}
