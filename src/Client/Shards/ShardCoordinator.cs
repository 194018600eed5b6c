using Membership.V1;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Membership.Client;

/// <summary>One instance of sharded work. While it holds its own lock, it runs a singleton for each shard of its share.</summary>
internal sealed partial class ShardCoordinator(ShardLayout layout, Type worker, IServiceProvider services, ILogger logger)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<int, ShardRun> _runs = [];   // The latest run of each shard.
    private bool _isCoordinating;
    private int _hasCountConflict;

    public ShardLayout Layout => layout;

    public string InstanceLock { get; } = layout.GetInstanceLock(Guid.NewGuid().ToString("N")[..12]);

    public ShardService CreateService()
    {
        services.GetService<IHostedWorkScheduler>()?.Add(this);
        return new ShardService(this, services, logger);
    }

    /// <summary>Returns whether the instance has started and stopped its singletons as the list demands.</summary>
    public bool HasReactedTo(ListLocksResponse list)
    {
        lock (_gate)
        {
            if (_isCoordinating && layout.HasCountConflict(list, InstanceLock)) return false;
            if (!_isCoordinating || layout.Assign(list, InstanceLock) is not { } share) return true;
            return share.All(shard => _runs.GetValueOrDefault(shard) is { IsActive: true })
                && _runs.All(run => share.Contains(run.Key) || run.Value.Completion.IsCompleted);
        }
    }

    /// <summary>Returns whether the last run has ended because an older instance has another count.</summary>
    public bool TakeCountConflict() => Interlocked.Exchange(ref _hasCountConflict, 0) == 1;

    public Task WaitForWorkersAsync() => Task.WhenAll(_runs.Values.Select(static run => run.Completion));

    /// <summary>Runs this instance's share until it is canceled, or until it finds an older instance with another count.</summary>
    public async Task RunAsync(HeldLock held, CancellationToken cancellationToken)
    {
        var client = services.GetRequiredService<MembershipClient>();
        var lists = client.Locks.WatchPrefixAsync("Watching shards", layout.Prefix, cancellationToken);
        var availability = new ShardAvailability(held, client.Options.TimeProvider);
        lock (_gate) _isCoordinating = true;
        try
        {
            await foreach (var list in lists.ConfigureAwait(false))
            {
                if (layout.Assign(list, InstanceLock) is { } share) RunOnly(share, availability);
                if (!layout.HasCountConflict(list, InstanceLock)) continue;
                LogCountConflict(logger, layout.Name, layout.Count, layout.Prefix);
                _hasCountConflict = 1;
                return;
            }
        }
        finally
        {
            // Others take each shard as soon as it stops. The lock keeps instances with another count out until all have stopped.
            // A lost lock keeps nobody out, so a slow worker must not delay the return of the other shards.
            availability.Dispose();
            RunOnly([], availability);
            await WaitForWorkersAsync().WaitAsync(held.CreateIndependentLostToken()).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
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
        "{Name} has {Count} shards in this process, but another count in an older one. This process runs no shard until all such "
        + "processes have stopped cleanly or been absent for 30 s. Their locks in 'mbr lock list' begin with {Prefix}instance-of.")]
    private static partial void LogCountConflict(ILogger logger, string name, int count, string prefix);
}
