using System.Globalization;
using Membership.Links;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Daemon.Witness.Rule;

/// <summary>Decides which partition gets the witness's votes. This is a pure function of the reports of all nodes of a cluster.</summary>
/// <remarks>
/// First, find the live rings. A ring is dead if a member has moved to a later ring or restarted.
/// Second, choose the best live ring by the configured algorithm. A ring with an outdated voting configuration is not eligible, because under the newer one another partition may be quorate without the witness.
/// Third, wait until every grant to a ring that shares no member incarnation with the chosen one has expired. Two disjoint partitions therefore never hold the votes at the same time.
/// All members of a ring get the same decision.
/// </remarks>
internal static class WitnessRule
{
    /// <summary>Decides which ring has the witness's votes at <paramref name="now"/>.</summary>
    public static WitnessDecision Decide(WitnessPicture picture, Instant now)
    {
        var live = Parts(picture);
        var best = Best(picture, live);
        if (Unheard(picture, live, best, now) is { } unheard) return unheard;
        if (best is null)
        {
            var why = live.Count == 0 ? "no node has reported a view" : "no partition has half of the votes";
            return new WitnessDecision(null, null, false, Instant.Never, why);
        }

        return Blocked(picture, best, now) ?? new WitnessDecision(best.Ring, null, false, Instant.Never, $"{best.Name}: {WhyBest(picture, live, best)}");
    }

    /// <summary>Returns true if the ring is dead, because one of its members has reported a later ring or a different incarnation.</summary>
    public static bool IsLeft(IReadOnlyList<NodeReport> reports, RingId ring, IReadOnlyList<ViewMember> members)
    {
        foreach (var report in reports)
        {
            foreach (var member in members)
            {
                if (member.Node != report.Node) continue;
                if (member.Boot != report.Boot || (report.Ring != ring && report.Ring.Sequence >= ring.Sequence)) return true;
            }
        }

        return false;
    }

    private static List<Part> Parts(WitnessPicture picture)
    {
        var parts = new List<Part>();
        foreach (var ring in picture.Reports.GroupBy(report => report.Ring))
        {
            NodeReport[] reports = [.. ring];
            if (!IsLeft(picture.Reports, ring.Key, [.. reports[0].Members.Select(member => member.Identity)])) parts.Add(new Part(picture, reports));
        }

        return parts;
    }

    /// <summary>Returns a decision to wait if missing reports could change the choice; otherwise null. Reports are expected from nodes whose ring is dead and from nodes whose heuristics are still running.</summary>
    /// <remarks>This wait only makes the choice fair. Safety comes from <see cref="Blocked"/>.</remarks>
    private static WitnessDecision? Unheard(WitnessPicture picture, List<Part> live, Part? best, Instant now)
    {
        if (live.Count == 0) return null;
        if (live.Any(part => part.Ring == picture.Holder?.Ring) && best?.Ring == picture.Holder?.Ring) return null; // the current holder stays the best ring, so waiting gains nothing
        if (best is { HasMajority: true } && picture.Algorithm is WitnessAlgorithm.FiftyFiftySplit) return null;
        var since = live.Max(part => part.Since);
        var heard = picture.Reports.Where(report => IsHeard(live, report)).ToArray();
        return Await(picture.Reports, report => !IsHeard(live, report), since + picture.Patience)
            ?? Await(heard, report => report.Heuristics is HeuristicsResult.Running, since + picture.Settle);

        WitnessDecision? Await(IReadOnlyList<NodeReport> reports, Func<NodeReport, bool> isMissing, Instant deadline)
        {
            if (now >= deadline || !reports.Any(isMissing) || (best is not null && IsCertain(picture, live, best, reports))) return null;
            var whom = Names(reports.Where(isMissing).Select(report => report.Node));
            return new WitnessDecision(null, best?.Ring, true, deadline, $"waiting up to {Seconds(deadline - now)} for {whom} to report after a membership change");
        }
    }

    /// <summary>Returns true if the node's latest report is for a live ring.</summary>
    private static bool IsHeard(List<Part> live, NodeReport report) => live.Exists(part => part.Ring == report.Ring);

