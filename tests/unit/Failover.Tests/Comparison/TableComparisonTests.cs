using System.Globalization;
using Membership.Quorum;
using Xunit.Abstractions;

namespace Membership.Failover.Tests.Comparison;

/// <summary>
/// Runs the tables of protocol versions 3 and 4 on the same seeds. Every earlier start, longer wait, other placement or other fencing
/// operation must have one of the reasons named here. COMPARISON_SEEDS sets the number of seeds.
/// </summary>
public sealed class TableComparisonTests(ITestOutputHelper output)
{
    private const int EventsPerSeed = 12;

    private static readonly int[] SeedsWithRareDifferences = [45, 48, 328];

    [Fact]
    public void Every_difference_between_the_old_and_the_new_table_has_a_named_reason()
    {
        var seeds = int.Parse(Environment.GetEnvironmentVariable("COMPARISON_SEEDS") ?? "16", CultureInfo.InvariantCulture);
        var results = Enumerable.Range(1, seeds).Union(SeedsWithRareDifferences).SelectMany(Compare).ToList();

        foreach (var group in results.GroupBy(static result => result.Reason ?? "unexplained"))
            output.WriteLine($"{group.Count()} {group.Key}");
        var unexplained = results.Where(static result => result.Reason is null).Select(static result => result.History).Take(8).ToList();
        Assert.True(unexplained.Count == 0, string.Join("\n\n", unexplained));
        Assert.True(results.Count(static result => result.Reason == "same") > results.Count / 2);
    }

    /// <summary>Returns a result for each event, up to the first one after which the two clusters are in different states.</summary>
    private static IEnumerable<(string? Reason, string History)> Compare(int seed)
    {
        var (oldRun, newRun) = (new SeededRun(seed, ProtocolVersions.V3), new SeededRun(seed, ProtocolVersions.V4));
        var history = $"seed {seed}";
        for (var count = 0; count < EventsPerSeed; count++)
        {
            var now = newRun.RunNextEvent();
            history += $"\n{now.Event}: {Format(now)}";
            if (RunUnlessStartedTwice(oldRun) is not { } before)
            {
                yield return ("the old table starts a second copy", history);
                yield break;
            }

            var isSame = Format(before) == Format(now);
            yield return (isSame ? "same" : Explain(before, now, newRun),
                $"{history}\nold: {Format(before)} {string.Join(' ', now.Codes)}");
            if (before.Owners != now.Owners || before.Fenced != now.Fenced) yield break;
        }
    }

    /// <summary>The old table can start a resource beside a held copy that was left on a stopped node. Returns null if it does.</summary>
    private static EventOutcome? RunUnlessStartedTwice(SeededRun oldRun)
    {
        try
        {
            return oldRun.RunNextEvent();
        }
        catch (InvalidOperationException violation) when (violation.Message.EndsWith(" holds it", StringComparison.Ordinal))
        {
            return null;
        }
    }

    private static string? Explain(EventOutcome before, EventOutcome now, SeededRun run)
    {
        // The new table never fences a node that the old one left alone.
        if (now.Fenced.Length > 0 && now.Fenced != before.Fenced) return null;
        if (now.Event.Contains(" fails on ", StringComparison.Ordinal) && before.Owners != now.Owners
            && now.Codes.Contains(ReasonCodes.AlreadyRunning))
            return "a failed resource is restarted on its own node";
        if (run.HasStoppedNode && (before.Fenced.Length > 0 || now.StartTimes.Count > before.StartTimes.Count))
            return "a clean departure replaces fencing and confirm-down";
        if (before.Fenced != now.Fenced && before.Owners == now.Owners && now.Codes.Contains(ReasonCodes.Held))
            return "no node is fenced for a resource on hold";
        if (now.Codes.Overlaps([ReasonCodes.NotProbed, ReasonCodes.ChangeDeferred])) return "a release waits for a probe on an absent node";
        var wasBlocked = now.Codes.Overlaps(
            [ReasonCodes.LeasesNotExpired, ReasonCodes.MayHaveActed, ReasonCodes.LostGrant, ReasonCodes.DaemonRestarting]);
        return run.HasApartConstraint && wasBlocked ? "a resource that cannot start evicts nothing" : null;
    }

    private static string Format(EventOutcome outcome) =>
        $"{outcome.Owners}; starts {string.Join(' ', outcome.StartTimes)}; fenced [{outcome.Fenced}]";
}
