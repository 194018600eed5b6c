using Membership.Configuration;
using Membership.Daemon.Ring;
using Membership.Daemon.Witness.Client;

namespace Membership.Daemon.Resources;

/// <summary>
/// Runs the probes (health checks) of all resources on this host, including resources that run elsewhere, and reports the failing probes to
/// the node.
/// </summary>
/// <param name="host">Runs work on the ring thread.</param>
/// <param name="states">Provides the active resource definitions.</param>
/// <param name="keeper">Runs the probes outside the daemon's sandbox.</param>
/// <param name="time">The clock that schedules the probe rounds.</param>
internal sealed class ProbeScheduler(RingHost host, ResourceHistory states, KeeperProbeClient keeper, TimeProvider time)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    private readonly ProbeFailureTracker _tracker = new();

    /// <summary>Runs the probes periodically until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            await keeper.FirstConnection.WaitAsync(cancellationToken);   // no resource can start on this node before a keeper connects
            var timer = new HousekeepingTimer(Interval, time);
            while (true)
            {
                var probes = (states.Current?.State.Resources ?? [])
                    .SelectMany(static resource => resource.Spec.Probes)
                    .Distinct()
                    .Order(StringComparer.Ordinal)
                    .ToList();
                if (probes.Count > 0 || _tracker.FailedProbes.Count > 0) await RunProbeRoundAsync(probes, cancellationToken);
                await timer.WaitForNextTickAsync(cancellationToken);
            }
        }
        catch (Exception exception) when (exception is OperationCanceledException or RingStoppedException)
        {
            // The daemon is stopping.
        }
    }

    private async Task RunProbeRoundAsync(List<string> probes, CancellationToken cancellationToken)
    {
        if (!_tracker.ApplyProbeResults(
            await Task.WhenAll(probes.Select(async probe => (probe, await IsProbeFailingAsync(probe, cancellationToken))))))
            return;
        var failed = _tracker.FailedProbes;
        await host.InvokeAsync(loop => loop.Node.OnProbes(loop.Now, failed, loop), cancellationToken);
    }

    /// <summary>
    /// Returns whether a probe fails, or null if the keeper is disconnected or frozen. With a keeper too old to support probes, the daemon
    /// runs the probe itself.
    /// </summary>
    private async Task<bool?> IsProbeFailingAsync(string probe, CancellationToken cancellationToken) => keeper.IsKeeperTooOldForProbes
        ? await HeuristicsRunner.RunAsync(new HeuristicsOptions([probe.Split(' ')], Timeout), time, cancellationToken) is not null
        : !await keeper.RunProbeAsync(probe.Split(' '), Timeout, cancellationToken);
}
