using System.Globalization;
using Membership.Links;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Witness;

/// <summary>Decides which partition gets the witness's votes. This is a pure function of the reports of all nodes of a cluster.</summary>
/// <remarks>
/// First, find the live rings. A ring is dead if a member has moved to a later ring or restarted. Second, choose the best live ring by the
/// configured algorithm. A ring with an outdated voting configuration is not eligible, because under the newer one another partition may be
/// quorate without the witness. Third, wait until every grant to a ring that shares no member incarnation with the chosen one has expired.
/// Two disjoint partitions therefore never hold the votes at the same time. All members of a ring get the same decision.
/// </remarks>
public static class WitnessVoteRule
{
    /// <summary>Decides which ring has the witness's votes at <paramref name="now"/>.</summary>
    public static WitnessDecision Decide(WitnessDecisionInput snapshot, Instant now)
    {
        var live = FindLivePartitions(snapshot);
        var best = FindBestPartition(snapshot, live);
        if (WaitForMissingReports(snapshot, live, best, now) is { } waitDecision) return waitDecision;
        if (best is null)
        {
            var why = live.Count == 0 ? "no node has reported a view" : "no partition has half of the votes";
            return new WitnessDecision(null, null, false, Instant.Never, why);
        }

        return WaitForEarlierGrants(snapshot, best, now)
            ?? new WitnessDecision(best.Ring, null, false, Instant.Never, $"{best.Name}: {ExplainChoice(snapshot, live, best)}");
    }

    /// <summary>
    /// Returns true if the ring is dead, because one of its members has reported a later ring or a different incarnation.
    /// </summary>
    public static bool IsRingDead(IReadOnlyList<WitnessNodeReport> reports, RingId ring, IReadOnlyList<ViewMember> members)
    {
        foreach (var report in reports)
        {
            foreach (var member in members)
            {
                if (member.Node != report.Node) continue;
                if (member.Incarnation != report.Incarnation || (report.Ring != ring && report.Ring.Sequence >= ring.Sequence)) return true;
            }
        }

        return false;
    }

    private static List<Partition> FindLivePartitions(WitnessDecisionInput snapshot)
    {
        var partitions = new List<Partition>();
        foreach (var ring in snapshot.Reports.GroupBy(report => report.Ring))
        {
            WitnessNodeReport[] reports = [.. ring];
            if (!IsRingDead(snapshot.Reports, ring.Key, [.. reports[0].Members.Select(member => member.Identity)]))
                partitions.Add(new Partition(snapshot, reports));
        }

        return partitions;
    }

    /// <summary>
    /// Returns a decision to wait if missing reports could change the choice; otherwise null. Reports are expected from nodes whose ring is
    /// dead and from nodes whose heuristics are still running.
    /// </summary>
    /// <remarks>This wait only makes the choice fair. Safety comes from <see cref="WaitForEarlierGrants"/>.</remarks>
    private static WitnessDecision? WaitForMissingReports(WitnessDecisionInput snapshot, List<Partition> live, Partition? best, Instant now)
    {
        if (live.Count == 0) return null;
        // The current holder stays the best ring, so waiting gains nothing.
        if (live.Any(partition => partition.Ring == snapshot.LatestGrant?.Ring) && best?.Ring == snapshot.LatestGrant?.Ring) return null;
        if (best is { HasMajority: true } && snapshot.Algorithm is WitnessAlgorithm.FiftyFiftySplit) return null;
        var since = live.Max(partition => partition.FirstReportedAt);
        var current = snapshot.Reports.Where(report => IsInLiveRing(live, report)).ToArray();
        return Await(snapshot.Reports, report => !IsInLiveRing(live, report), since + snapshot.ReportTimeout)
            ?? Await(current, report => report.Heuristics is HeuristicsResult.Running, since + snapshot.FailureDetectionTime);

        WitnessDecision? Await(IReadOnlyList<WitnessNodeReport> reports, Func<WitnessNodeReport, bool> isMissing, Instant deadline)
        {
            if (now >= deadline || !reports.Any(isMissing) || (best is not null && IsWinnerCertain(snapshot, live, best, reports)))
                return null;
            var awaited = FormatNodes(reports.Where(isMissing).Select(report => report.Node));
            return new WitnessDecision(
                null, best?.Ring, true, deadline,
                $"waiting up to {FormatSeconds(deadline - now)} for {awaited} to report after a membership change");
        }
    }

