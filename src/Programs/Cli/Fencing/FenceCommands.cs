using System.CommandLine;
using System.Globalization;
using Membership.Cli.History;
using Membership.Cli.Resources;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Fencing;

/// <summary><c>mbr fence</c>: lists and tests fence devices, powers nodes off and on (STONITH), and shows the fencing history.</summary>
internal static class FenceCommands
{
    private static readonly TimeSpan WaitMax = TimeSpan.FromHours(1);

    /// <summary>Builds <c>fence list</c>.</summary>
    public static Command CreateListCommand(CliHost host) =>
        new Command("list", "List each node's power state, fence devices and watchdog, and which nodes can reach its fence devices.")
            .WithDaemon(host, async (context, _, cancellationToken) =>
            {
                await using var daemon = await context.ConnectAsync(cancellationToken);
                var table = await FencingStateReader.ReadAsync(context, daemon, cancellationToken);
                var text = new FencingFormatter(table);
                context.WriteResult(() => FencingStateJson.From(table, text), () => text.Draw(host.Terminal));
                return ExitCode.Ok;
            });

    /// <summary>Builds <c>fence test</c>.</summary>
    public static Command CreateTestCommand(CliHost host)
    {
        var (name, wait) = (CreateNodeArgument(), CreateWaitOption("How long to wait for the fence devices to respond.", "1m"));
        return new Command(
            "test",
            "Query a node's power state through its fence devices, from the daemon's node. Does not change the power state.") { name, wait }
            .WithDaemon(host, async (context, parse, cancellationToken) =>
            {
                var timeout = OptionValues.ParseDuration(parse, wait, TimeSpan.FromMilliseconds(1), WaitMax);
                await using var daemon = await context.ConnectAsync(
                    context.Socket, cancellationToken, options => options.CallTimeout = timeout + CommandContext.TimeoutMargin);
                var machine = FencingStateReader.FindNode(
                    await FencingStateReader.ReadAsync(context, daemon, cancellationToken), parse.GetRequiredValue(name));
                var response = await (context with { Timeout = timeout })
                    .WithinTimeoutAsync(
                        $"querying the fence devices of {machine.Name}", token => daemon.Fencing.TestAsync(machine.Node, token),
                        cancellationToken);
                var powerState = response.Answer switch
                {
                    PowerAnswer.On => FenceTestJson.On,
                    PowerAnswer.Off => FenceTestJson.Off,
                    _ => null,
                };
                if (powerState is null)
                    throw new CliException(
                        ErrorCatalogue.FenceDevicesUnresponsive, ("node", machine.Name), ("detail", response.Reason.TrimEnd('.')));
                context.WriteResult(
                    () => new FenceTestJson(
                        machine.Node, machine.Name, powerState, response.Reason, response.TookMs,
                        response.Silent.Length > 0 ? response.Silent : null),
                    $"{machine.Name} is {powerState} according to its fence devices (took "
                    + $"{DurationAndSizeText.FormatAge(response.TookMs)}): "
                    + $"{response.Reason.TrimEnd('.')}{(response.Silent.Length > 0 ? $". But {response.Silent.TrimEnd('.')}" : "")}");
                return ExitCode.Ok;
            });
    }

    /// <summary>Builds <c>fence off</c>.</summary>
    public static Command CreatePowerOffCommand(CliHost host)
    {
        var (name, wait) = (CreateNodeArgument(), CreateWaitOption("How long to wait for the node to power off (0: do not wait).", "2m"));
        var yes = new Option<string?>("--yes")
        {
            Description = "Confirm without a prompt by repeating the node name (for scripts).",
            HelpName = "NODE",
        };
        return new Command(
            "off",
            "Power a node off through its fence devices and wait until it is off. Resources that can run elsewhere are moved first. "
            + "The node stays off until it is powered on again. You must confirm by typing its name.") { name, yes, wait }
            .WithDaemon(host, async (context, parse, cancellationToken) =>
            {
                var timeout = OptionValues.ParseDuration(parse, wait, TimeSpan.Zero, WaitMax);
                await using var daemon = await context.ConnectAsync(cancellationToken);
                var table = await FencingStateReader.ReadAsync(context, daemon, cancellationToken);
                var machine = FencingStateReader.FindNode(table, parse.GetRequiredValue(name));
                var consequences = await DescribeConsequencesAsync(context, daemon, machine, cancellationToken);
                await new PowerOffPrompt(host).ConfirmAsync(machine, parse.GetValue(yes), consequences, cancellationToken);
                return await SetPowerAsync(context, daemon, machine, powerOn: false, timeout, cancellationToken);
            });
    }

    /// <summary>Builds <c>fence on</c>.</summary>
    public static Command CreatePowerOnCommand(CliHost host)
    {
        var (name, wait) = (CreateNodeArgument(), CreateWaitOption("How long to wait for the node to power on (0: do not wait).", "2m"));
        return new Command(
            "on", "Power a node on through its fence devices and wait until it is on, or cancel a pending power-off.") { name, wait }
            .WithDaemon(host, async (context, parse, cancellationToken) =>
            {
                var timeout = OptionValues.ParseDuration(parse, wait, TimeSpan.Zero, WaitMax);
                await using var daemon = await context.ConnectAsync(cancellationToken);
                var machine = FencingStateReader.FindNode(
                    await FencingStateReader.ReadAsync(context, daemon, cancellationToken), parse.GetRequiredValue(name));
                return await SetPowerAsync(context, daemon, machine, powerOn: true, timeout, cancellationToken);
            });
    }

