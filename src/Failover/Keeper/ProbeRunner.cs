using System.Threading.Channels;
using Membership.Keeper.Processes;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper;

/// <summary>
/// Runs probes (commands that test whether this node is fit to run a resource) concurrently. The daemon cannot run them, because its
/// sandbox hides the host's /tmp, home directories and most of the file system.
/// </summary>
internal sealed class ProbeRunner(ChildProcesses children, TimeProvider time)
{
    /// <summary>The maximum number of concurrent probes. Further probes are not run and their result is reported as unknown.</summary>
    private const int ConcurrentProbesMax = 256;

    private const string NullDevice = "/dev/null";

    /// <summary>
    /// A shell wrapper for the probe. If the program is on a hung file system, only the child process blocks, not the keeper.
    /// </summary>
    private static readonly string[] ShellWrapper = ["/bin/sh", "-c", "exec \"$@\"", "probe"];

    private static readonly string[] ProbeEnvironment = ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C"];

    private readonly Dictionary<string, Task<bool?>> _runningProbes = [];
    private int _activeCount;   // The number of running probes, excluding those that timed out.

    /// <summary>Runs a probe and sends its result when it exits or times out.</summary>
    /// <param name="from">Receives the result. The result is dropped if the channel is full or closed.</param>
    public async Task HandleAsync(KeeperCommand.Probe probe, ChannelWriter<KeeperEvent> from) =>
        from.TryWrite(new KeeperEvent.ProbeResult(
            probe.Number, await Run(probe.Command, TimeSpan.FromMilliseconds(Math.Clamp(probe.TimeoutMs, 1, int.MaxValue)))));

    private Task<bool?> Run(IReadOnlyList<string> command, TimeSpan timeout)
    {
        var name = string.Join('\0', command);
        lock (_runningProbes)
        {
            // Never run the same command twice at once, even if the first run timed out and cannot be killed.
            if (_runningProbes.TryGetValue(name, out var earlier)) return earlier;
            if (Volatile.Read(ref _activeCount) >= ConcurrentProbesMax) return Task.FromResult<bool?>(null);
            try
            {
                var (process, exited) = children.Start(new SpawnRequest([.. ShellWrapper, .. command], "/", ProbeEnvironment, NullDevice));
                Interlocked.Increment(ref _activeCount);
                var outcome = WaitForResultAsync(process, exited, timeout);
                _runningProbes.Add(name, outcome);
                RemoveOnExitAsync(name, exited).LogOnFailure("waiting for a probe to exit");
                return outcome;
            }
            catch (ResourceException)
            {
                return Task.FromResult<bool?>(null);   // The host cannot spawn processes right now, so the probe's result is unknown.
            }
        }
    }

    private async Task<bool?> WaitForResultAsync(ProcessKey process, Task<ExitStatus> exited, TimeSpan timeout)
    {
        try
        {
            return (await exited.WaitAsync(timeout, time)).IsSuccess;
        }
        catch (TimeoutException)
        {
            _ = ProcessCalls.Kill(-process.Id, ProcessCalls.SignalKill);
            return false;
        }
        finally
        {
            Interlocked.Decrement(ref _activeCount);
        }
    }

    private async Task RemoveOnExitAsync(string name, Task exited)
    {
        // Yield, so that the caller has added the entry before it is removed.
        await exited.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        lock (_runningProbes) _runningProbes.Remove(name);
    }
}
