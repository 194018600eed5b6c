using System.Threading.Channels;
using Membership.Keeper.Processes;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper;

/// <summary>
/// Runs probes (commands that test whether this node is fit to run a resource) concurrently. The daemon cannot run them, because its
/// sandbox hides the host's /tmp, home directories and most of the file system.
/// </summary>
/// <param name="start">Starts a command, and returns its exit and the action that kills it.</param>
internal sealed class ProbeRunner(
    Func<IReadOnlyList<string>, (Task<ExitStatus> Exited, Action Kill)> start, Action<string> log, TimeProvider time)
{
    /// <summary>The maximum number of concurrent probes. Further probes are not run and their result is reported as unknown.</summary>
    private const int ConcurrentProbesMax = 256;

    private const string NullDevice = "/dev/null";

    /// <summary>
    /// A shell wrapper for the probe. If the program is on a hung file system, only the child process blocks, not the keeper.
    /// </summary>
    private static readonly string[] ShellWrapper = ["/bin/sh", "-c", "exec \"$@\"", "probe"];

    private static readonly string[] ProbeEnvironment = ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C"];

    private readonly Dictionary<string, ProbeRun> _runningProbes = [];
    private readonly Dictionary<(string? User, string? Group), ProbeAccount> _accounts = [];
    private int _activeCount;   // The number of running probes, excluding those that timed out.

    /// <param name="Result">Completes at the exit or at the timeout.</param>
    /// <param name="Exited">Completes at the exit, which follows a timeout with some delay.</param>
    private sealed record ProbeRun(Task<bool?> Result, Task Exited);

    public ProbeRunner(ChildProcesses children, Func<string> getNodeName, Action<string> log, TimeProvider time)
        : this(command => Spawn(children, command, getNodeName()), log, time)
    {
    }

    /// <summary>Runs a probe and sends its result when it exits or times out.</summary>
    /// <param name="from">Receives the result. The result is dropped if the channel is full or closed.</param>
    public async Task HandleAsync(KeeperCommand.Probe probe, ChannelWriter<KeeperEvent> from) =>
        from.TryWrite(new KeeperEvent.ProbeResult(probe.Number, await RunAsync(probe.Command, probe.TimeoutMs)));

    /// <summary>Runs a probe under its account. Without the account it fails, as it does without its program.</summary>
    public async Task HandleAsync(KeeperCommand.ProbeAs probe, ChannelWriter<KeeperEvent> from)
    {
        var account = GetAccount(probe.User, probe.Group);
        var isUsable = await account.IsUsableAsync();
        from.TryWrite(new KeeperEvent.ProbeResult(
            probe.Number, isUsable is true ? await RunAsync(account.Wrap(probe.Command), probe.TimeoutMs) : isUsable));
    }

    private ProbeAccount GetAccount(string? user, string? group)
    {
        lock (_accounts)
        {
            if (_accounts.TryGetValue((user, group), out var account)) return account;
            if (_accounts.Count >= ConcurrentProbesMax) _accounts.Clear();   // Drops the accounts of earlier configurations.
            return _accounts[(user, group)] = new ProbeAccount(user, group, log);
        }
    }

    /// <summary>A result that was final before the request never answers it, or one slow run would count as two failures.</summary>
    private async Task<bool?> RunAsync(IReadOnlyList<string> command, long timeoutMs)
    {
        var (requestedAt, timeout) = (time.GetTimestamp(), TimeSpan.FromMilliseconds(Math.Clamp(timeoutMs, 1, int.MaxValue)));
        for (var left = timeout; left > TimeSpan.Zero; left = timeout - time.GetElapsedTime(requestedAt))
        {
            if (JoinOrStart(command, left, out var earlierExit) is { } result) return await result;
            await earlierExit.WaitAsync(left, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return false;
    }

    /// <summary>Returns null while a run that has timed out is still alive, because a command never runs twice at once.</summary>
    private Task<bool?>? JoinOrStart(IReadOnlyList<string> command, TimeSpan timeout, out Task earlierExit)
    {
        var name = string.Join('\0', command);
        lock (_runningProbes)
        {
            var earlier = _runningProbes.GetValueOrDefault(name);
            earlierExit = earlier?.Exited ?? Task.CompletedTask;
            if (earlier is { Exited.IsCompleted: false }) return earlier.Result.IsCompleted ? null : earlier.Result;
            if (Volatile.Read(ref _activeCount) >= ConcurrentProbesMax) return Task.FromResult<bool?>(null);
            try
            {
                var (exited, kill) = start(command);
                Interlocked.Increment(ref _activeCount);
                var run = _runningProbes[name] = new ProbeRun(WaitForResultAsync(exited, kill, timeout), exited);
                RemoveOnExitAsync(name, run).LogOnFailure("waiting for a probe to exit");
                return run.Result;
            }
            catch (ResourceException)
            {
                return Task.FromResult<bool?>(null);   // The host cannot spawn processes right now, so the probe's result is unknown.
            }
        }
    }

    private static (Task<ExitStatus> Exited, Action Kill) Spawn(ChildProcesses children, IReadOnlyList<string> command, string node)
    {
        var (process, exited) = children.Start(new SpawnRequest(
            [.. ShellWrapper, .. command], "/", [.. ProbeEnvironment, $"{LocalFacts.NodeNameVariable}={node}"], NullDevice));
        return (exited, () => _ = ProcessCalls.Kill(-process.Id, ProcessCalls.SignalKill));
    }

    private async Task<bool?> WaitForResultAsync(Task<ExitStatus> exited, Action kill, TimeSpan timeout)
    {
        try
        {
            return (await exited.WaitAsync(timeout, time)).IsSuccess;
        }
        catch (TimeoutException)
        {
            kill();
            return false;
        }
        finally
        {
            Interlocked.Decrement(ref _activeCount);
        }
    }

    private async Task RemoveOnExitAsync(string name, ProbeRun run)
    {
        await run.Exited;
        lock (_runningProbes)
        {
            if (_runningProbes.GetValueOrDefault(name) == run) _runningProbes.Remove(name);
        }
    }
}
