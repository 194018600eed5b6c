using System.Globalization;
using System.Text.RegularExpressions;
using Xunit;

namespace Membership.EndToEnd.Databases;

/// <summary>The cluster of docs/recipes/postgresql.md, with one client for each node that keeps writing numbered records.</summary>
/// <param name="labOptions">Options of <c>lab.sh up</c>.</param>
internal sealed partial class PostgresCluster(Action<string> output, params string[] labOptions) : IDisposable
{
    public const string DataDirectory = "/var/lib/postgresql/17/main";
    public const string Witness = "witness";
    public const string Psql = "runuser -u postgres -- psql -XAtq";

    /// <summary>An edit for <see cref="ApplyAsync"/>.</summary>
    public const string RequireTwoCopies = "/copies:/a \\    min_in_sync: 2";

    /// <summary>The file with one line for each acknowledged record.</summary>
    public const string AcknowledgedFile = "/lab/acknowledged";

    /// <summary>Avoids Debian's wrapper, which costs more processor time than a query.</summary>
    private const string PlainPsql = "/usr/lib/postgresql/17/bin/psql";

    /// <summary>Stays with one node, so that a former primary is still asked to commit. Prints each acknowledged number.</summary>
    private const string Client = """
        #!/bin/bash
        options='connect_timeout=2 keepalives_idle=1 keepalives_interval=1 tcp_user_timeout=3000 target_session_attrs=read-write'
        while sleep 0.3; do
            seq "$(date +%s%6N)$2" 10 99999999999999999 | sed 's/.*/insert into records select & from pg_sleep(0.02);\n\\echo &/' |
                PGPASSWORD=change-me /usr/lib/postgresql/17/bin/psql -Xq -v ON_ERROR_STOP=1 "host=$1 user=app $options"
        done
        """;

    public static IReadOnlyList<string> Nodes { get; } = ["n1", "n2"];

    public ManualHosts Hosts { get; } = new([.. Nodes, Witness], output, labOptions);

    /// <summary>The major version that stands for the manual's 17.</summary>
    public string Version { get; set; } = "17";

    /// <summary>A command that each node runs whenever it has been powered on.</summary>
    public string BootCommand { get; set; } = "true";

    /// <summary>Undoes the lab's precautions, so that the server runs as after the installation of its package.</summary>
    private string InstallScript => $"""
        pg_dropcluster 17 main
        pg_createcluster {Version} main --locale C.UTF-8 -s /var/run/postgresql --start -o ssl=off -o shared_buffers=16MB -- --no-sync
        systemctl enable postgresql
        install -d -o postgres /lab/backup
        ln -s /lab/backup /srv/backup
        """;

    public static string GetPeer(string node) => node == "n1" ? "n2" : "n1";

    /// <summary>Edits the configuration with a script for <c>sed</c>, and applies it.</summary>
    public static Task<string> ApplyAsync(ManualHosts hosts, string edit) =>
        hosts.RunAsync("n1", $"sed -i '{edit}' /etc/membership/membership.yaml; mbr config apply --yes");

    /// <summary>Sets the cluster up, whose primary is then n2, runs the steps, and checks that no acknowledged record is lost.</summary>
    public async Task TestAsync(Func<PostgresCluster, ManualHosts, Task> steps)
    {
        try
        {
            await SetUpAsync();
            await steps(this, Hosts);
            await AssertNothingLostAsync();
        }
        finally
        {
            await ShowStatusAsync();
        }
    }

    /// <summary>Types the page up to its switchover, and starts the clients.</summary>
    public async Task SetUpAsync()
    {
        foreach (var host in Nodes) await Hosts.RunAsync(host, InstallScript);
        await TypeAsync("recipes/postgresql.md", "Install PostgreSQL");
        await TypeAsync(
            "recipes/postgresql.md", "Create the cluster", "Add the resources", "Promote the first primary", "Connect", "Switch over");
        await QueryAsync("n2", "create table records (n bigint primary key)");
        await Hosts.RunAsync(Witness, $": >{AcknowledgedFile}");
        Hosts.Lab.WriteFile(Witness, "/usr/local/sbin/client", Client);
        await StartClientsAsync();
    }

    /// <summary>Runs the commands of some sections of a page.</summary>
    public Task TypeAsync(string page, params string[] sections) => TypeAsync(page, static text => text, sections);

    /// <param name="adapt">Replaces an example value in the commands.</param>
    public async Task TypeAsync(string page, Func<string, string> adapt, params string[] sections)
    {
        foreach (var section in sections)
        {
            var blocks = ManualHosts.ReadCodeBlocks(page).Where(block => block.Section == section).ToList();
            Assert.NotEmpty(blocks);
            foreach (var block in blocks)
                await Hosts.RunBlockAsync(block with { Text = adapt(ManualVersion().Replace(block.Text, Version)) });
        }
    }

    /// <summary>Serves the web page and the metrics on port 7800 of each node, which needs a restart of the daemons.</summary>
    public async Task EnableWebPageAsync()
    {
        await Hosts.RunAsync(
            "n1",
            """sed -i '1i api: { page: "127.0.0.1:7800", page_shows: names }' /etc/membership/membership.yaml; mbr config apply --yes""");
        foreach (var node in Nodes)
        {
            await WaitForSyncAsync();
            await Hosts.RunAsync(node, "systemctl stop membershipd; systemctl start membershipd");
        }

        await WaitForSyncAsync();
    }

    public async Task StartClientsAsync()
    {
        foreach (var node in Nodes)
            await Hosts.RunAsync(
                Witness, $"setsid client {node} {Hosts.GetHostNumber(node)} >>{AcknowledgedFile} 2>/dev/null </dev/null &");
    }

