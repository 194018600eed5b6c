using Membership.Namespaces;

namespace Membership.EndToEnd.Corosync;

/// <summary>
/// Hosts n1, n2 and so on that serve corosync's interfaces, either with Debian's corosync or with Membership and the bridge. Each has
/// the program in the folder <c>client</c>. The server runs outside systemd, so that a test can stop, kill and replace it.
/// </summary>
internal sealed class CorosyncCluster : IDisposable
{
    /// <summary>The job that serves the clients: corosync or the bridge.</summary>
    public const string Server = "server";

    /// <summary>A command that succeeds while the host's daemon runs.</summary>
    public const string IsDaemonRunning = "pgrep --exact --runstates R,S,D,T membershipd";

    private readonly bool _isRealCorosync;
    private readonly Action<string> _output;

    public CorosyncCluster(int nodes, Action<string> output, bool isRealCorosync = false)
    {
        (_isRealCorosync, _output) = (isRealCorosync, output);
        Names = [.. Enumerable.Range(1, nodes).Select(static id => $"n{id}")];
        Hosts = new ManualHosts(Names, output);
    }

    public IReadOnlyList<string> Names { get; }

    public ManualHosts Hosts { get; }

    /// <summary>Lists the nodes in corosync.conf from the highest id to the lowest.</summary>
    public bool IsListReversed { get; init; }

    /// <summary>Compiles the client and configures all hosts.</summary>
    public async Task InstallAsync()
    {
        foreach (var host in Names) Hosts.Lab.WriteFile(host, "/etc/corosync/corosync.conf", FormatConfiguration());
        var bridge = Hosts.Lab.Share(Path.GetDirectoryName(ExecutablesUnderTest.CorosyncBridgePath)!, "bridge");
        var sources = Hosts.Lab.Share(Path.Join(ExecutablesUnderTest.RepositoryRoot, "tests/system/EndToEnd/Corosync/client"), "sources");
        await RunAsync("n1", $"""
            cd /lab
            gcc -Wall -Werror -o client {sources}/*.c -lcpg -lquorum -lvotequorum -lcmap -lcfg -lcorosync_common
            mkdir membership
            mbr config import /etc/corosync/corosync.conf --out membership
            """);
        foreach (var host in Names)
            await RunAsync(host, $"ln -s /lab/client {bridge}/membership-corosync /usr/local/sbin; cp -a /lab/membership /etc");
    }

    /// <summary>Installs and starts all nodes.</summary>
    public async Task StartAsync()
    {
        await InstallAsync();
        await StartNodesAsync(Names);
    }

    /// <summary>Starts the nodes that are down, and waits until every node reports the whole cluster.</summary>
    public async Task StartNodesAsync(params IReadOnlyList<string> hosts)
    {
        foreach (var host in hosts)
        {
            Hosts.Lab.PlugCable(host);
            Hosts.Lab.PowerOn(host);
            await StartServerAsync(host);
        }

        foreach (var host in Names) await WaitAsync(host, $"corosync-quorumtool -s | grep 'Total votes: *{Names.Count}'");
    }

    /// <summary>Does what <c>systemctl start corosync</c> does.</summary>
    public async Task StartServerAsync(string host)
    {
        if (!_isRealCorosync) await RunAsync(host, "systemctl start membershipd");
        await SpawnAsync(host, Server, _isRealCorosync ? "corosync -f" : "membership-corosync");
    }

    /// <summary>Does what <c>systemctl stop corosync</c> does, and returns the exit code.</summary>
    public async Task<string> StopServerAsync(string host)
    {
        await SignalAsync(host, Server, "TERM");
        return await WaitForExitAsync(host, Server);
    }

    public Task<string> RunAsync(string host, string script) => Hosts.RunAsync(host, script);

    /// <summary>Repeats a script until it succeeds.</summary>
    public Task<string> WaitAsync(string host, string script) => Hosts.RunAsync(host, script, isRepeated: true);

    /// <summary>Starts a background job. Its process id is in /run/JOB.pid, and its output is appended to /var/log/JOB.out.</summary>
    public Task SpawnAsync(string host, string job, string command) => RunAsync(host, $"""
        rm -f /run/{job}.pid /run/{job}.exit
        setsid -f sh -c '{command} >>/var/log/{job}.out 2>&1 & echo $! >/run/{job}.pid; wait $!; echo $? >/run/{job}.exit' \
            </dev/null >/dev/null 2>&1
        until test -s /run/{job}.pid; do sleep 0.01; done
        """);

    public Task SignalAsync(string host, string job, string signal) => RunAsync(host, $"kill -{signal} $(cat /run/{job}.pid)");

    /// <summary>Waits for the end of a job and returns its exit code.</summary>
    public async Task<string> WaitForExitAsync(string host, string job) => (await WaitAsync(host, $"grep . /run/{job}.exit")).Trim();

    /// <summary>Waits until the last line of a job's output contains a text.</summary>
    public Task WaitForLineAsync(string host, string job, string text) =>
        WaitAsync(host, $"tail -n 1 /var/log/{job}.out | grep -F '{text}'");

    public IReadOnlyList<string> ReadOutput(string host, string job) => Hosts.Lab.ReadLines(host, $"/var/log/{job}.out");

    public void Dispose()
    {
        var logged = Names.SelectMany(host => ReadOutput(host, Server)).ToList();
        foreach (var line in logged) _output(line);
        Hosts.Dispose();
        UnexpectedErrorCollector.ThrowIfAnyIn(logged);
    }

    private static string FormatNode(string name) => $"node {{\nname: {name}\nnodeid: {name[1..]}\nring0_addr: 10.0.0.{name[1..]}\n}}";

    private string FormatConfiguration() => $$"""
        totem {
            version: 2
            cluster_name: shop
            transport: knet
            token: 2000
        }
        nodelist {
        {{string.Join('\n', (IsListReversed ? Names.Reverse() : Names).Select(FormatNode))}}
        }
        quorum {
            provider: corosync_votequorum
            {{(Names.Count == 2 ? "two_node: 1" : "")}}
        }
        logging {
            to_syslog: no
        }
        system {
            sched_rr: no
            move_to_root_cgroup: no
        }

        """;
}
