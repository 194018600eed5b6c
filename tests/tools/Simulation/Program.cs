using System.Globalization;
using Membership.Links;
using Membership.Simulation.Soak;
using Membership.Virtual;

namespace Membership.Simulation;

/// <summary>
/// The simulator's entry point. Runs campaigns and single seeds, minimizes failing runs, and prints the table of costs by ring size.
/// </summary>
internal static class CommandLine
{
    private static readonly string[] ValueOptions =
    [
        "seeds", "first", "base", "jobs", "minutes", "cpu", "failures", "skip", "nodes", "seed", "keep", "shrink", "soak", "budget",
        "trace-from",
    ];
    private static readonly string[] FlagOptions =
    [
        "trace", "table", "speed", "contention", "no-contention", "owners", "no-owners", "fencing", "no-fencing", "services", "no-services",
        "readiness", "no-readiness", "placement", "copies", "applies", "lock-restarts", "ride-through", "grace", "no-grace", "hiccups",
        "edits", "faults", "chosen-leases", "mounts", "checkpoints", "sets",
    ];

    private const string Help = """
        --seeds N [--first S] [--base B] [--jobs J] [--minutes M] [--cpu SECONDS] [--failures F] [--skip 1,2,3] [--nodes K]
                                                                                 run a campaign with seeds from S on, or derived from B, until time is up or F have failed; --skip omits seeds
        --seed S [--nodes K] [--keep 1,2,3] [--trace]                            run one seed; --keep runs only these steps of its plan
        --shrink S [--nodes K]                                                   find the fewest steps that still violate the invariant
        --contention, --no-contention                                            in all runs or in none (any command above): clients contend for many locks
        --owners, --no-owners                                                    in all runs or in none: keepers and services are slow, freeze and die; some resources are exclusive
        --fencing, --no-fencing                                                  in all runs or in none: as --owners, and fence devices and watchdogs power off or reset hosts
        --services, --no-services                                                in all runs with --owners or in none: starts by hand, holds, clean stops, slow probes, late fence devices
        --readiness, --no-readiness                                              in all runs with --owners or in none: wrong readiness reports, restarts by an operator
        --placement                                                              in all runs with --owners: a clone, capacities, unhealthy nodes, a mount that fails
        --sets                                                                   in all runs with resources: an address set, batched reports
        --copies                                                                 with --seeds or --seed: a replicated database in every quorum mode; its messages are acknowledged writes
        --applies                                                                with --seeds or --seed: configuration applies under faults
        --lock-restarts                                                          with --seeds or --seed: locks kept during restarts
        --chosen-leases                                                          with --seeds or --seed: as --lock-restarts,
            and clients with leases of their choice
        --ride-through                                                           with --seeds or --seed: a healthy quorum must keep its leases through faults of the other nodes
        --hiccups                                                                with --seeds or --seed: disturbances shorter than the grace must do no harm
        --edits [--faults]                                                       with --seeds or --seed: commands and file edits; every stop needs a cause
        --mounts                                                                 with --seeds or --seed: mounts and services changed by hand
        --checkpoints                                                            with --seeds or --seed: a checkpoint in every quorum mode
        --grace, --no-grace                                                      in all runs with --owners or in none: keepers suspend resources, and fencing waits for the grace
        --soak TIME [--seeds N] [--first S] [--base B] [--jobs J] [--budget MILLIONS]
                                                                                 soak runs of TIME (30m, 6h, 7d) with persistent faults and settings from their whole range;
                                                                                 node count, link count and speed are reduced until a run fits its event budget
        --soak TIME --seed S [--budget MILLIONS] [--trace-from TIME]             run one soak seed
        --table                                                                  print token rotation and view change times for rings of 2 to 64 nodes
        """;

    public static int Main(string[] args) => CommandOptions.Run(args, ValueOptions, FlagOptions, Help, Run);

