using System.Diagnostics;
using System.Globalization;
using Microsoft.AspNetCore.SignalR;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;
using StackExchange.Redis;

namespace Membership.Bench.AspNet;

internal sealed class BenchHub : Hub;

/// <summary>An application's instance. It runs the same code on both systems, and answers each command line with one number.</summary>
internal sealed class Instance(IServiceProvider services, CountingClient client)
{
    private const int Workers = 32;
    private static readonly TimeSpan RunTime = TimeSpan.FromSeconds(0.75);
    private static readonly string[] Keys = [.. Enumerable.Range(0, 1000).Select(static key => $"key{key:0000}")];
    private static readonly byte[] Value = new byte[1024];
    private static readonly string Text = new('x', 100);
    private static readonly DistributedCacheEntryOptions Lifetime = new() { AbsoluteExpirationRelativeToNow = TimeSpan.FromHours(1) };

    private readonly IDistributedCache _cache = services.GetRequiredService<IDistributedCache>();
    private readonly IClientProxy _everyone = services.GetRequiredService<IHubContext<BenchHub>>().Clients.All;

    /// <summary>The monotonic clock, which all processes of a host share.</summary>
    public static double NowMicroseconds => Stopwatch.GetTimestamp() * 1e6 / Stopwatch.Frequency;

    public static async Task RunAsync(string system, string address, string application)
    {
        // A warning explains a run that ends because messages are missing.
        var services = new ServiceCollection().AddLogging(static logging => logging
            .SetMinimumLevel(LogLevel.Warning).AddFilter("Microsoft.Extensions.Diagnostics.HealthChecks", LogLevel.None)
            .AddConsole(static console => console.LogToStandardErrorThreshold = LogLevel.Warning));
        services.AddHealthChecks();
        if (system == "redis")
        {
            services.AddStackExchangeRedisCache(options => (options.Configuration, options.InstanceName) = (address, application))
                .AddSignalR().AddStackExchangeRedis(
                    address, options => options.Configuration.ChannelPrefix = RedisChannel.Literal(application));
        }
        else
        {
            services.AddMembership(options => options.Endpoint = address).AddMembershipDistributedCache(application)
                .AddSignalR().AddMembershipBackplane(application);
        }
        await using var provider = services.BuildServiceProvider();
        var instance = new Instance(
            provider, await CountingClient.ConnectAsync(provider.GetRequiredService<HubLifetimeManager<BenchHub>>()));
        await Task.Factory.StartNew(instance.Serve, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    private static async Task<double> RepeatAsync(int workers, Func<Task> operation)
    {
        var elapsed = Stopwatch.StartNew();
        var counts = await Task.WhenAll(Enumerable.Range(0, workers).Select(_ => Task.Run(async () =>
        {
            int count = 0;
            for (; elapsed.Elapsed < RunTime; count++) await operation();
            return count;
        })));
        return counts.Sum();
    }

    private static async Task<double> MeasureRateAsync(int workers, Func<Task> operation)
    {
        double began = NowMicroseconds;
        return await RepeatAsync(workers, operation) * 1e6 / (NowMicroseconds - began);
    }

    private void Serve()
    {
        while (Console.ReadLine() is { } line) Console.WriteLine(Task.Run(() => ExecuteAsync(line)).GetAwaiter().GetResult());
    }

    private async Task<double> ExecuteAsync(string line) => line.Split(' ') switch
    {
        ["ready"] => await WaitUntilReadyAsync(),
        ["fill"] => await FillAsync(),
        // These two return the mean microseconds of one call.
        ["read"] => 1e6 / await MeasureRateAsync(1, ReadAsync),
        ["write"] => 1e6 / await MeasureRateAsync(1, WriteAsync),
        ["mixed"] => await MeasureRateAsync(Workers, () => Random.Shared.Next(100) < 95 ? ReadAsync() : WriteAsync()),
        // These two return the number of broadcasts.
        ["flood"] => await RepeatAsync(Workers, () => _everyone.SendAsync("m", 0, Text)),
        ["trickle"] => await RepeatAsync(1, TrickleAsync),
        ["await", var count] => await client.TakeMedianLatencyAsync(long.Parse(count, CultureInfo.InvariantCulture)),
        _ => throw new ArgumentException($"unknown command: {line}", nameof(line)),
    };

    private async Task<double> WaitUntilReadyAsync()
    {
        var health = services.GetRequiredService<HealthCheckService>();
        while ((await health.CheckHealthAsync()).Status != HealthStatus.Healthy) await Task.Delay(100);
        return 0;
    }

    private async Task<double> FillAsync()
    {
        foreach (var chunk in Keys.Chunk(100)) await Task.WhenAll(chunk.Select(key => _cache.SetAsync(key, Value, Lifetime)));
        return Keys.Length;
    }

    private async Task ReadAsync()
    {
        if (await _cache.GetAsync(Keys[Random.Shared.Next(Keys.Length)]) is null)
            throw new InvalidOperationException("An entry is missing.");
    }

    private Task WriteAsync() => _cache.SetAsync(Keys[Random.Shared.Next(Keys.Length)], Value, Lifetime);

    private async Task TrickleAsync()
    {
        await _everyone.SendAsync("m", Stopwatch.GetTimestamp(), Text);
        await Task.Delay(2);
    }
}
