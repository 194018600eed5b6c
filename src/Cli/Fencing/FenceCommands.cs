using System.CommandLine;
using System.Globalization;
using Membership.Cli.Resources;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Fencing;

/// <summary><c>mbr fence</c>: lists and tests fence devices, powers nodes off and on (STONITH), and shows the fencing history.</summary>
internal static class FenceCommands
{
    private static readonly TimeSpan WaitMax = TimeSpan.FromHours(1);

    /// <summary>Builds <c>fence list</c>.</summary>
    public static Command List(CliHost host) =>
        new Command("list", "List each node's power state, fence devices and watchdog, and which nodes can reach its fence devices.").WithDaemon(host, async (context, _, cancellationToken) =>
        {
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var table = await MachineReader.ReadAsync(context, daemon, cancellationToken);
            var text = new MachineText(table);
            context.Answer(
                json =>
                {
                    json.WriteObjects("machines", table.Machines, machine => text.WriteFields(json, machine));
                    json.WriteBoolean("quorate", table.Quorate);
                    json.WriteNumber("era", table.Era);
                    json.WriteNumber("place", table.Place);
                },
                () => text.Draw(host.Terminal));
            return ExitCode.Ok;
        });

    /// <summary>Builds <c>fence test</c>.</summary>
    public static Command Test(CliHost host)
    {
        var (name, wait) = (Node(), Wait("How long to wait for the fence devices to respond.", "1m"));
        return new Command("test", "Query a node's power state through its fence devices, from the daemon's node. Does not change the power state.") { name, wait }.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var limit = Values.Duration(parse, wait, TimeSpan.FromMilliseconds(1), WaitMax);
            await using var daemon = await context.ConnectAsync(context.Socket, cancellationToken, options => options.CallTimeout = limit + CommandContext.Slack);
            var machine = MachineReader.Find(await MachineReader.ReadAsync(context, daemon, cancellationToken), parse.GetRequiredValue(name));
            var said = await (context with { Timeout = limit }).WithinTimeoutAsync($"querying the fence devices of {machine.Name}", token => daemon.Fencing.TestAsync(machine.Node, token), cancellationToken);
            var answer = said.Answer switch { PowerAnswer.On => "on", PowerAnswer.Off => "off", _ => null };
            if (answer is null) throw new CliException(ErrorCatalogue.DevicesSilent, ("node", machine.Name), ("detail", said.Reason.TrimEnd('.')));
            context.Answer(
                json =>
                {
                    json.WriteNumber("id", machine.Node);
                    json.WriteString("name", machine.Name);
                    json.WriteString("power", answer);
                    json.WriteString("reason", said.Reason);
                    json.WriteNumber("took_ms", said.TookMs);
                    json.WriteString("silent", said.Silent.Length > 0 ? said.Silent : null);
                },
                $"{machine.Name} is {answer} according to its fence devices (took {Durations.Age(said.TookMs)}): {said.Reason.TrimEnd('.')}{(said.Silent.Length > 0 ? $". But {said.Silent.TrimEnd('.')}" : "")}");
            return ExitCode.Ok;
        });
    }

    /// <summary>Builds <c>fence off</c>.</summary>
    public static Command Off(CliHost host)
    {
        var (name, wait) = (Node(), Wait("How long to wait for the node to power off (0: do not wait).", "2m"));
        var yes = new Option<string?>("--yes") { Description = "Confirm without a prompt by repeating the node name (for scripts).", HelpName = "NODE" };
        return new Command("off", "Power a node off through its fence devices and wait until it is off. Resources that can run elsewhere are moved first. The node stays off until it is powered on again. You must confirm by typing its name.") { name, yes, wait }.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var limit = Values.Duration(parse, wait, TimeSpan.Zero, WaitMax);
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var table = await MachineReader.ReadAsync(context, daemon, cancellationToken);
            var machine = MachineReader.Find(table, parse.GetRequiredValue(name));
            var consequences = await ConsequencesAsync(context, daemon, machine, cancellationToken);
            await new OffConfirmation(host).GetAsync(machine, parse.GetValue(yes), consequences, cancellationToken);
            return await SwitchAsync(context, daemon, machine, isOn: false, limit, cancellationToken);
        });
    }

    /// <summary>Builds <c>fence on</c>.</summary>
    public static Command On(CliHost host)
    {
        var (name, wait) = (Node(), Wait("How long to wait for the node to power on (0: do not wait).", "2m"));
        return new Command("on", "Power a node on through its fence devices and wait until it is on, or cancel a pending power-off.") { name, wait }.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var limit = Values.Duration(parse, wait, TimeSpan.Zero, WaitMax);
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var machine = MachineReader.Find(await MachineReader.ReadAsync(context, daemon, cancellationToken), parse.GetRequiredValue(name));
            return await SwitchAsync(context, daemon, machine, isOn: true, limit, cancellationToken);
        });
    }

    /// <summary>Builds <c>fence history</c>.</summary>
    public static Command History(CliHost host) =>
        new Command("history", "Show past fencing operations with target, executor, reason and outcome, newest first.").WithDaemon(host, async (context, _, cancellationToken) =>
        {
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var events = await MachineReader.AskAsync(context, daemon, "reading the fencing history", daemon.Fencing.GetHistoryAsync, cancellationToken);
            context.Answer(
                json => json.WriteObjects("events", events, shot =>
                {
                    json.WriteString("at", DateTimeOffset.FromUnixTimeMilliseconds(shot.UnixMs));
                    json.WriteString("machine", shot.Machine);
                    json.WriteString("by", shot.By.Length > 0 ? shot.By : null);
                    json.WriteString("why", shot.Why);
                    json.WriteString("outcome", shot.Outcome);
                    json.WriteNumber("era", shot.Era);
                    json.WriteNumber("place", shot.Place);
                }),
                () => Draw(events, host));
            return ExitCode.Ok;
        });

    private static Argument<string> Node() => new("NODE") { Description = "Node name or ID." };

    private static Option<string> Wait(string description, string length) => new("--wait") { Description = description, HelpName = "DURATION", DefaultValueFactory = _ => length };

    private static async Task<int> SwitchAsync(CommandContext context, MembershipClient daemon, Machine machine, bool isOn, TimeSpan limit, CancellationToken cancellationToken)
    {
        var changed = await context.WithinTimeoutAsync(
            isOn ? "powering the node on" : "powering the node off", token => isOn ? daemon.Fencing.SwitchOnAsync(machine.Node, token) : daemon.Fencing.SwitchOffAsync(machine.Node, token), cancellationToken);
        var after = await new MachineWait(context, daemon, limit).ForAsync(changed, machine.Node, isOn, cancellationToken);
        context.Answer(json => new MachineText(changed).WriteFields(json, after), MachineText.Sentence(after));
        return ExitCode.Ok;
    }

    // Describes the effects on resources and quorum, which the operator sees before confirming the power-off.
    private static async Task<IReadOnlyList<string>> ConsequencesAsync(CommandContext context, MembershipClient daemon, Machine machine, CancellationToken cancellationToken)
    {
        var resources = await context.WithinTimeoutAsync("reading the resources", token => ResourceReader.ReadOrNoneAsync(daemon, token), cancellationToken);
        var quorum = await context.WithinTimeoutAsync("reading quorum", daemon.GetQuorumAsync, cancellationToken);
        var there = resources.Resources.Where(resource => resource.Owner == machine.Node).Select(static resource => resource.Name).ToList();
        var votes = quorum.Members.FirstOrDefault(member => member.Node == machine.Node && member.Present)?.Votes ?? 0;
        List<string> sentences = [there.Count > 0 ? $"{string.Join(", ", there)} will be moved off {machine.Name} first. Any resource that no other node can run stops when the node powers off" : $"No resources are running on {machine.Name}"];
        if (quorum.Quorate && votes > 0 && quorum.Votes - votes < quorum.VotesNeeded)
            sentences.Add(string.Create(CultureInfo.InvariantCulture, $"Without {machine.Name}, this partition has {quorum.Votes - votes} of the {quorum.VotesNeeded} votes it needs. It will lose quorum and all resources will stop"));
        return sentences;
    }

    private static Screen Draw(IReadOnlyList<SwitchedOff> events, CliHost host)
    {
        var screen = new Screen(host.Terminal);
        if (events.Count == 0) screen.Line(new Span(" this node has no record of any fencing operation"));
        foreach (var shot in events)
        {
            var time = TimeZoneInfo.ConvertTime(DateTimeOffset.FromUnixTimeMilliseconds(shot.UnixMs), host.Time.LocalTimeZone).ToString("yyyy-MM-dd HH:mm:ss", CultureInfo.InvariantCulture);
            var who = shot.By.Length > 0 ? $"{shot.Machine} by {shot.By}: {shot.Why.TrimEnd('.')}" : $"{shot.Machine}, while this node was not a member";
            screen.Line(new Span($" {time}  ", Tone.Dim), new Span($"{who}. {(shot.Outcome.Length > 0 ? $"Outcome: {shot.Outcome.TrimEnd('.')}." : "In progress.")}"));
        }
        return screen;
    }
}
