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

    /// <summary>Simulates a boot. Without a new boot id, the keeper would adopt the resources of the previous boot.</summary>
    public const string BootScript =
        $"{CreateSocketDirectory}; cd /proc/sys/kernel/random; cat uuid >/run/boot-id; mount --bind /run/boot-id boot_id";

    private const string CreateSocketDirectory = "install -d -o postgres /run/postgresql";

    /// <summary>A directory that all hosts share.</summary>
    private readonly string _shared = Directory.CreateTempSubdirectory("membership-shared.").FullName;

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

    /// <summary>The file with one line for each acknowledged record.</summary>
    public string AcknowledgedFile => Path.Join(_shared, "acknowledged");

    /// <summary>A command that each node runs whenever it has been powered on.</summary>
    public string BootCommand { get; set; } = "true";

    /// <summary>Does what the installation scripts of the packages do.</summary>
    private string AptGet => $"""
        #!/bin/sh -e
        if [ "$3" = pgbackrest ]; then
            install -d -o postgres /var/log/pgbackrest /etc/pgbackrest/conf.d {_shared}/backup
            printf '[global]\nlock-path=/run/postgresql\nlog-level-file=off\n' >/etc/pgbackrest/conf.d/host.conf
            ln -s {_shared}/backup /srv/backup
            chmod 755 {_shared}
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
        var primary = await Hosts.RunAsync(
            "n1",
            """
            export PGPASSWORD=change-me PGUSER=app PGCONNECT_TIMEOUT=2
            query="select setting || ' ' || source from pg_settings where name = 'max_connections'"
            read -r needed _ < <(psql -XAtc "$query" 'host=n1,n2 target_session_attrs=primary')
            read -r limit source < <(psql -XAtc "$query" 'host=n1,n2 target_session_attrs=standby')
            [[ $limit -eq $needed || ($limit -gt $needed && $source != 'command line') ]]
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
            Directory.Delete(_shared, recursive: true);
        }
    }

    private string[] ReadAcknowledged() => File.ReadAllLines(AcknowledgedFile);

    [GeneratedRegex(@"\b15\b")]
    private static partial Regex ManualVersion();

    private static string FormatQuery(string node, string query) => $"PGPASSWORD=change-me psql -XAtq -h {node} -U app -c \"{query}\"";
}
