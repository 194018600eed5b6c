using System.CommandLine;
using Membership.Cli.Groups;
using Membership.Client;

namespace Membership.Cli.Services;

/// <summary><c>mbr service list</c> and <c>watch</c>: show the programs that have registered under the name of a service.</summary>
internal static class ServiceCommands
{
    /// <summary>Builds <c>service list</c>.</summary>
    public static Command CreateListCommand(CliHost host)
    {
        var name = CreateNameArgument("Show only this service (default: all services).", ArgumentArity.ZeroOrOne);
        return new Command("list", "List the live instances of services. If a name is given, exits 4 when it has none.") { name }
            .WithDaemon(host, async (context, parse, cancellationToken) =>
            {
                var only = parse.GetValue(name);
                await using var daemon = await context.ConnectAsync(cancellationToken);
                var services = await context.WithinTimeoutAsync(
                    "reading the services",
                    async token => only is null ? await daemon.Services.GetAllAsync(token) : [await daemon.Services.GetAsync(only, token)],
                    cancellationToken);
                var names = await GroupCommands.ReadNodeNamesAsync(context, daemon, cancellationToken);
                context.WriteResult(
                    () => new ServiceListJson(services.Select(service => ServiceJson.From(service, names))),
                    () => Draw(services, names, host.Terminal));
                return only is not null && services[0].Instances.Count == 0 ? ExitCode.NotFound : ExitCode.Ok;
            });
    }

    /// <summary>Builds <c>service watch</c>.</summary>
    public static Command CreateWatchCommand(CliHost host)
    {
        var name = CreateNameArgument("The name of the service.", ArgumentArity.ExactlyOne);
        var count = new Option<long>("--count") { Description = "Stop after this many updates (0: never).", HelpName = "N" };
        return new Command("watch", "Show the live instances of a service as they change.") { name, count }
            .WithDaemon(host, async (context, parse, cancellationToken) =>
            {
                var (service, limit) = (parse.GetRequiredValue(name), OptionValues.RequireInRange(parse, count, 0, long.MaxValue));
                await using var daemon = await context.ConnectAsync(
                    context.Socket, cancellationToken, static options => options.ReconnectFor = Timeout.InfiniteTimeSpan);
                var names = await GroupCommands.ReadNodeNamesAsync(context, daemon, cancellationToken);
                await using var states = new WatchStream<ServiceSnapshot>(
                    context, "waiting for the instances", token => daemon.Services.WatchAsync(service, token), cancellationToken);
                await states.PrintAsync(
                    limit, state => new ServiceEventJson(ServiceJson.From(state, names)), FormatLine, cancellationToken);
                return ExitCode.Ok;
            });
    }

    /// <summary>Creates the argument for the name of a service, and validates it.</summary>
    public static Argument<string> CreateNameArgument(string description, ArgumentArity arity)
    {
        var name = new Argument<string>("NAME") { Description = description, Arity = arity };
        name.Validators.Add(static result => Validate(result, ServiceNames.Check));
        return name;
    }

    /// <summary>Reports the error that a check finds in a given argument or option.</summary>
    public static void Validate(System.CommandLine.Parsing.SymbolResult result, Func<string, string?> check)
    {
        if (result.Tokens is [{ Value: var text }] && check(text) is { } error) result.AddError(error);
    }

    private static Screen Draw(IReadOnlyList<ServiceSnapshot> services, Dictionary<uint, string> names, Terminal terminal)
    {
        var table = new Table("SERVICE", "INSTANCE", "VALUE", "NODE", "PROCESS");
        foreach (var service in services)
        {
            foreach (var instance in service.Instances)
                table.AddRow(
                    new StyledSpan(service.Name), new StyledSpan(instance.Id), new StyledSpan(instance.Value),
                    new StyledSpan(names.GetValueOrDefault(instance.Node, $"#{instance.Node}") + FormatContact(instance)),
                    new StyledSpan(instance.Process?.ToString() ?? "-"));
        }

        var screen = table.ToScreen(terminal);
        if (services.Any(static service => !service.IsCurrent))
            screen.AddLine(new StyledSpan(
                $" {TerminalSymbols.ForTerminal(terminal).Bar} this is only the last known state; mbr lock list says why.",
                    TextStyle.Warning));
        return screen;
    }

    private static string FormatLine(ServiceSnapshot service) =>
        (service.IsCurrent ? "" : "last known: ")
        + (service.Instances.Count == 0
            ? "no instances"
            : string.Join(", ", service.Instances.Select(static instance => $"{instance.Id}={instance.Value}{FormatContact(instance)}")));

    private static string FormatContact(ServiceInstance instance) => instance.IsConnected ? "" : " (out of contact)";
}
