using System.Diagnostics;
using Membership.Client;
using Membership.Keeper.Commands;
using Membership.Keeper.Processes;

namespace Membership.Cli.Locks;

/// <summary>Runs a command while a lock is held. The command and all its descendants are terminated before another client can acquire the lock.</summary>
/// <remarks>
/// This process keeps extending the command's deadline while the lock is held. Three parties independently kill the command when the deadline expires:
/// <see cref="CommandGuard"/>, the keeper if it is available (<see cref="KeeperWatch"/>), and this process if the guard has died.
/// </remarks>
/// <param name="keeper">The path of the keeper's socket.</param>
internal sealed class LockedCommand(HeldLock held, GuardLink guard, string keeper) : IDisposable
{
    /// <summary>The default socket on which a node's keeper accepts registrations of locked commands.</summary>
    public const string DefaultKeeper = "/run/membership-keeper.commands";

    private const string GroupKind = "mbr-lock-";

    /// <summary>The deadline is renewed after the remaining lease time divided by this number has passed.</summary>
    private const int RenewShare = 8;

    /// <summary>The exit code of a command that was killed with SIGKILL.</summary>
    private const int Killed = 128 + 9;

    private static readonly TimeSpan RenewPauseMin = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan RenewPauseMax = TimeSpan.FromSeconds(1);

    /// <summary>The time after a termination request at which this process kills the command itself, because the guard has failed to do so.</summary>
    private static readonly TimeSpan EndMax = CommandGuard.EndMax + CommandGuard.RemainsMax + TimeSpan.FromSeconds(1);

    private readonly CommandTime _time = CommandTime.Create();
    private readonly ControlGroup? _group = MakeGroup();
    private KeeperWatch? _keeper;
    private long _keeperAt;

    /// <summary>Runs the command and returns its exit code, or 128 plus the signal number if a signal ended it.</summary>
    /// <param name="command">The program and its arguments.</param>
    /// <param name="stop">Requests graceful termination of the command.</param>
    /// <exception cref="CliException">The command cannot be started, or the lock was lost.</exception>
    public async Task<int> RunAsync(IReadOnlyList<string> command, CancellationToken stop)
    {
        Descendants.Keep();   // Adopt the guard's descendants if the guard is killed.
        Renew();
        guard.Run(new LockedWork(held.Name, held.FencingToken, _group?.Path, command), _time);

        // The read blocks while the command runs, so use a dedicated thread. With one CPU it would block the only pool thread, which renews the deadline.
        var ended = Task.Factory.StartNew(guard.ReadOutcome, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default)
            .MayBeAbandoned();
        await RenewAsync(ended, stop);
        var outcome = ended.IsCompleted ? await ended : null;
        if (outcome is null) await Task.Run(() => Descendants.End(asks: false, static () => true, except: guard.ProcessId), CancellationToken.None);
        if (outcome?.Refusal is { } refusal) throw new CliException(ErrorCatalogue.NotStarted, ("command", command[0]), ("detail", refusal));
        if (held.IsLost || outcome is { IsOver: true }) throw new CliException(ErrorCatalogue.LockLost, ("lock", held.Name));
        return outcome?.ExitCode ?? Killed;
    }

    public void Dispose()
    {
        _keeper?.Dispose();
        _group?.Remove();
        _time.Dispose();
    }

    /// <summary>Renews the deadline periodically. Returns when the command has exited or must be killed by this process.</summary>
    private async Task RenewAsync(Task ended, CancellationToken stop)
    {
        var killAt = long.MaxValue;
        while (!ended.IsCompleted && held.Left is var left && left > TimeSpan.Zero && CommandTime.Until(killAt) > TimeSpan.Zero)
        {
            Renew();
            if (stop.IsCancellationRequested && killAt == long.MaxValue)
            {
                killAt = CommandTime.After(EndMax);
                guard.End();
            }

            var pause = left / RenewShare;
            var next = Task.Delay(pause < RenewPauseMin ? RenewPauseMin : pause > RenewPauseMax ? RenewPauseMax : pause, killAt == long.MaxValue ? stop : CancellationToken.None);
            await Task.WhenAny(ended, next);
        }
    }

    private static ControlGroup? MakeGroup()
    {
        ControlGroup.RemoveAbandoned(GroupKind, []);
        return ControlGroup.TryMake(GroupKind);
    }

    private void Renew()
    {
        var now = Stopwatch.GetTimestamp();   // Read the clock first, so that a stall between the two reads cannot extend the deadline.
        _time.Write(now + (long)(held.Left.TotalSeconds * Stopwatch.Frequency));
        guard.Thaw();
        if (_group is null || _keeper is { IsGone: false } || CommandTime.Until(_keeperAt) > TimeSpan.Zero) return;
        _keeperAt = CommandTime.After(RenewPauseMax);   // Limit retries, because a keeper that rejected the registration will reject it again.
        _keeper?.Dispose();
        _keeper = KeeperWatch.TryStart(keeper, _group, _time, guard.OpenSockets());
    }
}
