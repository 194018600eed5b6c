using System.Diagnostics;
using Medallion.Threading;

namespace Membership.Bench.Locks.Providers;

/// <summary>The measurements of one provider, all through <see cref="IDistributedLockProvider"/>.</summary>
/// <param name="getSocket">Returns the socket for a client's index.</param>
internal sealed class ProviderWorkload(ProviderKind kind, Func<int, string> getSocket) : IAsyncDisposable
{
    public const int Clients = 4;

    private static readonly TimeSpan Deadline = TimeSpan.FromMinutes(2);

    private readonly ProviderClient[] _clients =
        [.. Enumerable.Range(0, Clients).Select(index => ProviderClient.Connect(kind, getSocket(index)))];

    public ProviderKind Kind => kind;

    /// <summary>Lets clients acquire and release one lock without a pause. Returns the pairs per second and the longest wait.</summary>
    public async Task<(double Rate, double LongestWaitMs)> MeasureRateAsync(int clients, TimeSpan duration)
    {
        var began = Stopwatch.GetTimestamp();
        var results = await Task.WhenAll(_clients.Take(clients).Select(client => Task.Run(async () =>
        {
            var mutex = client.Provider.CreateLock($"{kind}-rate");
            var (pairs, longest) = (0, 0.0);
            for (; Stopwatch.GetElapsedTime(began) < duration; pairs++)
            {
                var requested = Stopwatch.GetTimestamp();
                await using (await mutex.AcquireAsync()) longest = Math.Max(longest, Stopwatch.GetElapsedTime(requested).TotalMilliseconds);
            }

            return (Pairs: pairs, Longest: longest);
        })));

        // A polling client may sleep past the end. That time does not count against the rate.
        return (results.Sum(static result => result.Pairs) / duration.TotalSeconds, results.Max(static result => result.Longest));
    }

    /// <summary>Lets every client request the lock once. Returns the milliseconds from each release to the next acquisition.</summary>
    public async Task<List<double>> MeasureHandoversAsync()
    {
        List<double> gaps = [];
        long? released = null;
        await Task.WhenAll(_clients.Select(async client =>
        {
            await using var handle = await client.Provider.AcquireLockAsync($"{kind}-handover", Deadline);
            if (released is { } previous) gaps.Add(Stopwatch.GetElapsedTime(previous).TotalMilliseconds);

            // A thread sleeps here, because a timer would fire on the same tick as the timers of polling waiters.
            await Task.Factory.StartNew(
                static () => Thread.Sleep(Random.Shared.Next(10, 21)), default, TaskCreationOptions.LongRunning, TaskScheduler.Default);
            released = Stopwatch.GetTimestamp();
        }));
        return gaps;
    }

    /// <summary>Kills holders of different locks in turn. Returns the milliseconds until each waiter has its lock.</summary>
    public async Task<double[]> MeasureRecoveriesAsync(int count)
    {
        List<Task<double>> recoveries = [];
        for (var index = 0; index < count; index++)
        {
            var name = $"{kind}-recovery-{index}";
            using var holder = await ProviderHolderProcess.StartAsync(kind, getSocket(0), name);
            var waiting = _clients[1].Provider.AcquireLockAsync(name, Deadline).AsTask();
            await Task.Delay(Random.Shared.Next(200, 500));
            if (waiting.IsCompleted) throw new InvalidOperationException($"{kind}: the wait ended before the kill", waiting.Exception);
            recoveries.Add(KillAndWaitAsync(holder, waiting));

            // Long recoveries overlap. A short one ends before the next process starts and takes processor time from it.
            await Task.WhenAny(recoveries[^1], Task.Delay(TimeSpan.FromSeconds(2)));
        }

        return await Task.WhenAll(recoveries);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var client in _clients) await client.DisposeAsync();
    }

    private static async Task<double> KillAndWaitAsync(Process holder, Task<IDistributedSynchronizationHandle> waiting)
    {
        var began = Stopwatch.GetTimestamp();
        holder.Kill();
        await using (await waiting) return Stopwatch.GetElapsedTime(began).TotalMilliseconds;
    }
}
