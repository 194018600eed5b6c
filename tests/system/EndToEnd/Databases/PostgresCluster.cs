using System.Globalization;
using Xunit;

namespace Membership.EndToEnd.Databases;

/// <summary>The cluster of docs/operating/postgresql.md, with one client for each node that keeps writing numbered records.</summary>
internal sealed class PostgresCluster(Action<string> output) : IDisposable
{
    public const string DataDirectory = "/var/lib/postgresql/15/main";
    public const string Witness = "witness";

    private const string AcknowledgedFile = "/var/lib/acknowledged";
    private const string CreateSocketDirectory = "install -d -o postgres /run/postgresql";

    /// <summary>Does what the package's installation scripts do.</summary>
    private const string AptGet = $"""
        #!/bin/sh -e
        id postgres || useradd --system --user-group --home-dir /var/lib/postgresql postgres
        rm -rf /etc/postgresql
        install -d -o postgres /var/lib/postgresql /etc/postgresql
        {CreateSocketDirectory}
        pg_createcluster 15 main --locale C.UTF-8 --start -o ssl=off -o shared_buffers=16MB -- --no-sync
        """;

    /// <summary>Stays with one node, so that a former primary is still asked to commit. Prints each acknowledged number.</summary>
    private const string Client = """
        #!/bin/bash
        options='connect_timeout=2 keepalives_idle=1 keepalives_interval=1 tcp_user_timeout=3000 target_session_attrs=read-write'
        while sleep 0.3; do
            seq "$(date +%s%6N)$2" 10 99999999999999999 | sed 's/.*/insert into records select & from pg_sleep(0.02);\n\\echo &/' |
                PGPASSWORD=change-me /usr/lib/postgresql/15/bin/psql -Xq -v ON_ERROR_STOP=1 "host=$1 user=app $options"
        done
        """;

    public static IReadOnlyList<string> Nodes { get; } = ["n1", "n2"];

    public DocumentationTestHosts Hosts { get; } = new([.. Nodes, Witness], output, packageSets: ["databases"]);

    public static string GetPeer(string node) => node == "n1" ? "n2" : "n1";

    /// <summary>Types the page, and starts the clients.</summary>
    public async Task SetUpAsync()
    {
        foreach (var host in Nodes.Append(Witness))
        {
            Hosts.WriteFile(host, "/usr/local/sbin/apt-get", AptGet);

            // The files in /var/log are shown if the test fails.
            await Hosts.RunAsync(
                host, "install -d -m 700 /etc/membership /var/lib/membership/keeper; ln -s /var/log /var/lib/membership/keeper/log");
        }

        foreach (var block in DocumentationTestHosts.ReadCodeBlocks("postgresql.md")) await Hosts.RunBlockAsync(block);
        await QueryAsync("n2", "create table records (n bigint primary key)");
        Hosts.WriteFile(Witness, "/usr/local/sbin/client", Client);
        foreach (var node in Nodes)
            await Hosts.RunAsync(
                Witness, $"setsid client {node} {Hosts.GetHostNumber(node)} >>{AcknowledgedFile} 2>/dev/null </dev/null &");
    }

    /// <summary>Waits until both copies are in sync, and returns the node of the primary.</summary>
    public async Task<string> WaitForSyncAsync()
    {
        var primary = await Hosts.RunAsync(
            "n1",
            """
            list=$(mbr resource list || true); echo "$list" >&2
            grep -q 'db@n. .* secondary, in sync' <<<"$list"
            grep -o 'db@n. .* primary, in sync' <<<"$list"
            """,
            isRepeated: true);
        return primary["db@".Length.."db@n1".Length];
    }

    /// <summary>Waits until more records have been acknowledged, by one particular node if it is given.</summary>
    public Task WaitForWritesAsync(string? node = null)
    {
        var suffix = node is null ? "" : Hosts.GetHostNumber(node).ToString(CultureInfo.InvariantCulture);
        var goal = ReadAcknowledged().Count(line => line.EndsWith(suffix, StringComparison.Ordinal)) + 10;
        return Hosts.RunAsync(Witness, $"(($(grep -c '{suffix}$' {AcknowledgedFile}) >= {goal}))", isRepeated: true);
    }

    /// <summary>Checks that both copies have every record that has been acknowledged so far. Returns their number.</summary>
    public async Task<int> AssertNothingLostAsync()
    {
        var acknowledged = ReadAcknowledged().SkipLast(1).ToList();   // The last line may be incomplete.
        await WaitForWritesAsync();
        foreach (var node in Nodes)
        {
            await Hosts.RunAsync(Witness, $"{FormatQuery(node, "select n from records")} >/var/lib/stored", isRepeated: true);
            Assert.Empty(acknowledged.Except(Hosts.ReadLines(Witness, "/var/lib/stored")));
        }

        return acknowledged.Count;
    }

    public Task<string> QueryAsync(string node, string query) => Hosts.RunAsync(Witness, FormatQuery(node, query));

    public async Task PowerOnAsync(string node)
    {
        await Hosts.RunAsync(node, CreateSocketDirectory);
        await Hosts.PowerOnAsync(node);
    }

    /// <summary>Shows each running node's view of the cluster, to explain a failure.</summary>
    public async Task ShowStatusAsync()
    {
        foreach (var node in Nodes) await Hosts.RunAsync(node, "mbr status || true; mbr resource show db || true");
    }

    public void Dispose() => Hosts.Dispose();

    private IReadOnlyList<string> ReadAcknowledged() => Hosts.ReadLines(Witness, AcknowledgedFile);

    private static string FormatQuery(string node, string query) => $"PGPASSWORD=change-me psql -XAtq -h {node} -U app -c \"{query}\"";
}
