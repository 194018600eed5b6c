using System.CommandLine;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Resources;

/// <summary><c>mbr resource</c>: shows and controls resources, the services and virtual IPs that the cluster runs on exactly one node.</summary>
internal static class ResourceCommands
{
    /// <summary>Builds <c>resource list</c>.</summary>
    public static Command List(CliHost host) =>
        new Command("list", "List all resources with their state, owner, operator overrides and failures.").WithDaemon(host, async (context, _, cancellationToken) =>
        {
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var table = await ResourceReader.ReadAsync(context, daemon, cancellationToken);
            var text = new ResourceText(table);
            context.Answer(
                json =>
                {
                    json.WriteObjects("resources", table.Resources, resource => text.WriteFields(json, resource));
                    json.WriteObjects("nodes", table.Nodes, node => ResourceText.WriteFields(json, node));
                    json.WriteBoolean("quorate", table.Quorate);
                    json.WriteBoolean("clear", table.Clear);
                    json.WriteNumber("clear_for_ms", table.ClearForMs);
                    json.WriteNumber("era", table.Era);
                    json.WriteNumber("place", table.Place);
                },
                () => text.Draw(host.Terminal));
            return ExitCode.Ok;
        });

    /// <summary>Builds <c>resource show</c>.</summary>
    public static Command Show(CliHost host)
    {
        var name = Name();
        return new Command("show", "Show where a resource runs, why, and on which nodes it has failed.") { name }.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var table = await ResourceReader.ReadAsync(context, daemon, cancellationToken);
            var resource = ResourceReader.Find(table, parse.GetRequiredValue(name));
            var text = new ResourceText(table);
            context.Answer(json => text.WriteFields(json, resource), () => text.Draw(resource, host.Terminal));
            return ExitCode.Ok;
        });
    }

    /// <summary>Builds <c>resource move</c>.</summary>
    public static Command Move(CliHost host)
    {
        var node = new Argument<string?>("NODE") { Description = "Name or ID of the resource's new preferred node (default: discard earlier moves and use the best node according to the configuration).", Arity = ArgumentArity.ZeroOrOne };
        return Change(
            host, "move", "Move a resource to a node, and wait until it runs there.", [node],
            async (resources, table, name, parse, token) =>
            {
                var target = parse.GetValue(node) is { } asked ? ResourceReader.FindNode(table, asked).Node : 0;
                return (await resources.MoveAsync(name, target, token), target == 0 ? ResourceGoal.Running : ResourceGoal.On(target));
            });
    }

    /// <summary>Builds <c>resource start</c>.</summary>
    public static Command Start(CliHost host) => Change(
        host, "start", "Start a stopped resource, and wait until it is running.", [],
        async (resources, _, name, _, token) => (await resources.StartAsync(name, token), ResourceGoal.Running));

    /// <summary>Builds <c>resource stop</c>.</summary>
    public static Command Stop(CliHost host) => Change(
        host, "stop", "Stop a resource, and wait until it has stopped. It stays stopped until you start it.", [],
        async (resources, _, name, _, token) => (await resources.StopAsync(name, token), ResourceGoal.Stopped));

    /// <summary>Builds <c>resource hold</c>.</summary>
    public static Command Hold(CliHost host)
    {
        var name = Name();
        return new Command("hold", "Stop managing a resource until it is released (maintenance mode). The cluster leaves it running or stopped as it is.") { name }.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var table = await ResourceReader.ReadAsync(context, daemon, cancellationToken);
            var held = ResourceReader.Find(table, parse.GetRequiredValue(name)).Name;
            var change = await context.WithinTimeoutAsync("holding the resource", token => daemon.Resources.HoldAsync(held, token), cancellationToken);
            var text = new ResourceText(table);
            context.Answer(json => text.WriteFields(json, change.Resource), $"{held} stays {text.Phrase(change.Resource)} until mbr resource release {held}");
            return ExitCode.Ok;
        });
    }

    /// <summary>Builds <c>resource release</c>.</summary>
    public static Command Release(CliHost host) => Change(
        host, "release", "Resume managing a resource after a hold.", [],
        async (resources, _, name, _, token) => (await resources.ReleaseAsync(name, token), ResourceGoal.AsDecided));

    /// <summary>Builds <c>resource clear</c>.</summary>
    public static Command Clear(CliHost host)
    {
        var node = new Option<string?>("--node") { Description = "Clear only the failures on this node (name or ID; default: all nodes).", HelpName = "NODE" };
        return Change(
            host, "clear", "Clear a resource's failures so that the cluster retries it, and wait until it reaches its target state.", [node],
            async (resources, table, name, parse, token) =>
            {
                var where = parse.GetValue(node) is { } asked ? ResourceReader.FindNode(table, asked).Node : 0;
                return (await resources.ClearAsync(name, where, token), ResourceGoal.AsDecided);
            });
    }

    private static Argument<string> Name() => new("RESOURCE") { Description = "The resource name in the configuration." };

    // Builds a command that changes one resource and waits for the result. The callback returns the daemon's response and the target state.
    private static Command Change(
        CliHost host, string verb, string description, IReadOnlyList<Symbol> more,
        Func<ResourceClient, ResourceTable, string, ParseResult, CancellationToken, Task<(ActOnResourceResponse Change, ResourceGoal Goal)>> change)
    {
        var name = Name();
        var wait = ResourceWait.Option();
        var command = new Command(verb, description) { name };
        foreach (var symbol in more)
        {
            if (symbol is Argument argument)
                command.Arguments.Add(argument);
            else if (symbol is Option option)
                command.Options.Add(option);
        }
        command.Options.Add(wait);
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var limit = ResourceWait.LimitOf(parse, wait);
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var table = await ResourceReader.ReadAsync(context, daemon, cancellationToken);
            var resource = ResourceReader.Find(table, parse.GetRequiredValue(name)).Name;
            var (changed, goal) = await context.WithinTimeoutAsync("changing the resource", token => change(daemon.Resources, table, resource, parse, token), cancellationToken);
            var arrived = await new ResourceWait(context, daemon, limit).ForAsync(table, changed, goal, cancellationToken);
            var text = new ResourceText(table);
            context.Answer(json => text.WriteFields(json, arrived), $"{resource} is {text.Phrase(arrived)}");
            return ExitCode.Ok;
        });
    }
}
