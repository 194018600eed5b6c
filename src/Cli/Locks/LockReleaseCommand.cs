using System.CommandLine;
using Membership.Cli.Groups;
using Membership.V1;

namespace Membership.Cli.Locks;

/// <summary><c>mbr lock release</c>: lets an operator revoke a lock from a client that does not release it.</summary>
internal static class LockReleaseCommand
{
    private static readonly TimeSpan LookPause = TimeSpan.FromMilliseconds(50);

    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var name = LockWords.NameArgument("The name of the lock.");
        return new Command("release", "Revoke a lock from the clients that hold it. These clients lose all their locks, as if their node had been partitioned, and are notified before the locks are granted to others. Waits until the lock is released.") { name }.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var asked = parse.GetRequiredValue(name);
            await using var daemon = await context.ConnectAsync(cancellationToken);
            Task<ListLocksResponse> LookAsync(CancellationToken token) => daemon.Locks.ListAsync(asked, token);
            var list = await context.WithinTimeoutAsync("reading the lock", LookAsync, cancellationToken);
            var names = await GroupCommands.NamesAsync(context, daemon, cancellationToken);
            var holders = list.Locks.SelectMany(static each => each.Holders).ToList();
            if (holders.Count == 0) throw new CliException(ErrorCatalogue.NotHeld, ("lock", asked));
            foreach (var holder in holders.Where(static holder => !holder.Lost).DistinctBy(Key)) await context.WithinTimeoutAsync("revoking the lock", token => daemon.Locks.RevokeAsync(holder.Node, holder.Session, token), cancellationToken);

            var (before, tokens) = (holders.Select(Key).ToHashSet(), holders.Select(static holder => holder.Token).Where(static token => token > 0).ToHashSet());
            await context.WithinTimeoutAsync($"waiting for lease expiry of {string.Join(", ", holders.Select(holder => LockWords.Program(holder, names)))}", async token =>
            {
                while ((await LookAsync(token)).Locks.SelectMany(static each => each.Holders).Where(holder => before.Contains(Key(holder)) || tokens.Contains(holder.Token)).ToList() is { Count: > 0 } left)
                {
                    foreach (var moved in left.Where(holder => !holder.Lost && before.Add(Key(holder)))) await daemon.Locks.RevokeAsync(moved.Node, moved.Session, token);   // The holder has moved to another node in the meantime.
                    await Task.Delay(LookPause, host.Time, token);
                }
            }, cancellationToken);
            context.Answer(
                json => json.WriteObjects("released", holders, holder =>
                {
                    json.WriteString("node", names.GetValueOrDefault(holder.Node, $"#{holder.Node}"));
                    json.WriteNumber("session", holder.Session);
                }),
                $"revoked {asked} and all other locks held by {string.Join(", ", holders.Select(holder => LockWords.Program(holder, names)).Distinct())}");
            return ExitCode.Ok;
        });
    }

    private static (uint Node, uint Session) Key(LockPlace place) => (place.Node, place.Session);
}
