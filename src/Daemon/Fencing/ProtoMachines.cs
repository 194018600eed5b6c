using System.Globalization;
using Membership.Daemon.Configuration;
using Membership.Daemon.Resources;
using Membership.Daemon.Views;
using Membership.Links;
using MachineState = Membership.Failover.MachineState;
using Proto = Membership.V1;

namespace Membership.Daemon.Fencing;

/// <summary>The power of machines as the API shows it: nodes by their names in every sentence, and nothing secret of their devices.</summary>
/// <param name="configuration">Has the nodes and their devices.</param>
/// <param name="names">Puts names into sentences of the cores.</param>
/// <param name="verdicts">Know who is a member.</param>
/// <param name="sinceAnswer">Since the devices of a machine last answered this one; null: they never have.</param>
internal sealed class ProtoMachines(CurrentConfiguration configuration, ProtoQuorum names, QuorumHistory verdicts, Func<string, TimeSpan?> sinceAnswer)
{
    // What agents call the place of a device, and of a machine at it; the present name first.
    private static readonly string[] Addresses = ["ip", "ipaddr", "devicename"];
    private static readonly string[] Outlets = ["plug", "port"];

    public Proto.MachineTable Of(KnownResources known) => new()
    {
        Machines = { configuration.Value.Nodes.Where(static node => !node.IsListener).Select(node => Of(known, node)) },
        Quorate = known.State.IsPrimary,
        Era = known.State.Place.Era,
        Place = known.State.Place.Step,
    };

    private Proto.Machine Of(KnownResources known, NodeConfiguration node)
    {
        var machine = known.State.Machines.FirstOrDefault(machine => machine.Node == node.Id) ?? new MachineState(node.Id, []);
        var state = StateOf(known, machine);
        return new Proto.Machine
        {
            Node = node.Id.Value,
            Name = node.Name,
            State = state,
            Text = names.WithNames(Sentence(state, machine, node.Name)),
            Devices = { node.Fence.SelectMany(static (level, index) => level.Select(device => Of(device, index + 1))) },
            Reach = { machine.Means.Select(means => new Proto.PowerReach { Node = means.Key.Value, MaySwitchOff = means.Value.MayShoot, Answers = means.Value.Answers, Asked = means.Value.WasAsked, Reason = names.WithNames(means.Value.Reason) }) },
            WatchdogMs = (uint)machine.Watchdog.TotalMilliseconds,
            SwitchedOffBy = machine.Shooter?.Value ?? 0u,
            TimesOff = (uint)machine.Shots.Count,
            WantedOff = machine.IsWantedOff,
            NeedsOperator = machine.NeedsOperator,
            AnsweredMsAgo = sinceAnswer(node.Name) is { } since ? (long)since.TotalMilliseconds : -1,
            Outcome = names.WithNames(machine.Outcome),
        };
    }

    private static Proto.PowerDevice Of(FenceDevice device, int level) => new()
    {
        Level = (uint)level,
        Agent = device.Agent,
        Address = string.Join(" ", new[] { First(device, Addresses), First(device, Outlets) is { } outlet ? string.Create(CultureInfo.InvariantCulture, $"plug {outlet}") : null }.OfType<string>()),
    };

    private static string? First(FenceDevice device, IEnumerable<string> names) => names.Select(name => device.Parameters.GetValueOrDefault(name)).FirstOrDefault(static value => value is not null);

    private Proto.MachineState StateOf(KnownResources known, MachineState machine)
    {
        if (machine.Shooter is not null) return Proto.MachineState.SwitchingOff;
        if (IsPresent(machine.Node)) return machine.IsWantedOff ? Proto.MachineState.GoingOff : Proto.MachineState.On;
        if (machine.IsStarting) return Proto.MachineState.Starting;
        if (machine is { IsToComeBack: true, IsWantedOff: false, IsAwaited: false }) return Proto.MachineState.ComingBack;
        return known.State.ConfirmedDown.Contains(machine.Node) ? Proto.MachineState.Off : Proto.MachineState.Missing;
    }

    private bool IsPresent(NodeId node) => verdicts.Current?.State.Members.Any(member => member.Node == node && member.IsPresent) ?? false;

    /// <summary>What happens to it; empty: nothing.</summary>
    private static string Sentence(Proto.MachineState state, MachineState machine, string name) => state switch
    {
        Proto.MachineState.SwitchingOff => $"node {machine.Shooter} is switching it off",
        Proto.MachineState.GoingOff => "an operator wants it off, and what runs there moves away first",
        Proto.MachineState.ComingBack => "the cluster switched it off, and switches it on again",
        Proto.MachineState.Starting => "it has power again, and its daemon is awaited",
        Proto.MachineState.Off => machine.IsWantedOff || machine.Means.Count > 0 ? $"it stays off until it is switched on: mbr fence on {name}" : "an operator vouches that it is off",
        Proto.MachineState.Missing when machine.NeedsOperator => $"something waits until it is certainly off, and nothing says so: look at it. Only when it is off: mbr node confirm-down {name}",
        Proto.MachineState.Missing when machine.IsAwaited => "something waits until it is certainly off, and the cluster sees to that",
        Proto.MachineState.Missing => "nobody knows whether it is on, and nothing waits for it",
        _ => "",
    };
}
