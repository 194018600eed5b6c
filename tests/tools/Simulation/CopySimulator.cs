using System.Diagnostics;
using Membership.Links;
using Membership.Quorum;
using Membership.Virtual;
using Membership.Virtual.Witness;

namespace Membership.Simulation;

/// <summary>Runs a <see cref="CopyScenario"/> for one seed, in a quorum mode that the seed selects.</summary>
internal static class CopySimulator
{
    private const int FaultCount = 30;

    public static readonly QuorumOptions[] Quorums =
    [
        Majority(3),
        Majority(3),
        Majority(5),
        Majority(2) with { Mode = QuorumMode.TwoNode, WaitForAll = true },
        Majority(2) with { Mode = QuorumMode.TwoNode, WaitForAll = true, WaitForAllTimeout = TimeSpan.FromSeconds(2) },
        Majority(2) with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1 },
        Majority(2) with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1 },
        Majority(3) with { Witness = WitnessAlgorithm.LastManStanding, WitnessVotes = 2 },
        Majority(2) with { TieBreaker = TieBreakerKind.Lowest },
        Majority(4) with { TieBreaker = TieBreakerKind.Highest },
        Majority(4) with { Mode = QuorumMode.LastManStanding, WaitForAll = true },
        Majority(3) with { AllowDownscale = true },
    ];

    public static SimulationRunResult Run(ulong seed, Action<string>? trace, bool? hasGrace = null)
    {
        var (began, random) = (Stopwatch.GetTimestamp(), new SeededRandom(seed));
        var quorum = Quorums[random.Next(Quorums.Length)];
        var options = CopyScenario.AddDatabase(
            new SimulatedClusterOptions
            { NodeCount = quorum.Voters.Count, Quorum = quorum, Grace = RandomizedRunSettings.ChooseGrace(seed, hasGrace) },
            random.Next);
        var world = new SimulatedCluster(options, seed, new KeyedHashCipherSuite()) { TraceSink = trace };
        foreach (var host in world.Hosts) host.DiskLatency = (long)random.NextLogUniform(1e6, 3e8);
        var scenario = new CopyScenario(world, random.Next, Advance, static action => action()) { IsDestructive = random.Chance(0.4) };
        var result = SimulationRunResult.Capture(seed, world, began, () =>
        {
            scenario.Boot();
            if (random.Chance(0.6)) scenario.RaceWithRecord();
            for (var i = 0; i < FaultCount; i++) scenario.Disturb();
            scenario.Recover();
            if (scenario.IsDestructive) return;
            scenario.DamageLog();
            scenario.Recover();
        });
        return result with { Sends = scenario.Database.AcknowledgedCount };

        void Advance(long duration, Func<bool> until)
        {
            world.RunTo(world.Now + duration, until);
            if (world.History.Violations is [var first, ..]) throw new InvariantViolationException(first.Id, first.Description);
        }
    }

    public static QuorumOptions Majority(int nodes) =>
        new() { Self = new NodeId(1), Voters = [.. Enumerable.Range(1, nodes).Select(static id => new Voter(new NodeId((ushort)id), 1))] };
}
