using System.Diagnostics;

namespace Membership.Bench.Locks;

/// <summary>An etcd cluster on the loopback interface, with its data directories in memory (/dev/shm).</summary>
internal sealed class EtcdCluster : IDisposable
{
    private const int PortMin = 32_100;   // Above the ports of the Membership daemons.

    private readonly string _folder = Path.Combine("/dev/shm", $"bench-etcd-{Environment.ProcessId}");
    private readonly List<Process> _members = [];

    public EtcdCluster(int members)
    {
        var all = string.Join(',', Enumerable.Range(1, members).Select(member => $"e{member}={GetPeerUrl(member)}"));
        foreach (var member in Enumerable.Range(1, members))
        {
            string[] arguments =
            [
                "--name", $"e{member}", "--data-dir", Path.Combine(_folder, $"e{member}"), "--log-level", "error",
                "--listen-client-urls", GetClientUrl(member), "--advertise-client-urls", GetClientUrl(member),
                "--listen-peer-urls", GetPeerUrl(member), "--initial-advertise-peer-urls", GetPeerUrl(member), "--initial-cluster", all,
            ];
            // Null only with UseShellExecute.
            _members.Add(Process.Start(new ProcessStartInfo("etcd", arguments) { RedirectStandardError = true })!);
        }
    }

    public static string GetClientUrl(int member) => $"http://127.0.0.1:{PortMin + member}";

    public void Dispose()
    {
        foreach (var member in _members)
        {
            member.Kill();
            member.WaitForExit();
            member.Dispose();
        }

        if (Directory.Exists(_folder)) Directory.Delete(_folder, recursive: true);
    }

    private static string GetPeerUrl(int member) => $"http://127.0.0.1:{PortMin + 100 + member}";
}