    /// <summary>Stops the clients, and forgets the records that were acknowledged after the given number of them.</summary>
    public Task StopClientsAsync(int keptRecords) =>
        Hosts.RunAsync(Witness, $"pkill -x client; pkill -x psql || true; sed -i '{keptRecords + 1},$d' {AcknowledgedFile}");

    /// <summary>Waits until both copies are in sync, and no changed limit restarts the secondary. Returns the primary.</summary>
    public async Task<string> WaitForSyncAsync()
    {
        // The queries come first, because they are far cheaper than a start of mbr.
        var primary = await Hosts.RunAsync(
            "n1",
            $"""
            export PGPASSWORD=change-me PGUSER=app PGCONNECT_TIMEOUT=2
            query="select setting || ' ' || source from pg_settings where name = 'max_connections'"
            read -r needed _ < <({PlainPsql} -XAtc "$query" 'host=n1,n2 target_session_attrs=primary')
            query+=' and exists (select from pg_stat_wal_receiver)'
            read -r limit source < <({PlainPsql} -XAtc "$query" 'host=n1,n2 target_session_attrs=standby')
            [[ $limit -eq $needed || ($limit -gt $needed && $source != 'command line') ]]
            list=$(mbr resource list || true); echo "$list" >&2
            grep -q 'db@n. .* secondary, in sync' <<<"$list"
            grep -o 'db@n. .* primary, in sync' <<<"$list"
            """,
            isRepeated: true);
        return primary["db@".Length.."db@n1".Length];
    }

    /// <summary>Waits until a line of a node's <c>mbr status</c> matches a pattern.</summary>
    public Task WaitForStatusAsync(string node, string pattern) =>
        Hosts.RunAsync(node, $"(mbr status || true) | grep '{pattern}'", isRepeated: true);

    /// <summary>Waits until a line of a node's <c>mbr resource list</c> matches a pattern.</summary>
    public Task WaitForListAsync(string node, string pattern) =>
        Hosts.RunAsync(node, $"(mbr resource list || true) | grep '{pattern}'", isRepeated: true);

    /// <summary>Switches over as soon as the node is ready, and waits until the former primary is in sync.</summary>
    public async Task MoveAsync(string node)
    {
        await Hosts.RunAsync(node, $"mbr resource move db {node}; mbr resource move db", isRepeated: true);
        Assert.Equal(node, await WaitForSyncAsync());
    }

    /// <summary>Returns the file with a copy's identity, which a rewind and a full copy change.</summary>
    public Task<string> ReadMarkerAsync(string node) => Hosts.RunAsync(node, $"cat {DataDirectory}/membership.json");

    /// <summary>Returns a value that a rewind keeps, and a full copy changes.</summary>
    public Task<string> ReadDirectoryIdAsync(string node) => Hosts.RunAsync(node, $"stat -c '%i %W' {DataDirectory}/base");

    /// <summary>Returns the process id and the start time of a node's server, which must be running.</summary>
    public Task<string> ReadPostmasterAsync(string node) =>
        Hosts.RunAsync(node, $"cd {DataDirectory}; kill -0 $(head -n 1 postmaster.pid); sed -n '1p;3p' postmaster.pid");

    /// <summary>Waits until more records have been acknowledged, by one particular node if it is given.</summary>
    public Task WaitForWritesAsync(string? node = null, int count = 10)
    {
        var suffix = node is null ? "" : Hosts.GetHostNumber(node).ToString(CultureInfo.InvariantCulture);
        var goal = ReadAcknowledged().Count(line => line.EndsWith(suffix, StringComparison.Ordinal)) + count;
        return Hosts.RunAsync(Witness, $"(($(grep -c '{suffix}$' {AcknowledgedFile}) >= {goal}))", isRepeated: true);
    }

    /// <summary>Checks that both copies have every record that has been acknowledged so far. Returns their number.</summary>
    public async Task<int> AssertNothingLostAsync()
    {
        var acknowledged = ReadAcknowledged().SkipLast(1).ToList();   // The last line may be incomplete.
        await WaitForWritesAsync();
        foreach (var node in Nodes) Assert.Empty(acknowledged.Except(await ReadStoredAsync(node)));
        return acknowledged.Count;
    }

    public string[] ReadAcknowledged() => Hosts.Lab.ReadLines(Witness, AcknowledgedFile);

    /// <summary>Returns the records that a copy has, as soon as it answers.</summary>
    public async Task<IReadOnlyList<string>> ReadStoredAsync(string node)
    {
        await Hosts.RunAsync(Witness, $"{FormatQuery(node, "select n from records")} >/var/lib/stored", isRepeated: true);
        return Hosts.Lab.ReadLines(Witness, "/var/lib/stored");
    }

    public Task<string> QueryAsync(string node, string query) => Hosts.RunAsync(Witness, FormatQuery(node, query));

    public async Task PowerOnAsync(string node)
    {
        Hosts.Lab.PowerOn(node);
        await Hosts.RunAsync(node, BootCommand);
    }

    /// <summary>Shows each running node's view of the cluster, to explain a failure.</summary>
    public async Task ShowStatusAsync()
    {
        foreach (var node in Nodes.Where(Hosts.Lab.IsRunning))
            await Hosts.RunAsync(node, "mbr status || true; mbr resource show db || true; tail -n 60 /var/log/postgresql/*.log || true");
    }

    public void Dispose() => Hosts.Dispose();

    [GeneratedRegex(@"\b17\b")]
    private static partial Regex ManualVersion();

    private static string FormatQuery(string node, string query) =>
        $"PGPASSWORD=change-me {PlainPsql} -XAtq -h {node} -U app -c \"{query}\"";
}
