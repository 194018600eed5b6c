using System.CommandLine;
using Membership.Changes;
using Membership.V1;

namespace Membership.Cli.Resources;

/// <summary><c>mbr resource hold</c> and <c>release</c>: maintenance mode for a resource, a group, a node or the cluster.</summary>
/// <remarks>Several resources are changed one by one. A command that was interrupted can be repeated.</remarks>
internal static class HoldCommands
{
    /// <summary>Builds <c>resource hold</c>.</summary>
    public static Command CreateHoldCommand(CliHost host)
    {
        var command = new Command(
            "hold", "Stop managing a resource until it is released (maintenance mode). The cluster leaves it running or stopped as it is.");
        var selection = new ResourceSelection(command);
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var table = await ResourceTableReader.ReadAsync(context, daemon, cancellationToken);
            if (selection.FindSingle(parse, table) is { } single)
            {
                var (change, text) = (await HoldAsync(single), new ResourceFormatter(table));
                ChangeErrors.ThrowIfMissed(MissedCommand.Find(table, change.Companions.Prepend(change.Resource)));
                context.WriteResult(
                    () => ResourceJson.From(change.Resource, text),
                    $"{single} stays {(change.Companions.Count > 0 ? "as it is" : text.FormatActivity(change.Resource))} "
                    + $"until mbr resource release {single}");
                return ExitCode.Ok;
            }

            // Dependents go first, because each hold pins what is beneath it.
            var names = selection.List(parse, table).ConvertAll(static each => each.Name);
            foreach (var name in Enumerable.Reverse(names)) await HoldAsync(name);
            table = await ResourceTableReader.ReadAsync(context, daemon, cancellationToken);
            ChangeErrors.ThrowIfMissed(MissedCommand.Find(table, table.Resources.IntersectBy(names, static each => each.Name)));
            WriteSummary(context, table, names, "held", "also");
            return ExitCode.Ok;

            Task<ActOnResourceResponse> HoldAsync(string resource) => context.WithinTimeoutAsync(
                $"holding {resource}", token => daemon.Resources.HoldAsync(resource, token), cancellationToken);
        });
    }

    /// <summary>Builds <c>resource release</c>.</summary>
    public static Command CreateReleaseCommand(CliHost host)
    {
        var command = new Command("release", "Resume managing a resource after a hold.");
        var (selection, wait) = (new ResourceSelection(command), ResourceWaiter.CreateWaitOption());
        command.Add(wait);
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var timeout = ResourceWaiter.ReadTimeout(parse, wait);
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var table = await ResourceTableReader.ReadAsync(context, daemon, cancellationToken);
            var waiter = new ResourceWaiter(context, daemon, timeout);
            if (selection.FindSingle(parse, table) is { } single)
            {
                var settled = await waiter.WaitAsync(
                    table, await ReleaseAsync(single), ResourceWaitCondition.AsPlacedByCluster, cancellationToken);
                var result = new ResourceChangeFormatter(new ResourceFormatter(table), settled);
                context.WriteResult(result.ToJson, result.FormatLine());
                return ExitCode.Ok;
            }

            // Mounts go first, so that each is checked again before a service can start on it.
            var selected = selection.List(parse, table).ToList();
            var held = selected.Where(static each => each.Held).Select(static each => each.Name).ToList();
            var names = held.Count < selected.Count && MayHaveUnknownHolds(await context.ReadStatusAsync(daemon, cancellationToken))
                ? selected.ConvertAll(static each => each.Name)
                : held;
            foreach (var name in names) await ReleaseAsync(name);
            var released = await ResourceTableReader.ReadAsync(context, daemon, cancellationToken);
            WriteSummary(context, await waiter.WaitUntilPlacedAsync(released, held, cancellationToken), names, "released", "still");
            return ExitCode.Ok;

            Task<ActOnResourceResponse> ReleaseAsync(string resource) => context.WithinTimeoutAsync(
                $"releasing {resource}", token => daemon.Resources.ReleaseAsync(resource, token), cancellationToken);
        });
    }

    /// <summary>An absent node may have acknowledged holds, which only a later release overrides when that node returns.</summary>
    private static bool MayHaveUnknownHolds(GetStatusResponse status) =>
        status.Problems.Any(static problem => problem.Id.StartsWith("commands-unknown:", StringComparison.Ordinal));

    /// <summary>Writes a line such as <c>released data, db; still on hold: web</c>, or the whole table as JSON.</summary>
    private static void WriteSummary(CommandContext context, ResourceTable table, List<string> names, string verb, string adverb)
    {
        var others = table.Resources.Where(static each => each.Held).Select(static each => each.Name).Except(names).ToList();
        context.WriteResult(
            () => ResourceListJson.From(table, new ResourceFormatter(table)),
            $"{verb} {(names.Count > 0 ? string.Join(", ", names) : "no resource")}"
            + (others.Count > 0 ? $"; {adverb} on hold: {string.Join(", ", others)}" : ""));
    }
}
