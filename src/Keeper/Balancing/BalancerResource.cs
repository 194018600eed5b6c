using System.Diagnostics.CodeAnalysis;
using Membership.Keeper.Resources;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Balancing;

/// <summary>One hold of a balancer. It keeps the rules in step with the servers' health and the operator's settings.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The token source has no timer or wait handle, and StopAsync may be repeated.")]
internal sealed class BalancerResource(
    BalancerSettings settings, IReadOnlyList<ServerMonitor> monitors, BalancerTable table, BalancerType type, HoldContext hold) : IResource
{
    private static readonly TimeSpan RefreshInterval = TimeSpan.FromSeconds(5);

    private readonly TaskCompletionSource<string> _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _forwarding = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _stopping = new();
    private readonly AsyncSignal _changed = new(hold.Time);
    private readonly List<Task> _workers = [];   // Added to only by _steering.
    private readonly ConnectionCounter _counter = new(
        settings, RuleLoader.GetTableName(hold.Record.Name), servers => type.Report(new(hold.Record.Name, hold.Record.Hold, servers)),
        hold.Time);
    private Task? _steering;

    public TimeSpan? HealthCheckInterval => null;

    public TimeSpan StartTimeout => TimeSpan.FromSeconds(60);

    public Task<string> Ended => _ended.Task;

    public ProcessKey? MainProcess => null;

    public bool HasPrerequisites => RuleLoader.NftPath is not null && FindObstacle() is null;

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        if (FindObstacle() is { } obstacle) throw new ResourceException(obstacle);
        _steering = RunAsync(SteerAsync);
        try
        {
            await _forwarding.Task.WaitAsync(StartTimeout, hold.Time, cancellationToken);
        }
        catch (TimeoutException)
        {
            throw new ResourceException($"the daemon did not send the state of the servers within {StartTimeout.TotalSeconds} s");
        }
    }

    public void Adopt(ProcessKey? mainProcess) => _steering = RunAsync(SteerAsync);

    public Task<HealthCheckResult> CheckHealthAsync(CancellationToken cancellationToken) => Task.FromResult(HealthCheckResult.Healthy);

    public async Task StopAsync(TimeSpan timeout)
    {
        await _stopping.CancelAsync();
        if (_steering is null) return;
        await _steering;
        type.Configured -= _changed.Set;
        await Task.WhenAll(_workers);
        if (await table.ForwardAsync(null) is { } failure) throw new ResourceException(failure);
    }

    /// <summary>The guard of the address has already stopped the traffic.</summary>
    public void ForceStop() => _stopping.CancelAsync().LogOnFailure($"stopping {hold.Record.Name}");

    private string? FindObstacle()
    {
        var forwarding = settings.IsIpv6 ? "net/ipv6/conf/all/forwarding" : "net/ipv4/ip_forward";
        if (settings.IsNat && File.ReadAllText($"/proc/sys/{forwarding}") is ['0', ..])
            return $"method nat needs IP forwarding, which is off on this node. Set the sysctl {forwarding.Replace('/', '.')} to 1";
        return monitors.FirstOrDefault(static each => !each.HasPrerequisites) is { } monitor
            ? $"the program, user or CA file for the health check of {monitor.Name} is missing on this node"
            : null;
    }

    /// <summary>Runs work until the stop. Its failure fails the resource.</summary>
    private async Task RunAsync(Func<CancellationToken, Task> work)
    {
        try
        {
            await work(_stopping.Token);
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            // The resource is stopping.
        }
        catch (Exception e)
        {
            _ended.TrySetResult(e is ResourceException ? e.Message : $"failed because of an internal error; please report it: {e}");
        }
    }

    private async Task SteerAsync(CancellationToken cancellationToken)
    {
        type.Configured += _changed.Set;
        var definition = await WaitForDefinitionAsync(cancellationToken);
        _workers.Add(RunAsync(_counter.RunAsync));
        foreach (var monitor in monitors)
            _workers.Add(RunAsync(token => monitor.RunAsync(GetCondition(definition, monitor).Failure, _changed.Set, token)));

        List<ServerCondition> reported = [];
        List<PlannedServer> plan = [];
        BalancerRules? rules = null;
        while (true)
        {
            definition = FindDefinition() ?? definition;
            var conditions = monitors.Select(monitor => GetCondition(definition, monitor) with { Failure = monitor.Failure }).ToList();
            var next = PlannedServer.Plan(settings, conditions);
            if (rules is null || !next.SequenceEqual(plan))
            {
                _counter.OnLoading();
                (plan, rules) = (next, new BalancerRules(settings, next));
            }

            cancellationToken.ThrowIfCancellationRequested();
            if (await table.ForwardAsync(rules) is { } failure) throw new ResourceException(failure);
            _forwarding.TrySetResult();
            if (!conditions.SequenceEqual(reported)) _counter.OnLoaded(plan, reported = conditions);
            await _changed.WaitAsync(RefreshInterval, cancellationToken);
        }
    }

    private async Task<BalancerDefinition> WaitForDefinitionAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            if (FindDefinition() is { } definition) return definition;
            await _changed.WaitAsync(Timeout.InfiniteTimeSpan, cancellationToken);
        }
    }

    /// <summary>A definition from before this hold was granted may lack a drain (I70).</summary>
    private BalancerDefinition? FindDefinition() =>
        type.FindDefinition(hold.Record.Name) is { } definition && definition.Hold >= hold.Record.Hold ? definition : null;

    private static ServerCondition GetCondition(BalancerDefinition definition, ServerMonitor monitor) =>
        definition.Servers.FirstOrDefault(each => each.Name == monitor.Name) ?? new ServerCondition(monitor.Name);
}
