using System.CommandLine;
using Membership.Cli.Groups;
using Membership.Client;

namespace Membership.Cli.Locks;

/// <summary><c>mbr lock run</c>: runs a command while a lock is held.</summary>
internal static class LockRunCommand
{
    /// <summary>A wait that takes longer is explained, where somebody watches.</summary>
    private static readonly TimeSpan ExplainAfter = TimeSpan.FromSeconds(1);

    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var name = LockWords.NameArgument("Of the lock; 1 to 255 bytes.");
        var command = new Argument<string[]>("COMMAND") { Description = "What to run, behind \"--\", with its arguments. MBR_LOCK and MBR_LOCK_TOKEN are in its environment.", Arity = ArgumentArity.OneOrMore };
        var wait = new Option<string>("--wait") { Description = "Give up after this time (0: unless it is free at once; default: wait without limit).", HelpName = "DURATION" };
        var shared = new Option<bool>("--shared") { Description = "Together with others that say --shared." };
        return new Command("run", "Run a command while nobody else has a lock. Exits with its code; 75 when the lock was not obtained, or was lost and the command killed.") { name, command, wait, shared }
            .WithDaemon(host, async (context, parse, cancellationToken) =>
            {
                TimeSpan? limit = parse.GetValue(wait) is null ? null : Values.Duration(parse, wait, TimeSpan.Zero, CommonOptions.TimeoutMax);
                var wanted = parse.GetRequiredValue(name);
                await using var daemon = await context.ConnectAsync(cancellationToken);
                using var guard = GuardLink.Start(Path.Combine(host.ProgramFolder, "mbr"));   // it is there when the lock is
                await using var held = await AcquireAsync(context, daemon, wanted, parse.GetValue(shared), limit, cancellationToken);
                using var locked = new LockedCommand(held, guard, host.Environment("MBR_KEEPER") is { Length: > 0 } keeper ? keeper : LockedCommand.DefaultKeeper);
                return await locked.RunAsync(parse.GetRequiredValue(command), cancellationToken);
            });
    }

    private static async Task<HeldLock> AcquireAsync(CommandContext context, MembershipClient daemon, string name, bool isShared, TimeSpan? limit, CancellationToken cancellationToken)
    {
        if (limit == TimeSpan.Zero)
            return await (isShared ? daemon.Locks.TryAcquireReaderAsync(name, cancellationToken) : daemon.Locks.TryAcquireAsync(name, cancellationToken)) ?? throw await NotObtainedAsync(context, daemon, name, cancellationToken);
        using var over = new CancellationTokenSource(limit ?? Timeout.InfiniteTimeSpan, context.Host.Time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, over.Token);
        var waiting = isShared ? daemon.Locks.AcquireReaderAsync(name, either.Token) : daemon.Locks.AcquireAsync(name, either.Token);
        _ = waiting.MayBeAbandoned();   // if the explanation fails
        try
        {
            if (context.Host.ErrorIsWatched && await Task.WhenAny(waiting, Task.Delay(ExplainAfter, context.Host.Time, either.Token)) != waiting && !either.IsCancellationRequested)
                await context.Host.Error.WriteLineAsync($"mbr: waiting: {await WhyAsync(context, daemon, name, cancellationToken)}");
            return await waiting;
        }
        catch (OperationCanceledException) when (over.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
        {
            throw await NotObtainedAsync(context, daemon, name, cancellationToken);
        }
    }

    private static async Task<CliException> NotObtainedAsync(CommandContext context, MembershipClient daemon, string name, CancellationToken cancellationToken) =>
        new(ErrorCatalogue.NotObtained, ("detail", await WhyAsync(context, daemon, name, cancellationToken)));

    /// <summary>One sentence about who has a lock, or why nobody gets it.</summary>
    private static async Task<string> WhyAsync(CommandContext context, MembershipClient daemon, string name, CancellationToken cancellationToken)
    {
        var list = await context.WithinTimeoutAsync("reading the lock", token => daemon.Locks.ListAsync(name, token), cancellationToken);
        var names = await GroupCommands.NamesAsync(context, daemon, cancellationToken);
        if (!list.Quorate) return $"no locks are given here: {LockWords.Standstill(list, names)}";
        if (list.Locks is [{ Holders: [_, ..] holders }]) return $"lock {name} is held on {string.Join(", ", holders.Select(holder => LockWords.Node(holder, names)).Distinct())}";
        return list.Clear ? $"others wait for lock {name}" : $"a node that is gone may have lock {name} still";
    }
}
