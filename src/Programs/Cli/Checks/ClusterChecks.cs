using Membership.Cli.Problems;
using Membership.Cli.Status;
using Membership.Client;
using Membership.Text;
using Membership.V1;

namespace Membership.Cli.Checks;

/// <summary>Evaluates the quorum and link health checks against thresholds. Has no side effects.</summary>
internal static class ClusterChecks
{
    /// <summary>
    /// Checks quorum. The result is critical if quorum is lost or there are fewer than <paramref name="critical"/> spare votes. It is a
    /// warning if there are fewer than <paramref name="warning"/> spare votes, or if a node is missing or about to stop.
    /// </summary>
    public static CheckResult CheckQuorum(Quorum quorum, ProblemList problems, long warning, long critical)
    {
        // A node with a full disk is still a member, but stops at the next cluster change.
        var stopping = problems.Visible.Where(static problem => ProblemKind.DiskFull.Matches(problem.Id)).ToList();
        var spareVotes = (double)quorum.Votes - quorum.VotesNeeded;
        var missing = quorum.Members.Where(static member => !member.Present).Select(static member => member.Name).ToList();
        var state = !quorum.Quorate || spareVotes < critical ? CheckState.Critical
            : spareVotes < warning || missing.Count + stopping.Count > 0 ? CheckState.Warning
            : CheckState.Ok;
        var message = $"{(quorum.Quorate ? "quorate" : "not quorate")}, {DescribeVotes(quorum)}"
            + string.Concat(stopping.Select(static problem => $"; {problem.Text}"));
        return new CheckResult("quorum", state, message,
            [
                ("quorate", quorum.Quorate ? 1 : 0), ("votes", quorum.Votes), ("needed", quorum.VotesNeeded),
                ("expected", quorum.VotesExpected), ("spare", spareVotes), ("missing", missing.Count),
            ],
            [
                new CheckMetric("quorate", "1 if this partition has quorum.", quorum.Quorate ? 1 : 0),
                CreateVotesMetric("present", quorum.Votes), CreateVotesMetric("needed", quorum.VotesNeeded),
                CreateVotesMetric("expected", quorum.VotesExpected),
                .. quorum.Members.Select(static member =>
                    new CheckMetric(
                        "member_present", "1 when the configured node is in the view.", member.Present ? 1 : 0, ("node", member.Name))),
            ]);
    }

    /// <summary>
    /// Checks that this partition has quorum and that no node outside it can still hold a lease. Any other state is critical, so a script
    /// can rely on exit code 0.
    /// </summary>
    public static CheckResult CheckQuorumAndLeaseExpiry(ExclusiveTime time)
    {
        // Read the time-dependent values once, so that the state, the message and the metrics describe the same instant.
        var (quorum, remaining, beginsIn) = (time.Quorum, time.Left, time.BeginsIn);
        var isExclusive = quorum.QuorateUntilNs != 0 && remaining > TimeSpan.Zero && beginsIn == TimeSpan.Zero;
        var reason = quorum.Reason.Length > 0 ? $": {quorum.Reason}" : "";
        return new CheckResult(
            "exclusive", isExclusive ? CheckState.Ok : CheckState.Critical,
            $"{QuorumFormatter.DescribeExclusivity(quorum, remaining, beginsIn)}{reason}",
            [
                ("exclusive", isExclusive ? 1 : 0), ("quorate", quorum.Quorate ? 1 : 0),
                ("for_ms", Math.Floor(remaining.TotalMilliseconds)), ("in_ms", Math.Ceiling(beginsIn.TotalMilliseconds)),
            ],
            [
                new CheckMetric(
                    "exclusive", "1 if this partition has quorum and no other node can still hold a lease.", isExclusive ? 1 : 0),
                new CheckMetric("quorate", "1 if this partition has quorum.", quorum.Quorate ? 1 : 0),
                new CheckMetric(
                    "exclusive_left_seconds", "Seconds until this partition's exclusive period ends, unless it is renewed.",
                    remaining.TotalSeconds),
                new CheckMetric(
                    "exclusive_begins_seconds", "Seconds until this partition's exclusive period begins.", beginsIn.TotalSeconds),
            ]);
    }

