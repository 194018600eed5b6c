using System.Collections.Concurrent;
using System.Globalization;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.SharedState;

/// <summary>Four ASP.NET processes, one of them remote, share a dictionary under faults and deployments from the SDK of 0.3.0.</summary>
/// <remarks>All increment one counter, which shows the order of writes, and add keys that nothing overwrites, which show any gap.</remarks>
[Trait("Depth", "system")]
public sealed class CounterTests(ITestOutputHelper output) : ApplicationTest(output)
{
    private const int Writers = 4;
    private static readonly TimeSpan RequestInterval = TimeSpan.FromMilliseconds(50);

    private readonly ConcurrentDictionary<long, int> _acknowledgedTotals = [];
    private readonly ConcurrentQueue<string> _acknowledgedKeys = [];
    private readonly (long Sent, long Answered, long Count)[] _increments = new (long, long, long)[Writers];
    private long _keys;

    [RootFact(Timeout = 1_200_000)]
    public async Task No_acknowledged_write_is_lost_or_doubled_and_no_operator_is_needed()
    {
        var earlier = ApplicationProcess.FindProgram("StateApplication", ".build/earlier-sdk/96492a37");
        var current = ApplicationProcess.FindProgram("StateApplication");
        Assert.True(File.Exists(earlier), $"{earlier} does not exist. ./test.sh system state builds it.");
        await StartClusterAsync();
        await StartApplicationsAsync([1, 2, 3, RemoteHost], earlier, "--state", "counters");
        var faults = new ApplicationFaults(Cluster, Applications, Report) { Releases = (earlier, current) };
        Func<Task<bool>>[] clients =
            [.. Enumerable.Range(0, Writers).SelectMany(writer => new[] { () => IncrementAsync(writer), () => AddAsync(writer) })];

        foreach (var fault in faults.Draw().Prepend(() => faults.DeployAsync(Writers, current)))
        {
            var recovery = await ClientLoops.RunDuringAsync(fault, RequestInterval, clients);
            await WaitUntilAllAreReadyAsync();
            await CompareCopiesAsync();
            Report($"  all write again after {recovery.TotalSeconds:0.0} s");
        }

        Report($"{_acknowledgedTotals.Count} increments and {_acknowledgedKeys.Count} keys were acknowledged, and all copies have them");
    }

    /// <summary>Each answer must exceed the previous one by one, plus at most the number of failed requests between them.</summary>
    private async Task<bool> IncrementAsync(int writer)
    {
        var request = ++_increments[writer].Sent;
        if (await Applications[writer].TryPostAsync($"count/{writer}/{request}") is not { } answer) return false;
        var numbers = Array.ConvertAll(answer.Split(' '), static number => long.Parse(number, CultureInfo.InvariantCulture));
        Assert.InRange(numbers[0] - _increments[writer].Count, 1, request - _increments[writer].Answered);
        Assert.True(_acknowledgedTotals.TryAdd(numbers[1], writer), $"the total {numbers[1]} was acknowledged twice");
        _increments[writer] = (request, request, numbers[0]);
        return true;
    }

    private async Task<bool> AddAsync(int writer)
    {
        var key = Interlocked.Increment(ref _keys);
        if (await Applications[writer].TryPostAsync($"add/{key}") is not { } isAdded) return false;
        Assert.True(isAdded == "true", $"the key {key} existed before it was added");
        _acknowledgedKeys.Enqueue($"{key}={key}");
        return true;
    }

    private async Task CompareCopiesAsync()
    {
        var listings = await Task.WhenAll(Applications.Select(static application => application.PostAsync("entries")));
        var copies = Array.ConvertAll(listings, static listing => listing.Split('\n').ToHashSet());
        foreach (var copy in copies)
        {
            Assert.Empty(_acknowledgedKeys.Where(entry => !copy.Contains(entry)).Take(20));
            Assert.Empty(copy.Except(copies[0]).Concat(copies[0].Except(copy)).Take(20));
        }
    }
}
