using System.Diagnostics;
using Membership.Client;
using Membership.Keeper.Commands;
using Membership.Keeper.Processes;

namespace Membership.Cli.Locks;

/// <summary>A command that runs as long as a lock is held, and ends with all that it has started before anybody else can have it.</summary>
/// <remarks>
/// This process renews the time of the command while the lock is held. Who reads that time ends the command when it is over, each by itself: <see cref="CommandGuard"/>, the keeper where it
/// can (<see cref="KeeperWatch"/>), and this process when the guard is gone.
/// </remarks>
/// <param name="keeper">Socket of the keeper.</param>
internal sealed class LockedCommand(HeldLock held, GuardLink guard, string keeper) : IDisposable
{
    /// <summary>Where the keeper of a machine listens for commands.</summary>
    public const string DefaultKeeper = "/run/membership-keeper.commands";

    private const string GroupKind = "mbr-lock-";

    /// <summary>Time is renewed when this part of it has passed.</summary>
    private const int RenewShare = 8;

    /// <summary>Exit code of a command that SIGKILL ended.</summary>
    private const int Killed = 128 + 9;

    private static readonly TimeSpan RenewPauseMin = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan RenewPauseMax = TimeSpan.FromSeconds(1);

    /// <summary>A command that was asked to end, and a guard that does not see to it.</summary>
    private static readonly TimeSpan EndMax = CommandGuard.EndMax + CommandGuard.RemainsMax + TimeSpan.FromSeconds(1);

    private readonly CommandTime _time = CommandTime.Create();
    private readonly ControlGroup? _group = MakeGroup();
    private KeeperWatch? _keeper;
    private long _keeperAt;

    /// <summary>Returns its exit code: 128 and the signal where one ended it.</summary>
    /// <param name="command">The program and its arguments.</param>
    /// <param name="stop">Asks it to end.</param>
    /// <exception cref="CliException">It cannot be started, or the lock was lost.</exception>
    public async Task<int> RunAsync(IReadOnlyList<string> command, CancellationToken stop)
    {
        Descendants.Keep();   // those of a guard that is killed
        Renew();
        guard.Run(new LockedWork(held.Name, held.FencingToken, _group?.Path, command), _time);

        // The read blocks as long as the command runs. With one processor it would occupy the only pool thread, which renews the time.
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

    /// <summary>Returns when the command has ended, or has to be killed from here.</summary>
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
        var now = Stopwatch.GetTimestamp();   // read first: a stall between the two readings must not extend the command's time
        _time.Write(now + (long)(held.Left.TotalSeconds * Stopwatch.Frequency));
        guard.Thaw();
        if (_group is null || _keeper is { IsGone: false } || CommandTime.Until(_keeperAt) > TimeSpan.Zero) return;
        _keeperAt = CommandTime.After(RenewPauseMax);   // one that refuses will do so again
        _keeper?.Dispose();
        _keeper = KeeperWatch.TryStart(keeper, _group, _time, guard.OpenSockets());
    }
}
