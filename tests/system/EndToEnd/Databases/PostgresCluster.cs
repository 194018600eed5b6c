using System.Globalization;
using System.Text.RegularExpressions;
using Xunit;

namespace Membership.EndToEnd.Databases;

/// <summary>The cluster of docs/recipes/postgresql.md, with one client for each node that keeps writing numbered records.</summary>
/// <param name="otherVersion">A set of <c>tests/system/unpack-postgresql.sh</c>, whose version replaces Debian's.</param>
internal sealed partial class PostgresCluster(Action<string> output, string? otherVersion = null) : IDisposable
{
    public const string DataDirectory = "/var/lib/postgresql/15/main";
    public const string Witness = "witness";
    public const string Psql = "runuser -u postgres -- psql -XAtq";

    /// <summary>An edit for <see cref="ApplyAsync"/>.</summary>
    public const string RequireTwoCopies = "/copies:/a \\    min_in_sync: 2";

    /// <summary>Simulates a boot. Without a new boot id, the keeper would adopt the resources of the previous boot.</summary>
    public const string BootScript =
        $"{CreateSocketDirectory}; cd /proc/sys/kernel/random; cat uuid >/run/boot-id; mount --bind /run/boot-id boot_id";

    private const string CreateSocketDirectory = "install -d -o postgres /run/postgresql";

    /// <summary>Avoids Debian's wrapper, which costs more processor time than a query.</summary>
    private const string PlainPsql = "/usr/lib/postgresql/15/bin/psql";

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

    public DocumentationTestHosts Hosts { get; } =
        new([.. Nodes, Witness], output, packageSets: otherVersion is null ? ["databases"] : ["databases", otherVersion]);

    /// <summary>The major version that stands for the manual's 15.</summary>
    public string Version { get; set; } =
        otherVersion is null ? "15" : File.ReadAllText(Path.Join(PackagedHost.GetSetDirectory(otherVersion), "packages")).Trim();

    /// <summary>A directory that all hosts share.</summary>
    public string SharedDirectory { get; } = Directory.CreateTempSubdirectory("membership-shared.").FullName;

    /// <summary>The file with one line for each acknowledged record.</summary>
    public string AcknowledgedFile => Path.Join(SharedDirectory, "acknowledged");

    /// <summary>A command that each node runs whenever it has been powered on.</summary>
    public string BootCommand { get; set; } = "true";

    /// <summary>Does what the installation scripts of the packages do.</summary>
    private string AptGet => $"""
        #!/bin/sh -e
        if [ "$3" = pgbackrest ]; then
            install -d -o postgres /var/log/pgbackrest /etc/pgbackrest/conf.d {SharedDirectory}/backup
            printf '[global]\nlock-path=/run/postgresql\nlog-level-file=off\n' >/etc/pgbackrest/conf.d/host.conf
            ln -s {SharedDirectory}/backup /srv/backup
            chmod 755 {SharedDirectory}
        fi
        [ "$3" = postgresql ] || exit 0
        {FormatInstallScript(Version)}
        """;

    /// <summary>Returns the commands that create the account and a running database cluster, as Debian's packages do.</summary>
    public static string FormatInstallScript(string version) => $"""
        id postgres || useradd --system --user-group --home-dir /var/lib/postgresql postgres
        rm -rf /etc/postgresql
        install -d -o postgres /var/lib/postgresql /etc/postgresql /var/log/postgresql
        {CreateSocketDirectory}
        pg_createcluster {version} main --locale C.UTF-8 -s /var/run/postgresql --start -o ssl=off -o shared_buffers=16MB -- --no-sync
        """;

    public static string GetPeer(string node) => node == "n1" ? "n2" : "n1";

    /// <summary>Edits the configuration with a script for <c>sed</c>, and applies it.</summary>
    public static Task<string> ApplyAsync(DocumentationTestHosts hosts, string edit) =>
        hosts.RunAsync("n1", $"sed -i '{edit}' /etc/membership/membership.yaml; mbr config apply --yes");

    /// <summary>Sets the cluster up, whose primary is then n2, runs the steps, and checks that no acknowledged record is lost.</summary>
    public async Task TestAsync(Func<PostgresCluster, DocumentationTestHosts, Task> steps)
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
        foreach (var host in Nodes) Hosts.WriteFile(host, "/usr/local/sbin/apt-get", AptGet);
        await TypeAsync("recipes/postgresql.md", "Install PostgreSQL");
        await TypeAsync(
            "recipes/postgresql.md", "Create the cluster", "Add the resources", "Promote the first primary", "Connect", "Switch over");
        await QueryAsync("n2", "create table records (n bigint primary key)");
        await File.WriteAllTextAsync(AcknowledgedFile, "");
        Hosts.WriteFile(Witness, "/usr/local/sbin/client", Client);
        await StartClientsAsync();
    }

    /// <summary>Runs the commands of some sections of a page.</summary>
    public Task TypeAsync(string page, params string[] sections) => TypeAsync(page, static text => text, sections);

    /// <param name="adapt">Replaces an example value in the commands.</param>
    public async Task TypeAsync(string page, Func<string, string> adapt, params string[] sections)
    {
        foreach (var section in sections)
        {
            var blocks = DocumentationTestHosts.ReadCodeBlocks(page).Where(block => block.Section == section).ToList();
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

    /// <summary>Ends a node's keeper, which leaves its resources running, and waits until the daemon has started another.</summary>
    public async Task RestartKeeperAsync(string node)
    {
        const string FindKeeper = "pgrep -f 'membership-[k]eeper(.dll)? --dir'";
        await Hosts.RunAsync(node, $"pid=$({FindKeeper}); kill $pid; while kill -0 $pid 2>/dev/null; do sleep 0.05; done");
        await Hosts.RunAsync(node, FindKeeper, isRepeated: true);
    }

    /// <summary>Returns the file with a copy's identity, which a rewind and a full copy change.</summary>
    public Task<string> ReadMarkerAsync(string node) => Hosts.RunAsync(node, $"cat {DataDirectory}/membership.json");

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

    public string[] ReadAcknowledged() => File.ReadAllLines(AcknowledgedFile);

    /// <summary>Returns the records that a copy has, as soon as it answers.</summary>
    public async Task<IReadOnlyList<string>> ReadStoredAsync(string node)
    {
        await Hosts.RunAsync(Witness, $"{FormatQuery(node, "select n from records")} >/var/lib/stored", isRepeated: true);
        return Hosts.ReadLines(Witness, "/var/lib/stored");
    }

    public Task<string> QueryAsync(string node, string query) => Hosts.RunAsync(Witness, FormatQuery(node, query));

    public async Task PowerOnAsync(string node)
    {
        await Hosts.RunAsync(node, BootScript);
        await Hosts.PowerOnAsync(node);
        await Hosts.RunAsync(node, BootCommand);
    }

    /// <summary>Shows each running node's view of the cluster, to explain a failure.</summary>
    public async Task ShowStatusAsync()
    {
        foreach (var node in Nodes) await Hosts.RunAsync(node, "mbr status || true; mbr resource show db || true");
    }

    public void Dispose()
    {
        try
        {
            Hosts.Dispose();
        }
        finally
        {
            Directory.Delete(SharedDirectory, recursive: true);
        }
    }

    [GeneratedRegex(@"\b15\b")]
    private static partial Regex ManualVersion();

    private static string FormatQuery(string node, string query) =>
        $"PGPASSWORD=change-me {PlainPsql} -XAtq -h {node} -U app -c \"{query}\"";
}
