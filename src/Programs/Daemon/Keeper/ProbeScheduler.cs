using Membership.Daemon.Resources;
using Membership.Daemon.Ring;
using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Keeper;

/// <summary>
/// Runs the probes (health checks) of all resources on this host, including resources that run elsewhere, and reports the failing probes to
/// the node.
/// </summary>
/// <param name="host">Runs work on the ring thread.</param>
/// <param name="states">Provides the active resource definitions.</param>
/// <param name="keeper">Runs the probes outside the daemon's sandbox.</param>
/// <param name="status">Gets the verdicts before the node does, so that a stop that they cause finds them there.</param>
/// <param name="time">The clock that schedules the probes.</param>
internal sealed class ProbeScheduler(
    NodeId self, RingHost host, ResourceHistory states, KeeperProbeClient keeper, KeeperStatus status, TimeProvider time)
{
    private static readonly TimeSpan PeriodMin = TimeSpan.FromMilliseconds(100);

    /// <summary>The longest time until a probe without a result runs again.</summary>
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(2);

    private readonly ProbeFailureTracker _tracker = new(probe =>
        states.Current?.State.Resources.Any(resource => resource.Owner == self && resource.Spec.Probes.Contains(probe)) == true);

    /// <summary>The next or current run of each probe. Its result says whether the probe fails, and when the next run is due.</summary>
    private readonly Dictionary<string, Task<(bool? Fails, TimeSpan NextAt)>> _runs = [];

    private TimeSpan Now => time.GetElapsedTime(0);

    /// <summary>Runs the probes periodically until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            await keeper.FirstConnection.WaitAsync(cancellationToken);   // no resource can start on this node before a keeper connects
            var change = Task.CompletedTask;
            while (true)
            {
                await Task.WhenAny([change, .. _runs.Values]);
                cancellationToken.ThrowIfCancellationRequested();
                if (change.IsCompleted) change = WaitForOtherProbesAsync(ListProbes().ToHashSet(), cancellationToken);
                await CollectResultsAsync(cancellationToken);
            }
        }
        catch (Exception exception) when (exception is OperationCanceledException or RingStoppedException)
        {
            // The daemon is stopping.
        }
    }

    private async Task WaitForOtherProbesAsync(HashSet<string> known, CancellationToken cancellationToken)
    {
        while ((states.Current?.Revision ?? 0) is var seen && known.SetEquals(ListProbes()))
            await states.WaitForNewerRevisionAsync(seen, cancellationToken);
    }

    private IEnumerable<string> ListProbes() => (states.Current?.State.Resources ?? []).SelectMany(static resource => resource.Spec.Probes);

    private async Task CollectResultsAsync(CancellationToken cancellationToken)
    {
        var probes = ListProbes().ToHashSet();
        foreach (var (removed, _) in _runs.Where(run => run.Value.IsCompleted && !probes.Contains(run.Key)).ToList()) _runs.Remove(removed);
        List<(string Probe, bool? Fails)> outcomes = [];
        foreach (var probe in probes.Order(StringComparer.Ordinal))
        {
            if (_runs.TryGetValue(probe, out var run) && !run.IsCompleted)
            {
                outcomes.Add((probe, null));
                continue;
            }

            var (fails, nextAt) = run is null ? (null, Now) : await run;
            _runs[probe] = RunOnceAsync(probe, nextAt, cancellationToken);
            outcomes.Add((probe, fails));
        }

        var hasChanged = _tracker.ApplyProbeResults(outcomes);
        status.ConfirmedProbes = _tracker.ConfirmedProbes;
        if (!hasChanged) return;
        var failed = _tracker.FailedProbes;
        await host.InvokeAsync(loop => loop.Node.OnProbes(loop.Now, failed, loop), cancellationToken);
    }

    /// <summary>The result is null if the keeper is disconnected or frozen.</summary>
    private async Task<(bool? Fails, TimeSpan NextAt)> RunOnceAsync(string text, TimeSpan at, CancellationToken cancellationToken)
    {
        if (at - Now is { Ticks: > 0 } wait) await Task.Delay(wait, time, cancellationToken);
        if (!ListProbes().Contains(text)) return (null, Now);
        var probe = ResourceProbe.Parse(text);
        var every = TimeSpan.FromMilliseconds(probe.EveryMs);
        var nextAt = Now + (every > PeriodMin ? every : PeriodMin);
        var fails = !probe.RunsOn(self) ? false : !await keeper.RunProbeAsync(probe, cancellationToken);

        // A start may be waiting for the result.
        return (fails, fails is null && Now + RetryInterval < nextAt ? Now + RetryInterval : nextAt);
    }
}
