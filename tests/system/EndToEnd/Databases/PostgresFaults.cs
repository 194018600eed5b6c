using static Membership.EndToEnd.Databases.PostgresCluster;

namespace Membership.EndToEnd.Databases;

/// <summary>The faults that a PostgreSQL cluster must survive. Each one is injected, endured while clients write, and repaired.</summary>
internal sealed class PostgresFaults(PostgresCluster cluster)
{
    private const string Psql = "runuser -u postgres -- psql -XAtq -c";

    /// <summary>Each fault by its name. Its argument is the node that it hits.</summary>
    public IReadOnlyList<(string Name, Func<string, Task> Run)> All =>
    [
        ("power loss", node => PowerCycleAsync(node, whileOff: "true")),
        ("wiped data directory", node => PowerCycleAsync(node, $"rm -r {DataDirectory}")),
        ("wiped disk", node => PowerCycleAsync(node, $"rm -r {DataDirectory}; find /var/lib/membership -type f -delete")),
        ("power cut of both nodes", CutAllPowerAsync),
        ("ring partition", node => DropAsync(node, "udp dport 5405")),
        ("replication partition", node => DropAsync(node, "meta l4proto tcp")),
        ("partition of both", node => DropAsync(node, "")),
        ("partition from the peer and the witness", IsolateAsync),
        ("freeze", FreezeAsync),
        ("move", node => Hosts.RunAsync(node, $"mbr resource move db {node}; mbr resource move db")),
        ("killed postmaster", node => Hosts.RunAsync(node, $"kill -KILL $(head -n 1 {DataDirectory}/postmaster.pid)")),
        ("killed keeper", node => Hosts.RunAsync(node, "pkill -KILL -f 'membership-[k]eeper(.dll)? '")),
        ("return of an outdated copy", ReturnOutdatedAsync),
        ("killed backend", node => Hosts.RunAsync(
            node, $"kill -KILL $({Psql} \"select pid from pg_stat_activity where backend_type = 'checkpointer'\")")),
        ("reset of all settings", node => Hosts.RunAsync(node, $"{Psql} 'alter system reset all' -c 'select pg_reload_conf()'")),
        ("changed wait set", _ => ChangeWaitSetAsync()),
        ("changed replication password", _ => ChangePasswordAsync()),
    ];

    private DocumentationTestHosts Hosts => cluster.Hosts;

    private async Task PowerCycleAsync(string node, string whileOff)
    {
        Hosts.PowerOff(node);
        await cluster.WaitForWritesAsync(GetPeer(node));
        await Hosts.RunAsync(node, whileOff);
        await cluster.PowerOnAsync(node);
    }

    private async Task CutAllPowerAsync(string first)
    {
        foreach (var node in Nodes) Hosts.PowerOff(node);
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
        Hosts.SetFrozen(node, isFrozen: true);
        await cluster.WaitForWritesAsync(GetPeer(node));
        Hosts.SetFrozen(node, isFrozen: false);
    }

    /// <summary>The node misses writes, and comes back while the only copy that has them is off.</summary>
    private async Task ReturnOutdatedAsync(string node)
    {
        Hosts.PowerOff(node);
        await cluster.WaitForWritesAsync(GetPeer(node));
        Hosts.PowerOff(GetPeer(node));
        await cluster.PowerOnAsync(node);
        await Hosts.RunAsync(node, "(mbr resource list || true) | grep '^ *db .* blocked'", isRepeated: true);
        await cluster.PowerOnAsync(GetPeer(node));
    }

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

    private Task<string> AddRulesAsync(string node, string rules) =>
        Hosts.RunAsync(node, $"nft 'table ip fault {{ chain in {{ type filter hook input priority 0; {rules}; }}; }}'");
}
