using static Membership.EndToEnd.Diagnosis.Way;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>Fault scenarios for two nodes with a witness on a third host.</summary>
internal static class WaysOfPair
{
    /// <summary>The start of a switch command that blocks or unblocks traffic between the first two hosts. Append <c>on; done</c> or <c>off; done</c>.</summary>
    public const string Isolate = "for port in v1l0 v2l0; do ip link set $port type bridge_slave isolated";

    /// <summary>One scenario for each kind of fault.</summary>
    public static IReadOnlyList<Way> All { get; } =
    [
        new("the witness was stopped", Typed("witness", "systemctl stop membership-witness"), "witness", "10.98.0.3"),
        new("the other node loses power", Off("n1"), "n1", "unreachable") { Hands = On("n1") },
        new("the switch blocks traffic between the two nodes", Typed(BootedMachines.Switch, $"{Isolate} on; done"), "n1", "link between the two") { Hands = Typed(BootedMachines.Switch, $"{Isolate} off; done") },
    ];
}
