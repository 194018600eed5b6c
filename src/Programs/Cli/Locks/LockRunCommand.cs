using System.CommandLine;
using Membership.Cli.Groups;
using Membership.Client;
using Membership.Text;

namespace Membership.Cli.Locks;

/// <summary><c>mbr lock run</c>: runs a command while a lock is held.</summary>
internal static class LockRunCommand
{
    /// <summary>
    /// If acquiring the lock takes longer than this, the reason is printed, provided that a user is watching standard error.
    /// </summary>
    private static readonly TimeSpan WaitExplanationDelay = TimeSpan.FromSeconds(1);

    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var name = LockFormatter.CreateNameArgument("The name of the lock, 1 to 255 bytes.");
        var command = new Argument<string[]>("COMMAND")
        {
            Description =
                "The command and its arguments, after \"--\". The environment variables MBR_LOCK and MBR_LOCK_TOKEN are set for it.",
            Arity = ArgumentArity.OneOrMore,
        };
        var wait = new Option<string>("--wait")
        {
            Description = "How long to wait for the lock (0: fail unless it is free now; default: no limit).",
            HelpName = "DURATION",
        };
        var shared = new Option<bool>("--shared")
        {
            Description = "Acquire the lock in shared mode, so that other --shared commands can run at the same time.",
        };
        var run = new Command(
            "run",
            "Run a command while holding a cluster-wide lock. Exits with the command's exit code, or with 75 if the lock was not acquired, "
            + "or was lost and the command was killed.") { name, command, wait, shared };
        var client = new ClientOptions(run);
        return run
            .WithDaemon(host, async (context, parse, cancellationToken) =>
            {
                TimeSpan? timeout = parse.GetValue(wait) is null
                    ? null
                    : OptionValues.ParseDuration(parse, wait, TimeSpan.Zero, CommonOptions.TimeoutMax);
                var lockName = parse.GetRequiredValue(name);
                await using var daemon = await client.ConnectAsync(
                    context, parse, parse.GetRequiredValue(command)[0], reconnects: false, cancellationToken);
                return await RunLockedAsync(
                    host, daemon, () => AcquireAsync(context, daemon, lockName, parse.GetValue(shared), timeout, cancellationToken),
                    parse.GetRequiredValue(command), cancellationToken);
            });
    }

    /// <summary>Acquires a lock and runs a command, which is killed if the lock is lost.</summary>
    public static async Task<int> RunLockedAsync(
        CliHost host, MembershipClient daemon, Func<Task<HeldLock>> acquire, string[] command, CancellationToken cancellationToken)
    {
        // Start the guard first, so that it is ready when the lock is granted.
        using var guard = CommandGuardConnection.Start(Path.Combine(host.ProgramDirectory, "mbr"));
        daemon.Locks.GuardProcessId = guard.GuardProcessId;
        await using var held = await acquire();
        held.MarkLossHandled();   // LockedCommand reports a loss, with its own exit code.
        using var locked = new LockedCommand(
            held, guard, host.GetEnvironmentVariable("MBR_KEEPER") is { Length: > 0 } keeper ? keeper : LockedCommand.DefaultKeeperSocket);
        return await locked.RunAsync(command, cancellationToken);
    }

    private static async Task<HeldLock> AcquireAsync(
        CommandContext context, MembershipClient daemon, string name, bool isShared, TimeSpan? timeout, CancellationToken cancellationToken)
    {
        if (timeout == TimeSpan.Zero)
            return await (isShared
                ? daemon.Locks.TryAcquireReaderAsync(name, cancellationToken)
                : daemon.Locks.TryAcquireAsync(name, cancellationToken))
                ?? throw await CreateNotAcquiredErrorAsync(context, daemon, name, cancellationToken);
        using var timeoutSource = new CancellationTokenSource(timeout ?? Timeout.InfiniteTimeSpan, context.Host.Time);
        using var linkedSource = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeoutSource.Token);
        var acquisition = isShared
            ? daemon.Locks.AcquireReaderAsync(name, linkedSource.Token)
            : daemon.Locks.AcquireAsync(name, linkedSource.Token);
        _ = acquisition.IgnoreFailureIfAbandoned();   // The task is never awaited if printing the reason throws.
        try
        {
            if (context.Host.ErrorIsTerminal
                && await Task.WhenAny(acquisition, Task.Delay(WaitExplanationDelay, context.Host.Time, linkedSource.Token)) != acquisition
                && !linkedSource.IsCancellationRequested)
                await context.Host.Error.WriteLineAsync(
                    $"mbr: waiting: {Escape.ForTerminal(await DescribeWaitReasonAsync(context, daemon, name, cancellationToken))}");
            return await acquisition;
        }
        catch (OperationCanceledException) when (timeoutSource.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
        {
            throw await CreateNotAcquiredErrorAsync(context, daemon, name, cancellationToken);
        }
    }

    private static async Task<CliException> CreateNotAcquiredErrorAsync(
        CommandContext context, MembershipClient daemon, string name, CancellationToken cancellationToken) =>
        new(ErrorCatalogue.TemporarilyUnavailable, ("detail", await DescribeWaitReasonAsync(context, daemon, name, cancellationToken)));

    /// <summary>Describes in one sentence who holds a lock or why it cannot be granted.</summary>
    private static async Task<string> DescribeWaitReasonAsync(
        CommandContext context, MembershipClient daemon, string name, CancellationToken cancellationToken)
    {
        var list = await context.WithinTimeoutAsync("reading the lock", token => daemon.Locks.ListAsync(name, token), cancellationToken);
        var names = await GroupCommands.ReadNodeNamesAsync(context, daemon, cancellationToken);
        if (!list.Quorate) return $"this node cannot grant locks: {LockFormatter.DescribeWhyBlocked(list, names)}";
        if (list.Locks is [{ Holders: [_, ..] holders }])
            return $"lock {name} is held on "
                + $"{string.Join(", ", holders.Select(holder => LockFormatter.FormatNode(holder, names)).Distinct())}"
                + (holders is [{ Client: not null } only] ? $" by {LockFormatter.FormatProcess(only.Client)}" : "");
        if (list.UnlistedLeases > 0) return LockFormatter.DescribeUnlistedLeases(list);
        return list.Clear ? $"other clients are waiting for lock {name}" : $"a lost node may still hold lock {name}";
    }
}
