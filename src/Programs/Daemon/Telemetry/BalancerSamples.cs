using Membership.Daemon.Balancing;
using Membership.V1;

namespace Membership.Daemon.Telemetry;

/// <summary>Produces one sample for each server of each running balancer. A node without quorum exports none.</summary>
internal static class BalancerSamples
{
    public static IEnumerable<Sample> HealthSamples(TelemetrySnapshot s) =>
        Collect(s, static server => server.Health switch { BalancerServerHealth.Up => 1, BalancerServerHealth.Down => 0, _ => null });

    public static IEnumerable<Sample> WeightSamples(TelemetrySnapshot s) => Collect(s, static server => server.Serving ? server.Weight : 0);

    public static IEnumerable<Sample> ConnectionSamples(TelemetrySnapshot s) => Collect(s, static server => server.Connections);

    private static IEnumerable<Sample> Collect(TelemetrySnapshot s, Func<BalancerServer, double?> getValue)
    {
        foreach (var (name, balancer) in BalancerStatusMapper.ListObserved(s.Ring.Resources.State))
        {
            foreach (var server in balancer.Servers)
            {
                if (getValue(server) is { } value)
                    yield return Sample.Create(value, new Label("resource", name), new Label("server", server.Name));
            }
        }
    }
}
