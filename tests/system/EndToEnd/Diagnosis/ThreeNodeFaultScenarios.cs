using static Membership.EndToEnd.Diagnosis.FaultScenario;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>Fault scenarios for three nodes with a service that prefers n1.</summary>
internal static class ThreeNodeFaultScenarios
{
    /// <summary>The start of an nft command that drops incoming packets by source address. Append the address and <c>drop'</c>.</summary>
    public const string DropPacketsCommandPrefix =
        "nft 'add table inet faults; add chain inet faults in { type filter hook input priority -200; }; add rule inet faults in ip saddr";

    /// <summary>One scenario for each kind of fault.</summary>
    public static IReadOnlyList<FaultScenario> All { get; } =
    [
        new("a daemon was stopped", RunOn("n3", "systemctl stop membershipd"), "n3", "was stopped"),
        new("the keeper on the service's node was stopped", RunOn("n1", "systemctl stop membership-keeper"), "keeper", "n1"),
        new(
            "a service can no longer start on its node", RunOn("n1", "rm /var/lib/web; systemctl kill --signal=KILL web"), "web",
            "failed on n1") { ManualRepair = RunOn("n1", "touch /var/lib/web"), NeedsSuggestedCommand = true },
        new(
            "a disk is full",
            RunOn("n2", "mountpoint /var/lib/membership; dd if=/dev/zero of=/var/lib/membership/filler bs=1M || true"),
            "disk of n2", "full") { ObserverNodeName = "n3", ManualRepair = RunOn("n2", "rm /var/lib/membership/filler") },
        new(
            "a link works in one direction only", RunOn("n1", $"{DropPacketsCommandPrefix} 10.0.0.3 drop'"), "Link A",
            "n1 receives no packets from n3") { ManualRepair = RunOn("n1", "nft delete table inet faults") },
    ];
}