    /// <summary>Returns true if the node's latest report is for a live ring.</summary>
    private static bool IsInLiveRing(List<Partition> live, WitnessNodeReport report) =>
        live.Exists(partition => partition.Ring == report.Ring);

    /// <summary>
    /// Returns true if the best partition would win even if all other nodes formed one partition and sent the most favourable reports
    /// possible.
    /// </summary>
    private static bool IsWinnerCertain(
        WitnessDecisionInput snapshot, List<Partition> live, Partition best, IReadOnlyList<WitnessNodeReport> reports)
    {
        // This node is joining the best partition; deciding now would refuse its old ring.
        if (reports.Any(report => best.Contains(report.Node) && report.Ring != best.Ring)) return false;
        WitnessNodeReport[] others = [.. reports.Where(report => !best.Contains(report.Node))];
        if (others.Length == 0) return true;
        if (reports.Any(report => report.Ring == best.Ring && report.Heuristics is HeuristicsResult.Running)) return false;
        WeightedMember[] members =
        [
            .. others.SelectMany(report => report.Members)
                .Where(member => !best.Contains(member.Node))
                .DistinctBy(member => member.Node)
                .OrderBy(member => member.Node),
        ];
        var ring = new RingId(members[0].Node, ulong.MaxValue, 0);
        var rival = new Partition(
            snapshot,
            [.. others.Select(report => BestCaseReport(report, best, IsInLiveRing(live, report)) with { Ring = ring, Members = members })]);
        // Any unknown node could have joined the rival.
        var areAllKnown = best.Votes + rival.Votes >= reports.Max(report => report.TotalVotes);
        return areAllKnown && Compare(snapshot, best, rival, out _) > 0;
    }

    /// <summary>
    /// Returns the most favourable report that a node could still send. A node that shared a view with a quorate member of the best
    /// partition has the same history. For any other node that has not reported, the best possible history is assumed: a member that is too
    /// old has no quorum in a view in which the others have it. The rank stays as last reported, so that an owner does not wait
    /// for its dead idle peer.
    /// </summary>
    private static WitnessNodeReport BestCaseReport(WitnessNodeReport report, Partition best, bool isInLiveRing)
    {
        var bestCase = report.Heuristics is HeuristicsResult.None ? report : report with { Heuristics = HeuristicsResult.Passed };
        if (isInLiveRing) return bestCase;
        var hasSameHistory = best.WasQuorate && report.Members.Any(member => best.Contains(member.Identity));
        return bestCase with { WasQuorate = true, PrimaryEpoch = hasSameHistory ? best.PrimaryEpoch : ulong.MaxValue };
    }

    private static WitnessDecision? WaitForEarlierGrants(WitnessDecisionInput snapshot, Partition best, Instant now)
    {
        var until = now;
        var holders = new SortedSet<NodeId>();
        foreach (var grant in snapshot.OutstandingGrants)
        {
            if (grant.Until <= now || grant.Ring == best.Ring || best.IsSameNodeAlone(grant.Members)) continue;
            if (!grant.IsKept && grant.Members.Any(best.Contains)) continue;
            if (grant.Until > until) until = grant.Until;
            foreach (var member in grant.Members) holders.Add(member.Node);
        }

        // Sharing a member with the recorded ring proves nothing if another part of that ring has had the votes since.
        if (snapshot.ErasedGrantsUntil is { } erased && erased > until && best.Ring != snapshot.LatestGrant?.Ring && best.MayHaveRival)
            until = erased;
        if (until == now) return null;
        var blockingGrants = holders.Count == 0
            ? "grants from before the witness restarted"
            : $"the grant that {FormatNodes(holders)} may still hold";
        return new WitnessDecision(
            null, best.Ring, false, until, $"{best.Name}: waiting {FormatSeconds(until - now)} for {blockingGrants} to expire");
    }

