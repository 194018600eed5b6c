using System.CommandLine;
using Membership.Cli.Groups;
using Membership.Client;
using Membership.Text;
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
                var list = await context.WithinTimeoutAsync(
                    "reading the lock", token => daemon.Locks.ListAsync(lockName, token), cancellationToken);
                var names = await GroupCommands.ReadNodeNamesAsync(context, daemon, cancellationToken);
                var holders = list.Locks.SelectMany(static each => each.Holders).ToList();
                if (holders.Count == 0) throw new CliException(ErrorCatalogue.LockNotHeld, ("lock", lockName));
                foreach (var holder in holders.Where(CanRevoke).DistinctBy(GetSessionKey))
                    await context.WithinTimeoutAsync("revoking the lock", token => RevokeAsync(daemon, holder, token), cancellationToken);

                var clients = string.Join(", ", holders.Select(holder => LockFormatter.FormatClientAndProcess(holder, names)).Distinct());
                var longest = holders.Max(GetLongLeaseWaitMs);
                if (longest > 0 && !context.Json)
                    await host.Error.WriteLineAsync(Escape.ForTerminal(
                        $"mbr: {lockName} stays reserved for up to {LockFormatter.FormatSeconds(longest)} under the long lease of "
                        + $"{clients}. It is free sooner if the client acknowledges the loss, or exits on a cluster node."));
                var patient = context with { Timeout = context.Timeout + TimeSpan.FromMilliseconds(longest + (2 * list.ExpiryWaitMs)) };
                await patient.WithinTimeoutAsync(
                    $"waiting for lease expiry of {clients}", token => WaitForReleaseAsync(host, daemon, lockName, holders, token),
                    cancellationToken);
                context.WriteResult(
                    () => new LockReleaseJson(holders.Select(holder =>
                        new LockSessionJson(names.GetValueOrDefault(holder.Node, $"#{holder.Node}"), holder.Session))),
                    $"revoked {lockName} and all other locks held by {clients}");
                return ExitCode.Ok;
            });
    }

    private static async Task WaitForReleaseAsync(
        CliHost host, MembershipClient daemon, string lockName, List<LockPlace> holders, CancellationToken cancellationToken)
    {
        var revokedSessions = holders.Select(GetSessionKey).ToHashSet();
        var tokens = holders.Select(static holder => holder.Token).Where(static token => token > 0).ToHashSet();
        while ((await daemon.Locks.ListAsync(lockName, cancellationToken)).Locks
            .SelectMany(static each => each.Holders)
            .Where(holder => revokedSessions.Contains(GetSessionKey(holder)) || tokens.Contains(holder.Token))
            .ToList() is { Count: > 0 } remaining)
        {
            // The holder has moved to another session in the meantime.
            foreach (var moved in remaining.Where(holder => CanRevoke(holder) && revokedSessions.Add(GetSessionKey(holder))))
                await RevokeAsync(daemon, moved, cancellationToken);
            await Task.Delay(PollInterval, host.Time, cancellationToken);
        }
    }

    private static async Task RevokeAsync(MembershipClient daemon, LockPlace holder, CancellationToken cancellationToken)
    {
        try
        {
            await daemon.Locks.RevokeAsync(holder.Node, holder.Session, cancellationToken);
        }
        catch (MembershipException gone) when (gone.Reason == MembershipReason.NotFound)
        {
            // The session has ended or moved since it was listed.
        }
    }

    /// <summary>A reserved lock is revoked too, so that its client cannot reclaim it.</summary>
    private static bool CanRevoke(LockPlace holder) => !holder.Lost || holder.Reserved;

    private static double GetLongLeaseWaitMs(LockPlace holder) => holder.Reserved ? holder.ReservedMs : holder.LeaseMs * 1.2;

    private static (uint Node, uint Session) GetSessionKey(LockPlace holder) => (holder.Node, holder.Session);
}
