using Membership.Links;
using Membership.Tests;
using Xunit.Abstractions;

namespace Membership.Quorum.Tests;

/// <summary>
/// Runs thousands of random histories with partitions, merges, crashes with stale or lost disks, clean leaves, vote changes and a witness.
/// </summary>
public sealed class HistoryTests(ITestOutputHelper output)
{
    /// <summary>Defines the quorum options of a history and the events that may occur in it.</summary>
    /// <param name="Changes">Whether operators change votes and expected votes in quorate partitions.</param>
    /// <param name="Overrides">
    /// Whether operators lower the expected votes in partitions without quorum. Invariant I29 is not checked after such an override.
    /// </param>
    /// <param name="LostDisks">How many different nodes may lose their state directory.</param>
    /// <param name="UpgradesFrom">
    /// The protocol version of the release on which the nodes start, if they are upgraded one by one. Some are downgraded again. This
    /// release refuses the daemons below <see cref="ProtocolVersions.Oldest"/>.
    /// </param>
    private sealed record HistoryProfile(
        string Name,
        int Nodes,
        Func<QuorumOptions, QuorumOptions> Options,
        bool Changes,
        bool Overrides,
        int LostDisks,
        uint? UpgradesFrom = null);

    private static readonly HistoryProfile[] Profiles =
    [
        new("majority", 5, o => o, false, false, 5),
        new("majority, changes", 5, o => o, true, false, 0),
        new("majority, overrides", 4, o => o, true, true, 0),
        new(
            "majority, wait for all", 3, o => o with { WaitForAll = true, WaitForAllTimeout = TimeSpan.FromSeconds(o.Self.Value - 1) },
            false, false, 3),
        new("weighted", 4, o => o with { Voters = [.. o.Voters.Select(v => v with { Votes = v.Node.Value })] }, true, false, 0),
        new("tie-breaker lowest", 4, o => o with { TieBreaker = TieBreakerKind.Lowest }, false, false, 1),
        new("tie-breaker highest, changes", 4, o => o with { TieBreaker = TieBreakerKind.Highest }, true, false, 0),
        new(
            "tie-breaker list", 6, o => o with { TieBreaker = TieBreakerKind.List, TieBreakerNodes = [new NodeId(4), new NodeId(2)] },
            false, false, 1),
        new(
            "last man standing", 5, o => o with { Mode = QuorumMode.LastManStanding, LastManStandingWindow = TimeSpan.FromSeconds(1) },
            false, false, 1),
        new(
            "last man standing, tie-breaker, wait for all, changes", 4,
            o => o with
            {
                Mode = QuorumMode.LastManStanding,
                LastManStandingWindow = TimeSpan.FromMilliseconds(300),
                TieBreaker = TieBreakerKind.Lowest,
                WaitForAll = true,
            }, true, false, 0),
        new("allow downscale", 5, o => o with { AllowDownscale = true }, false, false, 1),
        new("allow downscale to two, changes", 5, o => o with { AllowDownscale = true, ExpectedVotes = 2 }, true, false, 0),
        new("tracking", 3, o => o with { TrackExpectedVotes = true }, true, false, 0),
        new("witness ffsplit", 4, o => o with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1 }, false, false, 4),
        new("witness lms", 3, o => o with { Witness = WitnessAlgorithm.LastManStanding, WitnessVotes = 2 }, false, false, 3),
        new("two nodes and a witness", 2, o => o with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1 }, false, false, 2),
        new("upgrade, majority, changes", 3, o => o, true, false, 0, UpgradesFrom: ProtocolVersions.Oldest),
        new("refusal of version 6, changes", 3, o => o, true, false, 0, UpgradesFrom: 6),
        new("upgrade, lost disks", 5, o => o, false, false, 2, UpgradesFrom: ProtocolVersions.Oldest),
        new(
            "upgrade, witness", 4, o => o with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1 }, true, false, 0,
            UpgradesFrom: ProtocolVersions.Oldest),
        new("refusal of version 4, changes", 3, o => o, true, false, 0, UpgradesFrom: 4),
        new("refusal of version 3, changes", 3, o => o, true, false, 0, UpgradesFrom: 3),
        new("refusal of version 3, tie-breaker", 4, o => o with { TieBreaker = TieBreakerKind.Lowest }, false, false, 1, UpgradesFrom: 3),
        new(
            "refusal of version 0, last man standing", 5,
            o => o with { Mode = QuorumMode.LastManStanding, LastManStandingWindow = TimeSpan.FromSeconds(1) }, false, false, 0,
            UpgradesFrom: 0),
        new(
            "refusal of version 0, two nodes and a witness", 2,
            o => o with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1 }, false, false, 0, UpgradesFrom: 0),
    ];

    public static TheoryData<string> ProfileNames => [.. Profiles.Select(setting => setting.Name)];

    [Theory]
    [MemberData(nameof(ProfileNames))]
    public void Random_histories_have_at_most_one_quorate_partition_and_one_quorum_state_per_log_position(string name)
    {
        var setting = Profiles.Single(s => s.Name == name);
        var seeds = Environment.GetEnvironmentVariable("QUORUM_HISTORIES") is { } count
            ? int.Parse(count, System.Globalization.CultureInfo.InvariantCulture)
            : SeedCount.Choose(brief: 15, deep: 60);
        var (primaries, changes) = (0, 0);
        for (var seed = 1; seed <= seeds; seed++)
        {
            try
            {
                var simulation = Run(setting, seed);
                primaries += simulation.PrimaryViewCount;
                changes += simulation.QuorumChangeCount;
            }
            catch (Exception violation) when (violation is GuaranteeViolatedException or InvariantBrokenException)
            {
                Assert.Fail($"{name}, seed {seed}: {violation.Message}");
            }
        }

        output.WriteLine($"{name}: {seeds} histories, {primaries} primary views, {changes} changes done");
        Assert.True(primaries > seeds, "too few primary views for a meaningful test");
    }

    private static QuorumSimulation Run(HistoryProfile setting, int seed)
    {
        var random = new Random(seed * 7919);
        var voters = Enumerable.Range(1, setting.Nodes).Select(i => new Voter(new NodeId((ushort)i), 1)).ToList();
        QuorumOptions Options(NodeId self) => setting.Options(new QuorumOptions { Self = self, Voters = voters });
        Assert.Empty(QuorumValidator.FindErrors(Options(new NodeId(1))));
        var simulation = new QuorumSimulation(seed, setting.Nodes, Options);
        HashSet<SimulatedQuorumNode> mayLoseDisk = [.. simulation.Nodes.OrderBy(_ => random.Next()).Take(setting.LostDisks)];
        foreach (var node in simulation.Nodes)
        {
            if (setting.UpgradesFrom is { } first) InstallRelease(node, first);
            if (random.Next(4) != 0) simulation.Start(node);
        }

        for (var round = 0; round < 30; round++)
        {
            InjectFaults(simulation, setting, mayLoseDisk, random);
            var steps = random.Next(2) == 0 ? random.Next(30) : random.Next(400);
            for (var step = 0; step < steps; step++) simulation.Step();
        }

        CheckConvergence(simulation, setting);
        return simulation;
    }

    private static void InjectFaults(
        QuorumSimulation simulation, HistoryProfile setting, HashSet<SimulatedQuorumNode> mayLoseDisk, Random random)
    {
        foreach (var node in simulation.Nodes)
        {
            if (node.Core is null && random.Next(3) == 0)
            {
                if (setting.UpgradesFrom is { } first && random.Next(3) == 0)
                    InstallRelease(node, random.Next(4) == 0 ? first : ProtocolVersions.Newest);
                simulation.Start(node);
            }
            else if (node.Core is not null && random.Next(10) == 0)
            {
                node.AnnouncedLeave = random.Next(2) == 0;
                simulation.Stop(node, mayLoseDisk.Contains(node) && random.Next(2) == 0);
            }
        }

        if (setting.Changes && random.Next(2) == 0) RequestRandomChange(simulation, setting, random);
        var partitionCount = random.Next(3) switch { 0 => 1, 1 => 2, _ => 3 };
        var groups = Enumerable.Range(0, partitionCount).Select(_ => new List<SimulatedQuorumNode>()).ToList();
        foreach (var node in simulation.RunningNodes) groups[random.Next(partitionCount)].Add(node);
        simulation.BeginPartition([.. groups.Where(group => group.Count > 0).Select(group => group.ToArray())]);
    }

    /// <summary>Installs another release on a node, unless that release would reject the protocol version in its state directory.</summary>
    private static void InstallRelease(SimulatedQuorumNode node, uint protocolVersion)
    {
        if (node.PersistedRecord?.HighestProtocolVersion > protocolVersion) return;
        (node.SupportedProtocolVersion, node.IsEarlierRelease) = (protocolVersion, protocolVersion < ProtocolVersions.Newest);
    }

    private static void RequestRandomChange(QuorumSimulation simulation, HistoryProfile setting, Random random)
    {
        var node = simulation.Nodes[random.Next(simulation.Nodes.Count)];
        if (node.Core is null) return;
        var isOverride = !node.Core.State.IsQuorate;
        switch (random.Next(3))
        {
            case 0:
                node.RequestChange(new QuorumChange.SetVotes(new NodeId((ushort)(1 + random.Next(setting.Nodes))), (ulong)random.Next(4)));
                break;
            case 1 when setting.Overrides || !isOverride:
                simulation.ChecksForSplitBrain &= !isOverride;
                node.RequestChange(new QuorumChange.SetExpectedVotes((ulong)(1 + random.Next(setting.Nodes + 2))));
                break;
            default:
                node.RequestChange(new QuorumChange.CancelWaitForAll());
                break;
        }
    }

    /// <summary>
    /// Starts all nodes, merges them into one view and runs until idle. Then checks that the cluster has quorum, that nothing is pending
    /// and that every change request has a result.
    /// </summary>
    private static void CheckConvergence(QuorumSimulation simulation, HistoryProfile setting)
    {
        foreach (var node in simulation.Nodes)
        {
            if (node.SupportedProtocolVersion != ProtocolVersions.Newest && node.Core is not null)
                simulation.Stop(node, losesDisk: false);
            InstallRelease(node, ProtocolVersions.Newest);
            if (node.Core is null) simulation.Start(node);
        }

        simulation.BeginPartition([[.. simulation.Nodes]]);
        simulation.Quiesce();
        foreach (var node in simulation.Nodes)
        {
            var state = node.Core!.State;
            if (state.IsSynchronizing)
                throw new GuaranteeViolatedException(
                    $"node {node.Id} never finishes synchronizing\n{string.Join('\n', simulation.Trace.TakeLast(40))}");
            if (!setting.Overrides && !state.IsQuorate && !simulation.HasWitness)
                throw new GuaranteeViolatedException(
                    $"all nodes are in one view, but node {node.Id} has no quorum: {state.Reason}\n"
                    + $"{string.Join('\n', simulation.Trace.TakeLast(60))}");
            if (state.IsQuorate && node.PersistedRecord is not { Pending.Count: 0, Voting.Excluded.Count: 0 })
                throw new GuaranteeViolatedException($"node {node.Id} has an unfinished voting change: {node.PersistedRecord}");
            if (state.IsQuorate
                && (state.ProtocolVersion, state.OutdatedMembers.Count, state.NodesBlockingUpgrade.Count)
                    != (ProtocolVersions.Newest, 0, 0))
                throw new GuaranteeViolatedException(
                    $"all nodes support the newest protocol version, but node {node.Id} uses version {state.ProtocolVersion}\n"
                    + $"{string.Join('\n', simulation.Trace.TakeLast(60))}");
            if (node.ChangeResults.Count != node.RequestedChangeCount)
                throw new GuaranteeViolatedException(
                    $"node {node.Id} requested {node.RequestedChangeCount} changes, but {node.ChangeResults.Count} completed\n"
                    + $"{string.Join('\n', simulation.Trace.TakeLast(60))}");
        }
    }
}
