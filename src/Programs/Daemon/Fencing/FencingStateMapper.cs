using System.Globalization;
using Membership.Configuration;
using Membership.Daemon.Resources;
using Membership.Daemon.Views;
using Membership.Links;
using Membership.Quorum;
using MachineState = Membership.Failover.NodeFencingState;
using Proto = Membership.V1;

namespace Membership.Daemon.Fencing;

/// <summary>
/// Converts the fencing state of the nodes to API messages. Node ids in messages are replaced with names, and device secrets are omitted.
/// </summary>
/// <param name="configuration">The active configuration, which lists the nodes and their fence devices.</param>
/// <param name="names">Replaces node ids in a message with node names.</param>
/// <param name="quorumStates">Provides the quorum state, which lists the current members.</param>
/// <param name="timeSinceResponse">
/// Returns the time since a node's fence devices last responded to this node, or null if they never have.
/// </param>
internal sealed class FencingStateMapper(
    CurrentConfiguration configuration, QuorumProtoMapper names, QuorumHistory quorumStates, Func<string, TimeSpan?> timeSinceResponse)
{
    // The fence agent parameters for a device's address and for the outlet of a node. The current parameter name comes before its older
    // aliases.
    private static readonly string[] AddressParameters = ["ip", "ipaddr", "devicename"];
    private static readonly string[] OutletParameters = ["plug", "port"];

    public Proto.MachineTable ToProto(ResourceSnapshot known) => new()
    {
        Machines = { configuration.Value.Nodes.Where(static node => !node.IsNonVotingMember).Select(node => ToProto(known, node)) },
        Quorate = known.State.IsPrimary,
        Era = known.State.Position.Era,
        Place = known.State.Position.Step,
    };

    private Proto.Machine ToProto(ResourceSnapshot known, NodeConfiguration node)
    {
        var machine = known.State.Fencing.FirstOrDefault(machine => machine.Node == node.Id) ?? new MachineState(node.Id, []);
        var state = GetState(known, machine);
        var hasLeftCleanly = known.State.LeftCleanly.Contains(node.Id);
        return new Proto.Machine
        {
            Node = node.Id.Value,
            Name = node.Name,
            State = state,
            Text = names.Format(Describe(state, machine, node.Name, hasLeftCleanly)),
            Devices = { node.FencingLevels.SelectMany(static (level, index) => level.Select(device => ToProto(device, index + 1))) },
            Reach =
            {
                machine.Capabilities.Select(means =>
                    new Proto.PowerReach
                    {
                        Node = means.Key.Value,
                        MaySwitchOff = means.Value.MayFence,
                        Answers = means.Value.DevicesRespond,
                        Asked = means.Value.WasQueried,
                        Reason = names.Format(means.Value.Reason),
                    }),
            },
            WatchdogMs = (uint)machine.Watchdog.TotalMilliseconds,
            SwitchedOffBy = machine.Executor?.Value ?? 0u,
            TimesOff = (uint)machine.RecentAttempts.Count,
            WantedOff = machine.IsWantedOff,
            NeedsOperator = machine.NeedsOperator,
            AnsweredMsAgo = timeSinceResponse(node.Name) is { } since ? (long)since.TotalMilliseconds : -1,
            Outcome = names.Format(machine.Outcome),
            OutcomeCode = machine.OutcomeCode,
            LeftCleanly = hasLeftCleanly,
        };
    }

    private static Proto.PowerDevice ToProto(FenceDevice device, int level) => new()
    {
        Level = (uint)level,
        Agent = device.Agent,
        Address = string.Join(
            " ",
            new[]
            {
                FindFirstParameter(device, AddressParameters),
                FindFirstParameter(device, OutletParameters) is { } outlet
                    ? string.Create(CultureInfo.InvariantCulture, $"plug {outlet}")
                    : null,
            }.OfType<string>()),
    };

    private static string? FindFirstParameter(FenceDevice device, IEnumerable<string> names) =>
        names.Select(name => device.Parameters.GetValueOrDefault(name)).FirstOrDefault(static value => value is not null);

    private Proto.MachineState GetState(ResourceSnapshot known, MachineState machine)
    {
        if (machine.Executor is not null) return Proto.MachineState.SwitchingOff;
        if (IsPresent(machine.Node)) return machine.IsWantedOff ? Proto.MachineState.GoingOff : Proto.MachineState.On;
        if (machine.IsBooting) return Proto.MachineState.Starting;
        if (machine is { IsPowerOnPending: true, IsWantedOff: false, IsAwaited: false }) return Proto.MachineState.ComingBack;
        return known.State.ConfirmedDown.Contains(machine.Node) ? Proto.MachineState.Off : Proto.MachineState.Missing;
    }

    private bool IsPresent(NodeId node) =>
        quorumStates.Current?.State.Members.Any(member => member.Node == node && member.IsPresent) ?? false;

    /// <summary>Describes the fencing state of a node for the operator. Returns an empty string if there is nothing to report.</summary>
    private static NodeText Describe(Proto.MachineState state, MachineState machine, string name, bool hasLeftCleanly) => state switch
    {
        Proto.MachineState.SwitchingOff => (NodeText)$"being fenced by node {machine.Executor}",
        Proto.MachineState.GoingOff => "an operator requested fencing; its resources are moving away first",
        Proto.MachineState.ComingBack => "fenced by the cluster, which will power it on again",
        Proto.MachineState.Starting => "powered on again; waiting for its daemon to join",
        Proto.MachineState.Off =>
            machine.IsWantedOff || machine.Capabilities.Count > 0
                ? $"stays off until you power it on: mbr fence on {name}"
                : "an operator confirmed that it is down",
        Proto.MachineState.Missing when hasLeftCleanly && !machine.IsAwaited => "stopped cleanly; the cluster does not fence it",
        Proto.MachineState.Missing when machine.NeedsOperator =>
            $"recovery is blocked until this node is confirmed down. Check the host, and only if it is powered off run: "
            + $"mbr node confirm-down {name}",
        Proto.MachineState.Missing when machine.IsAwaited => "recovery is waiting for the cluster to fence this node",
        Proto.MachineState.Missing => "power state unknown; nothing is waiting for this node to be fenced",
        _ => "",
    };
}
