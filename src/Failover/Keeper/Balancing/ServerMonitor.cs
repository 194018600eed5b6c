using System.Net;
using Membership.Keeper.HealthChecks;
using Membership.Keeper.Processes;
using Membership.Keeper.Resources;
using Membership.KeeperContract;

namespace Membership.Keeper.Balancing;

/// <summary>Runs the health check of one server of a balancer.</summary>
internal sealed class ServerMonitor
{
    /// <summary>The text is replicated for every server, so it is kept short.</summary>
    private const int FailureLengthMax = 120;

    private readonly (IHealthCheck Check, HealthSettings Settings)? _health;
    private readonly Action<string> _log;
    private readonly TimeProvider _time;
    private volatile string? _failure;

    /// <exception cref="ResourceException">The settings of the check are invalid.</exception>
    public ServerMonitor(BalancerSettings balancer, ServerSettings server, int index, RunContext run, ChildProcesses children)
    {
        (Name, _log, _time) = (server.Name, run.Log, run.Time);
        if ((server.Check ?? balancer.ServerCheck) is not { Health: { } health } check) return;
        var target = new IPEndPoint(IPAddress.Parse(check.Address ?? server.Address), check.Port ?? server.Port ?? balancer.FirstPort);
        health = health with
        {
            Http = health.Http is null ? null : $"http://{target}{health.Http}",
            Https = health.Https is null ? null : $"https://{target}{health.Https}",
            Tcp = health.Tcp is null ? null : $"{target}",
        };
        health.Validate();
        Dictionary<string, string> environment = new() { ["MEMBERSHIP_SERVER"] = server.Address, ["MEMBERSHIP_PORT"] = $"{target.Port}" };
        _health = (
            health.Command is { } command
                ? new CommandCheck(
                    command, new ResourceCommonSettings(health, Environment: environment), run.MarkerVariable, children,
                    () => run.OpenCommandOutput($"check{index}"), _time)
                : check.Dns is { } question ? new DnsCheck(target, question, _time)
                : check.SmtpName is { } name ? new SmtpCheck(health.GetUrl(), name)
                : ResourceFactory.CreateNetworkCheck(health, _time),
            health);
    }

    public string Name { get; }

    /// <summary>See <see cref="ServerCondition.Failure"/>. Thread-safe.</summary>
    public string? Failure => _failure;

    public bool HasPrerequisites => _health?.Check.HasPrerequisites ?? true;

    /// <summary>Checks the server until cancelled. Returns at once if it has no check.</summary>
    /// <param name="inherited">The previous director's verdict. Without one, the first check decides alone.</param>
    /// <param name="onChange">Called when the verdict has changed.</param>
    public async Task RunAsync(string? inherited, Action onChange, CancellationToken cancellationToken)
    {
        if (_health is not var (check, settings)) return;
        _failure = inherited;
        await Task.Yield();
        var runner = new HealthMonitor(check, settings, _time, _log);
        var verdict = inherited is null ? null : new HealthVerdict(IsPassing: inherited.Length == 0);
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(settings.EveryMs), _time);
        try
        {
            do
            {
                var failure = await runner.CheckOnceAsync(cancellationToken);
                var wasPassing = verdict?.IsPassing;
                verdict = verdict?.After(failure, settings) ?? new HealthVerdict(IsPassing: failure is null);
                if (verdict.IsPassing) _failure = "";
                else if (failure is not null) _failure = SingleLineText.Sanitize(failure.Result, FailureLengthMax);
                if (verdict.IsPassing == wasPassing) continue;
                _log(verdict.IsPassing ? $"server {Name} is up" : $"server {Name} is down: {check.Target}: {failure?.Result}");
                onChange();
            }
            while (await timer.WaitForNextTickAsync(cancellationToken));
        }
        finally
        {
            await check.CleanUpAsync();
        }
    }
}
