using System.CommandLine;
using Membership.Client;
using Membership.Text;
using Membership.V1;

namespace Membership.Cli.Resources;

/// <summary><c>mbr resource promote</c> and <c>rebuild</c>, which decide what the data of a replicated resource is.</summary>
internal static class CopyCommands
{
    /// <summary>Builds <c>resource promote</c>.</summary>
    public static Command CreatePromoteCommand(CliHost host)
    {
        var loseWrites = new Option<bool>("--lose-writes")
        {
            Description = "Promote the copy although it may lack acknowledged writes. Writes that only other copies have are given up.",
        };
        var stayedDown = new Option<string[]>("--stayed-down")
        {
            Description = "State that this absent node has not run the resource since it was last with NODE. If that is false, its copy "
                + "counts as diverged when it returns. Repeat the option for each node.",
            HelpName = "ABSENT",
        };
        var command = CreateCommand(
            host, "promote", "Choose the primary of a resource with replicated data, and wait until it accepts writes.",
            [stayedDown, loseWrites],
            async (request, token) =>
            {
                var (name, node, resources) = (request.Name, request.Node, request.Daemon.Resources);
                var mayLoseWrites = request.Parse.GetValue(loseWrites);
                uint[] absent =
                    [.. (request.Parse.GetValue(stayedDown) ?? []).Select(each => ResourceTableReader.FindNode(request.Table, each).Node)];
                request = request with { Table = await request.Waiter.WaitForStartingCopiesAsync(request.Table, name, token) };
                if (mayLoseWrites) await ShowCopiesAsync(host, request);
                var change = await request.Context.WithinTimeoutAsync(
                    "promoting the copy",
                    limit => mayLoseWrites ? resources.PromoteLosingWritesAsync(name, node.Node, limit)
                        : absent.Length > 0 ? resources.PromoteWithoutAsync(name, node.Node, absent, limit)
                        : resources.PromoteAsync(name, node.Node, limit),
                    token);
                return await request.Waiter.WaitForPromotionAsync(request.Table, change, $"{name}@{node.Name}", token);
            });
        command.Validators.Add(result =>
        {
            if (result.GetResult(stayedDown) is not null && result.GetValue(loseWrites))
                result.AddError("--stayed-down states that no write is lost, so it excludes --lose-writes.");
        });
        return command;
    }

    /// <summary>Builds <c>resource rebuild</c>.</summary>
    public static Command CreateRebuildCommand(CliHost host) => CreateCommand(
        host, "rebuild", "Replace the data of a diverged or damaged copy by the primary's, and wait until the copy is in sync.", [],
        async (request, token) =>
        {
            var change = await request.Context.WithinTimeoutAsync(
                "ordering the rebuild", limit => request.Daemon.Resources.RebuildAsync(request.Name, request.Node.Node, limit), token);
            return await request.Waiter.WaitForSyncAsync(request.Table, change, token);
        });

    /// <summary>Printed before the promotion, so that the operator has a record of what was given up.</summary>
    private static async Task ShowCopiesAsync(CliHost host, CopyRequest request)
    {
        var text = new ResourceFormatter(request.Table);
        foreach (var copy in request.Table.Resources.Where(each => each.CopyOf == request.Name && each.Copy is not null))
        {
            var state = copy.Copy.Role != CopyRole.Unspecified ? CopyFormatter.Describe(copy.Copy)
                : copy.Copy.Node == request.Node.Node ? "not running"
                : $"not running, so its position is unknown. Keep {text.GetNodeName(copy.Copy.Node)} off until it can reach the other nodes";
            await host.Error.WriteLineAsync(Escape.ForTerminal($"{copy.Name}: {state}"));
        }
    }

    private static Command CreateCommand(
        CliHost host, string commandName, string description, Option[] options,
        Func<CopyRequest, CancellationToken, Task<ResourceStatus>> run)
    {
        var name = new Argument<string>("RESOURCE") { Description = "The resource name in the configuration." };
        var node = new Argument<string>("NODE") { Description = "Name or ID of the node that has the copy." };
        var wait = ResourceWaiter.CreateWaitOption();
        var command = new Command(commandName, description) { name, node };
        foreach (var option in options.Append(wait)) command.Options.Add(option);
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var timeout = ResourceWaiter.ReadTimeout(parse, wait);
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var table = await ResourceTableReader.ReadAsync(context, daemon, cancellationToken);
            var request = new CopyRequest(
                context, daemon, parse, table, ResourceTableReader.RequireResource(table, parse.GetRequiredValue(name)),
                ResourceTableReader.FindNode(table, parse.GetRequiredValue(node)), new ResourceWaiter(context, daemon, timeout));
            var (result, text) = (await run(request, cancellationToken), new ResourceFormatter(table));
            context.WriteResult(() => ResourceJson.From(result, text), $"{result.Name} is {text.FormatState(result)}");
            return ExitCode.Ok;
        });
    }

    private sealed record CopyRequest(
        CommandContext Context, MembershipClient Daemon, ParseResult Parse, ResourceTable Table, string Name, ResourceNode Node,
        ResourceWaiter Waiter);
}
