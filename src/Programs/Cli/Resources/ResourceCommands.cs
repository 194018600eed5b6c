using System.CommandLine;
using Membership.Client;
using Membership.Text;
using Membership.V1;

namespace Membership.Cli.Resources;

/// <summary>
/// <c>mbr resource</c>: shows and controls resources, the services and virtual IPs that the cluster runs.
/// </summary>
internal static class ResourceCommands
{
    /// <summary>Builds <c>resource list</c>.</summary>
    public static Command CreateListCommand(CliHost host) =>
        new Command("list", "List all resources with their state, owner, operator overrides and failures.")
            .WithDaemon(host, async (context, _, cancellationToken) =>
            {
                await using var daemon = await context.ConnectAsync(cancellationToken);
                var table = await ResourceTableReader.ReadAsync(context, daemon, cancellationToken);
                var text = new ResourceFormatter(table);
                context.WriteResult(() => ResourceListJson.From(table, text), () => text.Draw(host.Terminal));
                return ExitCode.Ok;
            });

    /// <summary>Builds <c>resource show</c>.</summary>
    public static Command CreateShowCommand(CliHost host)
    {
        var name = CreateNameArgument();
        return new Command("show", "Show a resource's settings, where it runs, why, where it has failed, and its recent output.") { name }
            .WithDaemon(host, async (context, parse, cancellationToken) =>
            {
                await using var daemon = await context.ConnectAsync(cancellationToken);
                var table = await ResourceTableReader.ReadAsync(context, daemon, cancellationToken);
                var named = ResourceTableReader.FindResources(table, parse.GetRequiredValue(name));
                var text = new ResourceFormatter(table);
                var details = await ResourceTableReader.ReadDetailsAsync(daemon, parse.GetRequiredValue(name), cancellationToken);
                context.WriteResult(
                    () => ToJson(parse.GetRequiredValue(name), named, details, text), () => text.Draw(named, details, host.Terminal));
                return ExitCode.Ok;
            });
    }

    /// <summary>Builds <c>resource move</c>.</summary>
    public static Command CreateMoveCommand(CliHost host)
    {
        var node = new Argument<string?>("NODE")
        {
            Description = "Name or ID of the resource's new preferred node (default: "
                + "discard earlier moves, after which the resource moves only if its failback setting requires that).",
            Arity = ArgumentArity.ZeroOrOne,
        };
        return CreateChangeCommand(
            host, "move", "Move a resource and its whole colocation group to a node, and wait until they run there.", [node],
            async (resources, table, name, parse, token) =>
            {
                var target = parse.GetValue(node) is { } nameOrId ? ResourceTableReader.FindNode(table, nameOrId).Node : 0;
                return (await resources.MoveAsync(name, target, token),
                    target == 0 ? ResourceWaitCondition.Running : ResourceWaitCondition.RunningOn(target));
            });
    }

    /// <summary>Builds <c>resource start</c>.</summary>
    public static Command CreateStartCommand(CliHost host)
    {
        var without = new Option<string[]>("--without")
        {
            Description = "Do not wait for this node to be probed for a running copy (name or ID; repeatable; needs the admin role). "
                + "You confirm that neither the resource nor anything that runs with it is running there. "
                + "If it is, it will run twice (split brain).",
            HelpName = "NODE",
        };
        return CreateChangeCommand(
            host, "start", "Start a stopped resource, and wait until it is running.", [without],
            async (resources, table, name, parse, token) =>
            {
                var nodes = (parse.GetValue(without) ?? []).Select(node => ResourceTableReader.FindNode(table, node)).Distinct().ToList();
                if (nodes.Count == 0) return (await resources.StartAsync(name, token), ResourceWaitCondition.Running);
                var change = await resources.StartWithoutAsync(name, nodes.Select(static node => node.Node), token);
                // Printed before the wait, because the confirmation stands even if the start fails.
                await host.Error.WriteLineAsync(Escape.ForTerminal(
                    $"you confirm that neither {name} nor anything that runs with it is running on "
                    + NameList.Format([.. nodes.Select(static node => node.Name)])));
                return (change, ResourceWaitCondition.Running);
            });
    }

    /// <summary>Builds <c>resource stop</c>.</summary>
    public static Command CreateStopCommand(CliHost host)
    {
        var unmanaged = new Option<string?>("--unmanaged-on")
        {
            Description = "Stop only the copy on this node, which the cluster did not start (name or ID). The resource stays enabled.",
            HelpName = "NODE",
        };
        return CreateChangeCommand(
            host, "stop", "Stop a resource, and wait until it has stopped. It stays stopped until you start it.", [unmanaged],
            async (resources, table, name, parse, token) =>
            {
                if (parse.GetValue(unmanaged) is not { } nameOrId)
                    return (await resources.StopAsync(name, token), ResourceWaitCondition.Stopped);
                var node = ResourceTableReader.FindNode(table, nameOrId).Node;
                return (await resources.StopUnmanagedAsync(name, node, token), ResourceWaitCondition.WithoutUnmanagedCopyOn(node));
            });
    }

