using System.ComponentModel;
using System.Diagnostics;
using System.Text;
using Membership.Keeper.Processes;

namespace Membership.Cli.Demo;

/// <summary>Kills a node's keeper (its resource executor) and the processes it started. By design they outlive the daemon and each other, so the demo must kill them explicitly.</summary>
internal static class KeptProcesses
{
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(5);
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(5);

    /// <summary>Sends SIGKILL to these processes until none is left or the timeout expires. The daemon must have exited first, or it would start a new keeper.</summary>
    /// <param name="keeper">The keeper's directory, or a parent directory of several keepers.</param>
    /// <param name="time">The clock for the poll interval and the timeout.</param>
    public static async Task EndAsync(string keeper, TimeProvider time)
    {
        var began = time.GetTimestamp();
        while (Find(keeper) is { Count: > 0 } left && time.GetElapsedTime(began) < Limit)
        {
            foreach (var process in left) Kill(process);
            await Task.Delay(Pace, time);
        }
    }

    /// <summary>Finds the keepers that were started with this directory, and the processes that they have marked as theirs.</summary>
    private static List<int> Find(string keeper)
    {
        var served = Encoding.UTF8.GetBytes($"--dir\0{keeper}");
        var mark = Encoding.UTF8.GetBytes($"@{keeper}");
        return [.. ProcessEntry.All().Where(entry => ProcessMark.IsOn(entry, mark) || ProcessMark.IsIn(entry.Key.Id, "cmdline", served) is true).Select(static entry => entry.Key.Id)];
    }

    private static void Kill(int id)
    {
        try
        {
            using var process = Process.GetProcessById(id);
            process.Kill();
        }
        catch (Exception gone) when (gone is ArgumentException or InvalidOperationException or Win32Exception)
        {
            // The process has already exited. The next pass finds any that remain.
        }
    }
}
