using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using Membership.Fuzz.Engine;
using Membership.Virtual;

namespace Membership.Fuzz;

/// <summary>The fuzzer's entry point. Runs fuzzing campaigns against one parser or all of them.</summary>
internal static class CommandLine
{
    private const int InconclusiveRunFactor = 3;
    private const int JobsMax = 1024;
    private const ulong SecondsMax = 365 * 24 * 3600;

    private static readonly string[] ValueOptions =
        ["target", "executions", "seconds", "jobs", "seed", "keep", "replay", "block", "write-corpus"];
    private static readonly string[] FlagOptions = ["json", "list"];

    private const string Help = """
        --target NAME|all [--executions N | --seconds S] [--jobs J] [--seed B] [--json] [--keep DIR]
                                        run a campaign (default: all, 2000000 executions, one job, seed 1). Failing inputs are saved in DIR (default: fuzz-failures)
        --target NAME --replay FILE     run one input from a .hex corpus file or any other file
        --target NAME --block N         run one block of executions, to reproduce a failure of a stateful target
        --list                          list the targets and their expected outcomes
        --write-corpus DIR              write the current output of the encoders as corpus files
        exit code: 0 only if nothing failed and every outcome of every target was reached at least 100 times (otherwise the campaign is void)
        """;

    public static int Main(string[] args) => CommandOptions.Run(args, ValueOptions, FlagOptions, Help, Run);

    private static int Run(CommandOptions options)
    {
        if (options.Has("list")) return ListTargets();
        if (options.GetString("write-corpus") is { } folder)
        {
            foreach (var createTarget in FuzzTargetCatalog.All)
                Console.WriteLine($"{createTarget().Name}: {FuzzCorpus.WriteSeedInputs(folder, createTarget())} seeds");
            return 0;
        }

        var name = options.GetString("target") ?? "all";
        List<Func<FuzzTarget>> targets =
        [
            .. FuzzTargetCatalog.All.Where(createTarget =>
                name == "all" || createTarget().Name == name || createTarget().Name.StartsWith(name + "/", StringComparison.Ordinal)),
        ];
        if (targets.Count == 0) throw new UsageException($"--target {name}: unknown target; use --list to show all targets");
        if (options.GetString("replay") is { } file) return Replay(targets[0](), FuzzCorpus.ReadFile(file));
        return RunCampaigns(targets, options);
    }

    private static int ListTargets()
    {
        foreach (var createTarget in FuzzTargetCatalog.All)
        {
            var target = createTarget();
            Console.WriteLine($"{target.Name}: {string.Join(", ", target.ExpectedOutcomes)}");
        }

        return 0;
    }

    private static int Replay(FuzzTarget target, byte[] input)
    {
        var runner = new InputRunner(target);
        runner.WarmUp(input);
        var violation = runner.Run(input, out var reason);
        Console.WriteLine(
            violation is { } found
                ? $"{found.Kind}: {found.Text}"
                : $"{target.ExpectedOutcomes[reason]}, {runner.PeakAllocatedBytes} bytes allocated for an input of {input.Length} bytes");
        return violation is null ? 0 : 1;
    }

    private static int RunCampaigns(List<Func<FuzzTarget>> targets, CommandOptions options)
    {
        var seed = options.GetUInt64("seed", 1);
        var jobs = options.GetInt32("jobs", 1, min: 1, JobsMax);
        var seconds = options.Has("seconds") ? options.GetUInt64("seconds", 0, max: SecondsMax) : (ulong?)null;
        var executions = options.GetUInt64("executions", seconds is null ? 2_000_000 : ulong.MaxValue >> 2, max: ulong.MaxValue >> 2);
        var block = options.Has("block")
            ? (long)options.GetUInt64("block", 0, max: long.MaxValue / FuzzCampaign.ExecutionsPerBlock)
            : (long?)null;
        var weights = targets.Sum(createTarget => createTarget().CampaignWeight);
        var watch = Stopwatch.StartNew();
        var results = new List<FuzzTargetResult>();
        Console.WriteLine($"fuzzer: {targets.Count} targets, seed {seed}, {jobs} jobs");
        foreach (var createTarget in targets)
        {
            var target = createTarget();
            var share = (double)target.CampaignWeight / weights;
            var count = (long)Math.Ceiling(executions * share);
            FuzzCampaign CreateCampaign() => new(createTarget, seed, jobs, FuzzCorpus.ReadInputs(target.Name));
            var result = block is { } one
                ? CreateCampaign().RunBlock(one)
                : CreateCampaign().Run(count, seconds is { } s ? TimeSpan.FromSeconds(s * share) : null);

            // A rare outcome can miss its minimum by chance. One that the inputs no longer reach also misses it in a longer run.
            if (result is { IsInconclusive: true, Failures.Count: 0 } && block is null && seconds is null)
                result = CreateCampaign().Run(count * InconclusiveRunFactor, null);
            results.Add(result);
            PrintResult(result, options.Has("json"));
            SaveFailingInputs(result, options.GetString("keep") ?? "fuzz-failures", seed);
            if (result.Failures.Exists(failure => failure.Kind == "hang")) break;
        }

        return PrintSummary(results, watch.Elapsed, options.Has("json"));
    }

