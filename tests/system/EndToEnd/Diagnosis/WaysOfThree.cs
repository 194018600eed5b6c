using static Membership.EndToEnd.Diagnosis.Way;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>Ways to break three machines with a service that is at home on n1.</summary>
internal static class WaysOfThree
{
    /// <summary>What comes from an address does not arrive.</summary>
    public const string Deafen = "nft 'add table inet faults; add chain inet faults in { type filter hook input priority -200; }; add rule inet faults in ip saddr";

    /// <summary>One of a kind each.</summary>
    public static IReadOnlyList<Way> All { get; } =
    [
        new("a daemon was stopped", Typed("n3", "systemctl stop membershipd"), "n3", "was stopped"),
        new("the keeper of the service was stopped", Typed("n1", "systemctl stop membership-keeper"), "keeper", "n1"),
        new("a service cannot start any more where it ran", Typed("n1", "rm /var/lib/web; systemctl kill --signal=KILL web"), "web", "failed on n1") { Hands = Typed("n1", "touch /var/lib/web"), IsCommandNeeded = true },
        new("a disk is full", Typed("n2", "dd if=/dev/zero of=/var/backup bs=1M || true"), "disk of n2", "full") { SeenOn = "n3", Hands = Typed("n2", "rm /var/backup") },
        new("a link works in one direction only", Typed("n1", $"{Deafen} 10.98.0.3 drop'"), "Link A", "n1 does not hear n3") { Hands = Typed("n1", "nft delete table inet faults") },
    ];
}