    private static Partition? FindBestPartition(WitnessDecisionInput snapshot, List<Partition> live)
    {
        Partition? best = null;
        foreach (var partition in live)
        {
            if (!IsEligible(snapshot, partition)) continue;
            if (best is null || Compare(snapshot, partition, best, out _) > 0) best = partition;
        }

        return best;
    }

    private static bool IsEligible(WitnessDecisionInput snapshot, Partition partition) =>
        snapshot.UpToDateRings?.Contains(partition.Ring) != false
        && (snapshot.Algorithm is not WitnessAlgorithm.FiftyFiftySplit || partition.HasHalfOfVotes);

    /// <summary>
    /// Ranks two partitions. The result is positive if <paramref name="one"/> is preferred, and <paramref name="why"/> names the deciding
    /// criterion.
    /// </summary>
    private static int Compare(WitnessDecisionInput snapshot, Partition one, Partition other, out string why)
    {
        var isSplit = snapshot.Algorithm is WitnessAlgorithm.FiftyFiftySplit;
        var hasRanks = snapshot.Reports.All(static report => report.Rank != NodeRank.None);
        Span<(int Order, string Why)> criteria =
        [
            (isSplit ? one.HasMajority.CompareTo(other.HasMajority) : 0, "it has more than half of the votes"),
            (one.HeuristicsScore.CompareTo(other.HeuristicsScore), "it has a better heuristics score"),
            (one.ContinuesLastGrant.CompareTo(other.ContinuesLastGrant), "it has a member of the view that last had the votes"),
            (one.PrimaryEpoch.CompareTo(other.PrimaryEpoch), "it took part in the latest primary view"),
            (one.WasQuorate.CompareTo(other.WasQuorate), "it was quorate until now"),
            (isSplit ? 0 : one.Votes.CompareTo(other.Votes), "it has more votes"),
            (isSplit ? 0 : one.Members.Count.CompareTo(other.Members.Count), "it has more nodes"),
            (one.ConnectedNodeCount.CompareTo(other.ConnectedNodeCount), "more of its nodes can reach the witness"),
            (hasRanks ? one.RankWeight.CompareTo(other.RankWeight) : 0, "it has the higher rank: it runs services, or only it can"),
            (CompareByTieBreaker(snapshot.TieBreaker, one, other), $"the tie-breaker ({FormatTieBreaker(snapshot.TieBreaker)}) selects it"),
            (other.Members[0].Node.CompareTo(one.Members[0].Node), "it contains the lowest node id"),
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

    private static int CompareByTieBreaker(WitnessTieBreaker tie, Partition one, Partition other) => tie.Kind switch
    {
        TieBreakerKind.Highest => one.Members[^1].Node.CompareTo(other.Members[^1].Node),
        TieBreakerKind.List => other.FindFirstMemberIndex(tie.Nodes).CompareTo(one.FindFirstMemberIndex(tie.Nodes)),
        _ => other.Members[0].Node.CompareTo(one.Members[0].Node),
    };

    private static string ExplainChoice(WitnessDecisionInput snapshot, List<Partition> live, Partition best)
    {
        Partition? second = null;
        foreach (var partition in live)
        {
            if (partition.Ring == best.Ring || !IsEligible(snapshot, partition)) continue;
            if (second is null || Compare(snapshot, partition, second, out _) > 0) second = partition;
        }

        if (second is null) return "no other partition competes for the votes";
        _ = Compare(snapshot, best, second, out var why);
        return $"preferred to {second.Name} because {why}";
    }

    private static string FormatTieBreaker(WitnessTieBreaker tie) =>
        tie.Kind is TieBreakerKind.List ? FormatNodes(tie.Nodes) : tie.Kind is TieBreakerKind.Highest ? "highest" : "lowest";

    /// <summary>Formats node ids as "node 1" or "nodes 1, 2".</summary>
    internal static string FormatNodes(IEnumerable<NodeId> nodes)
    {
        NodeId[] all = [.. nodes];
        return $"{(all.Length == 1 ? "node" : "nodes")} {string.Join(", ", all)}";
    }

    private static string FormatSeconds(TimeSpan span) => string.Create(CultureInfo.InvariantCulture, $"{span.TotalSeconds:0.0} s");

    /// <summary>A live ring, with the criteria by which it is ranked.</summary>
    private sealed class Partition
    {
        private readonly HashSet<ViewMember> _identities;

        public Partition(WitnessDecisionInput snapshot, WitnessNodeReport[] reports)
        {
            // At least one report exists; during a vote change the members report different weights.
            var newest = reports.MaxBy(report => report.VotingNumber)!;
            Ring = newest.Ring;
            Members = newest.Members;
            _identities = [.. Members.Select(member => member.Identity)];
            foreach (var member in Members) Votes += member.Votes;
            var total = reports.Where(report => report.VotingNumber == newest.VotingNumber).Max(report => report.TotalVotes);
            HasHalfOfVotes = Votes > 0 && Votes >= total - Votes;
            HasMajority = Votes > total - Votes;
            MayHaveRival = snapshot.Algorithm is WitnessAlgorithm.FiftyFiftySplit ? !HasMajority : Votes < total;
            RankWeight = reports.Sum(static report => report.Rank.GetWeight());
            HeuristicsScore = reports.Sum(
                report => report.Heuristics switch { HeuristicsResult.Passed => 1, HeuristicsResult.Failed => -1, _ => 0 });
            ContinuesLastGrant = snapshot.LatestGrant is { } holder
                && (holder.Members.Any(Contains) || (newest.KeepsGrant && IsSameNodeAlone(holder.Members)));
            PrimaryEpoch = reports.Max(report => report.PrimaryEpoch);
            WasQuorate = reports.Any(report => report.WasQuorate);
            ConnectedNodeCount = reports.Length;
            FirstReportedAt = reports.Min(report => report.Since);
        }

        public RingId Ring { get; }

        public IReadOnlyList<WeightedMember> Members { get; }

        public ulong Votes { get; }

        public bool HasHalfOfVotes { get; }

        public bool HasMajority { get; }

        /// <summary>True if the nodes outside this ring could be eligible for the votes.</summary>
        public bool MayHaveRival { get; }

        public int RankWeight { get; }

        public int HeuristicsScore { get; }

        /// <summary>True if a member was in the view that last had the votes, or has kept that grant across a restart.</summary>
        public bool ContinuesLastGrant { get; }

        public ulong PrimaryEpoch { get; }

        public bool WasQuorate { get; }

        public int ConnectedNodeCount { get; }

        /// <summary>The time at which the witness first received a report for this ring.</summary>
        public Instant FirstReportedAt { get; }

        public string Name => FormatNodes(Members.Select(member => member.Node));

        public bool Contains(ViewMember member) => _identities.Contains(member);

        /// <summary>Returns true if the node is a member, in any incarnation.</summary>
        public bool Contains(NodeId node) => Members.Any(member => member.Node == node);

        /// <summary>Returns true if this ring and another consist of the same single node, in any incarnations.</summary>
        public bool IsSameNodeAlone(IReadOnlyList<ViewMember> others) => Members.Count == 1 && others is [var only] && Contains(only.Node);

        /// <summary>Returns the index of the first listed node that is a member, or the list's length if none is.</summary>
        public int FindFirstMemberIndex(IReadOnlyList<NodeId> nodes)
        {
            var rank = 0;
            while (rank < nodes.Count && !Members.Any(member => member.Node == nodes[rank])) rank++;
            return rank;
        }
    }
}
