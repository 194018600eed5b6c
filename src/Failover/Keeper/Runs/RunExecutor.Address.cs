using Membership.KeeperContract;

namespace Membership.Keeper.Runs;

/// <content>The health check of an address, which tests the service behind it.</content>
internal sealed partial class RunExecutor
{
    private static readonly TimeSpan RestartPollInterval = TimeSpan.FromMilliseconds(200);

    private readonly RestartWatch _restart = new(services.Time);

    /// <summary>Returns the run of a resource on this node, or null.</summary>
    public required Func<string, RunExecutor?> FindRun { get; init; }

    /// <summary>
    /// Checks the resource. The failure of an address is withheld while a unit of its group is restarted outside the cluster, and for one
    /// start timeout afterwards, because a move would cancel that restart.
    /// </summary>
    private async Task<HealthCheckResult> CheckBetweenRestartsAsync()
    {
        var result = await CheckOnceAsync();
        if (result.Health is not Health.Unhealthy) return result;

        // A unit may close its port long before its own next check. A start is checked too often to ask each time.
        if (run.Record.State is RunState.Running)
            await Task.WhenAll(ListGroupUnits().Select(static unit => unit.AwaitNewCheckAsync())).WaitAsync(_cancelled.Token);
        while (result.Health is Health.Unhealthy && !hold.IsSet
            && ListGroupUnits().Any(unit => unit._restart.WasRestartingWithin(StartTimeout)))
        {
            await Task.Delay(RestartPollInterval, services.Time, _cancelled.Token);
            result = await CheckOnceAsync();
        }

        return result;
    }

    private Task<HealthCheckResult> CheckOnceAsync() =>
        _restart.ObserveAsync(() => _checkWatch.MeasureAsync(() => _resource.CheckHealthAsync(_cancelled.Token)));

    /// <summary>A run that is ending gets no further check.</summary>
    private async Task AwaitNewCheckAsync() =>
        await _restart.RequestCheckAsync().WaitAsync(_cancelled.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private IEnumerable<RunExecutor> ListGroupUnits() => services.Addresses.ListGroupUnits(run.Record.Name).Select(FindRun)
        .OfType<RunExecutor>().Where(static unit => unit.Run.Record.State is RunState.Running);

    /// <summary>For an address with a standby check, the service behind it is a prerequisite, so its return clears the failure.</summary>
    private bool HasPrerequisites() =>
        _resource.HasPrerequisites && services.Addresses.FindCheck(run.Record.Name) is not { IsFailing: true };
}
