using System.Threading.Channels;
using Membership.Keeper.Processes;
using Membership.KeeperContract;

namespace Membership.Keeper;

/// <summary>Runs the commands that speak for this machine, side by side. The daemon cannot: in its sandbox /tmp, home folders and most of the disk are not those of the machine.</summary>
internal sealed class ProbeRuns(Children children)
{
    /// <summary>At the same time; how one more would end is not known.</summary>
    private const int RunsMax = 256;

    private const string Nowhere = "/dev/null";

    /// <summary>The program may lie on a disk that does not answer: then its own process waits for that, and nobody else.</summary>
    private static readonly string[] Beginning = ["/bin/sh", "-c", "exec \"$@\"", "probe"];

    private static readonly string[] Variables = ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C"];

    private readonly Dictionary<string, Task<bool?>> _running = [];
    private int _waitedFor;   // without those that have had their time

    /// <summary>Runs one, and answers when it has ended or its time is over.</summary>
    /// <param name="from">Takes the answer. Who does not read it does not know.</param>
    public async Task AnswerAsync(KeeperCommand.Probe probe, ChannelWriter<KeeperEvent> from) =>
        from.TryWrite(new KeeperEvent.Probed(probe.Number, await Run(probe.Command, TimeSpan.FromMilliseconds(Math.Clamp(probe.TimeoutMs, 1, int.MaxValue)))));

    private Task<bool?> Run(IReadOnlyList<string> command, TimeSpan limit)
    {
        var name = string.Join('\0', command);
        lock (_running)
        {
            // Also one that has had its time and cannot be killed: there is never a second one beside it.
            if (_running.TryGetValue(name, out var earlier)) return earlier;
            if (Volatile.Read(ref _waitedFor) >= RunsMax) return Task.FromResult<bool?>(null);
            try
            {
                var (process, ended) = children.Start(new ProgramStart([.. Beginning, .. command], "/", Variables, Nowhere));
                Interlocked.Increment(ref _waitedFor);
                var outcome = SucceedsAsync(process, ended, limit);
                _running.Add(name, outcome);
                ForgetAsync(name, ended).LogOnFailure("waiting for the end of a probe");
                return outcome;
            }
            catch (ResourceException)
            {
                return Task.FromResult<bool?>(null);   // the machine can start no program now, which says nothing of this one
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
        await ended.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);   // it is remembered first
        lock (_running) _running.Remove(name);
    }
}
