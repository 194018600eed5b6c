using static Membership.EndToEnd.Diagnosis.Way;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>Further ways to break two machines, for the system tests.</summary>
internal static class MoreWaysOfPairs
{
    private const string Swap = "for end in pem key; do mv /etc/membership/node.$end /var/lib/other.$end; mv /var/lib/ending.$end /etc/membership/node.$end; mv /var/lib/other.$end /var/lib/ending.$end; done";

    /// <summary>With a witness.</summary>
    public static IReadOnlyList<Way> WithWitness { get; } =
    [
        new("the machine of the witness has no power", Off("witness"), "witness", "10.98.0.3") { Hands = On("witness") },
        new("a certificate ends", Typed("n2", Swap), "certificate of n2", "ends within") { SeenOn = "n1", Hands = Typed("n2", Swap) },
    ];

    /// <summary>Without one.</summary>
    public static IReadOnlyList<Way> Alone { get; } =
    [
        new("both serve, for nothing passes between them", Typed(BootedMachines.Switch, $"{WaysOfPair.Isolate} on; done"), "web", "served by both") { Hands = Typed(BootedMachines.Switch, $"{WaysOfPair.Isolate} off; done") },
        new("what may run only once waits for a machine that is off", Off("n1"), "db", "does not run", "n1") { Later = On("n1") },
    ];
}
