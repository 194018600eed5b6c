using Membership.Daemon.Views;
using Membership.Links;

namespace Membership.Daemon.Problems;

/// <summary>Reports what this node rides out: a slow member or path, and a recent late renewal of its lease.</summary>
internal static class DisturbanceProblems
{
    private static readonly TimeSpan ListedFor = TimeSpan.FromMinutes(10);

    /// <summary>A shorter round trip is ordinary on a busy host, however short the timeouts are.</summary>
    private static readonly TimeSpan SlowRoundTripMin = TimeSpan.FromMilliseconds(200);

    /// <summary>One late answer is not reported.</summary>
    private static readonly TimeSpan SlowFor = TimeSpan.FromSeconds(3);

    public static IEnumerable<Problem> Detect(ProblemFacts facts)
    {
        if (facts.Ring is not { } ring) return [];
        var problems = DetectSlowPaths(facts, ring);
        if (ring.LastDisturbance is var (disturbance, endedAt) && ring.Now - endedAt < ListedFor)
        {
            problems.Add(new Problem(
                ProblemKind.Disturbance, facts.Self.Name, $"{facts.Self.Name} {disturbance.Summary}: {disturbance.Closeness}.",
                "Look for a network outage, congestion or a paused host at that time.")
            { SuggestedCommand = "mbr history", Duration = ring.Now - endedAt, IsObservedLocally = true });
        }

        return problems;
    }

    private static List<Problem> DetectSlowPaths(ProblemFacts facts, RingSnapshot ring)
    {
        var self = facts.Self.Name;
        var limit = TimeSpan.FromTicks(Math.Max(SlowRoundTripMin.Ticks, facts.Configuration.Timing.LinkDownTimeout.Ticks / 3));
        var paths = (from peer in ring.Peers
                     from link in peer.Links
                     where link.State == LinkState.Up && facts.Configuration.LinkRates.ElementAtOrDefault(link.Link.Index) is null
                     select (Peer: facts.NameOf(peer.Node), link.Link, RoundTrip: link.Rtt.GetValueOrDefault())).ToList();
        var slow = paths.FindAll(path => path.RoundTrip > limit);
        var problems = slow.ConvertAll(path => new Problem(
            ProblemKind.LinkSlow, $"{path.Link}:{NameListFormatter.FormatUnorderedPair(self, path.Peer)}",
            $"Link {path.Link} between {self} and {path.Peer} is slow: a round trip takes {path.RoundTrip.TotalMilliseconds:0}ms.",
            "Look for congestion on this path, or an overloaded host. It delays the messages of the whole cluster.")
        { SuggestedCommand = "mbr link list", ListedAfter = SlowFor, IsObservedLocally = true });
        if (slow.Count < paths.Count || slow.DistinctBy(static path => path.Peer).Count() < 2) return problems;
        return
        [
            new Problem(
                ProblemKind.NodeSlow, self,
                $"{self} is slow: a round trip to any other node takes at least {slow.Min(static path => path.RoundTrip).TotalMilliseconds:0}ms.",
                $"Look for congestion at the network port of {self}, or overload of that host. It delays the messages of the whole cluster.")
            { Supersedes = problems.ConvertAll(static problem => problem.Id), ListedAfter = SlowFor, IsObservedLocally = true },
        ];
    }
}