    /// <summary>Builds <c>fence history</c>.</summary>
    public static Command CreateHistoryCommand(CliHost host) =>
        new Command("history", "Show past fencing operations with target, executor, reason and outcome, newest first.")
            .WithDaemon(host, async (context, _, cancellationToken) =>
            {
                await using var daemon = await context.ConnectAsync(cancellationToken);
                var events = await context.WithinTimeoutAsync(
                    "reading the fencing history", daemon.Fencing.GetHistoryAsync, cancellationToken);
                context.WriteResult(
                    () => new FencingHistoryJson(events.Select(FencingOperationJson.From)),
                    () => DrawHistory(events, host));
                return ExitCode.Ok;
            });

    private static Argument<string> CreateNodeArgument() => new("NODE") { Description = "Node name or ID." };

    private static Option<string> CreateWaitOption(string description, string defaultValue) =>
        new("--wait") { Description = description, HelpName = "DURATION", DefaultValueFactory = _ => defaultValue };

    private static async Task<int> SetPowerAsync(
        CommandContext context,
        MembershipClient daemon,
        Machine machine,
        bool powerOn,
        TimeSpan timeout,
        CancellationToken cancellationToken)
    {
        var changed = await context.WithinTimeoutAsync(
            powerOn ? "powering the node on" : "powering the node off",
            token => powerOn ? daemon.Fencing.SwitchOnAsync(machine.Node, token) : daemon.Fencing.SwitchOffAsync(machine.Node, token),
            cancellationToken);
        var after = await new PowerStateWaiter(context, daemon, timeout).WaitAsync(changed, machine.Node, powerOn, cancellationToken);
        context.WriteResult(() => MachineJson.From(after, new FencingFormatter(changed)), FencingFormatter.DescribePowerState(after));
        return ExitCode.Ok;
    }

    // Describes the effects on resources and quorum, which the operator sees before confirming the power-off.
    private static async Task<IReadOnlyList<string>> DescribeConsequencesAsync(
        CommandContext context, MembershipClient daemon, Machine machine, CancellationToken cancellationToken)
    {
        var resources = await ResourceTableReader.ReadAsync(context, daemon, cancellationToken);
        var quorum = await context.WithinTimeoutAsync("reading quorum", daemon.GetQuorumAsync, cancellationToken);
        var resourcesOnNode = resources.Resources.Where(resource => resource.Owner == machine.Node)
            .Select(static resource => resource.Name)
            .ToList();
        var votes = quorum.Members.FirstOrDefault(member => member.Node == machine.Node && member.Present)?.Votes ?? 0;
        List<string> consequences =
        [
            resourcesOnNode.Count > 0
                ? $"{string.Join(", ", resourcesOnNode)} will be moved off {machine.Name} first. "
                  + $"Any resource that no other node can run stops when the node powers off"
                : $"No resources are running on {machine.Name}",
        ];
        if (quorum.Quorate && votes > 0 && quorum.Votes - votes < quorum.VotesNeeded)
            consequences.Add(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"Without {machine.Name}, this partition has {quorum.Votes - votes} of the {quorum.VotesNeeded} votes it needs. "
                    + $"It will lose quorum and all resources will stop"));
        return consequences;
    }

    private static Screen DrawHistory(IReadOnlyList<SwitchedOff> events, CliHost host)
    {
        var screen = new Screen(host.Terminal);
        if (events.Count == 0) screen.AddLine(new StyledSpan(" this node has no record of any fencing operation"));
        foreach (var operation in events)
        {
            var description = operation.By.Length > 0
                ? $"{operation.Machine} by {operation.By}: {operation.Why.TrimEnd('.')}"
                : $"{operation.Machine}, while this node was not a member";
            screen.AddLine(
                new StyledSpan($" {FormatTime(operation.UnixMs)}  ", TextStyle.Dim),
                new StyledSpan($"{description}. {DescribeOutcome(operation)}"));
            foreach (var followUp in operation.FollowUps)
                screen.AddLine(new StyledSpan($"   {FormatTime(followUp.UnixMs)}  ", TextStyle.Dim), new StyledSpan($"{followUp.Text}."));
        }

        return screen;

        string FormatTime(long unixMs) => new HistoryFormatter(host).FormatTime(DateTimeOffset.FromUnixTimeMilliseconds(unixMs));
    }

    private static string DescribeOutcome(SwitchedOff operation)
    {
        if (operation.Outcome.Length == 0) return "In progress.";
        var result = operation.OutcomeCode switch
        {
            "off" => "Fenced",
            "failed" => "Failed",
            "timed-out" => "Timed out",
            _ => "Outcome",
        };
        var duration = operation.EndedUnixMs > operation.UnixMs
            ? $" after {DurationAndSizeText.FormatAge(operation.EndedUnixMs - operation.UnixMs)}"
            : "";
        return $"{result}{duration}: {operation.Outcome.TrimEnd('.')}.";
    }
}
