using Membership.Client;
using Membership.Text;

namespace Membership.Cli.HeartbeatCommands;

/// <summary>
/// Emulates heartbeat's <c>hb_standby</c> and <c>hb_takeover</c>, which move resource groups away from or to this node. Neither waits for
/// the moves to complete.
/// </summary>
internal static class HeartbeatStandbyCommands
{
    private static readonly string[] GroupCategories = ["all", "foreign", "local", "failback"];

    /// <summary>Runs <c>hb_standby</c>: moves the groups in the requested category away from this node.</summary>
    public static async Task<int> StandbyAsync(CommandContext context, IReadOnlyList<string> arguments, CancellationToken cancellationToken)
    {
        if (ParseGroupCategory(context, arguments) is not { } requestedKind)
            return ExitCode.Failed;
        var kind = requestedKind == "failback" ? "foreign" : requestedKind;
        await using var daemon = await context.ConnectAsync(cancellationToken);
        var mover = await ResourceGroupMover.CreateAsync(context, daemon, cancellationToken);
        foreach (var group in mover.GetGroups(kind).Where(group => group.Root.Wanted == mover.LocalNodeId))
            await mover.MoveToOtherNodeAsync(group, cancellationToken);
        mover.ThrowIfAnyNotMoved();
        // On a terminal, heartbeat also writes this to standard error.
        await context.Host.Error.WriteLineAsync($"Going standby [{kind}].");
        return ExitCode.Ok;
    }

    /// <summary>Runs <c>hb_takeover</c>: moves the groups in the requested category to this node.</summary>
    public static async Task<int> TakeOverAsync(
        CommandContext context, IReadOnlyList<string> arguments, CancellationToken cancellationToken)
    {
        if (ParseGroupCategory(context, arguments) is not { } requestedKind)
            return ExitCode.Failed;
        var kind = requestedKind == "failback" ? "all" : requestedKind;   // The peer node in heartbeat treats "failback" as "all".
        await using var daemon = await context.ConnectAsync(cancellationToken);
        var mover = await ResourceGroupMover.CreateAsync(context, daemon, cancellationToken);
        foreach (var group in mover.GetGroups(kind).Where(group => group.Root.Wanted != 0))
        {
            if (group.Root.Wanted != mover.LocalNodeId)
                await mover.MoveToLocalNodeAsync(group, cancellationToken);
            else if (group.IsFirstPreference(mover.LocalNodeId) && group.Root.MovedTo != 0
                && ResourceConvergence.HasReachedTarget(group.Root))
                await mover.ClearManualMoveAsync(group, cancellationToken);
        }
        mover.ThrowIfAnyNotMoved();
        return ExitCode.Ok;
    }

    // Returns the requested category, or prints the usage and returns null if the arguments are invalid.
    private static string? ParseGroupCategory(CommandContext context, IReadOnlyList<string> arguments)
    {
        var kind = arguments is [] ? "all" : arguments[0];
        if (arguments.Count <= 1 && GroupCategories.Contains(kind))
            return kind;
        if (arguments.Count > 1)
            context.Host.Error.WriteLine($"{context.ClientName}: too many arguments");
        else if (kind != "--help")
            context.Host.Error.WriteLine($"{context.ClientName}: wrong resources({Escape.ForTerminal(kind)}).");
        context.Host.Error.WriteLine($"usage:\n{context.ClientName} [{string.Join('|', GroupCategories)}]");
        return null;
    }
}
