using Membership.Links;
using Xunit.Abstractions;

namespace Membership.Quorum.Tests;

/// <summary>
/// Runs thousands of random histories in which the nodes have different configuration files. The files are read at startup or on reload, in any order, interleaved with partitions, crashes and lost state directories. At most one partition may be quorate, whatever the files contain.
/// </summary>
public sealed class FileHistoryTests(ITestOutputHelper output)
{
    private const int Machines = 6;
    private const string WitnessSetting = "witness";

    /// <summary>The ways in which the configuration files of one history can differ, in addition to their node lists.</summary>
    private static readonly (string Name, Func<QuorumOptions, Random, QuorumOptions> Rules)[] Settings =
    [
        ("nodes", static (options, _) => options),
        ("votes", static (options, random) => options with { Voters = [.. options.Voters.Select(voter => voter with { Votes = (ulong)random.Next(1, 4) })] }),
        ("wait for all, tie-breaker", static (options, random) => options with { WaitForAll = random.Next(2) == 0, TieBreaker = (TieBreakerKind)random.Next(3) }),
        ("last man standing, downscale", static (options, random) => random.Next(3) switch
        {
            0 => options with { Mode = QuorumMode.LastManStanding, LastManStandingWindow = TimeSpan.FromSeconds(1) },
            1 => options with { AllowDownscale = true },
            _ => options,
        }),
        (WitnessSetting, WithWitness),
    ];

