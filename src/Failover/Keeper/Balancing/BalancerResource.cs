using System.Diagnostics.CodeAnalysis;
using Membership.Keeper.Resources;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Balancing;

/// <summary>One run of a balancer. It keeps the rules in step with the servers' health and the operator's settings.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The token source has no timer or wait handle, and StopAsync may be repeated.")]
internal sealed class BalancerResource(
    BalancerSettings settings, IReadOnlyList<ServerMonitor> monitors, ServerNotifier notifier, BalancerTable table, BalancerType type,
    RunContext run) : IResource
{
    private static readonly TimeSpan RefreshInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan ForwardingCheckInterval = TimeSpan.FromSeconds(1);

    private readonly TaskCompletionSource<string> _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _forwarding = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _stopping = new();
    private readonly AsyncSignal _changed = new(run.Time);
    private readonly List<Task> _workers = [];   // Added to only by _steering.
    private readonly ConnectionCounter _counter = new(
        settings, RuleLoader.GetTableName(run.Record.Name), table,
        servers => type.Report(new(run.Record.Name, run.Record.StartNumber, servers)), run.Time);
    private TurnJournal? _journal;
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
            await _forwarding.Task.WaitAsync(StartTimeout, run.Time, cancellationToken);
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
        _journal?.Dispose();
        notifier.OnStopped();
        if (await table.ForwardAsync(null) is { } failure) throw new ResourceException(failure);
    }

    /// <summary>The guard of the address has already stopped the traffic.</summary>
    public void ForceStop() => _stopping.CancelAsync().LogOnFailure($"stopping {run.Record.Name}");

    private string? FindObstacle() => FindForwardingObstacle()
        ?? (monitors.FirstOrDefault(static each => !each.HasPrerequisites) is { } monitor
            ? $"the program, user or CA file for the health check of {monitor.Name} is missing on this node"
            : null);

    private string? FindForwardingObstacle() => type.Host.FindDisabledForwarding(settings) is { } sysctl
        ? $"method nat needs IP forwarding, which is off on this node. Set the sysctl {sysctl} to 1"
        : null;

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
        var configured = await WaitForDefinitionAsync(cancellationToken);
        StartWorkers(configured);
        var terms = new RuleTerms(settings);
        List<ServerCondition> reported = [];
        List<PlannedServer> plan = [];
        BalancerRules? rules = null;
        while (true)
        {
            configured = FindDefinition() ?? configured;
            var conditions = monitors.Select(monitor => configured.GetCondition(monitor.Name) with { Failure = monitor.Failure }).ToList();
            var next = PlannedServer.Plan(settings, conditions, type.Host.ListLocalServers(settings));
            if (rules is null || !next.SequenceEqual(plan))
            {
                _counter.OnLoading();
                (plan, rules, reported) = (next, BalancerRules.Forward(terms, next, _journal?.Group), []);
            }

            cancellationToken.ThrowIfCancellationRequested();
            if (await table.ForwardAsync(rules) is { } failure) throw new ResourceException(failure);
            _forwarding.TrySetResult();
            if (!conditions.SequenceEqual(reported)) _counter.OnLoaded(plan, reported = conditions);
            notifier.OnLoaded(plan, conditions);
            await _changed.WaitAsync(RefreshInterval, cancellationToken);
        }
    }

    private void StartWorkers(ConfiguredBalancer configured)
    {
        _journal = TurnJournal.Open(run.Record.Name, settings, table.Memory, run.Log);
        if (_journal is not null) _workers.Add(RunAsync(_journal.RunAsync));
        if (settings.IsNat) _workers.Add(RunAsync(WatchForwardingAsync));
        notifier.Inherit(monitors.Select(monitor => configured.GetCondition(monitor.Name)));
        _workers.AddRange(RunAsync(_counter.RunAsync), RunAsync(notifier.RunAsync));
        foreach (var monitor in monitors)
            _workers.Add(RunAsync(token => monitor.RunAsync(configured.GetCondition(monitor.Name).Failure, _changed.Set, token)));
    }

    /// <summary>A reload of the host's sysctls may turn forwarding off and on again, so one observation is not enough.</summary>
    private async Task WatchForwardingAsync(CancellationToken cancellationToken)
    {
        string? previous = null;
        while (true)
        {
            await Task.Delay(ForwardingCheckInterval, run.Time, cancellationToken);
            var obstacle = FindForwardingObstacle();
            if (obstacle is not null && previous is not null) throw new ResourceException(obstacle);
            previous = obstacle;
        }
    }

    private async Task<ConfiguredBalancer> WaitForDefinitionAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            if (FindDefinition() is { } configured) return configured;
            await _changed.WaitAsync(Timeout.InfiniteTimeSpan, cancellationToken);
        }
    }

    /// <summary>A definition from before this run was granted may lack a drain (I70).</summary>
    private ConfiguredBalancer? FindDefinition() =>
        type.Find(run.Record.Name) is { } configured && configured.Definition.StartNumber >= run.Record.StartNumber ? configured : null;
}
