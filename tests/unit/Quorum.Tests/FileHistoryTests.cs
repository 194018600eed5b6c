using Membership.Links;
using Membership.Tests;
using Xunit.Abstractions;

namespace Membership.Quorum.Tests;

/// <summary>
/// Runs thousands of random histories in which the nodes have different configuration files. The files are read at startup or on reload, in
/// any order, interleaved with partitions, crashes and lost state directories. At most one partition may be quorate, whatever the files
/// contain.
/// </summary>
public sealed class FileHistoryTests(ITestOutputHelper output)
{
    private const int NodeCount = 6;
    private const string WitnessSetting = "witness";

    /// <summary>The ways in which the configuration files of one history can differ, in addition to their node lists.</summary>
    private static readonly (string Name, Func<QuorumOptions, Random, QuorumOptions> Rules)[] Settings =
    [
        ("nodes", static (options, _) => options),
        ("votes",
            static (options, random) =>
                options with { Voters = [.. options.Voters.Select(voter => voter with { Votes = (ulong)random.Next(1, 4) })] }),
        ("wait for all, tie-breaker",
            static (options, random) => options with { WaitForAll = random.Next(2) == 0, TieBreaker = (TieBreakerKind)random.Next(3) }),
        ("last man standing, downscale", static (options, random) => random.Next(3) switch
        {
            0 => options with { Mode = QuorumMode.LastManStanding, LastManStandingWindow = TimeSpan.FromSeconds(1) },
            1 => options with { AllowDownscale = true },
            _ => options,
        }),
        (WitnessSetting, WithWitness),
    ];

