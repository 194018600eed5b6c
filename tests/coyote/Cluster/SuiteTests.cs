using System.Runtime.CompilerServices;
using Membership.Explorer;
using Membership.Tests;
using Membership.Virtual;
using Xunit;

namespace Membership.Exploration.Cluster;

/// <summary>
/// Checks that every cluster suite runs all its actions, and fails when a violation is injected. The runner explores the suites on the
/// real code.
/// </summary>
public class SuiteTests
{
    private const int IterationsToDetect = 40;
    private const int IterationsToRunAllActions = 400;

    /// <summary>
    /// The number of iterations after which each action of a suite has been available to choose, though it may not have run yet.
    /// </summary>
    private static readonly int IterationsToOffer = SeedCount.Choose(brief: 12, deep: 40);

    public static TheoryData<string> SuiteNames => [.. ClusterSuites.Suites.Select(suite => suite.Name)];

    /// <summary>The suites whose actions may stay unchosen. The service suites run every action that they offer.</summary>
    public static TheoryData<string> OptionalActionSuiteNames =>
        [.. ClusterSuites.Suites.Except(ClusterSuites.ServiceSuites).Select(suite => suite.Name)];

    public static TheoryData<string> SplitBrainSuiteNames =>
    [
        .. ClusterSuites.Suites.Select(suite => suite.Name)
            .Where(name => name.StartsWith("split-", StringComparison.Ordinal) && name != "split-two-node"),
    ];

    [Theory]
    [MemberData(nameof(OptionalActionSuiteNames))]
    public void Every_offered_action_and_planned_datagram_loss_occurs_in_some_iteration(string name)
    {
        var suite = FindSuite(name);
        var done = new Dictionary<string, int>();
        var iterations = 0;
        using var enough = new CancellationTokenSource();

        new ScheduleExplorer().Run(
            exploration =>
            {
                foreach (var (actionName, times) in suite.Run(exploration).ActionCounts)
                    done[actionName] = done.GetValueOrDefault(actionName) + times;
                if (++iterations >= IterationsToOffer && !done.ContainsValue(0)) enough.Cancel();
            },
            suite.AsSuite.Options with
            {
                IterationsMax = IterationsToRunAllActions,
                DeterminismCheckInterval = 0,
                ShrinkRunsMax = 0,
                Cancellation = enough.Token,
            }).ThrowIfFailed();

        Assert.NotEmpty(done);
        Assert.Empty(done.Where(action => action.Value == 0).Select(action => action.Key));
    }

    [Theory]
    [MemberData(nameof(SuiteNames))]
    public void Duplicate_delivery_is_detected_as_a_violation_of_I2(string name)
    {
        var suite = FindSuite(name);

        var failure = ExploreUntilFirstFailure(exploration =>
            suite.Run(exploration, world =>
                world.HistoryDistortion = new HistoryDistortion { TimesDelivered = (host, delivery) => host.NodeIndex == 1 ? 2 : 1 }));

        Assert.StartsWith("I2:", failure, StringComparison.Ordinal);
    }

    [Theory]
    [MemberData(nameof(SuiteNames))]
    public void Permanent_link_failure_is_detected_as_a_failure_to_converge(string name)
    {
        var suite = FindSuite(name);

        var failure = ExploreUntilFirstFailure(
            exploration => suite.Run(exploration, world => world.Network.ChangeLinkBlockCount(0, 1, 0, 1)));

        Assert.StartsWith("I14:", failure, StringComparison.Ordinal);
    }

    [Theory]
    [MemberData(nameof(SplitBrainSuiteNames))]
    public void Two_quorate_partitions_are_detected_as_a_violation_of_I29(string name)
    {
        var suite = FindSuite(name);

        var failure = ExploreUntilFirstFailure(
            exploration => suite.Run(
                exploration,
                world => world.HistoryDistortion = new HistoryDistortion
                {
                    RecordedQuorumOverride = (_, state) => state with { IsQuorate = true, IsSynchronizing = false },
                }), 600);

        Assert.StartsWith("I29:", failure, StringComparison.Ordinal);
    }

