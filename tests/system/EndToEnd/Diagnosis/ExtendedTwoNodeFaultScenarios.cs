using static Membership.EndToEnd.Diagnosis.FaultScenario;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>Additional fault scenarios for two-node clusters, which run only in the system tests.</summary>
internal static class ExtendedTwoNodeFaultScenarios
{
    private const string SwapCertificatesCommand =
        "for end in pem key; do mv /etc/membership/node.$end /var/lib/other.$end; mv /var/lib/ending.$end /etc/membership/node.$end; "
        + "mv /var/lib/other.$end /var/lib/ending.$end; done";

    /// <summary>The scenarios for two nodes with a witness.</summary>
    public static IReadOnlyList<FaultScenario> WithWitness { get; } =
    [
        new("the witness host loses power", PowerOff("witness"), "witness", "10.0.0.3") { ManualRepair = PowerOn("witness") },
        new(
            "a certificate is about to expire", RunOn("n2", SwapCertificatesCommand), "certificate of n2",
            "expires within") { ObserverNodeName = "n1", ManualRepair = RunOn("n2", SwapCertificatesCommand) },
    ];

    /// <summary>The scenarios for two nodes without a witness.</summary>
    public static IReadOnlyList<FaultScenario> WithoutWitness { get; } =
    [
        new(
            "both nodes run the service during a partition",
            Do(static lab => lab.SilencePath("n1", "n2")), "web",
            "may be running on both")
            {
                ManualRepair = Do(static lab => lab.Heal()),
            },
        new(
            "an exclusive resource is blocked by a powered-off node", PowerOff("n1"), "db", "is blocked",
            "n1") { FinalRepair = PowerOn("n1") },
    ];
}
