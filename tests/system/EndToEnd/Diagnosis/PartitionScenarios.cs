using Membership.Namespaces;
using Xunit;
using static Membership.EndToEnd.Diagnosis.FaultScenario;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>Fault scenarios in which several nodes fall silent together.</summary>
internal static class PartitionScenarios
{
    private static readonly string[] Minority = ["n4", "n5"];

    /// <summary>The scenarios for five nodes.</summary>
    public static IReadOnlyList<FaultScenario> All { get; } =
    [
        new(
            "a firewall drops UDP between two groups of nodes",
            RunOnMinority(
                $"{ThreeNodeFaultScenarios.DropPacketsCommandPrefix} {{ 10.0.0.1, 10.0.0.2, 10.0.0.3 }} meta l4proto udp drop; "
                + "add chain inet faults out { type filter hook output priority -200; }; "
                + "add rule inet faults out ip daddr { 10.0.0.1, 10.0.0.2, 10.0.0.3 } meta l4proto udp drop'"),
            "n4 and n5", "network partition or firewall")
        {
            CheckWhileReported = CheckBothSides,
            ManualRepair = RunOnMinority("nft delete table inet faults"),
        },
    ];

    private static void CheckBothSides(DebianLab hosts)
    {
        // From then on, a single silent node whose host responds would count as frozen.
        hosts.Run("n5", "timeout 30 sh -c 'until mbr status | grep -q \"still responds over TCP\"; do sleep 0.5; done'");
        foreach (var host in hosts.Names)
        {
            var screen = StatusScreen.Capture(hosts, host);
            var partition = Assert.Single(screen.Problems, static problem => problem.Level == "warning");
            var otherSide = Minority.Contains(host) ? "n1, n2 and n3" : "n4 and n5";
            Assert.StartsWith($"{otherSide} became unreachable together", partition.Text, StringComparison.Ordinal);
            Assert.DoesNotContain("restart", screen.Text, StringComparison.OrdinalIgnoreCase);
        }
    }

    private static Func<DebianLab, Task> RunOnMinority(string line) => hosts =>
        Task.WhenAll(Minority.Select(host => RunOn(host, line)(hosts)));
}
