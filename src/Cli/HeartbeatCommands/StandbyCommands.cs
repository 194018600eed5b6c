using Membership.Client;

namespace Membership.Cli.HeartbeatCommands;

/// <summary>Emulates heartbeat's <c>hb_standby</c> and <c>hb_takeover</c>, which move resource groups away from or to this node. Neither waits for the moves to complete.</summary>
internal static class StandbyCommands
{
    private static readonly string[] Kinds = ["all", "foreign", "local", "failback"];

    /// <summary>Runs <c>hb_standby</c>: moves the groups in the requested category away from this node.</summary>
    public static async Task<int> StandbyAsync(CommandContext context, IReadOnlyList<string> arguments, CancellationToken cancellationToken)
    {
        if (KindOf(context, arguments) is not { } asked)
            return ExitCode.Failed;
        var kind = asked == "failback" ? "foreign" : asked;
        await using var daemon = await context.ConnectAsync(cancellationToken);
        var moves = await GroupMoves.BeginAsync(context, daemon, cancellationToken);
        foreach (var group in moves.GroupsOf(kind).Where(group => group.First.Wanted == moves.Self))
            await moves.GiveAwayAsync(group, cancellationToken);
        moves.ThrowIfAnyStays();
        await context.Host.Error.WriteLineAsync($"Going standby [{kind}].");   // On a terminal, heartbeat also writes this to standard error.
        return ExitCode.Ok;
    }

    /// <summary>Runs <c>hb_takeover</c>: moves the groups in the requested category to this node.</summary>
    public static async Task<int> TakeOverAsync(CommandContext context, IReadOnlyList<string> arguments, CancellationToken cancellationToken)
    {
        if (KindOf(context, arguments) is not { } asked)
            return ExitCode.Failed;
        var kind = asked == "failback" ? "all" : asked;   // The peer node in heartbeat treats "failback" as "all".
        await using var daemon = await context.ConnectAsync(cancellationToken);
        var moves = await GroupMoves.BeginAsync(context, daemon, cancellationToken);
        foreach (var group in moves.GroupsOf(kind).Where(group => group.First.Wanted != 0))
        {
            if (group.First.Wanted != moves.Self)
                await moves.FetchAsync(group, cancellationToken);
            else if (group.IsAtHomeOn(moves.Self) && group.First.MovedTo != 0 && Settling.HasArrived(group.First))
                await moves.ForgetMoveAsync(group, cancellationToken);
        }
        moves.ThrowIfAnyStays();
        return ExitCode.Ok;
    }

    // Returns the requested category, or prints the usage and returns null if the arguments are invalid.
    private static string? KindOf(CommandContext context, IReadOnlyList<string> arguments)
    {
        var kind = arguments is [] ? "all" : arguments[0];
        if (arguments.Count <= 1 && Kinds.Contains(kind))
            return kind;
        if (arguments.Count > 1)
            context.Host.Error.WriteLine($"{context.Program}: too many arguments");
        else if (kind != "--help")
            context.Host.Error.WriteLine($"{context.Program}: wrong resources({Escape.ForTerminal(kind)}).");
        context.Host.Error.WriteLine($"usage:\n{context.Program} [{string.Join('|', Kinds)}]");
        return null;
    }
}
