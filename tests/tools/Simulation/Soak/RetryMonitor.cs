using Membership.Failover;
using Membership.Virtual;

namespace Membership.Simulation.Soak;

/// <summary>
/// Checks the documented pace of retries: a resource that failed everywhere is tried again after 2 s, 4 s and so on up to a minute.
/// </summary>
internal sealed class RetryMonitor(World world, SoakSettings settings)
{
    private const long Second = 1_000_000_000;
    private const long FirstPause = 2 * Second;
    private const long PauseMax = 60 * Second;

    /// <summary>The clocks of the nodes differ from the simulator's by less than this share.</summary>
    private const double ClockError = 0.12;

    private readonly Wait[] _waits = [.. world.Hosts.Select(static _ => new Wait())];

    /// <summary>Retries seen by the node that saw most.</summary>
    public int Retries => _waits.Max(static wait => wait.Retries);

    /// <summary>What one node has seen of the resource.</summary>
    private sealed class Wait
    {
        public int Generation { get; set; }

        public ulong Era { get; set; }

        /// <summary>Of the start after which it had failed everywhere; 0 while it is not failed.</summary>
        public ulong StartNumber { get; set; }

        public long Since { get; set; }

        /// <summary>Nanoseconds of this wait that the node spent in a working primary view.</summary>
        public long InPrimary { get; set; }

        public bool HasViewChanged { get; set; }

        /// <summary>The next pause is at least this long, as far as retries in this view show.</summary>
        public long PauseMin { get; set; }

        public int Retries { get; set; }
    }

    /// <summary>A node reports the state of the resources.</summary>
    public void Observe(Host host, FailoverState state)
    {
        if (!state.IsPrimary || state.Resources.FirstOrDefault(static each => each.Spec.Name == SoakSettings.Broken) is not { } resource)
            return;
        var wait = _waits[host.Position];
        if (wait.Generation != host.Generation) (wait.Generation, wait.StartNumber) = (host.Generation, 0);
        if (wait.Era != state.Place.Era) (wait.Era, wait.HasViewChanged, wait.PauseMin) = (state.Place.Era, true, 0);
        var failed = resource.State == ResourceState.Failed ? resource.StartNumber : 0;
        if (failed == wait.StartNumber) return;
        if (wait.StartNumber != 0) Retried(host, wait);
        (wait.StartNumber, wait.Since, wait.InPrimary, wait.HasViewChanged) = (failed, world.Now, 0, false);
    }

    /// <summary>Called every <paramref name="interval"/> nanoseconds: no retry is overdue.</summary>
    public void Check(long interval)
    {
        foreach (var host in world.Hosts)
        {
            var wait = _waits[host.Position];
            if (wait.StartNumber == 0 || wait.Generation != host.Generation || host.Node is not { Resources.IsPrimary: true } node)
                continue;
            if (node.Replication.LeaseExpiresAt > host.Local) wait.InPrimary += interval;

            // A node that joins as the first member may begin a pause of its own just before the others would have ended theirs.
            var limit = ((wait.HasViewChanged ? 2 : 1) * PauseMax * (1 + ClockError)) + (2 * interval) + settings.ViewChange;
            if (wait.InPrimary > limit) throw Broken(host, $"has seen no retry for {wait.InPrimary / Second} s");
        }
    }

    private void Retried(Host host, Wait wait)
    {
        wait.Retries++;
        if (wait.HasViewChanged || wait.Since < settings.Faults[0].At) return;
        var pause = world.Now - wait.Since;
        // Then this node may hear of a failure much later than the first member.
        var isLossy = settings.Faults.Any(static fault => fault.Disrupts);
        if (pause < (wait.PauseMin * (1 - ClockError)) - (isLossy ? settings.ViewChange : Second))
            throw Broken(host, $"saw a retry after {pause / 1e9:F1} s where the pause had grown to {wait.PauseMin / Second} s");
        wait.PauseMin = Math.Min(2 * Math.Max(wait.PauseMin, FirstPause), PauseMax);
    }

    private static PromiseBrokenException Broken(Host host, string what) =>
        new("retry pace", $"{SoakSettings.Broken} has failed everywhere, and node {host.Id} {what}");
}