    /// <summary>Builds <c>resource restart</c>.</summary>
    public static Command CreateRestartCommand(CliHost host) => CreateChangeCommand(
        host, "restart", "Restart a resource and those that run with it, and wait until they are running again.", [],
        async (resources, _, name, _, token) =>
            (await resources.RestartAsync(name, token), ResourceWaitCondition.Running with { EndsRun = true }));

    /// <summary>Builds <c>resource confirm-stopped</c>.</summary>
    public static Command CreateConfirmStoppedCommand(CliHost host)
    {
        var node = new Argument<string>("NODE") { Description = "Name or ID of the member on which the resource is not running." };
        return CreateChangeCommand(
            host,
            "confirm-stopped",
            "Confirm that a resource is not running on a member, although its stop has failed there or its probe cannot tell. "
            + "Needs the admin role. If it is still running, it may run twice (split brain).",
            [node],
            async (resources, table, name, parse, token) => (
                await resources.ConfirmStoppedAsync(name, ResourceTableReader.FindNode(table, parse.GetRequiredValue(node)).Node, token),
                ResourceWaitCondition.AsPlacedByCluster with { OverrulesStop = true }));
    }

    /// <summary>Builds <c>resource clear</c>.</summary>
    public static Command CreateClearCommand(CliHost host)
    {
        var node = new Option<string?>("--node")
        {
            Description = "Clear only the failures on this node (name or ID; default: all nodes).",
            HelpName = "NODE",
        };
        return CreateChangeCommand(
            host, "clear", "Clear a resource's failures so that the cluster retries it, and wait until it reaches its target state.",
            [node],
            async (resources, table, name, parse, token) =>
            {
                var nodeId = parse.GetValue(node) is { } nameOrId ? ResourceTableReader.FindNode(table, nameOrId).Node : 0;
                return (await resources.ClearAsync(name, nodeId, token), ResourceWaitCondition.AsPlacedByCluster);
            });
    }

    // The name of a clone selects only its copies. The name of a resource with roles selects the primary role, followed by the copies.
    private static IJsonDocument ToJson(
        string name, List<ResourceStatus> named, GetResourceDetailsResponse details, ResourceFormatter text)
    {
        var settings = details.Settings.ToDictionary(static setting => setting.Key, static setting => setting.Value);
        var output = RecentOutputJson.From(details.RecentOutput);
        var all = named.ConvertAll(resource => ResourceJson.From(resource, text));
        return named[0].CopyOf == name
            ? new CloneJson(name, named[0].Type, all, settings, output)
            : new ResourceDetailsJson(all[0], named[0].PrimaryRole ? all.Skip(1) : null, settings, output);
    }

    private static Argument<string> CreateNameArgument() =>
        new("RESOURCE") { Description = "The resource name in the configuration, or NAME@NODE for one of its copies." };

    // Builds a command that changes one resource and waits for the result. The callback returns the daemon's response and the target state.
    private static Command CreateChangeCommand(
        CliHost host, string commandName, string description, IReadOnlyList<Symbol> extraSymbols,
        Func<ResourceClient, ResourceTable, string, ParseResult, CancellationToken,
            Task<(ActOnResourceResponse Change, ResourceWaitCondition Goal)>> change)
    {
        var name = CreateNameArgument();
        var wait = ResourceWaiter.CreateWaitOption();
        var command = new Command(commandName, description) { name };
        foreach (var symbol in extraSymbols)
        {
            if (symbol is Argument argument)
                command.Arguments.Add(argument);
            else if (symbol is Option option)
                command.Options.Add(option);
        }
        command.Options.Add(wait);
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var timeout = ResourceWaiter.ReadTimeout(parse, wait);
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var table = await ResourceTableReader.ReadAsync(context, daemon, cancellationToken);
            var resource = ResourceTableReader.RequireResource(table, parse.GetRequiredValue(name));
            var (changed, goal) = await context.WithinTimeoutAsync(
                "changing the resource", token => change(daemon.Resources, table, resource, parse, token), cancellationToken);
            var settled = await new ResourceWaiter(context, daemon, timeout).WaitAsync(table, changed, goal, cancellationToken);
            var result = new ResourceChangeFormatter(new ResourceFormatter(table), settled);
            context.WriteResult(result.ToJson, result.FormatLine());
            return ExitCode.Ok;
        });
    }
}
