using System.ComponentModel;
using System.Diagnostics;
using System.Text;
using Membership.Linux;

namespace Membership.Cli.Demo;

/// <summary>
/// Kills a node's keeper (its resource executor) and the processes it started. By design they outlive the daemon and each other, so the
/// demo must kill them explicitly.
/// </summary>
internal static class KeeperProcesses
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(5);
    private static readonly TimeSpan KillTimeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Sends SIGKILL to these processes until none is left or the timeout expires. The daemon must have exited first, or it would start a
    /// new keeper.
    /// </summary>
    /// <param name="keeperDirectory">The keeper's directory, or a parent directory of several keepers.</param>
    /// <param name="time">The clock for the poll interval and the timeout.</param>
    public static async Task KillAllAsync(string keeperDirectory, TimeProvider time)
    {
        var startedAt = time.GetTimestamp();
        while (Find(keeperDirectory) is { Count: > 0 } remaining && time.GetElapsedTime(startedAt) < KillTimeout)
        {
            foreach (var process in remaining) Kill(process);
            await Task.Delay(PollInterval, time);
        }
    }

    /// <summary>Finds the keepers that were started with this directory, and the processes that they have marked as theirs.</summary>
    private static List<int> Find(string keeperDirectory)
    {
        var directoryArgument = Encoding.UTF8.GetBytes($"--dir\0{keeperDirectory}");
        var mark = Encoding.UTF8.GetBytes($"@{keeperDirectory}");
        return
        [
            .. ProcessEntry.EnumerateAll()
                .Where(entry =>
                    ProcessMarker.HasMarker(entry, mark)
                    || ProcessMarker.ProcFileContains(entry.Key.Id, "cmdline", directoryArgument) is true)
                .Select(static entry => entry.Key.Id),
        ];
    }

    private static void Kill(int id)
    {
        try
        {
            using var process = Process.GetProcessById(id);
            process.Kill();
        }
        catch (Exception error) when (error is ArgumentException or InvalidOperationException or Win32Exception)
        {
            // The process has already exited. The next pass finds any that remain.
        }
    }
}
