using System.Text.Json.Serialization.Metadata;
using Membership.V1;

namespace Membership.Cli.Fencing;

/// <summary>The output of <c>mbr fence list</c>.</summary>
internal sealed record FencingStateJson(IEnumerable<MachineJson> Machines, bool Quorate, ulong Era, ulong Place) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => FencingJsonContext.Default.FencingStateJson;

    public static FencingStateJson From(MachineTable table, FencingFormatter names) =>
        new(table.Machines.Select(machine => MachineJson.From(machine, names)), table.Quorate, table.Era, table.Place);
}

/// <summary>The power state and the fence devices of a node, and the output of <c>mbr fence off</c> and <c>on</c>.</summary>
internal sealed record MachineJson(
    uint Id, string Name, string State, string Text, IEnumerable<FenceDeviceJson> Devices, IEnumerable<FenceReachJson> Reach,
    long? AnsweredMsAgo, uint WatchdogMs, string? SwitchedOffBy, uint TimesOff, bool WantedOff, bool NeedsOperator, string Outcome,
    string OutcomeCode, bool LeftCleanly) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => FencingJsonContext.Default.MachineJson;

    public static MachineJson From(Machine machine, FencingFormatter names) => new(
        Id: machine.Node, machine.Name, KebabCaseEnumNames.Format(machine.State), machine.Text,
        machine.Devices.Select(static device => new FenceDeviceJson(device.Level, device.Agent, device.Address)),
        machine.Reach.Select(reach => FenceReachJson.From(reach, names)), machine.AnsweredMsAgo >= 0 ? machine.AnsweredMsAgo : null,
        machine.WatchdogMs, machine.SwitchedOffBy == 0 ? null : names.GetNodeName(machine.SwitchedOffBy), machine.TimesOff,
        machine.WantedOff, machine.NeedsOperator, machine.Outcome, machine.OutcomeCode, machine.LeftCleanly);
}

/// <summary>A fence device and its fencing level.</summary>
internal sealed record FenceDeviceJson(uint Level, string Agent, string Address);

/// <summary>Whether the fence devices respond to one of the other nodes.</summary>
internal sealed record FenceReachJson(string Node, bool MaySwitchOff, bool Asked, bool Answers, string Reason)
{
    public static FenceReachJson From(PowerReach reach, FencingFormatter names) =>
        new(names.GetNodeName(reach.Node), reach.MaySwitchOff, reach.Asked, reach.Answers, reach.Reason);
}
