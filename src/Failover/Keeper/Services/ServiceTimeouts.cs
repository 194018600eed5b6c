using Membership.Keeper.Systemd;

namespace Membership.Keeper.Services;

/// <summary>A service's timeouts: the configured ones, or else the longer of the cluster's default and its units' own.</summary>
/// <param name="getConfiguredStop">Returns the present <c>stop_timeout</c> of a unit, or null if it has none.</param>
internal sealed class ServiceTimeouts(
    IServiceTimeouts settings, UnitSet units, ServiceCommandRunner commands, Func<TimeSpan?> getConfiguredStop)
{
    private static readonly TimeSpan StopDefault = TimeSpan.FromMilliseconds(ResourceDefaults.StopTimeoutMs);

    private UnitTimeouts? _ofSystemd;

    public TimeSpan Start => TimeSpan.FromMilliseconds(settings.StartTimeoutMs) is var configured
        && settings is SystemdSettings { ConfiguredStartTimeoutMs: null }
            ? UnitTimeouts.ChooseDefault(configured, units.Own.Select(static unit => unit.Timeouts.Start), _ofSystemd?.Start)
            : configured;

    /// <param name="requested">The timeout that the daemon sent. It does not say whether the file names the default or omits it.</param>
    public TimeSpan GetStop(TimeSpan requested) => requested == StopDefault && settings is SystemdSettings
        ? getConfiguredStop()
            ?? UnitTimeouts.ChooseDefault(requested, units.Members.Select(static unit => unit.Timeouts.Stop), _ofSystemd?.Stop)
        : requested;

    /// <summary>Asks systemd for its defaults, if a unit has a long timeout that may merely be one of them.</summary>
    public async Task LearnDefaultsAsync(CancellationToken cancellationToken)
    {
        if (_ofSystemd is null && (Start.TotalMilliseconds > settings.StartTimeoutMs || GetStop(StopDefault) > StopDefault)
            && await commands.QueryTextAsync(UnitTimeouts.DefaultsQuery, cancellationToken) is { } text)
            _ofSystemd = UnitTimeouts.ParseDefaults(text);
    }
}
