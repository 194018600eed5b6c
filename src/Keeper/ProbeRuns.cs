using System.Threading.Channels;
using Membership.Keeper.Processes;
using Membership.KeeperContract;

namespace Membership.Keeper;

/// <summary>Runs probes (commands that test whether this node is fit to run a resource) concurrently. The daemon cannot run them, because its sandbox hides the host's /tmp, home directories and most of the file system.</summary>
internal sealed class ProbeRuns(Children children)
{
    /// <summary>The maximum number of concurrent probes. Further probes are not run and their result is reported as unknown.</summary>
    private const int RunsMax = 256;

    private const string Nowhere = "/dev/null";

    /// <summary>A shell wrapper for the probe. If the program is on a hung file system, only the child process blocks, not the keeper.</summary>
    private static readonly string[] Beginning = ["/bin/sh", "-c", "exec \"$@\"", "probe"];

    private static readonly string[] Variables = ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C"];

    private readonly Dictionary<string, Task<bool?>> _running = [];
    private int _waitedFor;   // The number of running probes, excluding those that timed out.

    /// <summary>Runs a probe and sends its result when it exits or times out.</summary>
    /// <param name="from">Receives the result. The result is dropped if the channel is full or closed.</param>
    public async Task AnswerAsync(KeeperCommand.Probe probe, ChannelWriter<KeeperEvent> from) =>
        from.TryWrite(new KeeperEvent.Probed(probe.Number, await Run(probe.Command, TimeSpan.FromMilliseconds(Math.Clamp(probe.TimeoutMs, 1, int.MaxValue)))));

    private Task<bool?> Run(IReadOnlyList<string> command, TimeSpan limit)
    {
        var name = string.Join('\0', command);
        lock (_running)
        {
            // Never run the same command twice at once, even if the first run timed out and cannot be killed.
            if (_running.TryGetValue(name, out var earlier)) return earlier;
            if (Volatile.Read(ref _waitedFor) >= RunsMax) return Task.FromResult<bool?>(null);
            try
            {
                var (process, ended) = children.Start(new ProgramStart([.. Beginning, .. command], "/", Variables, Nowhere));
                Interlocked.Increment(ref _waitedFor);
                var outcome = SucceedsAsync(process, ended, limit);
                _running.Add(name, outcome);
                ForgetAsync(name, ended).LogOnFailure("waiting for a probe to exit");
                return outcome;
            }
            catch (ResourceException)
            {
                return Task.FromResult<bool?>(null);   // The host cannot spawn processes right now, so the probe's result is unknown.
            }
        }
    }

    private async Task<bool?> SucceedsAsync(ProcessKey process, Task<ExitStatus> ended, TimeSpan limit)
    {
        try
        {
            return (await ended.WaitAsync(limit)).IsSuccess;
        }
        catch (TimeoutException)
        {
            _ = Posix.Kill(-process.Id, Posix.SignalKill);
            return false;
        }
        finally
        {
            Interlocked.Decrement(ref _waitedFor);
        }
    }

    private async Task ForgetAsync(string name, Task ended)
    {
        await ended.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);   // Yield, so that the caller has added the entry before it is removed.
        lock (_running) _running.Remove(name);
    }
}
