using Membership.V1;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Membership.Client;

/// <summary>One instance of sharded work. While it holds its own lock, it runs a singleton for each shard of its share.</summary>
internal sealed partial class ShardCoordinator(ShardLayout layout, Type worker, IServiceProvider services, ILogger logger)
{
    private readonly Lock _gate = new();
    private readonly string _instanceLock = layout.GetInstanceLock(Guid.NewGuid().ToString("N")[..12]);
    private readonly Dictionary<int, ShardRun> _runs = [];   // The latest run of each shard.
    private bool _isCoordinating;

    public ShardLayout Layout => layout;

    public ClusterSingletonService CreateService()
    {
        services.GetService<IHostedWorkScheduler>()?.Add(this);
        return new ClusterSingletonService(_instanceLock, services, logger, (_, held, cancel) => RunAsync(held, cancel));
    }

    /// <summary>Returns whether the instance has started and stopped its singletons as the list demands.</summary>
    public bool HasReactedTo(ListLocksResponse list)
    {
        lock (_gate)
        {
            if (!_isCoordinating || layout.Assign(list, _instanceLock) is not { } share) return true;
            return share.All(shard => _runs.GetValueOrDefault(shard) is { IsActive: true })
                && _runs.All(run => share.Contains(run.Key) || run.Value.Completion.IsCompleted);
        }
    }

    private async Task RunAsync(HeldLock held, CancellationToken cancellationToken)
    {
        var client = services.GetRequiredService<MembershipClient>();
        var lists = client.Locks.WatchPrefixAsync("Watching shards", layout.Prefix, cancellationToken);
        var availability = new ShardAvailability(held, client.Options.TimeProvider);
        var hasWarned = false;
        lock (_gate) _isCoordinating = true;
        try
        {
            await foreach (var list in lists.ConfigureAwait(false))
            {
                if (layout.Assign(list, _instanceLock) is { } share) RunOnly(share, availability);
                if (hasWarned || !layout.HasCountConflict(list, _instanceLock)) continue;
                LogCountConflict(logger, layout.Name, layout.Count, layout.Prefix);
                hasWarned = true;
            }
        }
        finally
        {
            // Others take each shard as soon as it stops. The lock keeps instances with another count out until all have stopped.
            availability.Dispose();
            RunOnly([], availability);
            await Task.WhenAll(_runs.Values.Select(static run => run.Completion)).ConfigureAwait(false);
            lock (_gate) _isCoordinating = false;
        }
    }

    private void RunOnly(HashSet<int> share, ShardAvailability availability)
    {
        availability.Share = share;
        foreach (var shard in _runs.Keys.Except(share)) _runs[shard].Stop();
        foreach (var shard in share)
        {
            var previous = _runs.GetValueOrDefault(shard);
            if (previous is { IsStopRequested: false }) continue;
            var run = new ShardRun(CreateSingleton(shard, availability), previous?.Completion ?? Task.CompletedTask);
            lock (_gate) _runs[shard] = run;
        }
    }

    private ClusterSingletonService CreateSingleton(int shard, ShardAvailability availability) =>
        new(layout.GetShardLock(shard), services, logger, async (scope, held, cancellationToken) =>
        {
            try
            {
                await ((IShardWorker)scope.GetRequiredService(worker)).RunAsync(new Shard(shard, layout.Count, held), cancellationToken)
                    .ConfigureAwait(false);
            }
            catch (Exception) when (!cancellationToken.IsCancellationRequested)
            {
                if (availability.OnFailure(shard)) LogStandingAside(logger, layout.Name);
                throw;
            }
        });

    [LoggerMessage(EventId = 5116, Level = LogLevel.Warning, Message =
        "All shards of {Name} in this process keep failing. For one minute, it leaves them to any process that is not failing.")]
    private static partial void LogStandingAside(ILogger logger, string name);

    [LoggerMessage(EventId = 5115, Level = LogLevel.Warning, Message =
        "{Name} has {Count} shards in this process, but another count in an older one. This process runs no shard until that one has "
        + "stopped. Its lock in 'mbr lock list' begins with {Prefix}instance-of.")]
    private static partial void LogCountConflict(ILogger logger, string name, int count, string prefix);
}
