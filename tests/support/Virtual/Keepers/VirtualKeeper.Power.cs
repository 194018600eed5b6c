using Membership.KeeperContract;

namespace Membership.Virtual;

/// <content>
/// Fences other hosts and feeds this host's watchdog, both subject to the lease.
/// </content>
internal sealed partial class VirtualKeeper
{
    private readonly List<FenceAgentRun> _fenceAgents = [];
    private int _watchdogLoopGeneration;   // generation of the loop that feeds the watchdog

    /// <summary>A running fence agent that executes one fencing action.</summary>
    private sealed class FenceAgentRun(KeeperCommand.FenceOrder order, long deadline)
    {
        public KeeperCommand.FenceOrder Order => order;

        /// <summary>The time at which the fence agent is killed, at the latest.</summary>
        public long Deadline { get; set; } = deadline;
    }

    /// <summary>Executes a fencing action for the daemon. The action ends at its deadline or when the lease expires.</summary>
    /// <param name="order">The fencing action.</param>
    /// <param name="outlets">The fence devices of the target host.</param>
    /// <param name="deadline">The deadline, after which the fence agent no longer runs.</param>
    /// <param name="onResult">Receives the final power status, unless this keeper has died by then.</param>
    public void RunFenceOrder(KeeperCommand.FenceOrder order, SimulatedPowerOutlets outlets, long deadline, Action<PowerStatus> onResult)
    {
        var agent = new FenceAgentRun(order, deadline);
        _fenceAgents.Add(agent);
        RunWhenAwake(NextCommandDelay(), () =>
        {
            var duration = order.Action == FenceAction.QueryStatus || TimeSinceKilled(agent) >= 0
                ? 0
                : outlets.SwitchPower(order.Action == FenceAction.PowerOn, host, () => TimeSinceKilled(agent));
            var respondsAt = Math.Min(world.Now + duration + outlets.NextResponseDelay(), Math.Max(deadline, world.Now));
            RunWhenAwake(respondsAt - world.Now, () =>
            {
                var status = TimeSinceKilled(agent) < 0 ? outlets.Status : PowerStatus.Unknown;
                _fenceAgents.Remove(agent);
                onResult(status);
            });
        });
    }

    /// <summary>Returns true if this keeper is currently powering off the given host.</summary>
    public bool IsFencingHost(SimulatedHost other)
    {
        foreach (var agent in _fenceAgents)
        {
            if (agent.Order.Node == other.Id.Value && agent.Order.Action == FenceAction.PowerOff && TimeSinceKilled(agent) < 0) return true;
        }

        return false;
    }

    /// <summary>Arms this host's watchdog and starts feeding it.</summary>
    public void ArmWatchdog(SimulatedWatchdog watchdog)
    {
        if (watchdog.IsArmed) return;
        watchdog.Feed();
        ScheduleWatchdogFeed(watchdog, ++_watchdogLoopGeneration, isAllowed: true);
    }

    /// <summary>Returns the nanoseconds since the fence agent was killed, or a negative value if it is still running.</summary>
    private long TimeSinceKilled(FenceAgentRun agent) => world.Now - Math.Min(agent.Deadline, _leaseEnd);

    /// <summary>Kills this keeper's fence agents. A later lease renewal does not revive them.</summary>
    private void KillFenceAgents(long at)
    {
        foreach (var agent in _fenceAgents) agent.Deadline = Math.Min(agent.Deadline, at);
        _fenceAgents.Clear();
    }

    /// <summary>
    /// Schedules the next watchdog feed. After the lease has expired, the keeper feeds only if no exclusive resource is left. A keeper that
    /// froze just before a feed completes that feed when it wakes, even if the lease has expired.
    /// </summary>
    private void ScheduleWatchdogFeed(SimulatedWatchdog watchdog, int generation, bool isAllowed) =>
        world.ScheduleAt(world.Now + watchdog.FeedInterval, () =>
        {
            var run = _generation;
            if (generation != _watchdogLoopGeneration) return;
            if (!IsUnavailable) FeedWatchdog(watchdog, generation);
            else world.ScheduleAt(_unavailableUntil, Wake);

            void Wake()
            {
                if (generation != _watchdogLoopGeneration) return;
                if (IsUnavailable)
                {
                    world.ScheduleAt(_unavailableUntil, Wake);
                    return;
                }

                if (isAllowed && run == _generation) watchdog.Feed();
                FeedWatchdog(watchdog, generation);
            }
        });

    private void FeedWatchdog(SimulatedWatchdog watchdog, int generation)
    {
        var mayFeed = Core.MayFeedWatchdog(Now);
        if (mayFeed) watchdog.Feed();
        ScheduleWatchdogFeed(watchdog, generation, mayFeed);
    }
}
