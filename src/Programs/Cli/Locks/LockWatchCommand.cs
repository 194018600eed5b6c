using System.CommandLine;
using Membership.Cli.Groups;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Locks;

/// <summary><c>mbr lock watch</c>: prints the holders, the waiters and the leader of a lock whenever they change.</summary>
internal static class LockWatchCommand
{
    /// <summary>Builds <c>lock watch</c>.</summary>
    public static Command Create(CliHost host)
    {
        var name = LockFormatter.CreateNameArgument("The name of the lock, semaphore or election.");
        var count = new Option<long>("--count") { Description = "Stop after this many updates (0: never).", HelpName = "N" };
        var command = new Command("watch", "Show the holders, waiters and leader of a lock as they change.") { name, count };
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var (lockName, limit) = (parse.GetRequiredValue(name), OptionValues.RequireInRange(parse, count, 0, long.MaxValue));
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var names = await GroupCommands.ReadNodeNamesAsync(context, daemon, cancellationToken);
            await using var states = new WatchStream<ListLocksResponse>(
                context, "waiting for the state of the lock",
                token => daemon.StreamAsync("Watching a lock", cancel => daemon.Locks.OpenWatch(lockName, cancel), token),
                cancellationToken);
            await states.PrintAsync(limit, state => ToJson(lockName, state, names), state => FormatLine(state, names), cancellationToken);
            return ExitCode.Ok;
        });
    }

    private static LockEventJson ToJson(string name, ListLocksResponse state, Dictionary<uint, string> names)
    {
        var status = state.Locks.FirstOrDefault() ?? new LockStatus { Name = name };
        var leader = LockSnapshot.FromProto(status, state.Quorate).Leader is { } elected
            ? LockClientJson.From(status.Holders.First(holder => LockParticipant.FromProto(holder) == elected), names)
            : null;
        return new LockEventJson(LockJson.From(status, names), leader, state.Quorate, state.Clear);
    }

    private static string FormatLine(ListLocksResponse state, Dictionary<uint, string> names)
    {
        if (!state.Quorate) return $"unknown to this node: {LockFormatter.DescribeWhyBlocked(state, names)}";
        if (state.Locks.Count == 0 && state.UnlistedLeases > 0) return LockFormatter.DescribeUnlistedLeases(state);
        if (state.Locks is not [var status]) return state.Clear ? "free" : "no known holder; a lost node may still hold the lock";
        var holders = string.Join(", ", status.Holders.Select(holder => FormatHolder(holder, names)));
        List<string> parts = [status.Holders switch
        {
            [] => "no holder",
            [{ Election: true, Lost: false }] => $"leader {holders}",
            _ => $"held by {holders}",
        }];
        if (status.Waiting.Count > 0)
            parts.Add($"waiting: {string.Join(", ", status.Waiting.Select(waiter => LockFormatter.FormatClient(waiter, names)))}");
        if (!status.Value.IsEmpty) parts.Add($"value: {LockInspectionCommands.FormatValue(status)}");
        if (SlotConflicts.Describe(LockSnapshot.FromProto(status, state.Quorate)) is { } conflict) parts.Add(conflict);
        return string.Join("; ", parts);
    }

    private static string FormatHolder(LockPlace holder, Dictionary<uint, string> names) =>
        $"{LockFormatter.FormatClient(holder, names)} ({LockFormatter.FormatMode(holder)}, token {holder.Token}"
        + (LockFormatter.DescribeAbsence(holder) is { } absence ? $", {absence})" : holder.Keeps ? ", possibly cached)" : ")")
        + (holder.Client is null ? "" : $" {LockFormatter.FormatProcess(holder.Client)}");
}
