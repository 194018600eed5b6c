using static Membership.EndToEnd.Diagnosis.FaultScenario;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>Fault scenarios for two nodes with a witness on a third host.</summary>
internal static class TwoNodeFaultScenarios
{
    /// <summary>One scenario for each kind of fault.</summary>
    public static IReadOnlyList<FaultScenario> All { get; } =
    [
        new("the witness was stopped", RunOn("witness", "systemctl stop membership-witness"), "witness", "10.0.0.3"),
        new("the other node loses power", PowerOff("n1"), "n1", "unreachable") { ManualRepair = PowerOn("n1") },
        new(
            "the switch blocks traffic between the two nodes", Do(static lab => lab.SilencePath("n1", "n2")),
            "n1", "link between the two") { ManualRepair = Do(static lab => lab.Heal()) },
    ];
}
