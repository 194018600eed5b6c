using System.Globalization;
using Membership.V1;

namespace Membership.Cli.Fencing;

/// <summary>Formats the nodes' power and fencing state as text.</summary>
/// <param name="table">The fencing state of all nodes, also used to look up node names.</param>
internal sealed class FencingFormatter(MachineTable table)
{
    /// <summary>Draws a table of all nodes, followed by notes on their power state, last fencing outcome and unreachable devices.</summary>
    public Screen Draw(Terminal terminal)
    {
        var list = new Table("NODE", "STATE", "ANSWERS", "WATCHDOG", "DEVICE");
        foreach (var machine in table.Machines)
            list.AddRow(
                new StyledSpan(machine.Name), new StyledSpan(KebabCaseEnumNames.Format(machine.State), GetTextStyle(machine)),
                FormatReachability(machine),
                new StyledSpan(
                    machine.WatchdogMs > 0 ? DurationAndSizeText.FormatDuration(TimeSpan.FromMilliseconds(machine.WatchdogMs)) : "-"),
                new StyledSpan(FormatDevices(machine)));
        var screen = list.ToScreen(terminal);
        var bar = TerminalSymbols.ForTerminal(terminal).Bar;
        foreach (var machine in table.Machines)
        {
            if (machine.Text.Length > 0) screen.AddLine(new StyledSpan($" {bar} {DescribePowerState(machine)}."));
            if (machine.Outcome.Length > 0)
                screen.AddLine(new StyledSpan(
                    $" {bar} {machine.Name} was the target of a fencing operation. Outcome: {machine.Outcome.TrimEnd('.')}."));
            foreach (var reach in machine.Reach.Where(static reach => reach is { Asked: true, Answers: false }))
                screen.AddLine(new StyledSpan(
                    $" {bar} {machine.Name}: its fence devices do not respond to {GetNodeName(reach.Node)}: {reach.Reason.TrimEnd('.')}.",
                    TextStyle.Warning));
        }
        if (!table.Quorate)
            screen.AddLine(new StyledSpan($" {bar} this partition has no quorum; showing the last known state.", TextStyle.Warning));
        return screen;
    }

    /// <summary>
    /// Describes a node's power state in a sentence without a final period. During a power-off, the daemon's text replaces the state name.
    /// </summary>
    public static string DescribePowerState(Machine machine)
    {
        var (phrase, text) = ($"{machine.Name} is {KebabCaseEnumNames.Format(machine.State).Replace('-', ' ')}", machine.Text.TrimEnd('.'));
        return text.Length == 0 ? phrase
            : machine.State is MachineState.GoingOff or MachineState.SwitchingOff ? $"{machine.Name}: {text}"
            : $"{phrase}: {text}";
    }

    /// <summary>Returns the name of a node, or <c>#id</c> if the name is unknown.</summary>
    public string GetNodeName(uint node) =>
        table.Machines.FirstOrDefault(machine => machine.Node == node)?.Name ?? string.Create(CultureInfo.InvariantCulture, $"#{node}");

    private static TextStyle GetTextStyle(Machine machine) => machine.State switch
    {
        MachineState.On => TextStyle.Good,
        _ when machine.NeedsOperator => TextStyle.Bad,
        MachineState.Off => TextStyle.Normal,
        _ => TextStyle.Warning,
    };

    // Lists the nodes that can reach the fence devices, and when the devices last responded to this node.
    private StyledSpan FormatReachability(Machine machine)
    {
        if (machine.Reach.Count == 0) return new StyledSpan("-");
        var reachingNodes = machine.Reach.Where(static reach => reach is { Asked: true, Answers: true })
            .Select(reach => GetNodeName(reach.Node))
            .ToList();
        if (reachingNodes.Count == 0)
            return machine.Reach.Any(static reach => reach.Asked)
                ? new StyledSpan("none", TextStyle.Bad)
                : new StyledSpan("not probed yet", TextStyle.Dim);
        return new StyledSpan(
            NameList.Format(reachingNodes)
            + (machine.AnsweredMsAgo >= 0 ? $", {DurationAndSizeText.FormatAge(machine.AnsweredMsAgo)} ago" : ""));
    }

    // All devices of one fencing level must be off together. The next level is a fallback.
    private static string FormatDevices(Machine machine) => machine.Devices.Count == 0
        ? "-"
        : string.Join(
            ", else ",
            machine.Devices.GroupBy(static device => device.Level)
                .Select(static level => string.Join(" + ", level.Select(static device => $"{device.Agent} {device.Address}".TrimEnd()))));
}