    /// <summary>Randomly configures no witness, an ffsplit witness with one vote for an even number of nodes, or an lms witness with one vote fewer than there are nodes.</summary>
    private static QuorumOptions WithWitness(QuorumOptions options, Random random) => random.Next(3) switch
    {
        0 when options.Voters.Count % 2 == 0 => options with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1, WitnessName = "witness" },
        1 when options.Voters.Count > 1 => options with { Witness = WitnessAlgorithm.LastManStanding, WitnessVotes = (ulong)options.Voters.Count - 1, WitnessName = "witness" },
        _ => options,
    };

    /// <summary>The test cases: each setting, with the number of nodes that may have lost their state directories at the same time.</summary>
    public static TheoryData<string, int> Names => new()
    {
        { "nodes", 0 },
        { "nodes", Machines },
        { "votes", 0 },
        { "votes", Machines },
        { "wait for all, tie-breaker", 0 },
        { "wait for all, tie-breaker", 1 },
        { "last man standing, downscale", 0 },
        { "last man standing, downscale", 1 },
        { WitnessSetting, 0 },
        { WitnessSetting, Machines },
    };

    [Theory]
    [MemberData(nameof(Names))]
    public void Whatever_the_files_say_there_is_one_quorate_side_and_in_the_end_what_all_files_say_is_in_force(string name, int lostAtOnce)
    {
        var rules = Settings.Single(setting => setting.Name == name).Rules;
        var seeds = int.Parse(Environment.GetEnvironmentVariable("QUORUM_HISTORIES") ?? "60", System.Globalization.CultureInfo.InvariantCulture);
        var (primaries, changes) = (0, 0);
        for (var seed = 1; seed <= seeds; seed++)
        {
            try
            {
                var (world, inForce) = Run(rules, name == WitnessSetting, lostAtOnce, seed);
                primaries += world.Primaries;
                changes += inForce;
            }
            catch (Exception broken) when (broken is BrokenPromiseException or InvariantBrokenException)
            {
                Assert.Fail($"{name}, up to {lostAtOnce} state directories lost at once, seed {seed}: {broken.Message}");
            }
        }

        output.WriteLine($"{name}, up to {lostAtOnce} state directories lost at once: {seeds} histories, {primaries} primary views, {changes} configuration changes");
        var enough = lostAtOnce == 0 ? seeds : seeds / 2;   // lost state directories leave the cluster less time for changes
        Assert.True(primaries > seeds && changes > enough, $"too little happened for a meaningful test: {primaries} primary views, {changes} changes");
    }

    /// <summary>Runs one history. The initial nodes share one file and bootstrap the cluster. Each later file lists a random subset of the nodes that always includes node 1, because an administrator does not reuse a cluster's name for an unrelated set of nodes.</summary>
    private static (HistoryWorld World, int Changes) Run(Func<QuorumOptions, Random, QuorumOptions> rules, bool hasWitness, int lostAtOnce, int seed)
    {
        var random = new Random(seed * 7919);
        var first = random.Next(1, 5);
        var founding = File(Enumerable.Range(1, first), rules, random);
        var newest = founding;
        var files = Enumerable.Repeat(founding, Machines + 1).ToArray();
        var world = new HistoryWorld(seed, Machines, node => files[node.Value] with { Self = node }) { HasWitness = hasWitness };
        foreach (var node in world.Nodes.Take(first)) world.Start(node);
        world.Split([[.. world.Running]]);
        world.Quiesce();
        HashSet<long> seen = [];
        var lost = new LostDirectories(lostAtOnce, founding);
        for (var round = 0; round < 25; round++)
        {
            lost.Look(world);
            if (random.Next(4) == 0) newest = File(Enumerable.Range(1, Machines).Where(machine => machine == 1 || random.Next(2) == 0), rules, random);
            foreach (var node in world.Nodes) Disturb(world, node, files, newest, lost, random);
            if (random.Next(3) == 0) CopyToAll(world, files, newest, lost);
            var groups = lost.Nodes.Count > 0 && random.Next(3) == 0 ? LostDirectories.Apart(world) : [.. world.Running.GroupBy(_ => random.Next((round % 3) + 1)).Select(group => group.ToArray())];
            if (groups.Length > 0) world.Split(groups);
            var steps = random.Next(2) == 0 ? random.Next(30) : random.Next(400);
            for (var step = 0; step < steps; step++) world.Step();
            if (random.Next(3) == 0) world.Quiesce();
            seen.UnionWith(world.Running.Where(node => node.Durable is not null).Select(node => (long)node.Durable!.Voting.VoterSet!.GetHashCode()));   // the voter set is persisted from the node's first start on
        }

        foreach (var node in world.Nodes)
        {
            files[node.Id.Value] = newest;
            if (node.Core is null) world.Start(node);
            else node.Read(newest with { Self = node.Id });
        }

        world.Split([[.. world.Nodes]]);
        world.Quiesce();
        foreach (var node in world.Nodes)
        {
            var (state, configuration) = (node.Core!.State, node.Core.Configuration);
            if (state.IsQuorate && configuration is { WaitReason: "", Upcoming.Count: 0 } && configuration.Active == new VoterSet(newest, "")) continue;
            throw new BrokenPromiseException($"all nodes are in one view with the same file, but node {node.Id} reports: {state.IsQuorate} {state.Reason}; {configuration.WaitReason}\n{string.Join('\n', world.Trace.TakeLast(60))}");
        }

        return (world, seen.Count - 1);
    }

    /// <summary>Simulates an administrator who copies the newest file to all nodes and requests a reload.</summary>
    private static void CopyToAll(HistoryWorld world, QuorumOptions[] files, QuorumOptions newest, LostDirectories lost)
    {
        foreach (var node in world.Nodes.Where(node => !lost.Nodes.Contains(node.Id)))
        {
            files[node.Id.Value] = newest;
            node.Read(newest with { Self = node.Id });
        }
    }

    private static void Disturb(HistoryWorld world, HistoryNode node, QuorumOptions[] files, QuorumOptions newest, LostDirectories lost, Random random)
    {
        // A file may be copied long before it is read. A new node always gets the newest file, and a node that lost its state gets the active one.
        if (lost.Nodes.Contains(node.Id)) files[node.Id.Value] = lost.FileInForce;
        else if (random.Next(3) == 0 || (node.Durable is null && node.Core is null)) files[node.Id.Value] = newest;
        if (node.Core is null)
        {
            if (random.Next(3) == 0 && files[node.Id.Value].Voters.Any(voter => voter.Node == node.Id)) world.Start(node);
        }
        else if (random.Next(10) == 0) world.Stop(node, lost.Loses(node, random));
        else if (random.Next(3) == 0) node.Read(files[node.Id.Value] with { Self = node.Id });
    }

    private static QuorumOptions File(IEnumerable<int> machines, Func<QuorumOptions, Random, QuorumOptions> rules, Random random) =>
        rules(new QuorumOptions { Self = default, Voters = [.. machines.Select(machine => new Voter(new NodeId((ushort)machine), 1))] }, random);

    /// <summary>Tracks the nodes that lost their state directory and have not been in a quorate partition since, and the configuration file that an administrator gives them.</summary>
    private sealed class LostDirectories(int atOnce, QuorumOptions founding)
    {
        public SortedSet<NodeId> Nodes { get; } = [];

        public QuorumOptions FileInForce { get; private set; } = founding;

        public void Look(HistoryWorld world)
        {
            foreach (var node in world.Running.Where(static node => node.Core!.State.IsQuorate).OrderBy(static node => node.Core!.State.Epoch))
            {
                Nodes.Remove(node.Id);
                FileInForce = node.Core!.Configuration.Active.Options;
            }
        }

        /// <summary>Partitions the nodes that lost or missed the newest voting configuration from those that have it. Together, the former may look like an earlier state of the cluster.</summary>
        public static HistoryNode[][] Apart(HistoryWorld world)
        {
            var newest = world.Running.Select(static node => node.Durable?.Voting.Number).Max();
            return [.. world.Running.GroupBy(node => node.Durable?.Voting.Number == newest).Select(static group => group.ToArray())];
        }

        public bool Loses(HistoryNode node, Random random)
        {
            if (atOnce == 0 || random.Next(2) == 0 || (Nodes.Count >= atOnce && !Nodes.Contains(node.Id))) return false;
            Nodes.Add(node.Id);
            return true;
        }
    }
}
