using System.Collections.Concurrent;
using System.Globalization;
using Membership.Virtual;

namespace Membership.Simulation.Soak;

/// <summary>Implements the <c>--soak</c> option: runs the seeds and prints their progress.</summary>
internal static class SoakCommand
{
    /// <summary>
    /// The default event budget of a six-hour run, in millions. Much longer runs get more, and shorter runs get the same.
    /// </summary>
    private const double SixHourBudgetMillions = 12;

    /// <summary>The event budget per virtual day, in millions. Even the slowest timing needs about this many.</summary>
    private const double DailyBudgetMillions = 8;

    private static readonly TimeSpan DurationMax = TimeSpan.FromDays(3650);

    /// <summary>Runs the soak seeds and returns the exit code, which is 1 if any run failed.</summary>
    public static int Run(CommandOptions options, IEnumerable<ulong> seeds)
    {
        var duration = ParseDuration(options, "soak") ?? TimeSpan.Zero;
        if (duration < SoakRun.DurationMin) throw new UsageException($"--soak needs at least {SoakRun.DurationMin.TotalMinutes} minutes");
        var millions =
            options.GetUInt64(
                "budget", (ulong)Math.Max(SixHourBudgetMillions, DailyBudgetMillions * duration.TotalDays), min: 1, max: 1_000_000);
        var traceFrom = ParseDuration(options, "trace-from");
        var (passed, failed) = (0, 0);
        var jobs = new ParallelOptions { MaxDegreeOfParallelism = options.GetInt32("jobs", 1, min: 1) };
        Parallel.ForEach(Partitioner.Create(seeds, EnumerablePartitionerOptions.NoBuffering), jobs, seed =>
        {
            var settings = SoakSettings.Generate(seed, duration, (long)millions * 1_000_000);
            var run = new SoakRun(settings, line => Console.WriteLine($"seed {seed}: {line}"));
            if (traceFrom is { } from) run.TraceFrom(from, Console.WriteLine);
            if (run.Run() is not [var first, ..])
            {
                Interlocked.Increment(ref passed);
                return;
            }

            Interlocked.Increment(ref failed);
            var replay =
                $"dotnet run -c Release --project tests/tools/Simulation -- --soak {options.GetString("soak")} --seed {seed} --budget "
                + $"{millions}";
            Console.WriteLine($"FAILED seed {seed}: {first}\n    replay: {replay}");
        });

        Console.WriteLine($"soak: {passed} passed, {failed} failed");
        return failed == 0 ? 0 : 1;
    }

    private static TimeSpan? ParseDuration(CommandOptions options, string name)
    {
        if (options.GetString(name) is not { } text) return null;
        var seconds = text.LastOrDefault() switch { 's' => 1, 'm' => 60, 'h' => 3600, 'd' => 86_400, _ => 0 };
        return seconds > 0 && double.TryParse(text[..^1], NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var number)
            && number * seconds <= DurationMax.TotalSeconds
            ? TimeSpan.FromSeconds(number * seconds)
            : throw new UsageException($"--{name} {text}: expected a duration of at most ten years, such as 90s, 30m, 6h or 7d");
    }
}
