using Membership.Links;

namespace Membership.Daemon.Problems;

/// <summary>
/// Detects faulty links from this node to peers that are still reachable over at least one link. Each node reports its own links.
/// </summary>
internal static class LinkProblems
{
    /// <summary>The smallest UDP payload size, in bytes, that is not reported as a problem. Ethernet carries 1472 bytes.</summary>
    private const int HealthyDatagramBytesMin = 1372;

    /// <summary>Returns the problems with links that are down, are one-way, lose packets or have a low MTU.</summary>
    public static IEnumerable<Problem> Detect(ProblemFacts facts)
    {
        if (facts.Ring is not { } ring) yield break;
        foreach (var peer in ring.Peers.Where(static peer => peer.Links.Any(static link => link.State == LinkState.Up)))
        {
            foreach (var link in peer.Links)
            {
                if (link.State != LinkState.Up) yield return CreateLinkDownProblem(facts.Self.Name, facts.NameOf(peer.Node), link);
                // Lost probes also make the path MTU look low.
                else if (link.IsLossSteady) yield return CreateLossProblem(facts.Self.Name, facts.NameOf(peer.Node), link);
                else if (link is { IsPathMtuSettled: true, PathMtuBytes: > 0 and < HealthyDatagramBytesMin }
                    && facts.Configuration.LinkRates.ElementAtOrDefault(link.Link.Index) is null)
                    yield return CreateLowMtuProblem(facts.Self.Name, facts.NameOf(peer.Node), link);
            }
        }
    }

    private static Problem CreateLinkDownProblem(string self, string peer, LinkStatus link) => new(
        ProblemKind.LinkDown, $"{link.Link}:{NameListFormatter.FormatUnorderedPair(self, peer)}",
        $"Link {link.Link} between {self} and {peer} is {DescribeLinkState(self, peer, link)}.",
        link.State == LinkState.Down
            ? "Check the cable, the switch and the network interface. Redundancy is reduced: "
              + "another link failure can partition these nodes."
            : "Check for a firewall rule or a wrong port. Redundancy is reduced: another link failure can partition these nodes.")
    { IsObservedLocally = true };

    private static string DescribeLinkState(string self, string peer, LinkStatus link) => link.State == LinkState.Down ? "down"
        : link.IsReceiving ? $"one-way: {peer} receives no packets from {self}, but {self} receives packets from {peer}"
        : $"one-way: {self} receives no packets from {peer}, but {peer} receives packets from {self}";

    private static Problem CreateLossProblem(string self, string peer, LinkStatus link) => new(
        ProblemKind.LinkLossy, $"{link.Link}:{NameListFormatter.FormatUnorderedPair(self, peer)}",
        $"Link {link.Link} has lost {link.LossRate * 100:0}% of the packets from {peer} to {self} in the last minute.",
        "Check the cable, the switch port and the error counters of the interfaces. More loss can cause a failover.")
    { SuggestedCommand = "mbr link list", IsObservedLocally = true };

    private static Problem CreateLowMtuProblem(string self, string peer, LinkStatus link) => new(
        ProblemKind.LinkLowMtu, $"{link.Link}:{NameListFormatter.FormatUnorderedPair(self, peer)}",
        $"Link {link.Link} between {self} and {peer} carries UDP packets of at most {link.PathMtuBytes} bytes.",
        "Check for a tunnel or a wrong MTU on the path.")
    { IsObservedLocally = true };
}