    /// <summary>
    /// Checks this node's links. The result is critical if at least <paramref name="critical"/> links are not up or, without that
    /// threshold, if no link to some peer is up. It is a warning if at least <paramref name="warning"/> links are not up.
    /// </summary>
    public static CheckResult CheckLinks(GetStatusResponse status, long warning, long? critical)
    {
        var links = status.Nodes.SelectMany(static node => node.Links.Select(link => (Peer: node.Name, Link: link))).ToList();
        var linksNotUp = links.Where(static each => each.Link.State != LinkState.Up).ToList();
        var unreachablePeers = status.Nodes
            .Where(static node => node.Links.Count > 0 && node.Links.All(static link => link.State != LinkState.Up))
            .Select(static node => node.Name)
            .ToList();
        var isCritical = critical is { } limit ? linksNotUp.Count >= limit && linksNotUp.Count > 0 : unreachablePeers.Count > 0;
        var state = isCritical ? CheckState.Critical
            : linksNotUp.Count >= warning && linksNotUp.Count > 0 ? CheckState.Warning
            : CheckState.Ok;
        var message = $"{links.Count - linksNotUp.Count} of {links.Count} links up" +
            (linksNotUp.Count > 0
                ? $"; not up: {NameList.Format([.. linksNotUp.Select(static each => $"{each.Peer}/{each.Link.Name}")])}"
                : "") +
            (unreachablePeers.Count > 0 ? $"; no working link to: {NameList.Format(unreachablePeers)}" : "");
        return new CheckResult("links", state, message,
            [
                ("up", links.Count - linksNotUp.Count), ("down", linksNotUp.Count), ("peers_without_link", unreachablePeers.Count),
                ("loss_max", links.Count > 0 ? links.Max(static each => each.Link.Loss) : 0),
            ],
            [
                .. links.Select(static each =>
                    new CheckMetric(
                        "link_up", "1 when the link to the peer is up in both directions.", each.Link.State == LinkState.Up ? 1 : 0,
                        ("peer", each.Peer), ("link", each.Link.Name))),
                .. links.Where(static each => each.Link.RttUs > 0)
                    .Select(static each =>
                        new CheckMetric(
                            "link_rtt_seconds", "Round-trip time of the link.", each.Link.RttUs / 1e6, ("peer", each.Peer),
                            ("link", each.Link.Name))),
                .. links.Select(static each =>
                    new CheckMetric(
                        "link_loss_ratio", "Packet loss on the link over the last minute.", each.Link.Loss, ("peer", each.Peer),
                        ("link", each.Link.Name))),
            ]);
    }

    private static CheckMetric CreateVotesMetric(string kind, ulong votes) => new("quorum_votes", "Votes by kind.", votes, ("kind", kind));

    // Once a view is decided, the daemon's reason gives the vote count and names the missing voters. Before that it may give neither.
    private static string DescribeVotes(Quorum quorum)
    {
        if (!quorum.Synchronizing && quorum.Reason.Length > 0)
            return quorum.Reason + ListMissing("missing and without votes", static member => member.Votes == 0);
        var votes = $"{quorum.Votes} of {quorum.VotesExpected} votes, need {quorum.VotesNeeded}";
        return votes + (quorum.Reason.Length > 0 ? $": {quorum.Reason}" : "") + ListMissing("missing", static _ => true);

        string ListMissing(string label, Func<QuorumMember, bool> isListed)
        {
            var names = quorum.Members.Where(member => !member.Present && isListed(member)).Select(static member => member.Name).ToList();
            return names.Count == 0 ? "" : $"; {label}: {NameList.Format(names)}";
        }
    }
}
