using Xunit;

namespace Membership.EndToEnd.Databases;

/// <summary>Checks on each node, once a second, that a copy which the cluster shows as in sync has the last acknowledged record.</summary>
internal sealed class SyncClaimWatcher(PostgresCluster cluster)
{
    private const string Report = "/var/lib/sync-claims";

    /// <summary>Writes one line for each sample of a claim: how many samples in a row it has been false.</summary>
    private const string Script = $$"""
        #!/bin/bash
        is_claimed() {
            { printf 'GET /metrics HTTP/1.0\r\nHost: 127.0.0.1:7800\r\n\r\n' >&3 &&
                grep -qF "copy_in_sync{resource=\"db\",node=\"$HOSTNAME\"} 1" <&3; } 3<>/dev/tcp/127.0.0.1/7800
        }
        while sleep 1; do
            record=$(tail -n 2 {{PostgresCluster.AcknowledgedFile}} | head -n 1)
            is_claimed || { false_samples=0; continue; }

            # A record that has been received but not replayed yet is on the disk.
            found=$(PGPASSWORD=change-me PGCONNECT_TIMEOUT=2 /usr/lib/postgresql/17/bin/psql -XAtq -h "$HOSTNAME" -U app \
                -c "select coalesce(pg_last_wal_receive_lsn() > pg_last_wal_replay_lsn(), false)" \
                -c "select exists (select from records where n = $record)") || continue
            if [[ $found != *t* ]] && is_claimed; then ((++false_samples)); else false_samples=0; fi
            echo "$false_samples" >>{{Report}}
        done
        """;

    /// <summary>Restarts both nodes with the metrics, and starts watching.</summary>
    public async Task StartAsync()
    {
        await cluster.EnableWebPageAsync();
        cluster.BootCommand = "setsid watch-claims &>/dev/null </dev/null &";
        foreach (var node in PostgresCluster.Nodes)
        {
            cluster.Hosts.Lab.WriteFile(node, "/usr/local/sbin/watch-claims", Script);
            await cluster.Hosts.RunAsync(node, cluster.BootCommand);
        }
    }

    /// <summary>Checks that no claim was false for more than two polls. Returns the number of samples.</summary>
    public int AssertClaimsWereTrue()
    {
        var samples = PostgresCluster.Nodes.SelectMany(node => cluster.Hosts.Lab.ReadLines(node, Report)).ToList();
        Assert.NotEmpty(samples);
        Assert.DoesNotContain("3", samples);
        return samples.Count;
    }
}