    /// <summary>Returns true if the best partition would win even if all other nodes formed one partition and sent the most favourable reports possible.</summary>
    private static bool IsCertain(WitnessPicture picture, List<Part> live, Part best, IReadOnlyList<NodeReport> reports)
    {
        if (reports.Any(report => best.Has(report.Node) && report.Ring != best.Ring)) return false; // this node is joining the best partition; deciding now would refuse its old ring
        NodeReport[] others = [.. reports.Where(report => !best.Has(report.Node))];
        if (others.Length == 0) return true;
        if (reports.Any(report => report.Ring == best.Ring && report.Heuristics is HeuristicsResult.Running)) return false;
        WeightedMember[] members = [.. others.SelectMany(report => report.Members).Where(member => !best.Has(member.Node)).DistinctBy(member => member.Node).OrderBy(member => member.Node)];
        var ring = new RingId(members[0].Node, ulong.MaxValue, 0);
        var rival = new Part(picture, [.. others.Select(report => AtBest(report, best, IsHeard(live, report)) with { Ring = ring, Members = members })]);
        var areAllKnown = best.Votes + rival.Votes >= reports.Max(report => report.TotalVotes); // any unknown node could have joined the rival
        return areAllKnown && Compare(picture, best, rival, out _) > 0;
    }

    /// <summary>Returns the most favourable report that a node could still send. A node that shared a view with a member of the best partition has the same history. For any other node that has not reported, the best possible history is assumed.</summary>
    private static NodeReport AtBest(NodeReport report, Part best, bool isHeard)
    {
        var atBest = report.Heuristics is HeuristicsResult.None ? report : report with { Heuristics = HeuristicsResult.Passed };
        if (isHeard) return atBest;
        return report.Members.Any(member => best.Has(member.Identity))
            ? atBest with { WasQuorate = best.WasQuorate, PrimaryEpoch = best.PrimaryEpoch }
            : atBest with { WasQuorate = true, PrimaryEpoch = ulong.MaxValue };
    }

    private static WitnessDecision? Blocked(WitnessPicture picture, Part best, Instant now)
    {
        var until = now;
        var holders = new SortedSet<NodeId>();
        foreach (var answer in picture.Outstanding)
        {
            if (answer.Until <= now || answer.Ring == best.Ring || answer.Members.Any(best.Has)) continue;
            if (answer.Until > until) until = answer.Until;
            foreach (var member in answer.Members) holders.Add(member.Node);
        }

        if (until == now) return null;
        var whose = holders.Count == 0 ? "grants from before the witness restarted" : $"the grant that {Names(holders)} may still hold";
        return new WitnessDecision(null, best.Ring, false, until, $"{best.Name}: waiting {Seconds(until - now)} for {whose} to expire");
    }

    private static Part? Best(WitnessPicture picture, List<Part> live)
    {
        Part? best = null;
        foreach (var part in live)
        {
            if (!MayAsk(picture, part)) continue;
            if (best is null || Compare(picture, part, best, out _) > 0) best = part;
        }

        return best;
    }

    private static bool MayAsk(WitnessPicture picture, Part part) =>
        picture.Knowing?.Contains(part.Ring) != false && (picture.Algorithm is not WitnessAlgorithm.FiftyFiftySplit || part.HasHalf);

    /// <summary>Ranks two partitions. The result is positive if <paramref name="one"/> is preferred, and <paramref name="why"/> names the deciding criterion.</summary>
    private static int Compare(WitnessPicture picture, Part one, Part other, out string why)
    {
        var isSplit = picture.Algorithm is WitnessAlgorithm.FiftyFiftySplit;
        Span<(int Order, string Why)> criteria =
        [
            (isSplit ? one.HasMajority.CompareTo(other.HasMajority) : 0, "it has more than half of the votes"),
            (one.Score.CompareTo(other.Score), "it has a better heuristics score"),
            (one.Continues.CompareTo(other.Continues), "it has a member of the view that last had the votes"),
            (one.PrimaryEpoch.CompareTo(other.PrimaryEpoch), "it took part in the latest primary view"),
            (one.WasQuorate.CompareTo(other.WasQuorate), "it was quorate until now"),
            (isSplit ? 0 : one.Votes.CompareTo(other.Votes), "it has more votes"),
            (isSplit ? 0 : one.Members.Count.CompareTo(other.Members.Count), "it has more nodes"),
            (one.Clients.CompareTo(other.Clients), "more of its nodes can reach the witness"),
            (ByTieBreaker(picture.TieBreaker, one, other), $"the tie-breaker ({Word(picture.TieBreaker)}) selects it"),
            (other.Members[0].Node.CompareTo(one.Members[0].Node), "it has the lowest node id"),
            (one.Ring.Sequence.CompareTo(other.Ring.Sequence), "its view is newer"),
            (one.Ring.Incarnation.CompareTo(other.Ring.Incarnation), "its view has the higher incarnation"),
        ];
        foreach (var (order, reason) in criteria)
        {
            why = reason;
            if (order != 0) return order;
        }

        why = "";
        return 0;
    }

