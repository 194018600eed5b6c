using System.CommandLine;
using Membership.Changes;
using Membership.Cli.Resources;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Balancing;

/// <summary>The <c>mbr balancer</c> commands.</summary>
internal static class BalancerCommands
{
    private delegate Task<ActOnResourceResponse> Change(
        ResourceClient resources, string name, string server, CancellationToken cancellationToken);

    public static Command[] Create(CliHost host) =>
    [
        CreateShowCommand(host),
        CreateModeCommand(
            host, "drain", "Send no new clients to a server, and wait until its connections have ended.", BalancerServerMode.Drained),
        CreateModeCommand(host, "disable", "Stop all traffic to a server, which breaks its connections.", BalancerServerMode.Disabled),
        CreateModeCommand(host, "enable", "Put a drained or disabled server back into service.", BalancerServerMode.Enabled),
        CreateWeightCommand(host),
    ];

    private static Command CreateShowCommand(CliHost host)
    {
        var name = new Argument<string?>("BALANCER") { Description = "The resource name (default: all).", Arity = ArgumentArity.ZeroOrOne };
        var command = new Command("show", "Show the servers of load balancers with their health, weights and connections.") { name };
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var table = await ResourceTableReader.ReadAsync(context, daemon, cancellationToken);
            var shown = parse.GetValue(name) is { } only ? [FindBalancer(table, only)] : ListBalancers(table);
            var text = new ResourceFormatter(table);
            context.WriteResult(
                () => new BalancerListJson(shown.Select(each => BalancerJson.From(each, text))),
                () => BalancerFormatter.Draw(host.Terminal, text, shown));
            return ExitCode.Ok;
        });
    }

    private static Command CreateModeCommand(CliHost host, string verb, string description, BalancerServerMode mode) => AddChange(
        host, new Command(verb, description), waitsUntilIdle: mode == BalancerServerMode.Drained,
        _ => (resources, name, server, token) => resources.SetServerModeAsync(name, server, mode, token));

    private static Command CreateWeightCommand(CliHost host)
    {
        var argument = new Argument<int>("WEIGHT") { Description = "0 to 65535. The configured weight removes the override." };
        var command = AddChange(host, new Command("weight", "Change a server's share of new connections."), waitsUntilIdle: false, parse =>
        {
            var weight = (uint)OptionValues.RequireInRange<int>("WEIGHT", parse.GetRequiredValue(argument), 0, ushort.MaxValue);
            return (resources, name, server, token) => resources.SetServerWeightAsync(name, server, weight, token);
        });
        command.Arguments.Add(argument);
        return command;
    }

    private static Command AddChange(CliHost host, Command command, bool waitsUntilIdle, Func<ParseResult, Change> parseChange)
    {
        var balancerName = new Argument<string>("BALANCER") { Description = "The resource name in the configuration." };
        var serverName = new Argument<string>("SERVER") { Description = "The server, as mbr balancer show lists it." };
        var wait = ResourceWaiter.CreateWaitOption();
        wait.Description = $"How long to wait until {(waitsUntilIdle ? "the server is idle" : "the change is applied")} (0: do not wait).";
        command.Arguments.Add(balancerName);
        command.Arguments.Add(serverName);
        command.Options.Add(wait);
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var (change, timeout) = (parseChange(parse), ResourceWaiter.ReadTimeout(parse, wait));
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var table = await ResourceTableReader.ReadAsync(context, daemon, cancellationToken);
            var balancer = FindBalancer(table, parse.GetRequiredValue(balancerName));
            var name = ServerWaiter.FindServer(balancer, parse.GetRequiredValue(serverName)).Name;
            var response = await context.WithinTimeoutAsync(
                "changing the server", limit => change(daemon.Resources, balancer.Name, name, limit), cancellationToken);
            var result = await new ServerWaiter(context, daemon, name, waitsUntilIdle).WaitAsync(response, timeout, cancellationToken);
            var server = ServerWaiter.FindServer(result, name);
            if (timeout > TimeSpan.Zero && server is not { Mode: BalancerServerMode.Enabled, Weight: > 0 } && command.Name != "enable")
                ChangeErrors.ThrowIfMissed(MissedCommand.Find(table, [result]));
            context.WriteResult(() => BalancerServerJson.From(result.Balancer, server), BalancerFormatter.Describe(result, server));
            return ExitCode.Ok;
        });
    }

    private static List<ResourceStatus> ListBalancers(ResourceTable table) =>
        [.. table.Resources.Where(static each => each.Balancer is not null)];

    private static ResourceStatus FindBalancer(ResourceTable table, string name)
    {
        var all = ListBalancers(table);
        return all.Find(each => each.Name == name) ?? throw new CliException(
            ErrorCatalogue.NoSuchBalancerOrServer, ("kind", "balancer"), ("name", name),
            ("names", all.Count == 0 ? "none" : string.Join(", ", all.Select(static each => each.Name))));
    }
}