    private static int Run(CommandOptions options)
    {
        if (options.Has("table"))
        {
            Console.WriteLine(RingCostTable.Measure());
            return 0;
        }
        if (options.Has("speed"))
        {
            Console.WriteLine(SpeedBenchmark.Measure());
            return 0;
        }
        if (options.Has("soak"))
        {
            return SoakCommand.Run(
                options, options.Has("seed") ? [options.GetUInt64("seed", 0)] : GenerateSeeds(options, options.GetUInt64("seeds", 1)));
        }
        var runOptions = new SimulationRunOptions(
            options.GetInt32("nodes", 5, min: 1, NodeTable.NodesMax), ParseToggle(options, "contention"), ParseToggle(options, "owners"),
            ParseToggle(options, "fencing"), ParseToggle(options, "services"), ParseToggle(options, "readiness"),
            ParseToggle(options, "placement") == true, options.Has("copies"), options.Has("applies"), options.Has("lock-restarts"),
            options.Has("ride-through"), ParseToggle(options, "grace"), options.Has("hiccups"),
            options.Has("edits") ? options.Has("faults") : null, options.Has("chosen-leases"), options.Has("mounts"),
            options.Has("checkpoints"), options.Has("sets"));
        if (options.Has("shrink")) return Shrink(options.GetUInt64("shrink", 0), runOptions);
        return options.Has("seed") ? RunSingleSeed(options, runOptions) : RunCampaign(options, runOptions);
    }

    private static bool? ParseToggle(CommandOptions options, string name) =>
        options.Has(name) ? true : options.Has($"no-{name}") ? false : null;

    private static int RunCampaign(CommandOptions options, SimulationRunOptions runOptions)
    {
        var campaign = new SimulationCampaign(runOptions)
        {
            StopAfterFailures = options.GetInt32("failures", SimulationCampaign.FailuresMax),
            CpuTimeLimit = options.GetDuration("cpu", TimeSpan.FromSeconds(1)),
        };
        var limit = options.GetDuration("minutes", TimeSpan.FromMinutes(1));
        var count = options.GetUInt64("seeds", limit is null && campaign.CpuTimeLimit is null ? 100 : ulong.MaxValue);
        var skipped = options.GetUInt64List("skip") ?? [];
        var seeds = GenerateSeeds(options, count).Where(seed => !skipped.Contains(seed));
        campaign.Run(seeds, options.GetInt32("jobs", 1, min: 1), limit, Console.WriteLine);
        Console.WriteLine(campaign.FormatReport());
        return campaign.FailedRuns.Count > 0
            || campaign.InconclusiveRunCount > campaign.RunCount * SimulationCampaign.MaxInconclusiveRunShare
            ? 1
            : 0;
    }

    private static IEnumerable<ulong> GenerateSeeds(CommandOptions options, ulong count)
    {
        if (!options.Has("base"))
        {
            var first = options.GetUInt64("first", 1);
            for (var i = 0UL; i < count; i++) yield return first + i;
            yield break;
        }
        var random = new SeededRandom(options.GetUInt64("base", 0));
        for (var i = 0UL; i < count; i++) yield return random.NextUInt64() >> 16;
    }

    private static int RunSingleSeed(CommandOptions options, SimulationRunOptions runOptions)
    {
        var seed = options.GetUInt64("seed", 0);
        IReadOnlyList<int>? keep = options.GetUInt64List("keep", int.MaxValue) is { } kept ? [.. kept.Select(index => (int)index)] : null;
        var result = Simulator.Run(seed, runOptions, keep, options.Has("trace") ? Console.WriteLine : null);
        foreach (var violation in result.Violations) Console.WriteLine(violation);
        Console.WriteLine(string.Create(
            CultureInfo.InvariantCulture,
            $"seed {seed}: {result.Outcome}, trace {result.TraceHash:x16}, {result.Simulated.TotalSeconds:F1} s simulated in "
            + $"{result.ProcessingTime.TotalMilliseconds:F0} ms, " +
            $"{result.Events} events, {result.Views} views, {result.Sends} messages, {result.Deliveries} deliveries, "
            + $"converged in {result.Convergence.TotalSeconds:F2} s"));
        return result.Outcome == RunOutcome.Failed ? 1 : 0;
    }

    private static int Shrink(ulong seed, SimulationRunOptions runOptions)
    {
        if (FailingRunMinimizer.Shrink(seed, runOptions, Console.WriteLine) is not { } kept)
        {
            Console.WriteLine($"seed {seed} does not fail");
            return 0;
        }
        var plan = SimulationPlan.Generate(RandomizedRunSettings.Generate(seed, runOptions), seed);
        foreach (var index in kept) Console.WriteLine($"{index,6}  {plan[index]}");
        Console.WriteLine(Simulator.Run(seed, runOptions, kept).Violations[0]);
        Console.WriteLine($"replay: {SimulationCampaign.ReplayCommand(seed, runOptions)} --keep {string.Join(',', kept)}");
        return 1;
    }
}
