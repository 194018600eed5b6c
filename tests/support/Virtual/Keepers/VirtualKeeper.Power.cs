using Membership.Failover;

namespace Membership.Virtual;

/// <content>Fences other hosts and feeds this host's watchdog, both subject to the lease. Also simulates resources that cannot be stopped.</content>
internal sealed partial class VirtualKeeper
{
    private const long StuckMin = 3_000_000_000;
    private const long StuckMax = 60_000_000_000;

    private readonly List<PowerWork> _works = [];
    private int _guard;   // generation of the loop that feeds the watchdog

    /// <summary>The number of resource stops that have hung since the run began.</summary>
    public int TimesStuck { get; private set; }

    /// <summary>A running fence agent that executes one fencing action.</summary>
    private sealed class PowerWork(PowerOrder order, long end)
    {
        public PowerOrder Order => order;

        /// <summary>The time at which the fence agent is killed, at the latest.</summary>
        public long End { get; set; } = end;
    }

    /// <summary>Executes a fencing action for the daemon. The action ends at its deadline or when the lease expires.</summary>
    /// <param name="order">The fencing action.</param>
    /// <param name="outlets">The fence devices of the target host.</param>
    /// <param name="end">The deadline, after which the fence agent no longer runs.</param>
    /// <param name="tell">Receives the final power status, unless this keeper has died by then.</param>
    public void TakePower(PowerOrder order, Outlets outlets, long end, Action<PowerAnswer> tell)
    {
        var work = new PowerWork(order, end);
        _works.Add(work);
        Do(OrderDelay(), () =>
        {
            var takes = order.Deed == PowerDeed.Ask || LateBy(work) >= 0 ? 0 : outlets.Switch(order.Deed == PowerDeed.SwitchOn, host, () => LateBy(work));
            var answersAt = Math.Min(world.Now + takes + outlets.DrawTime(), Math.Max(end, world.Now));
            Do(answersAt - world.Now, () =>
            {
                var answer = LateBy(work) < 0 ? outlets.Status : PowerAnswer.Unknown;
                _works.Remove(work);
                tell(answer);
            });
        });
    }

    /// <summary>Returns true if this keeper is currently powering off the given host.</summary>
    public bool IsSwitchingOff(Host other)
    {
        foreach (var work in _works)
        {
            if (work.Order.Node == other.Id && work.Order.Deed == PowerDeed.SwitchOff && LateBy(work) < 0) return true;
        }

        return false;
    }

    /// <summary>Arms this host's watchdog and starts feeding it.</summary>
    public void Guard(Watchdog watchdog)
    {
        if (watchdog.IsArmed) return;
        watchdog.Feed();
        FeedLater(watchdog, ++_guard, isAllowed: true);
    }

    /// <summary>Ends all resource processes whose stop has hung.</summary>
    public void Free()
    {
        foreach (var start in _starts.Values.ToArray()) Free(start);
    }

    /// <summary>Reports all hung stops again, because a new daemon does not know of them.</summary>
    public void TellStuck()
    {
        foreach (var start in _starts.Values.Where(static start => start.IsStuck)) TellStuck(start);
    }

    /// <summary>Returns the nanoseconds since the fence agent was killed, or a negative value if it is still running.</summary>
    private long LateBy(PowerWork work) => world.Now - Math.Min(work.End, _leaseEnd);

    /// <summary>Kills this keeper's fence agents. A later lease renewal does not revive them.</summary>
    private void EndWorks(long at)
    {
        foreach (var work in _works) work.End = Math.Min(work.End, at);
        _works.Clear();
    }

    /// <summary>Schedules the next watchdog feed. After the lease has expired, the keeper feeds only if no exclusive resource is left. A keeper that froze just before a feed completes that feed when it wakes, even if the lease has expired.</summary>
    private void FeedLater(Watchdog watchdog, int guard, bool isAllowed) => world.At(world.Now + watchdog.Pace, () =>
    {
        var run = _run;
        if (guard != _guard) return;
        if (!IsAway) Feed();
        else world.At(_awayUntil, Wake);

        void Wake()
        {
            if (guard != _guard) return;
            if (IsAway)
            {
                world.At(_awayUntil, Wake);
                return;
            }

            if (isAllowed && run == _run) watchdog.Feed();
            Feed();
        }

        void Feed()
        {
            var mayFeed = world.Now < _leaseEnd || !_starts.Values.Any(static start => start.Spec.Exclusive);
            if (mayFeed) watchdog.Feed();
            FeedLater(watchdog, guard, mayFeed);
        }
    });

    /// <summary>Decides at random whether a stop hangs, as for a process that cannot be killed because its disk does not respond.</summary>
    private bool Sticks(Start start)
    {
        if (start.IsStuck || world.IsPowerCalm || !start.Spec.FencesOnStopFailure || world.Power is not { } power || !random.Chance(power.Sticks)) return start.IsStuck;
        Stick(start);
        world.At(world.Now + Draw(StuckMin, StuckMax), () => Free(start));
        return true;
    }

    private void Stick(Start start)
    {
        start.IsStuck = true;
        TimesStuck++;
        world.Trace(host, $"cannot stop {start.Spec.Name} ({start.Hold:x})");
        Do(Habits!.StopMax, () => TellStuck(start));   // not null: without configured delays, every stop completes immediately
    }

    private void TellStuck(Start start)
    {
        if (IsKnown(start) && start.IsStuck) host.TellNode(host.Generation, node => node.OnResourceTroubled(host.Local, new Operation.Troubled(start.Spec.Name, start.Hold, Trouble.Stuck, "the process does not exit"), host));
    }

    private void Free(Start start)
    {
        if (!IsKnown(start) || !start.IsStuck) return;
        start.IsStuck = false;
        Programs.End(start.Hold);
        Do(0, () => { if (IsKnown(start)) Finish(start, hasFailed: start.IsLetGo, leaseEnded: start.IsLetGo, "the process finally exited"); });
    }
}
