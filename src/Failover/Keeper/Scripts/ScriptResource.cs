using Membership.Keeper.Processes;
using Membership.Keeper.Resources;
using Membership.Keeper.Services;
using Membership.Keeper.Systemd;

namespace Membership.Keeper.Scripts;

/// <summary>The <c>script</c> resource type: an init.d script, or a resource script written for heartbeat.</summary>
/// <remarks>
/// systemd may run the service of an init.d script. If that unit is masked, Debian's init script functions exit with code 0 for every
/// action, without doing anything.
/// </remarks>
internal sealed class ScriptResource(ScriptService script, ScriptSettings settings, RunContext run, KeeperServices services)
    : ServiceResource(settings, script.Environment, run, services)
{
    protected override IServiceCommands Service => script;

    private string MaskedMessage =>
        $"its unit {script.Unit} is masked on this node, so its init.d script does nothing. Run: systemctl unmask {script.Unit}";

    public override async Task<HealthCheckResult> CheckHealthAsync(CancellationToken cancellationToken)
    {
        await FindUnitOnceAsync(cancellationToken);
        var status = await QueryStatusAsync(cancellationToken);
        var message = $"{script.Name} {status.Description}";

        // A script also reports "not running" for a service that still has processes but does not work, or is still coming up.
        if (status.State == ServiceState.Stopped) return new HealthCheckResult(Health.Unhealthy, message) { IsStopped = !HasProcesses };
        if (status.State != ServiceState.Running) return new HealthCheckResult(Health.NoResponse, message);
        if (MayHaveBeenRestartedByHand) await FindUnitAgainAsync(cancellationToken);

        // In the common case that the service has processes, systemd is not queried.
        return !HasProcesses && await QueryIsMaskedAsync(cancellationToken)
            ? new HealthCheckResult(Health.Exited, $"{script.Name} reports that it is running, but it is not: {MaskedMessage}")
            : HealthCheckResult.Healthy;
    }

    public override void SetChecks(string json) => SetTimeouts(ScriptSettings.Parse(json));

    protected override async Task CheckCanStartAsync(CancellationToken cancellationToken)
    {
        if (await QueryIsMaskedAsync(cancellationToken)) throw new ResourceException($"{script.Name} cannot be started: {MaskedMessage}");
    }

    protected override async Task<string?> ConfirmStartAsync(ExitStatus exitStatus, CancellationToken cancellationToken)
    {
        await FindUnitOnceAsync(cancellationToken);
        return exitStatus.IsSuccess ? null : DescribeFailedStartCommand(exitStatus);
    }

    protected override void OnUnitWithoutProcesses(IReadOnlyList<string> runningParts)
    {
        if (runningParts.Count == 0) Units.Clear();   // The script stops the service, not systemd.
    }

    protected override async Task FindUnitsToStopAsync()
    {
        await FindUnitWithRetryAsync();
        if (MayHaveBeenRestartedByHand) await FindUnitAgainAsync(CancellationToken.None);
        else if (Units.Members.Count > 0) _ = await DiscoverUnitsAsync(CancellationToken.None);
    }

    protected override async Task<bool> EvaluateIneffectiveStopAsync(ServiceStatus status, ExitStatus? exitStatus, bool isLastAttempt)
    {
        var isMasked = exitStatus is not null && status.State == ServiceState.Running && await QueryIsMaskedAsync(CancellationToken.None);

        // A masked script does nothing. A service with processes is stopped by killing them next; one without, such as a mount, stays
        // active.
        if (isMasked && (HasProcesses || HadProcesses)) return true;
        if (!isLastAttempt) return false;
        if (isMasked) throw new ResourceException($"{script.Name} cannot stop what it started: {MaskedMessage}");

        // A power cut would not repair a status action that gives no answer after a successful stop.
        throw status.State == ServiceState.Unknown && exitStatus is { IsSuccess: true }
            ? new StopException(StopObstacle.SurvivesFencing, DescribeFailedStop(status))
            : new ResourceException(DescribeFailedStop(status));
    }

    private async Task<bool> QueryIsMaskedAsync(CancellationToken cancellationToken) =>
        script.Unit is { } unit
        && (await Commands.QueryTextAsync(SystemdService.BuildLoadStateQuery(unit), cancellationToken))?.Trim() == "masked";
}
