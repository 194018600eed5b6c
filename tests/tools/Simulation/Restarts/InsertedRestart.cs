using Membership.Simulation.Runs;
using Membership.Virtual;

namespace Membership.Simulation.Restarts;

/// <summary>An orderly restart of one daemon, which runs beside the steps of a plan.</summary>
/// <param name="pause">The time from the end of one daemon to the start of the next.</param>
internal sealed class InsertedRestart(SimulatedCluster world, SimulatedHost host, long pause)
{
    private const long PollInterval = SimulationRun.Second / 50;

    public bool IsPending { get; private set; }

    /// <summary>When the daemon was asked to restart; null if that has not happened.</summary>
    public long? BeganAt { get; private set; }

    /// <summary>The size of the daemon's view at that time.</summary>
    public int? MemberCount { get; private set; }

    /// <summary>When the next daemon was due.</summary>
    public long EndedAt { get; private set; }

    public void ScheduleAfter(long delay)
    {
        IsPending = true;
        world.ScheduleAt(world.Now + delay, Begin);
    }

    private void Begin()
    {
        IsPending = host is { IsRunning: true, IsLeaving: false };
        if (!IsPending) return;
        (BeganAt, MemberCount) = (world.Now, host.LastRegularView?.Members.Count);
        world.TraceSink?.Invoke($"---- the daemon of node {host.Id} restarts");
        host.StopForRestart();
        AwaitExit(world.Now);
    }

    private void AwaitExit(long began)
    {
        if (host.IsLeaving) world.ScheduleAt(world.Now + PollInterval, () => AwaitExit(began));
        else world.ScheduleAt(world.Now + pause, () => StartNext(began));
    }

    private void StartNext(long began)
    {
        (IsPending, EndedAt) = (false, world.Now);
        if (!host.WasOffSince(began)) host.Start(hasDisk: true);
    }
}
