using Membership.Failover;
using Membership.Virtual;

namespace Membership.Simulation.Soak;

/// <summary>
/// Checks the documented retry backoff: a resource that failed on all nodes is retried after 2 s, 4 s and so on, up to one minute.
/// </summary>
internal sealed class RetryMonitor(World world, SoakSettings settings)
{
    private const long Second = 1_000_000_000;
    private const long FirstPause = 2 * Second;
    private const long PauseMax = 60 * Second;

    /// <summary>An upper bound on the relative difference between a node's clock rate and the simulator's.</summary>
    private const double ClockError = 0.12;

    private readonly RetryState[] _waits = [.. world.Hosts.Select(static _ => new RetryState())];

    /// <summary>The highest number of retries that any one node has observed.</summary>
    public int Retries => _waits.Max(static wait => wait.Retries);

    /// <summary>One node's observations of the failing resource.</summary>
    private sealed class RetryState
    {
        public int Generation { get; set; }

        public ulong Era { get; set; }

        /// <summary>The number of the start after which the resource had failed on all nodes, or 0 while it is not in the failed state.</summary>
        public ulong StartNumber { get; set; }

        public long Since { get; set; }

        /// <summary>The time that the node spent in a working primary view during this wait, in nanoseconds.</summary>
        public long TimeInPrimaryView { get; set; }

        public bool HasViewChanged { get; set; }

        /// <summary>The minimum length of the next backoff pause, based on the retries observed in this view.</summary>
        public long PauseMin { get; set; }

        public int Retries { get; set; }
    }

    /// <summary>Records the resource state that a node reports.</summary>
    public void Observe(Host host, FailoverState state)
    {
        if (!state.IsPrimary || state.Resources.FirstOrDefault(static each => each.Spec.Name == SoakSettings.Broken) is not { } resource)
            return;
        var wait = _waits[host.Position];
        if (wait.Generation != host.Generation) (wait.Generation, wait.StartNumber) = (host.Generation, 0);
        if (wait.Era != state.Place.Era) (wait.Era, wait.HasViewChanged, wait.PauseMin) = (state.Place.Era, true, 0);
        var failed = resource.State == ResourceState.Failed ? resource.StartNumber : 0;
        if (failed == wait.StartNumber) return;
        if (wait.StartNumber != 0) RecordRetry(host, wait);
        (wait.StartNumber, wait.Since, wait.TimeInPrimaryView, wait.HasViewChanged) = (failed, world.Now, 0, false);
    }

    /// <summary>Checks that no retry is overdue. Called every <paramref name="interval"/> nanoseconds.</summary>
    public void Check(long interval)
    {
        foreach (var host in world.Hosts)
        {
            var wait = _waits[host.Position];
            if (wait.StartNumber == 0 || wait.Generation != host.Generation || host.Node is not { Resources.IsPrimary: true } node)
                continue;
            if (node.Replication.LeaseExpiresAt > host.LocalTime) wait.TimeInPrimaryView += interval;

            // A node that joins as the first member may start its own pause just before the others would have ended theirs, which doubles the wait.
            var limit = ((wait.HasViewChanged ? 2 : 1) * PauseMax * (1 + ClockError)) + (2 * interval) + settings.ViewChangeTimeMax;
            if (wait.TimeInPrimaryView > limit) throw CreateViolation(host, $"has seen no retry for {wait.TimeInPrimaryView / Second} s");
        }
    }

    private void RecordRetry(Host host, RetryState wait)
    {
        wait.Retries++;
        if (wait.HasViewChanged || wait.Since < settings.Faults[0].At) return;
        var pause = world.Now - wait.Since;
        // With disruptive faults, this node may learn of a failure much later than the first member does.
        var isLossy = settings.Faults.Any(static fault => fault.IsDisruptive);
        if (pause < (wait.PauseMin * (1 - ClockError)) - (isLossy ? settings.ViewChangeTimeMax : Second))
            throw CreateViolation(host, $"saw a retry after {pause / 1e9:F1} s although the backoff had grown to {wait.PauseMin / Second} s");
        wait.PauseMin = Math.Min(2 * Math.Max(wait.PauseMin, FirstPause), PauseMax);
    }

    private static InvariantViolationException CreateViolation(Host host, string observation) =>
        new("retry backoff", $"{SoakSettings.Broken} has failed on all nodes, and node {host.Id} {observation}");
}
