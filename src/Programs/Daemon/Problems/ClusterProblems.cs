using System.Globalization;
using Membership.Configuration;
using Membership.Links;

namespace Membership.Daemon.Problems;

/// <summary>Detects clock skew, mixed versions, and mismatched or circular configurations.</summary>
internal static class ClusterProblems
{
    /// <summary>
    /// The largest clock skew that is not reported. A member's timestamp is in transit for less than a second, so the measurement is
    /// accurate enough.
    /// </summary>
    public static readonly TimeSpan ClockSkewMax = TimeSpan.FromSeconds(10);

    /// <summary>Returns the clock, version and configuration problems.</summary>
    public static IEnumerable<Problem> Detect(ProblemFacts facts) =>
        [.. DetectClockSkew(facts), .. DetectMixedVersions(facts), .. DetectPendingConfiguration(facts), .. DetectCircles(facts)];

    private static IEnumerable<Problem> DetectCircles(ProblemFacts facts) =>
        HealthCircle.FindAll(facts.Configuration.Resources).Select(static circle =>
            new Problem(ProblemKind.ResourceCircle, circle.Leader, circle.Text, "Remove that check.") { SuggestedCommand = circle.Remedy });

    /// <summary>
    /// Detects clock skew. With three or more nodes, it blames each clock that is far from the median. With two, it reports the pair,
    /// because either could be wrong.
    /// </summary>
    private static IEnumerable<Problem> DetectClockSkew(ProblemFacts facts)
    {
        List<(string Name, TimeSpan Ahead)> clocks =
            [(facts.Self.Name, TimeSpan.Zero), .. facts.ClockOffsets.Select(clock => (facts.NameOf(clock.Key), clock.Value))];
        clocks.Sort(static (left, right) => left.Ahead.CompareTo(right.Ahead));
        if (clocks.Count == 2)
        {
            var skew = clocks[1].Ahead - clocks[0].Ahead;
            if (skew > ClockSkewMax)
                yield return CreateClockProblem(
                    NameListFormatter.FormatUnorderedPair(clocks[0].Name, clocks[1].Name),
                    $"The clock of {clocks[1].Name} is {FormatDuration(skew)} ahead of the clock of {clocks[0].Name}.", "both nodes");
            yield break;
        }

        var median = clocks[clocks.Count / 2].Ahead;
        foreach (var (name, ahead) in clocks)
        {
            if ((ahead - median).Duration() > ClockSkewMax)
                yield return CreateClockProblem(
                    name,
                    $"The clock of {name} is {FormatDuration((ahead - median).Duration())} {(ahead > median ? "ahead of" : "behind")} the "
                    + $"other nodes' clocks.",
                    name);
        }
    }

    private static Problem CreateClockProblem(string subject, string text, string nodesToCheck) =>
        new(
            ProblemKind.ClockSkew, subject, text,
            $"Check time synchronization (NTP) on {nodesToCheck}: timedatectl. Clock skew affects certificates and logs, "
            + $"but not leases or elections.");

    private static string FormatDuration(TimeSpan time) =>
        time.TotalHours >= 2 ? FormatWholeUnits(time.TotalHours, "hours")
        : time.TotalMinutes >= 2 ? FormatWholeUnits(time.TotalMinutes, "minutes")
        : FormatWholeUnits(time.TotalSeconds, "seconds");

    private static string FormatWholeUnits(double count, string unit) =>
        string.Create(CultureInfo.InvariantCulture, $"{(long)count} {unit}");

    /// <summary>
    /// Reports a pending configuration change. Each member derives it from the replicated state; a report sent to the other members would
    /// be outdated on arrival.
    /// </summary>
    private static IEnumerable<Problem> DetectPendingConfiguration(ProblemFacts facts)
    {
        if (facts.Ring is { PendingConfigurationReason.IsEmpty: false } ring && facts.Quorum?.IsQuorate == true)
            yield return new Problem(
                ProblemKind.ConfigurationNotApplied, facts.Configuration.ClusterName,
                $"Configuration: {facts.Formatter.Format(ring.PendingConfigurationReason)}.",
                "Compare the nodes' configuration files.")
            { SuggestedCommand = "mbr config diff" };
    }

    private static IEnumerable<Problem> DetectMixedVersions(ProblemFacts facts)
    {
        if (facts.Ring is not { } ring) yield break;
        var nodesByVersion = ring.Peers.Where(static peer => peer.State is PeerState.Reachable && peer.ProductVersion.Length > 0)
            .Select(peer => (Name: facts.NameOf(peer.Node), Version: peer.ProductVersion))
            .Append((Name: facts.Self.Name, Version: DaemonVersion.Text))
            .Concat(facts.Formatter.WitnessVersion is { } witness ? [(Name: "the witness", Version: witness)] : [])
            .GroupBy(static each => each.Version, static each => each.Name)
            .OrderBy(static each => each.Key, StringComparer.Ordinal)
            .ToList();
        if (nodesByVersion.Count > 1)
            yield return new Problem(
                ProblemKind.MixedVersions, facts.Configuration.ClusterName,
                $"The nodes run different versions: "
                + $"{string.Join("; ", nodesByVersion.Select(static each => $"{NameListFormatter.Join([.. each.Order(StringComparer.Ordinal)])} {each.Key}"))}.",
                facts.Quorum is { RefusedMembers.Count: > 0 }
                    ? "A rolling upgrade between these versions is not possible. Follow the advice of the problem `upgrade`."
                    : "Finish the rolling upgrade.");
    }
}
