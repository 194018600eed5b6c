using Membership.Client;

namespace Membership.Testing;

/// <summary>The singletons, shards and consumers of one host that is connected to a test node.</summary>
/// <remarks>
/// Hosted services run on the thread pool. Virtual time waits while the state of a service differs from the state that its node expects,
/// so the speed of those threads does not decide what a test observes.
/// </remarks>
internal sealed class TestApplication(TestNode node) : IHostedWorkScheduler
{
    private readonly List<ClusterWorkService> _services = [];
    private readonly List<ShardCoordinator> _coordinators = [];
    private readonly HashSet<ClusterWorkService> _paused = [];

    /// <summary>Describes a service that has yet to react to the cluster, or returns null. Called under the world's lock.</summary>
    public string? DescribeLaggingService()
    {
        if (_services.Find(service => !IsInStep(service)) is { } lagging)
            return $"{lagging.Name} on node {node.Id} has not "
                + (lagging.RunningToken is null ? "started or reached its first await" : "returned after its cancellation");
        return _coordinators.Find(coordinator => !IsInStep(coordinator)) is { } moving
            ? $"a shard of {moving.Layout.Name} on node {node.Id} has not returned after its cancellation"
            : null;
    }

    /// <summary>Returns whether the lock is that of a singleton, or one of sharded work.</summary>
    public bool RequestsInBackground(string name) => _services.Exists(service => !service.IsConsumer && service.Name == name)
        || _coordinators.Exists(coordinator => name.StartsWith(coordinator.Layout.Prefix, StringComparison.Ordinal));

    void IHostedWorkScheduler.Add(ClusterWorkService service)
    {
        if (service.IsConsumer && node.World.Resources.All(spec => spec.Name != service.Name))
            throw new InvalidOperationException(
                $"The test cluster has no resource {service.Name}. Declare it with {nameof(TestCluster.StartWithConsumersAsync)}.");
        lock (node.World.Gate)
        {
            _services.RemoveAll(earlier => earlier.Name == service.Name && earlier.ExecuteTask is { IsCompleted: true });
            _services.Add(service);
        }
    }

    void IHostedWorkScheduler.Add(ShardCoordinator coordinator)
    {
        lock (node.World.Gate) _coordinators.Add(coordinator);
    }

    Task IHostedWorkScheduler.PauseAsync(ClusterWorkService service, TimeSpan delay, CancellationToken cancellationToken)
    {
        var elapsed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var pause = elapsed.Task.WaitAsync(cancellationToken);
        lock (node.World.Gate)
        {
            _paused.Add(service);
            node.World.Schedule(delay, () =>
            {
                _paused.Remove(service);
                elapsed.SetResult();
            });
        }

        return pause;
    }

    private bool IsInStep(ShardCoordinator coordinator) => !node.IsUp
        || coordinator.HasReactedTo(InMemoryLockService.List(node, new V1.ListLocksRequest { Prefix = coordinator.Layout.Prefix }));

    private bool IsInStep(ClusterWorkService service)
    {
        var token = service.RunningToken;
        var grants = node.LockSessions.Where(session => session.Application == this).SelectMany(each => each.GetCandidacies(service.Name));
        if (!node.IsUp) return token is null || grants.Contains(token);   // A chosen lease outlasts the node.
        var isIdle = _paused.Contains(service) || service.ExecuteTask is { IsCompleted: true };
        if (service.IsConsumer)
        {
            var calls = (node.Consumers?.Calls ?? []).Where(call => call.Application == this && call.Client.ResourceName == service.Name);
            return isIdle ? !calls.Any() : calls.Any(call => call.IsInStepWith(token));
        }

        return isIdle ? !grants.Any() : grants.Contains(token);
    }
}
