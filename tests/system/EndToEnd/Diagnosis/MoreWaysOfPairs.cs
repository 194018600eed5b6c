using static Membership.EndToEnd.Diagnosis.Way;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>Additional fault scenarios for two-node clusters, which run only in the system tests.</summary>
internal static class MoreWaysOfPairs
{
    private const string Swap = "for end in pem key; do mv /etc/membership/node.$end /var/lib/other.$end; mv /var/lib/ending.$end /etc/membership/node.$end; mv /var/lib/other.$end /var/lib/ending.$end; done";

    /// <summary>The scenarios for two nodes with a witness.</summary>
    public static IReadOnlyList<Way> WithWitness { get; } =
    [
        new("the witness host loses power", Off("witness"), "witness", "10.98.0.3") { Hands = On("witness") },
        new("a certificate is about to expire", Typed("n2", Swap), "certificate of n2", "expires within") { SeenOn = "n1", Hands = Typed("n2", Swap) },
    ];

    /// <summary>The scenarios for two nodes without a witness.</summary>
    public static IReadOnlyList<Way> Alone { get; } =
    [
        new("both nodes run the service during a partition", Typed(BootedMachines.Switch, $"{WaysOfPair.Isolate} on; done"), "web", "may be running on both") { Hands = Typed(BootedMachines.Switch, $"{WaysOfPair.Isolate} off; done") },
        new("an exclusive resource is blocked by a powered-off node", Off("n1"), "db", "is blocked", "n1") { Later = On("n1") },
    ];
}
