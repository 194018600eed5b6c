using Membership.Links;
using Xunit.Abstractions;

namespace Membership.Quorum.Tests;

/// <summary>
/// Thousands of drawn histories in which the nodes have different files: read at a start or while running, in any order, beside splits, crashes and lost state directories. One side is quorate at most, whatever the files say.
/// </summary>
public sealed class FileHistoryTests(ITestOutputHelper output)
{
    private const int Machines = 6;
    private const string WitnessSetting = "witness";

    /// <summary>How the files of a history differ, beside their nodes.</summary>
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

    /// <summary>A witness comes and goes, with one vote for an even number of nodes, or with all less one.</summary>
    private static QuorumOptions WithWitness(QuorumOptions options, Random random) => random.Next(3) switch
    {
        0 when options.Voters.Count % 2 == 0 => options with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1, WitnessName = "witness" },
        1 when options.Voters.Count > 1 => options with { Witness = WitnessAlgorithm.LastManStanding, WitnessVotes = (ulong)options.Voters.Count - 1, WitnessName = "witness" },
        _ => options,
    };

    /// <summary>Each setting, and how many nodes may be without their state directories at one time.</summary>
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
                Assert.Fail($"{name}, {lostAtOnce} lost at once, seed {seed}: {broken.Message}");
            }
        }

        output.WriteLine($"{name}, {lostAtOnce} lost at once: {seeds} histories, {primaries} primary views, {changes} changes by files");
        var enough = lostAtOnce == 0 ? seeds : seeds / 2;   // without state directories a cluster has less time to change anything
        Assert.True(primaries > seeds && changes > enough, $"the histories show hardly anything: {primaries} primary views, {changes} changes");
    }

    /// <summary>The first nodes have one file and found the cluster. Each later file names some of the machines, the first one always among them: nobody makes a cluster of strangers under its name.</summary>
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
            seen.UnionWith(world.Running.Where(node => node.Durable is not null).Select(node => (long)node.Durable!.Voting.VoterSet!.GetHashCode()));   // written since its first start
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
            throw new BrokenPromiseException($"all nodes are together with one file, and node {node.Id} says: {state.IsQuorate} {state.Reason}; {configuration.WaitReason}\n{string.Join('\n', world.Trace.TakeLast(60))}");
        }

        return (world, seen.Count - 1);
    }

    /// <summary>An administrator copies the newest file to all machines and types the command.</summary>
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
        // A file may be copied long before it is read; a machine that is new has no older one, and one that has lost everything gets the one in force.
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

    /// <summary>Who has lost his state directory and has not met a quorate side since, and what an administrator gives him in place of it.</summary>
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

        /// <summary>Who has forgotten the newest terms, or has missed them, is cut off from those who know them: together they may look like a cluster of earlier days.</summary>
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
