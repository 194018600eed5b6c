using Xunit;
using static Membership.EndToEnd.Databases.PostgresCluster;

namespace Membership.EndToEnd.Databases;

/// <summary>The faults that a PostgreSQL cluster must survive. Each one is injected, endured while clients write, and repaired.</summary>
internal sealed class PostgresFaults(PostgresCluster cluster)
{
    private const string Psql = $"{PostgresCluster.Psql} -c";
    private const string Snapshot = "/var/lib/postgresql/snapshot";
    private const string LoseState = "find /var/lib/membership -type f -delete";

    private int _limitChanges;

    /// <summary>Each fault by its name. Its argument is the node that it hits.</summary>
    public IReadOnlyList<(string Name, Func<string, Task> Run)> All =>
    [
        ("power loss", node => PowerCycleAsync(node, whileOff: "true")),
        ("wiped data directory", node => PowerCycleAsync(node, $"rm -r {DataDirectory}")),
        ("wiped disk", node => PowerCycleAsync(node, $"rm -r {DataDirectory}; {LoseState}")),
        ("power cut of both nodes", node => CutAllPowerAsync(node, whileOff: "true")),
        ("ring partition", node => DropAsync(node, "udp dport 5405")),
        ("replication partition", node => DropAsync(node, "meta l4proto tcp")),
        ("partition of both", node => DropAsync(node, "")),
        ("partition from the peer and the witness", IsolateAsync),
        ("freeze", FreezeAsync),
        ("move", node => Hosts.RunAsync(node, $"mbr resource move db {node}; mbr resource move db")),
        ("killed postmaster", node => Hosts.RunAsync(node, $"kill -KILL $(head -n 1 {DataDirectory}/postmaster.pid)")),
        ("killed keeper", node => Hosts.RunAsync(node, "systemctl kill --kill-whom=main --signal=KILL membership-keeper")),
        ("return of an outdated copy", ReturnOutdatedAsync),
        ("killed backend", node => Hosts.RunAsync(
            node, $"kill -KILL $({Psql} \"select pid from pg_stat_activity where backend_type = 'checkpointer'\")")),
        ("reset of all settings", node => Hosts.RunAsync(node, $"{Psql} 'alter system reset all' -c 'select pg_reload_conf()'")),
        ("changed wait set", _ => ChangeWaitSetAsync()),
        ("changed replication password", _ => ChangePasswordAsync()),
        ("restored node", node => RestoreAsync(node, isPowerCut: false)),
        ("restored snapshot after a power cut", node => RestoreAsync(node, isPowerCut: true)),
        ("long query on the secondary", _ => HoldUpReplayAsync()),
        ("changed max_connections", ChangeLimitAsync),
        ("full disks", _ => new PostgresShortages(cluster).FillDisksAsync()),
        ("full server", _ => new PostgresShortages(cluster).RebootBesideFullServerAsync()),
        ("lost end of the WAL while the intact copy is absent", LoseEndOfWalAsync),
        .. DamagedWal,
    ];

    /// <summary>The faults that damage the WAL of one copy, while the other is intact and stays reachable.</summary>
    public IReadOnlyList<(string Name, Func<string, Task> Run)> DamagedWal =>
    [
        ("deleted WAL segment", node => DamageWalAsync(node, "rm $segment")),
        ("changed bytes in the WAL", node => DamageWalAsync(node, "printf XXXXXXXX | dd of=$segment bs=1 seek=64 conv=notrunc")),
    ];

    private ManualHosts Hosts => cluster.Hosts;

    private async Task PowerCycleAsync(string node, string whileOff)
    {
        Hosts.Lab.PowerOff(node);
        await cluster.WaitForWritesAsync(GetPeer(node));
        Hosts.Lab.Rescue(node, whileOff);
        await cluster.PowerOnAsync(node);
    }

    private async Task CutAllPowerAsync(string first, string whileOff)
    {
        foreach (var node in Nodes) Hosts.Lab.PowerOff(node);
        Hosts.Lab.Rescue(first, whileOff);
        await cluster.PowerOnAsync(first);
        await cluster.PowerOnAsync(GetPeer(first));
    }

    /// <summary>Drops the packets between the nodes that match an nftables expression.</summary>
    private async Task DropAsync(string node, string match)
    {
        await AddRulesAsync(node, $"ip saddr {GetPeer(node)} {match} drop");
        await AddRulesAsync(GetPeer(node), $"ip saddr {node} {match} drop");
        await Hosts.RunAsync(node, "if (mbr resource list || true) | grep 'secondary, in sync'; then exit 1; fi", isRepeated: true);
        await cluster.WaitForWritesAsync();
        foreach (var each in Nodes) await Hosts.RunAsync(each, "nft delete table ip fault");
    }

    /// <summary>
    /// The clients still reach the node. The witness must not hear it either, or it may send a grant that the peer has to assume was used.
    /// </summary>
    private async Task IsolateAsync(string node)
    {
        await AddRulesAsync(Witness, $"ip saddr {node} tcp dport 5403 drop");
        await AddRulesAsync(node, $"ip saddr {GetPeer(node)} drop; tcp sport 5403 drop");
        await Hosts.RunAsync(GetPeer(node), $"(mbr resource list || true) | grep 'db@{node} .* outdated'", isRepeated: true);
        await cluster.WaitForWritesAsync(GetPeer(node));
        foreach (var each in (string[])[node, Witness]) await Hosts.RunAsync(each, "nft delete table ip fault");
    }