    [Fact]
    public void Group_change_withheld_from_one_node_is_detected()
    {
        var suite = FindSuite("sessions");

        var failure = ExploreUntilFirstFailure(exploration =>
            suite.Run(exploration, world =>
                world.HistoryDistortion = new HistoryDistortion { RecordsGroupChange = (host, _) => host.NodeIndex != 2 }));

        Assert.StartsWith("I3", failure, StringComparison.Ordinal);
    }

    [Fact]
    public void Frozen_lock_holder_has_its_late_write_rejected_by_the_fencing_token()
    {
        var suite = FindSuite("lock-and-pause");
        var refused = 0;

        new ScheduleExplorer().Run(
            exploration => refused += suite.Run(exploration).Hosts
                .SelectMany(host => host.LockClients)
                .OfType<ModelLockClient>()
                .First().Store.RejectedWriteCount,
            suite.AsSuite.Options with { IterationsMax = IterationsToDetect, DeterminismCheckInterval = 0 }).ThrowIfFailed();

        Assert.True(refused > 0);
    }

    [Fact]
    public void Same_choices_reproduce_the_same_iteration_regardless_of_earlier_runs()
    {
        var suite = FindSuite("partition-and-crash");
        var first = new List<ulong>();
        var second = new List<ulong>();

        foreach (var hashes in new[] { first, second })
        {
            new ScheduleExplorer().Run(
                exploration =>
                {
                    var run = suite.Run(exploration);
                    hashes.Add(run.World.TraceHash);
                },
                suite.AsSuite.Options with { IterationsMax = 50, DeterminismCheckInterval = 0 });
        }

        Assert.Equal(first, second);
        Assert.True(first.Distinct().Count() > 40, "iterations differ from each other");
    }

    [Fact]
    public void Every_suite_named_by_an_invariant_exists()
    {
        var known = new ClusterSuites().All.Concat(new Ideal.IdealLinkSuites().All).Select(suite => suite.Name).ToHashSet();
        // These suites are in a separate project.
        var hosts = string.Concat(
            Directory.GetFiles(Path.Combine(GetRepositoryRoot(), "tests", "coyote", "Hosts"), "*.cs", SearchOption.AllDirectories)
                .Select(File.ReadAllText));
        var named = File.ReadLines(Path.Combine(GetRepositoryRoot(), "docs/internals/protocol/invariants.md"))
            .Where(line => line.StartsWith("| ", StringComparison.Ordinal))
            .SelectMany(line => line.Split('|')[^2].Split(',', StringSplitOptions.TrimEntries))
            .Where(name => name is ['`', >= 'a' and <= 'z', .., '`'])
            .Select(name => name.Trim('`'))
            .ToList();

        Assert.NotEmpty(named);
        Assert.All(named, name => Assert.True(name is [.. var prefix, '*'] ? HasPrefix(prefix) : HasName(name), name));

        bool HasName(string name) => known.Contains(name) || hosts.Contains($"\"{name}\"", StringComparison.Ordinal);

        bool HasPrefix(string prefix) =>
            known.Any(name => name.StartsWith(prefix, StringComparison.Ordinal)) || hosts.Contains($"\"{prefix}", StringComparison.Ordinal);
    }

    // A source file always has a directory.
    private static string GetRepositoryRoot([CallerFilePath] string here = "") =>
        Path.Combine(Path.GetDirectoryName(here)!, "..", "..", "..");

    private static ClusterSuite FindSuite(string name) => ClusterSuites.Suites.Single(suite => suite.Name == name);

    private static string ExploreUntilFirstFailure(Action<IExploration> iteration, int iterations = IterationsToDetect)
    {
        var result = new ScheduleExplorer().Run(iteration, new ExploreOptions { IterationsMax = iterations, ShrinkRunsMax = 0 });
        return result.Failures.Count == 0 ? "nothing" : result.Failures[0].Message;
    }
}