    private static int ByTieBreaker(WitnessTieBreaker tie, Part one, Part other) => tie.Kind switch
    {
        TieBreakerKind.Highest => one.Members[^1].Node.CompareTo(other.Members[^1].Node),
        TieBreakerKind.List => other.RankIn(tie.Nodes).CompareTo(one.RankIn(tie.Nodes)),
        _ => other.Members[0].Node.CompareTo(one.Members[0].Node),
    };

    private static string WhyBest(WitnessPicture picture, List<Part> live, Part best)
    {
        Part? second = null;
        foreach (var part in live)
        {
            if (part.Ring == best.Ring || !MayAsk(picture, part)) continue;
            if (second is null || Compare(picture, part, second, out _) > 0) second = part;
        }

        if (second is null) return "no other partition competes for the votes";
        _ = Compare(picture, best, second, out var why);
        return $"preferred to {second.Name} because {why}";
    }

    private static string Word(WitnessTieBreaker tie) =>
        tie.Kind is TieBreakerKind.List ? Names(tie.Nodes) : tie.Kind is TieBreakerKind.Highest ? "highest" : "lowest";

    /// <summary>Formats node ids as "node 1" or "nodes 1, 2".</summary>
    internal static string Names(IEnumerable<NodeId> nodes)
    {
        NodeId[] all = [.. nodes];
        return $"{(all.Length == 1 ? "node" : "nodes")} {string.Join(", ", all)}";
    }

    private static string Seconds(TimeSpan span) => string.Create(CultureInfo.InvariantCulture, $"{span.TotalSeconds:0.0} s");

    /// <summary>A live ring, with the criteria by which it is ranked.</summary>
    private sealed class Part
    {
        private readonly HashSet<ViewMember> _identities;

        public Part(WitnessPicture picture, NodeReport[] reports)
        {
            var newest = reports.MaxBy(report => report.Terms)!; // at least one report exists; during a vote change the members report different weights
            Ring = newest.Ring;
            Members = newest.Members;
            _identities = [.. Members.Select(member => member.Identity)];
            foreach (var member in Members) Votes += member.Votes;
            var total = reports.Where(report => report.Terms == newest.Terms).Max(report => report.TotalVotes);
            HasHalf = Votes > 0 && Votes >= total - Votes;
            HasMajority = Votes > total - Votes;
            Score = reports.Sum(report => report.Heuristics switch { HeuristicsResult.Passed => 1, HeuristicsResult.Failed => -1, _ => 0 });
            Continues = picture.Holder is { } holder && holder.Members.Any(Has);
            PrimaryEpoch = reports.Max(report => report.PrimaryEpoch);
            WasQuorate = reports.Any(report => report.WasQuorate);
            Clients = reports.Length;
            Since = reports.Min(report => report.Since);
        }

        public RingId Ring { get; }

        public IReadOnlyList<WeightedMember> Members { get; }

        public ulong Votes { get; }

        public bool HasHalf { get; }

        public bool HasMajority { get; }

        public int Score { get; }

        /// <summary>True if a member, in the same incarnation, was in the view that last had the votes.</summary>
        public bool Continues { get; }

        public ulong PrimaryEpoch { get; }

        public bool WasQuorate { get; }

        public int Clients { get; }

        /// <summary>The time at which the witness first received a report for this ring.</summary>
        public Instant Since { get; }

        public string Name => Names(Members.Select(member => member.Node));

        public bool Has(ViewMember member) => _identities.Contains(member);

        /// <summary>Returns true if the node is a member, in any incarnation.</summary>
        public bool Has(NodeId node) => Members.Any(member => member.Node == node);

        /// <summary>Returns the index of the first listed node that is a member, or the list's length if none is.</summary>
        public int RankIn(IReadOnlyList<NodeId> nodes)
        {
            var rank = 0;
            while (rank < nodes.Count && !Members.Any(member => member.Node == nodes[rank])) rank++;
            return rank;
        }
    }
}
