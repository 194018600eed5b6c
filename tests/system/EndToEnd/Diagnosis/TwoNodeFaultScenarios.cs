using static Membership.EndToEnd.Diagnosis.FaultScenario;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>Fault scenarios for two nodes with a witness on a third host.</summary>
internal static class TwoNodeFaultScenarios
{
    /// <summary>
    /// The start of a switch command that blocks or unblocks traffic between the first two hosts. Append <c>on; done</c> or
    /// <c>off; done</c>.
    /// </summary>
    public const string IsolatePortsCommandPrefix = "for port in v1l0 v2l0; do ip link set $port type bridge_slave isolated";

    /// <summary>One scenario for each kind of fault.</summary>
    public static IReadOnlyList<FaultScenario> All { get; } =
    [
        new("the witness was stopped", RunOn("witness", "systemctl stop membership-witness"), "witness", "10.98.0.3"),
        new("the other node loses power", PowerOff("n1"), "n1", "unreachable") { ManualRepair = PowerOn("n1") },
        new(
            "the switch blocks traffic between the two nodes", RunOn(SystemdHosts.SwitchHostName, $"{IsolatePortsCommandPrefix} on; done"),
            "n1", "link between the two") { ManualRepair = RunOn(SystemdHosts.SwitchHostName, $"{IsolatePortsCommandPrefix} off; done") },
    ];
}
