using System.Diagnostics;
using Membership.Tests;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.SharedState;

/// <summary>Measures the reads of a cache with many keys, of which a few are written, while one of its three instances is frozen.</summary>
[Trait("Depth", "system")]
public sealed class FrozenInstanceTests(ITestOutputHelper output) : ApplicationTest(output)
{
    private const int Keys = 2000;
    private const int WrittenKeys = 5;
    private const int ReadsPerTick = 3;

    /// <summary>Outlasts the 2 s until the others drop the instance, and their wait for its lease.</summary>
    private static readonly TimeSpan FreezeDuration = TimeSpan.FromSeconds(4.5);
    private static readonly TimeSpan DelayThreshold = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(10);

    private readonly Random _random = new(TestSeedSource.Next());

    [RootFact(Timeout = 300_000)]
    public async Task Frozen_instance_delays_under_one_percent_of_the_others_reads()
    {
        await StartClusterAsync();
        await StartApplicationsAsync([1, 2, RemoteHost], ApplicationProcess.FindProgram("SessionApplication"));
        await Parallel.ForAsync(0, Keys, async (key, _) => await Applications[key % Applications.Count].PostAsync($"set/{key}"));
        await MeasureReadsAsync([.. Applications]);   // compiles the code

        List<bool> areDelayed = [];
        foreach (var frozen in Applications)
        {
            frozen.Pause();
            var own = await MeasureReadsAsync([.. Applications.Except([frozen])]);
            frozen.Resume();
            areDelayed.AddRange(own);
            Report($"{frozen} is frozen: {own.Count(static isDelayed => isDelayed)} of {own.Length} reads were delayed");
            await frozen.PostAsync("set/0");
            await WaitUntilAllAreReadyAsync();
        }

        var share = 100.0 * areDelayed.Count(static isDelayed => isDelayed) / areDelayed.Count;
        Report($"seed {TestSeedSource.Next()}: {share:0.00} % of the reads took longer than {DelayThreshold.TotalMilliseconds} ms");
        Assert.True(share < 1, $"{share:0.00} % of the reads were delayed");
    }

    /// <summary>Starts reads at a fixed rate, so that a slow one holds back no other. Returns which of them were delayed.</summary>
    private async Task<bool[]> MeasureReadsAsync(ApplicationProcess[] instances)
    {
        List<Task<bool>> reads = [];
        List<Task> writes = [];
        using var pace = new PeriodicTimer(Tick);
        for (var tick = 0; tick < FreezeDuration / Tick && await pace.WaitForNextTickAsync(); tick++)
        {
            if (tick % 10 == 0) writes.Add(Choose().PostAsync($"set/{_random.Next(WrittenKeys)}"));
            for (var read = 0; read < ReadsPerTick; read++) reads.Add(IsDelayedAsync(Choose(), $"{_random.Next(Keys)}"));
        }

        await Task.WhenAll(writes);
        return await Task.WhenAll(reads);

        ApplicationProcess Choose() => instances[_random.Next(instances.Length)];
    }

    private static async Task<bool> IsDelayedAsync(ApplicationProcess instance, string key)
    {
        var began = Stopwatch.GetTimestamp();
        Assert.Equal(key, await instance.PostAsync($"get/{key}"));
        return Stopwatch.GetElapsedTime(began) > DelayThreshold;
    }
}