    private static void PrintResult(FuzzTargetResult result, bool json)
    {
        var hits = result.ExpectedOutcomes.Select((reason, index) => (reason, hits: result.HitsPerOutcome[index])).ToList();
        if (json)
        {
            Console.WriteLine(JsonSerializer.Serialize(new
            {
                target = result.Name,
                executions = result.ExecutionCount,
                per_second = Math.Round(result.ExecutionsPerCpuSecond),
                allocated_bytes_max = result.PeakAllocatedBytes,
                reasons = hits.ToDictionary(each => each.reason, each => each.hits),
                is_void = result.IsInconclusive,
                failures = result.Failures.Select(
                    failure => new { failure.Kind, failure.Text, failure.Block, input = Convert.ToHexStringLower(failure.Input) }),
            }));
            return;
        }

        Console.WriteLine(string.Create(
            CultureInfo.InvariantCulture,
            $"{result.Name,-24} {result.ExecutionCount,10} executions {result.ExecutionsPerCpuSecond,9:F0}/s per core "
            + $"{result.PeakAllocatedBytes,8} B at most   {string.Join(", ", hits.Select(each => $"{each.reason} {each.hits}"))}"));
        foreach (var failure in result.Failures)
            Console.WriteLine(
                $"  FAILED {failure.Kind}: {failure.Text}\n    input: {Convert.ToHexStringLower(failure.Input)} (block {failure.Block})");
        if (result.IsInconclusive)
            Console.WriteLine(
                $"  VOID: outcomes reached fewer than {FuzzTargetResult.MinHitsPerOutcome} times: "
                + $"{string.Join(", ", result.RareOutcomes)}");
    }

    private static void SaveFailingInputs(FuzzTargetResult result, string folder, ulong seed)
    {
        for (var i = 0; i < result.Failures.Count; i++)
        {
            var failure = result.Failures[i];
            Directory.CreateDirectory(folder);
            var file = Path.Combine(folder, $"{failure.Target.Replace('/', '-')}-{failure.Kind}-{i}.hex");
            File.WriteAllText(
                file,
                FuzzCorpus.ToHex(
                    failure.Input, $"{failure.Kind}: {failure.Text.ReplaceLineEndings(" ")}, seed {seed}, block {failure.Block}"));
            Console.WriteLine(
                $"  saved: {file}; replay: --target {failure.Target} --replay {file} (stateful target: "
                + $"--target {failure.Target} --seed {seed} --block {failure.Block})");
        }
    }

    private static int PrintSummary(List<FuzzTargetResult> results, TimeSpan elapsed, bool json)
    {
        var executions = results.Sum(result => result.ExecutionCount);
        var rate = executions / Math.Max(results.Sum(result => result.CpuTime.TotalSeconds), 1e-6);
        var slow = results
            .Where(result => result.MinExecutionsPerSecond > 0 && result.ExecutionsPerCpuSecond < result.MinExecutionsPerSecond)
            .Select(result => result.Name)
            .ToList();
        var (failed, voidCount) = (results.Count(result => result.Failures.Count > 0),
            results.Count(result => result.Failures.Count == 0 && result.IsInconclusive));
        if (slow.Count > 0 && !json)
            Console.WriteLine($"slower than expected (not a failure, because speed depends on the host): {string.Join(", ", slow)}");
        Console.WriteLine(string.Create(
            CultureInfo.InvariantCulture,
            $"fuzzer: {executions} executions in {elapsed.TotalSeconds:F0} s ({rate:F0}/s per core), "
            + $"{results.Count(result => result.HasPassed)} targets well, {failed} failed, {voidCount} void"));
        return results.TrueForAll(result => result.HasPassed) ? 0 : 1;
    }
}
