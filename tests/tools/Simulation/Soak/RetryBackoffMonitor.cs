using Membership.Failover;
using Membership.Virtual;

namespace Membership.Simulation.Soak;

/// <summary>
/// Checks the documented retry backoff: a resource that failed on all nodes is retried after 2 s, 4 s and so on, up to one minute.
/// </summary>
internal sealed class RetryBackoffMonitor(SimulatedCluster world, SoakSettings settings)
{
    private const long Second = 1_000_000_000;
    private const long InitialBackoff = 2 * Second;
    private const long MaxBackoff = 60 * Second;

    /// <summary>An upper bound on the relative difference between a node's clock rate and the simulator's.</summary>
    private const double MaxClockDrift = 0.12;

    private readonly RetryState[] _retryStates = [.. world.Hosts.Select(static _ => new RetryState())];

    /// <summary>The highest number of retries that any one node has observed.</summary>
    public int HighestRetryCount => _retryStates.Max(static wait => wait.RetryCount);

    /// <summary>One node's observations of the failing resource.</summary>
    private sealed class RetryState
    {
        public int Generation { get; set; }

        public ulong Era { get; set; }

        /// <summary>
        /// The number of the start after which the resource had failed on all nodes, or 0 while it is not in the failed state.
        /// </summary>
        public ulong StartNumber { get; set; }

        public long WaitStartTime { get; set; }

        /// <summary>The time that the node spent in a working primary view during this wait, in nanoseconds.</summary>
        public long TimeInPrimaryView { get; set; }

        public bool HasViewChanged { get; set; }

        /// <summary>The minimum length of the next backoff pause, based on the retries observed in this view.</summary>
        public long MinNextBackoff { get; set; }

        public int RetryCount { get; set; }
    }

    /// <summary>Records the resource state that a node reports.</summary>
    public void Observe(SimulatedHost host, FailoverState state)
    {
        if (!state.IsPrimary
            || state.Resources.FirstOrDefault(static each => each.Spec.Name == SoakSettings.AlwaysFailingResourceName) is not { } resource)
            return;
        var wait = _retryStates[host.NodeIndex];
        if (wait.Generation != host.DaemonGeneration) (wait.Generation, wait.StartNumber) = (host.DaemonGeneration, 0);
        var isNewView = wait.Era != state.Position.Era;
        if (isNewView) (wait.Era, wait.HasViewChanged, wait.MinNextBackoff) = (state.Position.Era, true, 0);
        var failed = resource.State == ResourceState.Failed ? resource.StartNumber : 0;
        if (failed == wait.StartNumber) return;
        if (wait.StartNumber != 0) RecordRetry(host, wait);

        // A wait that a joining node finds in the table can end without a retry, when that node's keeper answers.
        (wait.StartNumber, wait.WaitStartTime, wait.TimeInPrimaryView, wait.HasViewChanged) = (failed, world.Now, 0, isNewView);
    }

    /// <summary>Checks that no retry is overdue. Called every <paramref name="interval"/> nanoseconds.</summary>
    public void Check(long interval)
    {
        foreach (var host in world.Hosts)
        {
            var wait = _retryStates[host.NodeIndex];
            if (wait.StartNumber == 0 || wait.Generation != host.DaemonGeneration || host.Node is not { Resources.IsPrimary: true } node)
                continue;
            if (node.Replication.LeaseExpiresAt > host.LocalTime) wait.TimeInPrimaryView += interval;

            // A node that joins as the first member may start its own pause just before the others would have ended theirs, which doubles
            // the wait.
            var limit = ((wait.HasViewChanged ? 2 : 1) * MaxBackoff * (1 + MaxClockDrift)) + (2 * interval) + settings.ViewChangeTimeMax;
            if (wait.TimeInPrimaryView > limit) throw CreateViolation(host, $"has seen no retry for {wait.TimeInPrimaryView / Second} s");
        }
    }

    private void RecordRetry(SimulatedHost host, RetryState wait)
    {
        wait.RetryCount++;
        if (wait.HasViewChanged || wait.WaitStartTime < settings.Faults[0].At) return;
        var pause = world.Now - wait.WaitStartTime;
        // With disruptive faults, this node may learn of a failure much later than the first member does.
        var isLossy = settings.Faults.Any(static fault => fault.IsDisruptive);
        if (pause < (wait.MinNextBackoff * (1 - MaxClockDrift)) - (isLossy ? settings.ViewChangeTimeMax : Second))
            throw CreateViolation(
                host, $"saw a retry after {pause / 1e9:F1} s although the backoff had grown to {wait.MinNextBackoff / Second} s");
        wait.MinNextBackoff = Math.Min(2 * Math.Max(wait.MinNextBackoff, InitialBackoff), MaxBackoff);
    }

    private static InvariantViolationException CreateViolation(SimulatedHost host, string observation) =>
        new("retry backoff", $"{SoakSettings.AlwaysFailingResourceName} has failed on all nodes, and node {host.Id} {observation}");
}
