using System.Globalization;
using Membership.Links;
using Membership.Simulation.Soak;
using Membership.Virtual;

namespace Membership.Simulation;

/// <summary>The simulator's entry point. Runs campaigns and single seeds, minimizes failing runs, and prints the table of costs by ring size.</summary>
internal static class CommandLine
{
    private static readonly string[] WithValue = ["seeds", "first", "base", "jobs", "minutes", "cpu", "failures", "skip", "nodes", "seed", "keep", "shrink", "soak", "budget", "trace-from"];
    private static readonly string[] Alone = ["trace", "table", "speed", "contention", "no-contention", "owners", "no-owners", "fencing", "no-fencing"];

    private const string Help = """
        --seeds N [--first S] [--base B] [--jobs J] [--minutes M] [--cpu SECONDS] [--failures F] [--skip 1,2,3] [--nodes K]
                                                                                 run a campaign with seeds from S on, or derived from B, until time is up or F have failed; --skip omits seeds
        --seed S [--nodes K] [--keep 1,2,3] [--trace]                            run one seed; --keep runs only these steps of its plan
        --shrink S [--nodes K]                                                   find the fewest steps that still violate the invariant
        --contention, --no-contention                                            in all runs or in none (any command above): clients contend for many locks
        --owners, --no-owners                                                    in all runs or in none: keepers and services are slow, freeze and die; some resources are exclusive
        --fencing, --no-fencing                                                  in all runs or in none: as --owners, and fence devices and watchdogs power off or reset hosts
        --soak TIME [--seeds N] [--first S] [--base B] [--jobs J] [--budget MILLIONS]
                                                                                 soak runs of TIME (30m, 6h, 7d) with persistent faults and settings from their whole range;
                                                                                 node count, link count and speed are reduced until a run fits its event budget
        --soak TIME --seed S [--budget MILLIONS] [--trace-from TIME]             run one soak seed
        --table                                                                  print token rotation and view change times for rings of 2 to 32 nodes
        """;

    public static int Main(string[] args) => CommandOptions.Run(args, WithValue, Alone, Help, Run);

    private static int Run(CommandOptions options)
    {
        if (options.Has("table"))
        {
            Console.WriteLine(RingTable.Measure());
            return 0;
        }
        if (options.Has("speed"))
        {
            Console.WriteLine(ReferenceCase.Measure());
            return 0;
        }
        if (options.Has("soak"))
        {
            return SoakCommand.Run(options, options.Has("seed") ? [options.Number("seed", 0)] : Seeds(options, options.Number("seeds", 1)));
        }
        var shape = new Shape(options.Count("nodes", 5, min: 1, NodeTable.Max), Wants(options, "contention"), Wants(options, "owners"), Wants(options, "fencing"));
        if (options.Has("shrink")) return Shrink(options.Number("shrink", 0), shape);
        return options.Has("seed") ? One(options, shape) : Many(options, shape);
    }

    private static bool? Wants(CommandOptions options, string name) => options.Has(name) ? true : options.Has($"no-{name}") ? false : null;

    private static int Many(CommandOptions options, Shape shape)
    {
        var campaign = new Campaign(shape)
        {
            FailuresEnough = options.Count("failures", Campaign.FailuresMax),
            ProcessorMax = options.Time("cpu", TimeSpan.FromSeconds(1)),
        };
        var limit = options.Time("minutes", TimeSpan.FromMinutes(1));
        var count = options.Number("seeds", limit is null && campaign.ProcessorMax is null ? 100 : ulong.MaxValue);
        var skipped = options.Numbers("skip") ?? [];
        var seeds = Seeds(options, count).Where(seed => !skipped.Contains(seed));
        campaign.Run(seeds, options.Count("jobs", 1, min: 1), limit, Console.WriteLine);
        Console.WriteLine(campaign.Report());
        return campaign.Failed.Count > 0 || campaign.Void > campaign.Runs * Campaign.VoidShareMax ? 1 : 0;
    }

    private static IEnumerable<ulong> Seeds(CommandOptions options, ulong count)
    {
        if (!options.Has("base"))
        {
            var first = options.Number("first", 1);
            for (var i = 0UL; i < count; i++) yield return first + i;
            yield break;
        }
        var random = new SeededRandom(options.Number("base", 0));
        for (var i = 0UL; i < count; i++) yield return random.NextUInt64() >> 16;
    }

    private static int One(CommandOptions options, Shape shape)
    {
        var seed = options.Number("seed", 0);
        IReadOnlyList<int>? keep = options.Numbers("keep", int.MaxValue) is { } kept ? [.. kept.Select(index => (int)index)] : null;
        var result = Simulator.Run(seed, shape, keep, options.Has("trace") ? Console.WriteLine : null);
        foreach (var violation in result.Violations) Console.WriteLine(violation);
        Console.WriteLine(string.Create(
            CultureInfo.InvariantCulture,
            $"seed {seed}: {result.Verdict}, trace {result.TraceHash:x16}, {result.Simulated.TotalSeconds:F1} s simulated in {result.Processor.TotalMilliseconds:F0} ms, " +
            $"{result.Events} events, {result.Views} views, {result.Sends} messages, {result.Deliveries} deliveries, converged in {result.Convergence.TotalSeconds:F2} s"));
        return result.Verdict == Verdict.Failed ? 1 : 0;
    }

    private static int Shrink(ulong seed, Shape shape)
    {
        if (Shrinker.Shrink(seed, shape, Console.WriteLine) is not { } kept)
        {
            Console.WriteLine($"seed {seed} does not fail");
            return 0;
        }
        var plan = Plan.Draw(Swarm.Draw(seed, shape), seed);
        foreach (var index in kept) Console.WriteLine($"{index,6}  {plan[index]}");
        Console.WriteLine(Simulator.Run(seed, shape, kept).Violations[0]);
        Console.WriteLine($"replay: {Campaign.ReplayCommand(seed, shape)} --keep {string.Join(',', kept)}");
        return 1;
    }
}
