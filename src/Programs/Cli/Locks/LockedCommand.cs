using System.Diagnostics;
using Membership.Client;
using Membership.Linux;

namespace Membership.Cli.Locks;

/// <summary>
/// Runs a command while a lock is held. The command and all its descendants are terminated before another client can acquire the lock.
/// </summary>
/// <remarks>
/// This process keeps extending the command's deadline while the lock is held. Three parties independently kill the command when the
/// deadline expires: <see cref="LockedCommandGuard"/>, the keeper if it is available (<see cref="KeeperCommandRegistration"/>), and this
/// process if the guard has died.
/// </remarks>
/// <param name="keeperSocket">The path of the keeper's socket.</param>
internal sealed class LockedCommand(HeldLock held, CommandGuardConnection guard, string keeperSocket) : IDisposable
{
    /// <summary>The default socket on which a node's keeper accepts registrations of locked commands.</summary>
    public const string DefaultKeeperSocket = "/run/membership-keeper.commands";

    private const string ControlGroupPrefix = "mbr-lock-";

    /// <summary>The deadline is renewed after the remaining lease time divided by this number has passed.</summary>
    private const int RenewalDivisor = 8;

    /// <summary>The exit code of a command that was killed with SIGKILL.</summary>
    private const int KilledExitCode = 128 + 9;

    private static readonly TimeSpan RenewalIntervalMin = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan RenewalIntervalMax = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The time after a termination request at which this process kills the command itself, because the guard has failed to do so.
    /// </summary>
    private static readonly TimeSpan TerminationTimeout = LockedCommandGuard.TerminationGracePeriod
        + LockedCommandGuard.DescendantGracePeriod + TimeSpan.FromSeconds(1);

    private readonly CommandDeadline _deadline = CommandDeadline.Create();
    private readonly ControlGroup? _group = CreateControlGroup();
    private KeeperCommandRegistration? _keeper;
    private long _nextKeeperAttemptAt;

    /// <summary>Runs the command and returns its exit code, or 128 plus the signal number if a signal ended it.</summary>
    /// <param name="command">The program and its arguments.</param>
    /// <param name="stop">Requests graceful termination of the command.</param>
    /// <exception cref="CliException">The command cannot be started, or the lock was lost.</exception>
    public async Task<int> RunAsync(IReadOnlyList<string> command, CancellationToken stop)
    {
        held.DeclareDependents();
        DescendantProcesses.BecomeSubreaper();   // Adopt the guard's descendants if the guard is killed.
        RenewDeadline();
        guard.SendRequest(new GuardedCommandRequest(held.Name, held.FencingToken, _group?.Path, command), _deadline);

        // The read blocks while the command runs, so use a dedicated thread. With one CPU it would block the only pool thread, which renews
        // the deadline.
        var ended = Task.Factory.StartNew(guard.ReadOutcome, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default)
            .IgnoreFailureIfAbandoned();
        await RunDeadlineRenewalLoopAsync(ended, stop);
        var outcome = ended.IsCompleted ? await ended : null;
        if (outcome is null)
            await Task.Run(
                () => DescendantProcesses.TerminateAll(sendSigterm: false, static () => true, except: guard.GuardProcessId),
                CancellationToken.None);
        if (outcome?.StartError is { } startError)
            throw new CliException(ErrorCatalogue.CommandNotStarted, ("command", command[0]), ("detail", startError));
        if (held.IsLost || outcome is { DeadlineExpired: true }) throw new CliException(ErrorCatalogue.LockLost, ("lock", held.Name));
        return outcome?.ExitCode ?? KilledExitCode;
    }

    public void Dispose()
    {
        _keeper?.Dispose();
        _group?.Remove();
        _deadline.Dispose();
    }

    /// <summary>Renews the deadline periodically. Returns when the command has exited or must be killed by this process.</summary>
    private async Task RunDeadlineRenewalLoopAsync(Task ended, CancellationToken stop)
    {
        var killAt = long.MaxValue;
        var lost = Task.Delay(Timeout.Infinite, held.Lost);   // A revoked lock is lost long before the end of a chosen lease.
        while (!ended.IsCompleted && held.RemainingLease is var remaining && remaining > TimeSpan.Zero
            && CommandDeadline.TimeUntil(killAt) > TimeSpan.Zero)
        {
            RenewDeadline();
            if (stop.IsCancellationRequested && killAt == long.MaxValue)
            {
                killAt = CommandDeadline.TimestampAfter(TerminationTimeout);
                guard.RequestTermination();
            }

            var pause = remaining / RenewalDivisor;
            var next = Task.Delay(
                pause < RenewalIntervalMin ? RenewalIntervalMin : pause > RenewalIntervalMax ? RenewalIntervalMax : pause,
                killAt == long.MaxValue ? stop : CancellationToken.None);
            await Task.WhenAny(ended, next, lost);
        }
    }

    private static ControlGroup? CreateControlGroup()
    {
        ControlGroup.RemoveAbandoned(ControlGroupPrefix, []);
        return ControlGroup.TryCreate(ControlGroupPrefix);
    }

    private void RenewDeadline()
    {
        var now = Stopwatch.GetTimestamp();   // Read the clock first, so that a stall between the two reads cannot extend the deadline.
        _deadline.Write(now + (long)(held.RemainingLease.TotalSeconds * Stopwatch.Frequency));
        guard.ResumeGuard();
        if (_group is null || _keeper is { IsClosed: false } || CommandDeadline.TimeUntil(_nextKeeperAttemptAt) > TimeSpan.Zero) return;
        // Limit retries, because a keeper that rejected the registration will reject it again.
        _nextKeeperAttemptAt = CommandDeadline.TimestampAfter(RenewalIntervalMax);
        _keeper?.Dispose();
        _keeper = KeeperCommandRegistration.TryRegister(keeperSocket, _group, _deadline, guard.ListOpenSockets());
    }
}
