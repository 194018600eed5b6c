using static Membership.EndToEnd.Diagnosis.Way;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>Ways to break two machines that have a witness on a third.</summary>
internal static class WaysOfPair
{
    /// <summary>The switch passes nothing between the first two machines, or does again. To be followed by <c>on; done</c> or <c>off; done</c>.</summary>
    public const string Isolate = "for port in v1l0 v2l0; do ip link set $port type bridge_slave isolated";

    /// <summary>One of a kind each.</summary>
    public static IReadOnlyList<Way> All { get; } =
    [
        new("the witness was stopped", Typed("witness", "systemctl stop membership-witness"), "witness", "10.98.0.3"),
        new("the other machine has no power", Off("n1"), "n1", "unreachable") { Hands = On("n1") },
        new("the switch passes nothing between the two", Typed(BootedMachines.Switch, $"{Isolate} on; done"), "n1", "cable between the two") { Hands = Typed(BootedMachines.Switch, $"{Isolate} off; done") },
    ];
}
