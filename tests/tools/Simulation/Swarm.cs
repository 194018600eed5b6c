using Membership.Links;
using Membership.Virtual;

namespace Membership.Simulation;

/// <summary>The settings of one simulation run, generated from its seed. Most runs enable only a few kinds of faults, not all of them (swarm testing).</summary>
public sealed partial record Swarm
{
    /// <summary>The virtual time by which all faults end. The cluster must then converge.</summary>
    public static readonly TimeSpan FaultyTime = TimeSpan.FromSeconds(70);

    public required WorldOptions World { get; init; }

    public required NetworkOptions Network { get; init; }

    /// <summary>The kinds of faults that this run injects.</summary>
    public required IReadOnlyList<StepKind> Kinds { get; init; }

    /// <summary>Mean time between two faults, in nanoseconds.</summary>
    public required long FaultEvery { get; init; }

    /// <summary>The number of messages per second, summed over all nodes.</summary>
    public required double Rate { get; init; }

    public required double SafeShare { get; init; }

    /// <summary>The share of messages that span several frames, with a size of up to 200 KB.</summary>
    public required double LargeShare { get; init; }

    /// <summary>The number of concurrent client sessions on each node.</summary>
    public const int Sessions = Host.Sessions;

    /// <summary>The number of process groups that the sessions share.</summary>
    public const int Groups = 4;

    /// <summary>The number of session actions per second, summed over all nodes.</summary>
    public required double GroupRate { get; init; }

    /// <summary>The number of lock clients on each node.</summary>
    public required int LockPrograms { get; init; }

    /// <summary>Whether lock clients migrate between nodes.</summary>
    public required bool LocksMove { get; init; }

    public required bool HasDrift { get; init; }

    /// <summary>Whether the run uses real AES-GCM instead of the keyed hash.</summary>
    public required bool HasRealCipher { get; init; }

    /// <param name="seed">The seed that determines all random settings.</param>
    /// <param name="shape">The settings that the caller fixes.</param>
    public static Swarm Draw(ulong seed, Shape shape)
    {
        var nodes = shape.Nodes;
        var random = new SeededRandom(seed).Fork(7);
        var isFast = random.Chance(0.3);
        var hop = random.Chance(0.6) ? 2_000_000 : (long)random.LogBetween(100_000, isFast ? 4_000_000 : 10_000_000);
        return WithFiles(WithResources(WithQuorum(WithFencing(WithOwners(WithContention(new Swarm
        {
            World = new WorldOptions
            {
                Nodes = nodes,
                Links = random.Chance(0.5) ? 1 : random.Chance(0.7) ? 2 : 3,
                Policy = (LinkPolicy)random.Next(3),
                Token = TimeSpan.FromMilliseconds(isFast ? 250 : 1000),
                Consensus = TimeSpan.FromMilliseconds(isFast ? 300 : 1200),
                LinkDown = TimeSpan.FromMilliseconds(isFast ? 150 : 600),
                PostTokenBytes = random.Chance(0.5) ? 0 : (int)random.Between(2_000, 100_000),
                ShufflesTies = random.Chance(0.3),
                Votes = random.Chance(0.8) ? [] : [.. Enumerable.Range(0, nodes).Select(_ => (ulong)random.Next(3))],
            },
            Network = new NetworkOptions
            {
                Hop = hop,
                Jitter = random.Chance(0.5) ? 0 : hop / 2,
                Loss = random.Chance(0.5) ? 0 : random.LogBetween(0.0005, random.Chance(0.2) ? 0.2 : 0.03),
                Duplication = random.Chance(0.6) ? 0 : random.LogBetween(0.001, 0.2),
                Reordering = random.Chance(0.6) ? 0 : random.LogBetween(0.001, 0.2),
                ReorderBy = random.Between(hop, isFast ? 20_000_000 : 100_000_000),
                Corruption = random.Chance(0.7) ? 0 : random.LogBetween(0.0005, 0.02),
                Replay = random.Chance(0.7) ? 0 : random.LogBetween(0.001, 0.1),
                Unreachable = random.Chance(0.3) ? 0 : random.NextDouble(),
                PathBytes = random.Chance(0.5) ? 1472 : 8952,
            },
            Kinds = WithCutAtInstall(DrawKinds(random), new SeededRandom(seed).Fork(10)),
            FaultEvery = (long)random.LogBetween(0.7e9, 12e9),
            Rate = random.Chance(0.1) ? 2 : random.LogBetween(10, 150),
            SafeShare = random.Chance(0.3) ? 0.5 : random.NextDouble(),
            LargeShare = random.Chance(0.5) ? 0 : random.LogBetween(0.002, 0.03),
            GroupRate = new SeededRandom(seed).Fork(11).LogBetween(2, 40),
            LockPrograms = new SeededRandom(seed).Fork(18).Next(4) switch { 0 or 1 => 0, 2 => 1, _ => 3 },
            LocksMove = new SeededRandom(seed).Fork(21).Chance(0.3),
            HasDrift = random.Chance(0.5),
            HasRealCipher = random.Chance(0.1),
        }, seed, shape.Contends ?? (shape.Owns == true || shape.Fences == true ? false : null)), seed, shape.Owns, isNeeded: shape.Fences == true), seed, shape.Fences), seed), seed), seed);
    }

    private static List<StepKind> DrawKinds(SeededRandom random)
    {
        var share = random.LogBetween(0.1, 0.9);
        var kinds = Timed.Where(_ => random.Chance(share)).ToList();
        return kinds.Count > 0 ? kinds : [Timed[random.Next(Timed.Length)]];
    }

    /// <summary>The general faults that start at a scheduled time, as opposed to being triggered by an event.</summary>
    private static readonly StepKind[] Timed =
        [.. Plan.Faults.Where(kind => kind is not (StepKind.CutAtInstall or StepKind.LastFramesLost or StepKind.LossWhileBehind) && !OfOwners.Contains(kind) && !OfWitness.Contains(kind) && !OfPower.Contains(kind))];

    /// <summary>Adds faults that disrupt recovery to some runs. They strike when only some members have installed a view, and they leave gaps by losing frames that reached no node.</summary>
    private static List<StepKind> WithCutAtInstall(List<StepKind> kinds, SeededRandom random)
    {
        if (!random.Chance(0.2)) return kinds;
        kinds.AddRange(StepKind.CutAtInstall, StepKind.LastFramesLost, StepKind.LastFramesLost);
        return kinds;
    }
}