    private async Task FreezeAsync(string node)
    {
        Hosts.Lab.SetPaused(node, isPaused: true);
        await cluster.WaitForWritesAsync(GetPeer(node));
        Hosts.Lab.SetPaused(node, isPaused: false);
    }

    /// <summary>The node misses writes, and comes back while the only copy that has them is off.</summary>
    private async Task ReturnOutdatedAsync(string node)
    {
        Hosts.Lab.PowerOff(node);
        await cluster.WaitForWritesAsync(GetPeer(node));
        Hosts.Lab.PowerOff(GetPeer(node));
        await cluster.PowerOnAsync(node);
        await Hosts.RunAsync(node, "(mbr resource list || true) | grep '^ *db .* blocked'", isRepeated: true);
        await cluster.PowerOnAsync(GetPeer(node));
    }

    /// <summary>Damages a segment with acknowledged commits that the node has yet to replay, and crashes the primary.</summary>
    private async Task DamageWalAsync(string node, string damage)
    {
        const string Switch = $"{Psql} 'select pg_walfile_name(pg_switch_wal())'";
        var primary = await cluster.WaitForSyncAsync();
        var checkpointer =
            await Hosts.RunAsync(primary, $"{Psql} \"select pid from pg_stat_activity where backend_type = 'checkpointer'\"");
        await Hosts.RunAsync(node, $"{Psql} '{(node == primary ? "checkpoint" : "select pg_wal_replay_pause()")}'");
        var segment = "";

        // A paused replay has read ahead, so the damage is in the third segment.
        for (var count = 0; count < 3; count++)
        {
            segment = (await Hosts.RunAsync(primary, Switch)).Trim();
            await cluster.WaitForWritesAsync();
        }

        await Hosts.RunAsync(node, $"segment={DataDirectory}/pg_wal/{segment}; {damage}");
        await Hosts.RunAsync(primary, $"kill -KILL {checkpointer}");
        await cluster.WaitForWritesAsync(GetPeer(node));
        Assert.Equal(GetPeer(node), await cluster.WaitForSyncAsync());
    }

    private async Task LoseEndOfWalAsync(string node) =>
        await PostgresWalLoss.RunAsync(cluster, hitsPrimary: node == await cluster.WaitForSyncAsync());

    private async Task ChangeWaitSetAsync()
    {
        var primary = await cluster.WaitForSyncAsync();
        await Hosts.RunAsync(primary, $"{Psql} \"alter system set synchronous_standby_names = ''\" -c 'select pg_reload_conf()'");
        await Hosts.RunAsync(primary, $"{Psql} 'select sync_state from pg_stat_replication' | grep -x sync", isRepeated: true);
    }

    private async Task ChangePasswordAsync()
    {
        var primary = await cluster.WaitForSyncAsync();
        await Hosts.RunAsync(
            primary, $"{Psql} \"alter role replicator password 'other'\" -c 'select pg_terminate_backend(pid) from pg_stat_replication'");
    }

    /// <summary>The node gets back data that is older than acknowledged writes, with the identity that the cluster knows.</summary>
    private async Task RestoreAsync(string node, bool isPowerCut)
    {
        await CutAllPowerAsync(node, $"cp -a {DataDirectory} {Snapshot}");
        await cluster.WaitForWritesAsync();
        await cluster.WaitForSyncAsync();
        await cluster.WaitForWritesAsync();
        var restore = $"rm -r {DataDirectory}; mv {Snapshot} {DataDirectory}";
        await (isPowerCut ? CutAllPowerAsync(node, restore) : PowerCycleAsync(node, $"{restore}; {LoseState}"));
    }

    /// <summary>The query keeps a lock that the replay needs, and the secondary's connection ends meanwhile.</summary>
    private async Task HoldUpReplayAsync()
    {
        var primary = await cluster.WaitForSyncAsync();
        var (secondary, marker) = (GetPeer(primary), $"cat {DataDirectory}/membership.json");
        var before = await Hosts.RunAsync(secondary, marker);
        await Hosts.RunAsync(secondary, $"{Psql} 'select pg_sleep(20), count(*) from orders' app &>/dev/null </dev/null &");
        await Hosts.RunAsync(secondary, $"{Psql} 'select wait_event from pg_stat_activity' | grep PgSleep", isRepeated: true);
        await Hosts.RunAsync(
            primary, $"{Psql} 'begin; lock orders; commit' -c 'select pg_terminate_backend(pid) from pg_stat_replication' app");
        await Hosts.RunAsync(
            secondary, $"if {Psql} 'select wait_event from pg_stat_activity' | grep PgSleep; then exit 1; fi", isRepeated: true);
        await cluster.WaitForSyncAsync();
        Assert.Equal(before, await Hosts.RunAsync(secondary, marker));
    }

    private async Task ChangeLimitAsync(string node) => await Hosts.RunAsync(
        node, $"{Psql} 'alter system set max_connections = {(++_limitChanges % 2 == 0 ? 100 : 140)}'; mbr resource restart db");

    private Task<string> AddRulesAsync(string node, string rules) =>
        Hosts.RunAsync(node, $"nft 'table ip fault {{ chain in {{ type filter hook input priority 0; {rules}; }}; }}'");
}
