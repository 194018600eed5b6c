using System.Diagnostics;

namespace Membership.Bench.State;

/// <summary>Writes the value to <paramref name="count"/> keys at once, and completes when all are acknowledged.</summary>
internal delegate Task WriteBatch(int count);

/// <summary>The keys and the value that every system writes, and the timing of those writes.</summary>
internal static class Workload
{
    private const int Rounds = 3;
    private static readonly TimeSpan RoundDuration = TimeSpan.FromSeconds(2);

    public static string[] Keys { get; } = [.. Enumerable.Range(0, 1000).Select(static key => $"key{key:0000}")];

    public static byte[] Value { get; } = [.. Enumerable.Repeat((byte)'v', 64)];

    /// <summary>Measures the systems in turn, discards a round of warm-up, and returns each system's median round.</summary>
    public static async Task<double[]> CompareAsync(int batch, Func<List<double>, double> summarize, params WriteBatch[] systems)
    {
        var results = Array.ConvertAll(systems, static _ => new List<double>());
        for (var round = 0; round <= Rounds; round++)
        {
            foreach (var (system, own) in systems.Zip(results)) own.Add(summarize(await TimeAsync(system, batch, RoundDuration)));
        }

        return Array.ConvertAll(results, static own => Median(own[1..]));
    }

    /// <summary>Returns the milliseconds that each batch took.</summary>
    public static async Task<List<double>> TimeAsync(WriteBatch write, int batch, TimeSpan duration)
    {
        List<double> times = [];
        for (var elapsed = Stopwatch.StartNew(); elapsed.Elapsed < duration;) times.Add(await TimeAsync(write, batch));
        return times;
    }

    public static async Task<double> TimeAsync(WriteBatch write, int batch)
    {
        var began = Stopwatch.GetTimestamp();
        await write(batch);
        return Stopwatch.GetElapsedTime(began).TotalMilliseconds;
    }

    public static double Median(List<double> values) => values.Order().ElementAt(values.Count / 2);
}
