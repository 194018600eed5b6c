using System.Globalization;
using Membership.Simulation.Coverage;
using Membership.Simulation.Plans;
using Membership.Simulation.Restarts;
using Membership.Simulation.Runs;
using Membership.Simulation.Soak;
using Membership.Simulation.Workloads;
using Membership.Virtual;

namespace Membership.Simulation;

/// <summary>The simulator's entry point. Runs campaigns, single seeds and scenarios, and shrinks failures.</summary>
internal static class CommandLine
{
    /// <summary>The option that selects each command, and the others that the command accepts. The first match counts.</summary>
    private static readonly (string Option, string[] Others)[] Commands =
    [
        ("help", []),
        ("table", []),
        ("unreached", []),
        ("soak", ["seed", "seeds", "base", "jobs", "budget", "trace-from"]),
        ("stops", ["base", "jobs", "failures"]),
        ("restarts", ["quorum", "base", "jobs", "failures"]),
        ("scenario", ["trace", "plan", "shrink"]),
        ("seed", ["workloads", "quorum", "trace", "plan", "shrink"]),
        ("", ["workloads", "quorum", "seeds", "base", "cpu", "jobs", "failures", "skip"]),
    ];

    private static readonly string[] Flags = ["help", "table", "stops", "trace", "plan", "shrink"];

    private static IEnumerable<string> AllOptions =>
        Commands.SelectMany(static command => command.Others.Append(command.Option)).Where(static name => name.Length > 0);

    private static string Help => $"""
        [--cpu SECONDS] [--seeds N] [--base B] [--jobs J] [--failures F] [--skip S,...]
                                 run seeds 1 to N, or seeds derived from B, until the processor time is up or F have failed
        --seed S [--trace] [--plan] [--shrink]
                                 run one seed; print its events, its plan, or the smallest plan that fails in the same way
        --scenario FILE [--trace] [--plan] [--shrink]
                                 run a saved plan
        --stops [--base B] [--jobs J] [--failures F]
                                 stop a whole cluster in every order, and start every set of survivors
        --restarts PAIRS [--quorum MODE] [--base B] [--jobs J] [--failures F]
                                 run plans without and with a restart of one daemon, and compare how they end
        --soak TIME [--seeds N] [--base B] [--jobs J] [--budget MILLIONS]
                                 runs of TIME (30m, 6h, 7d) with persistent faults, each scaled down to its budget of events
        --soak TIME --seed S [--budget MILLIONS] [--trace-from TIME]
        --unreached FILE         print the methods that the runs behind a coverage.json have not reached
        --table                  print token rotation and view change times for rings of 2 to 64 nodes

        Each seed chooses its quorum mode and one to three workloads, unless these options do:
        --quorum MODE            {string.Join(", ", QuorumModes.All.Select(static mode => mode.Name))}
        --workloads NAME,...
        {string.Join('\n', WorkloadCatalog.All.Select(static kind => $"  {kind.Name,-23}{kind.Description}"))}
        """;

    public static int Main(string[] args) => CommandOptions.Run(args, [.. AllOptions.Except(Flags)], Flags, Help, Run);

    private static int Run(CommandOptions options)
    {
        var (command, others) = Commands.First(each => each.Option.Length == 0 || options.Has(each.Option));
        if (AllOptions.Except([command, .. others]).FirstOrDefault(options.Has) is { } misplaced)
            throw new UsageException($"--{misplaced} does not apply {(command.Length == 0 ? "to a campaign" : $"with --{command}")}");
        switch (command)
        {
            case "help" or "table":
                Console.WriteLine(command == "help" ? Help : RingCostTable.Measure());
                return 0;
            case "unreached": return new CoverageReport(ReadFile(options.GetString("unreached") ?? "")).Print(Console.Out) ? 0 : 1;
            case "soak": return SoakCommand.Run(options, options.Has("seed") ? [options.GetUInt64("seed", 0)] : ListSeeds(options, 1));
            case "restarts": return SearchRestarts(options);
            case "scenario": return RunOne(options, Plan.Parse(ReadFile(options.GetString("scenario") ?? "")));
            case "seed": return RunOne(options, CreatePlan(options));
            default: return RunCampaign(options);
        }
    }

    private static string ReadFile(string path) =>
        File.Exists(path) ? File.ReadAllText(path) : throw new UsageException($"{path}: no such file");

    private static Plan CreatePlan(CommandOptions options)
    {
        var plan = Plan.FromSeed(options.GetUInt64("seed", 0), options.GetString("workloads")?.Split(',') ?? []);
        var mode = options.GetString("quorum");
        WorkloadCatalog.Resolve(plan.Workloads, mode);
        return mode is null ? plan : plan with { Settings = new Dictionary<string, string> { ["quorum"] = mode } };
    }

    private static IEnumerable<ulong> ListSeeds(CommandOptions options, int defaultCount) =>
        (options.Has("base")
            ? Campaign.DeriveSeeds(options.GetUInt64("base", 0))
            : Enumerable.Range(1, int.MaxValue).Select(static seed => (ulong)seed))
        .Take(options.GetInt32("seeds", defaultCount, min: 1));

    private static int RunCampaign(CommandOptions options)
    {
        var campaign = new Campaign(CreatePlan(options), Console.WriteLine)
        {
            FailuresMax = options.GetInt32("failures", 100, min: 1),
            ProcessorTimeLimit = options.GetDuration("cpu", TimeSpan.FromSeconds(1)),
        };
        var seeds = ListSeeds(options, options.Has("cpu") ? int.MaxValue : 100).Except(options.GetUInt64List("skip") ?? []);
        var jobs = options.GetInt32("jobs", 1, min: 1);
        if (options.Has("stops")) campaign.Run(StopEnumeration.ListPlans(options.GetUInt64("base", 1)), jobs);
        else campaign.Run(seeds, jobs);
        return campaign.HasPassed ? 0 : 1;
    }

    private static int SearchRestarts(CommandOptions options)
    {
        var search = new RestartSearch(CreatePlan(options), Console.WriteLine) { FailuresMax = options.GetInt32("failures", 100, min: 1) };
        search.Run(ListSeeds(options, int.MaxValue), options.GetInt32("restarts", 1, min: 1), options.GetInt32("jobs", 1, min: 1));
        return search.HasPassed ? 0 : 1;
    }

    private static int RunOne(CommandOptions options, Plan plan)
    {
        var result = SimulationRun.Execute(plan, options.Has("trace") && !options.Has("shrink") ? Console.WriteLine : null);
        if (result.Violation is not null && options.Has("shrink"))
        {
            var smallest = new Shrinker(result, Console.Error.WriteLine).Shrink().Plan;
            result = SimulationRun.Execute(smallest, options.Has("trace") ? Console.WriteLine : null);
        }

        if (options.Has("plan") || (result.Violation is not null && options.Has("shrink"))) Console.WriteLine(result.Plan);
        if (result.Violation is { } violation) Console.WriteLine($"# {violation}".ReplaceLineEndings("\n# "));
        Console.WriteLine(string.Create(
            CultureInfo.InvariantCulture,
            $"# {(result.Violation is not null ? "failed" : result.IsVoid ? "void" : "passed")}: "
            + $"{(result.Outcome is { } outcome ? $"{outcome}, " : "")}trace {result.TraceHash:x16}, "
            + $"{result.Simulated.TotalSeconds:F1} s simulated, {result.Views} views"));
        return result.Violation is null ? 0 : 1;
    }
}
