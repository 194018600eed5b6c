using Membership.Quorum;

namespace Membership.Configuration;

/// <summary>Compares the failures that two configurations survive. Does no I/O.</summary>
public static class Redundancy
{
    /// <summary>Returns how many of the running nodes can fail, whichever they are, without a loss of quorum.</summary>
    public static int CountToleratedFailures(ClusterConfiguration configuration, Func<NodeConfiguration, bool> isRunning)
    {
        var voters = configuration.Nodes.Where(static node => !node.IsNonVotingMember).ToList();
        var needed = QuorumRule.DecideWithAllPresent(configuration.CreateQuorumOptions(voters[0].Id)).Needed;
        var votes = voters.Where(isRunning).Select(static node => node.Votes).OrderDescending().ToList();
        return Enumerable.Range(1, Math.Max(votes.Count - 1, 0)).Count(
            lost => votes.Skip(lost).Aggregate(configuration.Quorum.Witness?.Votes ?? 0, static (sum, each) => sum + each) >= needed);
    }

    /// <summary>Returns a clause for each way in which a change weakens the cluster. An invalid file is not compared.</summary>
    /// <param name="absent">The names of the nodes that are not running.</param>
    public static IReadOnlyList<string> ListWeakenings(byte[] before, byte[] after, IReadOnlyCollection<string> absent) =>
        (Parse(before), Parse(after)) is ({ } old, { } next) ? [.. CompareQuorum(old, next, absent), .. CompareFencing(old, next)] : [];

    private static ClusterConfiguration? Parse(byte[] content) => ConfigurationReader.Read("membership.yaml", content, null).Configuration;

    /// <summary>A loss counts if it shows now, and also if it would show once all nodes run.</summary>
    private static IEnumerable<string> CompareQuorum(ClusterConfiguration old, ClusterConfiguration next, IEnumerable<string> absent)
    {
        var running = old.Nodes.ExceptBy(absent, static node => node.Name).Select(static node => node.Id).ToHashSet();
        var loss = Compare(static _ => true, "") ?? Compare(node => running.Contains(node.Id), " with the nodes that are running");
        return loss is null ? [] : [loss];

        string? Compare(Func<NodeConfiguration, bool> isRunning, string condition) =>
            (CountToleratedFailures(old, isRunning), CountToleratedFailures(next, isRunning)) is var (was, will) && will < was
                ? $"quorum would survive {Plural.Format(will, "node failure")} instead of {was}{condition}"
                : null;
    }

    private static IEnumerable<string> CompareFencing(ClusterConfiguration old, ClusterConfiguration next)
    {
        foreach (var was in old.Nodes)
        {
            if (next.FindNode(was.Id) is not { FencingLevels.Count: 0 } node) continue;
            if (was.FencingLevels.Count > 0) yield return $"{node.Name} would lose its last fence device";
            else if (was.Watchdog is not null && node.Watchdog is null)
                yield return $"{node.Name} would lose its watchdog, and has no fence device";
        }
    }
}
