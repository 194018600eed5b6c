using System.Diagnostics;
using System.Net.Sockets;
using Membership.Namespaces;

namespace Membership.Bench.Locks;

/// <summary>A ZooKeeper ensemble on the loopback interface, with its data directories in memory (/dev/shm).</summary>
internal sealed class ZooKeeperCluster : IDisposable
{
    /// <summary>The path of the server's JAR file in the Debian package. The JAR references all its dependencies.</summary>
    private const string ServerJar = "/usr/share/java/zookeeper.jar";

    private const int PortMin = 32_400;   // Above the ports of etcd.

    private static readonly TimeSpan StartupTimeout = TimeSpan.FromMinutes(1);

    private readonly string _folder = Path.Combine("/dev/shm", $"bench-zookeeper-{Environment.ProcessId}");
    private readonly List<Process> _servers = [];

    public ZooKeeperCluster(int servers)
    {
        var all = Enumerable.Range(1, servers)
            .Select(server => $"server.{server}=127.0.0.1:{PortMin + 100 + server}:{PortMin + 200 + server}")
            .ToList();
        foreach (var server in Enumerable.Range(1, servers))
        {
            var folder = Directory.CreateDirectory(Path.Combine(_folder, $"z{server}")).FullName;
            var settings = Path.Combine(folder, "zoo.cfg");
            File.WriteAllText(Path.Combine(folder, "myid"), $"{server}");
            File.WriteAllLines(
                settings,
                [
                    "tickTime=2000", "initLimit=10", "syncLimit=5", "maxClientCnxns=0", "admin.enableServer=false", $"dataDir={folder}",
                    "clientPortAddress=127.0.0.1", $"clientPort={GetClientPort(server)}", .. all,
                ]);
            string[] arguments =
            [
                "-Xmx512m", "-Dzookeeper.jmx.log4j.disable=true", "-cp", ServerJar, "org.apache.zookeeper.server.quorum.QuorumPeerMain",
                settings,
            ];
            // Null only with UseShellExecute.
            var started = Process.Start(new ProcessStartInfo("java", arguments)
            {
                RedirectStandardOutput = true,
                RedirectStandardError = true,
                WorkingDirectory = folder,
            })!;
            started.BeginOutputReadLine();
            started.BeginErrorReadLine();
            _servers.Add(started);
        }
    }

    public static bool IsInstalled => File.Exists(ServerJar) && ExternalCommand.FindExecutable("java") is not null;

    public static int GetClientPort(int server) => PortMin + server;

    /// <summary>Waits until every server responds. The servers reject all clients until they have elected a leader.</summary>
    public async Task WaitUntilReadyAsync()
    {
        for (var server = 1; server <= _servers.Count; server++)
        {
            var port = GetClientPort(server);
            await Eventually.HoldsAsync($"ZooKeeper responds on port {port}", StartupTimeout, () => IsRespondingAsync(port));
        }
    }

    public void Dispose()
    {
        foreach (var server in _servers)
        {
            server.Kill();
            server.WaitForExit();
            server.Dispose();
        }

        if (Directory.Exists(_folder)) Directory.Delete(_folder, recursive: true);
    }

    private static async Task<bool> IsRespondingAsync(int port)
    {
        try
        {
            await using var locker = new ZooKeeperLocker(port);
            await locker.AcquireAndReleaseAsync("first", CancellationToken.None);
            return true;
        }
        catch (Exception refused) when (refused is SocketException or IOException)
        {
            return false;
        }
    }
}
