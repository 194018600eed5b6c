using System.CommandLine;
using Membership.Cli.Groups;
using Membership.V1;

namespace Membership.Cli.Locks;

/// <summary><c>mbr lock release</c>: lets an operator revoke a lock from a client that does not release it.</summary>
internal static class LockReleaseCommand
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var name = LockFormatter.CreateNameArgument("The name of the lock.");
        return new Command(
            "release",
            "Revoke a lock from the clients that hold it. These clients lose all their locks, as if their node had been partitioned, "
            + "and are notified before the locks are granted to others. Waits until the lock is released.") { name }
            .WithDaemon(host, async (context, parse, cancellationToken) =>
            {
                var lockName = parse.GetRequiredValue(name);
                await using var daemon = await context.ConnectAsync(cancellationToken);
                Task<ListLocksResponse> ReadLockAsync(CancellationToken token) => daemon.Locks.ListAsync(lockName, token);
                var list = await context.WithinTimeoutAsync("reading the lock", ReadLockAsync, cancellationToken);
                var names = await GroupCommands.ReadNodeNamesAsync(context, daemon, cancellationToken);
                var holders = list.Locks.SelectMany(static each => each.Holders).ToList();
                if (holders.Count == 0) throw new CliException(ErrorCatalogue.LockNotHeld, ("lock", lockName));
                foreach (var holder in holders.Where(static holder => !holder.Lost).DistinctBy(GetSessionKey))
                    await context.WithinTimeoutAsync(
                        "revoking the lock", token => daemon.Locks.RevokeAsync(holder.Node, holder.Session, token), cancellationToken);

                var (revokedSessions, tokens) = (holders.Select(GetSessionKey).ToHashSet(),
                    holders.Select(static holder => holder.Token).Where(static token => token > 0).ToHashSet());
                await context.WithinTimeoutAsync(
                    $"waiting for lease expiry of {string.Join(", ", holders.Select(holder => LockFormatter.FormatClient(holder, names)))}",
                    async token =>
                    {
                        while ((await ReadLockAsync(token)).Locks
                            .SelectMany(static each => each.Holders)
                            .Where(holder => revokedSessions.Contains(GetSessionKey(holder)) || tokens.Contains(holder.Token))
                            .ToList() is { Count: > 0 } remaining)
                        {
                            // The holder has moved to another node in the meantime.
                            foreach (var moved in remaining.Where(holder => !holder.Lost && revokedSessions.Add(GetSessionKey(holder))))
                                await daemon.Locks.RevokeAsync(moved.Node, moved.Session, token);
                            await Task.Delay(PollInterval, host.Time, token);
                        }
                    }, cancellationToken);
                context.WriteResult(
                    () => new LockReleaseJson(holders.Select(holder =>
                        new LockSessionJson(names.GetValueOrDefault(holder.Node, $"#{holder.Node}"), holder.Session))),
                    $"revoked {lockName} and all other locks held by "
                    + $"{string.Join(", ", holders.Select(holder => LockFormatter.FormatClient(holder, names)).Distinct())}");
                return ExitCode.Ok;
            });
    }

    private static (uint Node, uint Session) GetSessionKey(LockPlace holder) => (holder.Node, holder.Session);
}
