using System.Diagnostics;

namespace Membership.Bench;

/// <summary>An etcd cluster on the loopback interface.</summary>
public sealed class EtcdCluster : IDisposable
{
    private const int PortMin = 32_100;   // Above the ports of the Membership daemons.

    private readonly string _folder;
    private readonly List<Process> _members = [];

    /// <summary>Starts the members. By default, their data directories are in memory.</summary>
    public EtcdCluster(int members, string parentFolder = "/dev/shm")
    {
        _folder = Path.Combine(parentFolder, $"bench-etcd-{Environment.ProcessId}");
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

    /// <summary>Returns the address of a member's API. Members are numbered from 1.</summary>
    public static string GetClientUrl(int member) => $"http://127.0.0.1:{PortMin + member}";

    /// <inheritdoc/>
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
