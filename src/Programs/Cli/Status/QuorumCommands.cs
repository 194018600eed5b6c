using System.CommandLine;
using System.Globalization;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Status;

/// <summary><c>mbr quorum</c>: shows the quorum state and its reason, and lets an operator change the votes.</summary>
internal static class QuorumCommands
{
    /// <summary>The maximum number of votes of one node.</summary>
    public const ulong VotesPerNodeMax = 1_000_000;

    /// <summary>The maximum number of expected votes: 64 nodes with the maximum votes each.</summary>
    public const ulong ExpectedVotesMax = 64 * VotesPerNodeMax;

    /// <summary>Builds <c>quorum status</c>.</summary>
    public static Command CreateStatusCommand(CliHost host) =>
        new Command("status", "Show whether this partition has quorum, and why. Exits 0 if quorate, 2 if not.")
            .WithDaemon(host, async (context, _, cancellationToken) =>
            {
                await using var daemon = await context.ConnectAsync(cancellationToken);
                var exclusiveTime = await ReadAsync(context, daemon, cancellationToken);
                context.WriteResult(() => QuorumJson.From(exclusiveTime.Quorum), () => QuorumFormatter.Draw(exclusiveTime, host.Terminal));
                return exclusiveTime.Quorum.Quorate ? ExitCode.Ok : ExitCode.NotQuorate;
            });

    /// <summary>Builds <c>quorum watch</c>.</summary>
    public static Command CreateWatchCommand(CliHost host)
    {
        var count = new Option<long>("--count") { Description = "Stop after this many updates (0: never).", HelpName = "N" };
        var command = new Command(
            "watch",
            "Show the current quorum state and every change until interrupted. Exits 0 if the last state was quorate, 2 if not.") { count };
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var limit = OptionValues.RequireInRange(parse, count, 0, long.MaxValue);
            await using var daemon = await context.ConnectAsync(cancellationToken);
            await using var quorumStates = new WatchStream<Quorum>(
                context, "waiting for the current quorum state", token => daemon.WatchQuorumAsync(0, token), cancellationToken);
            var last = await quorumStates.PrintAsync(
                limit, static quorum => new QuorumEventJson(QuorumJson.From(quorum)), QuorumFormatter.FormatLine, cancellationToken);
            return last is { Quorate: true } ? ExitCode.Ok : ExitCode.NotQuorate;
        });
    }

    /// <summary>Builds <c>quorum set-expected</c>.</summary>
    public static Command CreateSetExpectedCommand(CliHost host)
    {
        var votes =
            new Argument<ulong>("VOTES") { Description = "The new total of expected votes. Must be at least the number of votes present." };
        var command = new Command(
            "set-expected",
            "Change the cluster's expected votes, for example after removing nodes permanently. "
            + "Rejected if a quorate cluster would lose quorum. If the missing nodes are running, it can cause a split brain.") { votes };
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var expected = OptionValues.RequireInRange(votes.Name, parse.GetValue(votes), 1UL, ExpectedVotesMax);
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var response = await context.WithinTimeoutAsync(
                "changing the expected votes", token => daemon.CallAsync(
                    "Changing the expected votes",
                    call => daemon.RawAdminService.SetExpectedVotesAsync(new SetExpectedVotesRequest { Votes = expected }, call), token),
                cancellationToken);
            context.WriteResult(
                () => new ExpectedVotesJson(expected, response.VotesNeeded),
                $"expected votes set to {expected}; quorum needs {response.VotesNeeded}");
            return ExitCode.Ok;
        });
    }

    /// <summary>Builds <c>quorum set-votes</c>.</summary>
    public static Command CreateSetVotesCommand(CliHost host)
    {
        var node = new Argument<string>("NODE") { Description = "Node name or ID." };
        var votes = new Argument<ulong>("VOTES") { Description = "The node's new number of votes, from 0 to 1000000." };
        var command = new Command(
            "set-votes",
            "Change the votes of one node. All members apply the change at the same position in the total order.") { node, votes };
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var count = OptionValues.RequireInRange(votes.Name, parse.GetValue(votes), 0UL, VotesPerNodeMax);
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var member = FindMember((await ReadAsync(context, daemon, cancellationToken)).Quorum.Members, parse.GetRequiredValue(node));
            var response = await context.WithinTimeoutAsync(
                "changing the votes", token => daemon.CallAsync(
                    "Changing the votes",
                    call => daemon.RawAdminService.SetVotesAsync(new SetVotesRequest { Node = member.Node, Votes = count }, call), token),
                cancellationToken);
            context.WriteResult(
                () => new NodeVotesJson(member.Node, member.Name, count, response.VotesExpected),
                $"{member.Name} now has {count} {(count == 1 ? "vote" : "votes")}; expected votes: {response.VotesExpected}");
            return ExitCode.Ok;
        });
    }

    /// <summary>Builds <c>quorum cancel-wait-for-all</c>.</summary>
    public static Command CreateCancelWaitForAllCommand(CliHost host)
    {
        var command = new Command(
            "cancel-wait-for-all",
            "Stop waiting for nodes that have not been seen since startup. Use this only if they are certainly down; if they are running, "
            + "it can cause a split brain.");
        return command.WithDaemon(host, async (context, _, cancellationToken) =>
        {
            await using var daemon = await context.ConnectAsync(cancellationToken);
            await context.WithinTimeoutAsync(
                "cancelling wait-for-all",
                token => daemon.CallAsync(
                    "Ending the wait for all", call => daemon.RawAdminService.CancelWaitForAllAsync(new CancelWaitForAllRequest(), call),
                    token),
                cancellationToken);
            context.WriteResult(
                () => new WaitForAllCancelledJson(Cancelled: true),
                "wait-for-all cancelled; the cluster no longer waits for missing nodes");
            return ExitCode.Ok;
        });
    }

    /// <summary>Reads the quorum state and the period in which no other partition can act, within the command's timeout.</summary>
    public static Task<ExclusiveTime> ReadAsync(CommandContext context, MembershipClient daemon, CancellationToken cancellationToken) =>
        context.WithinTimeoutAsync("reading the quorum state", daemon.GetExclusiveTimeAsync, cancellationToken);

    private static QuorumMember FindMember(IReadOnlyList<QuorumMember> members, string nameOrId) =>
        members.FirstOrDefault(member => member.Name == nameOrId)
        ?? members.FirstOrDefault(member => member.Node.ToString(CultureInfo.InvariantCulture) == nameOrId)
        ?? throw new CliException(
            ErrorCatalogue.NoSuchNode, ("node", nameOrId), ("names", string.Join(", ", members.Select(static member => member.Name))));
}