    /// <summary>
    /// Randomly configures no witness, an ffsplit witness with one vote for an even number of nodes, or an lms witness with one vote fewer
    /// than there are nodes.
    /// </summary>
    private static QuorumOptions WithWitness(QuorumOptions options, Random random) => random.Next(3) switch
    {
        0 when options.Voters.Count % 2 == 0 =>
            options with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1, WitnessName = "witness" },
        1 when options.Voters.Count > 1 =>
            options with
            {
                Witness = WitnessAlgorithm.LastManStanding,
                WitnessVotes = (ulong)options.Voters.Count - 1,
                WitnessName = "witness",
            },
        _ => options,
    };

    /// <summary>
    /// The test cases: each setting, with the number of nodes that may have lost their state directories at the same time.
    /// </summary>
    public static TheoryData<string, int> Cases => new()
    {
        { "nodes", 0 },
        { "nodes", NodeCount },
        { "votes", 0 },
        { "votes", NodeCount },
        { "wait for all, tie-breaker", 0 },
        { "wait for all, tie-breaker", 1 },
        { "last man standing, downscale", 0 },
        { "last man standing, downscale", 1 },
        { WitnessSetting, 0 },
        { WitnessSetting, NodeCount },
    };

    [Theory]
    [MemberData(nameof(Cases))]
    public void With_differing_files_at_most_one_partition_is_quorate_and_a_common_file_becomes_active(string name, int lostAtOnce)
    {
        var applySetting = Settings.Single(setting => setting.Name == name).Rules;
        var seeds = Environment.GetEnvironmentVariable("QUORUM_HISTORIES") is { } count
            ? int.Parse(count, System.Globalization.CultureInfo.InvariantCulture)
            : SeedCount.Choose(brief: 15, deep: 60);
        var (primaries, changes) = (0, 0);
        for (var seed = 1; seed <= seeds; seed++)
        {
            try
            {
                var (simulation, committedChanges) = Run(applySetting, name == WitnessSetting, lostAtOnce, seed);
                primaries += simulation.PrimaryViewCount;
                changes += committedChanges;
            }
            catch (Exception violation) when (violation is GuaranteeViolatedException or InvariantBrokenException)
            {
                Assert.Fail($"{name}, up to {lostAtOnce} state directories lost at once, seed {seed}: {violation.Message}");
            }
        }

        output.WriteLine(
            $"{name}, up to {lostAtOnce} state directories lost at once: {seeds} histories, {primaries} primary views, "
            + $"{changes} configuration changes");
        var enough = lostAtOnce == 0 ? seeds : seeds / 2;   // lost state directories leave the cluster less time for changes
        Assert.True(
            primaries > seeds && changes > enough,
            $"too little happened for a meaningful test: {primaries} primary views, {changes} changes");
    }

    /// <summary>
    /// Runs one history. The initial nodes share one file and bootstrap the cluster. Each later file lists a random subset of the nodes
    /// that always includes node 1, because an administrator does not reuse a cluster's name for an unrelated set of nodes.
    /// </summary>
    private static (QuorumSimulation World, int Changes) Run(
        Func<QuorumOptions, Random, QuorumOptions> applySetting, bool hasWitness, int lostAtOnce, int seed)
    {
        var random = new Random(seed * 7919);
        var first = random.Next(1, 5);
        var bootstrapFile = CreateFile(Enumerable.Range(1, first), applySetting, random);
        var newest = bootstrapFile;
        var files = Enumerable.Repeat(bootstrapFile, NodeCount + 1).ToArray();
        var simulation = new QuorumSimulation(seed, NodeCount, node => files[node.Value] with { Self = node }) { HasWitness = hasWitness };
        foreach (var node in simulation.Nodes.Take(first)) simulation.Start(node);
        simulation.BeginPartition([[.. simulation.RunningNodes]]);
        simulation.Quiesce();
        HashSet<long> seen = [];
        var lost = new LostDirectoryTracker(lostAtOnce, bootstrapFile);
        for (var round = 0; round < 25; round++)
        {
            lost.Update(simulation);
            if (random.Next(4) == 0)
                newest = CreateFile(
                    Enumerable.Range(1, NodeCount).Where(nodeId => nodeId == 1 || random.Next(2) == 0), applySetting, random);
            foreach (var node in simulation.Nodes) InjectFaults(simulation, node, files, newest, lost, random);
            if (random.Next(3) == 0) CopyToAll(simulation, files, newest, lost);
            var groups = lost.Nodes.Count > 0 && random.Next(3) == 0
                ? LostDirectoryTracker.PartitionByVotingNumber(simulation)
                : [.. simulation.RunningNodes.GroupBy(_ => random.Next((round % 3) + 1)).Select(group => group.ToArray())];
            if (groups.Length > 0) simulation.BeginPartition(groups);
            var steps = random.Next(2) == 0 ? random.Next(30) : random.Next(400);
            for (var step = 0; step < steps; step++) simulation.Step();
            if (random.Next(3) == 0) simulation.Quiesce();
            // The voter set is persisted from the node's first start on.
            seen.UnionWith(
                simulation.RunningNodes.Where(node => node.PersistedRecord is not null)
                    .Select(node => (long)node.PersistedRecord!.Voting.VoterSet!.GetHashCode()));
        }

        foreach (var node in simulation.Nodes)
        {
            files[node.Id.Value] = newest;
            if (node.Core is null) simulation.Start(node);
            else node.ReloadFile(newest with { Self = node.Id });
        }

        simulation.BeginPartition([[.. simulation.Nodes]]);
        simulation.Quiesce();
        foreach (var node in simulation.Nodes)
        {
            var (state, configuration) = (node.Core!.State, node.Core.Configuration);
            if (state.IsQuorate && configuration is { WaitReason: "", Upcoming.Count: 0 }
                && configuration.Active == new VoterSet(newest, ""))
                continue;
            throw new GuaranteeViolatedException(
                $"all nodes are in one view with the same file, but node {node.Id} reports: {state.IsQuorate} {state.Reason}; "
                + $"{configuration.WaitReason}\n{string.Join('\n', simulation.Trace.TakeLast(60))}");
        }

        return (simulation, seen.Count - 1);
    }

    /// <summary>Simulates an administrator who copies the newest file to all nodes and requests a reload.</summary>
    private static void CopyToAll(QuorumSimulation simulation, QuorumOptions[] files, QuorumOptions newest, LostDirectoryTracker lost)
    {
        foreach (var node in simulation.Nodes.Where(node => !lost.Nodes.Contains(node.Id)))
        {
            files[node.Id.Value] = newest;
            node.ReloadFile(newest with { Self = node.Id });
        }
    }

    private static void InjectFaults(
        QuorumSimulation simulation,
        SimulatedQuorumNode node,
        QuorumOptions[] files,
        QuorumOptions newest,
        LostDirectoryTracker lost,
        Random random)
    {
        // A file may be copied long before it is read. A new node always gets the newest file, and a node that lost its state gets the
        // active one.
        if (lost.Nodes.Contains(node.Id)) files[node.Id.Value] = lost.ActiveFile;
        else if (random.Next(3) == 0 || (node.PersistedRecord is null && node.Core is null)) files[node.Id.Value] = newest;
        if (node.Core is null)
        {
            if (random.Next(3) == 0 && files[node.Id.Value].Voters.Any(voter => voter.Node == node.Id)) simulation.Start(node);
        }
        else if (random.Next(10) == 0) simulation.Stop(node, lost.ShouldLoseDirectory(node, random));
        else if (random.Next(3) == 0) node.ReloadFile(files[node.Id.Value] with { Self = node.Id });
    }

    private static QuorumOptions CreateFile(
        IEnumerable<int> nodeIds, Func<QuorumOptions, Random, QuorumOptions> applySetting, Random random) =>
        applySetting(
            new QuorumOptions { Self = default, Voters = [.. nodeIds.Select(nodeId => new Voter(new NodeId((ushort)nodeId), 1))] }, random);

    /// <summary>
    /// Tracks the nodes that lost their state directory and have not been in a quorate partition since, and the configuration file that an
    /// administrator gives them.
    /// </summary>
    private sealed class LostDirectoryTracker(int atOnce, QuorumOptions bootstrapFile)
    {
        public SortedSet<NodeId> Nodes { get; } = [];

        public QuorumOptions ActiveFile { get; private set; } = bootstrapFile;

        public void Update(QuorumSimulation simulation)
        {
            foreach (var node in simulation.RunningNodes.Where(static node => node.Core!.State.IsQuorate)
                .OrderBy(static node => node.Core!.State.Epoch))
            {
                Nodes.Remove(node.Id);
                ActiveFile = node.Core!.Configuration.Active.Options;
            }
        }

        /// <summary>
        /// Partitions the nodes that lost or missed the newest voting configuration from those that have it. Together, the former may look
        /// like an earlier state of the cluster.
        /// </summary>
        public static SimulatedQuorumNode[][] PartitionByVotingNumber(QuorumSimulation simulation)
        {
            var newest = simulation.RunningNodes.Select(static node => node.PersistedRecord?.Voting.Number).Max();
            return
            [
                .. simulation.RunningNodes.GroupBy(node => node.PersistedRecord?.Voting.Number == newest)
                    .Select(static group => group.ToArray()),
            ];
        }

        public bool ShouldLoseDirectory(SimulatedQuorumNode node, Random random)
        {
            if (atOnce == 0 || random.Next(2) == 0 || (Nodes.Count >= atOnce && !Nodes.Contains(node.Id))) return false;
            Nodes.Add(node.Id);
            return true;
        }
    }
}
