using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Membership.Client;

/// <summary>The hosted service of sharded work: the singleton that runs a coordinator under the instance's lock.</summary>
internal sealed class ShardService(ShardCoordinator coordinator, IServiceProvider services, ILogger logger)
    : ClusterSingletonService(coordinator.InstanceLock, services, logger, (_, held, cancel) => coordinator.RunAsync(held, cancel))
{
    private readonly LockClient _locks = services.GetRequiredService<MembershipClient>().Locks;

    /// <summary>The workers have their own warnings.</summary>
    protected override bool WarnsOfSlowStop => false;

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        await base.ExecuteAsync(stoppingToken).ConfigureAwait(false);
        await coordinator.WaitForWorkersAsync().ConfigureAwait(false);
    }

    protected override Task WaitForNextAttemptAsync(CancellationToken stoppingToken) => coordinator.TakeCountConflict()
        ? new ShardCountGate(coordinator.Layout, _locks).WaitAsync(PauseAsync, stoppingToken)
        : base.WaitForNextAttemptAsync(stoppingToken);
}
