using Membership.Failover;

namespace Membership.Virtual;

/// <content>What the keeper does about the power of other machines, and for the watchdog of its own: both under the lease. And what it cannot end.</content>
internal sealed partial class VirtualKeeper
{
    private const long StuckMin = 3_000_000_000;
    private const long StuckMax = 60_000_000_000;

    private readonly List<PowerWork> _works = [];
    private int _guard;   // counts what feeds the watchdog

    /// <summary>Stops that did not end, since the run began.</summary>
    public int TimesStuck { get; private set; }

    /// <summary>One order about the power of a machine.</summary>
    private sealed class PowerWork(PowerOrder order, long end)
    {
        public PowerOrder Order => order;

        /// <summary>Whoever does it is killed then, or before.</summary>
        public long End { get; set; } = end;
    }

    /// <summary>The daemon has it do something about another machine, by its lease and until a time.</summary>
    /// <param name="order">What.</param>
    /// <param name="outlets">Of that machine.</param>
    /// <param name="end">Nothing of it is under way then.</param>
    /// <param name="tell">Hears what the devices say in the end, if this keeper goes on.</param>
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

    /// <summary>It is switching this machine off.</summary>
    public bool IsSwitchingOff(Host other)
    {
        foreach (var work in _works)
        {
            if (work.Order.Node == other.Id && work.Order.Deed == PowerDeed.SwitchOff && LateBy(work) < 0) return true;
        }

        return false;
    }

    /// <summary>From here on it feeds the watchdog of this machine.</summary>
    public void Guard(Watchdog watchdog)
    {
        if (watchdog.IsArmed) return;
        watchdog.Feed();
        FeedLater(watchdog, ++_guard, isAllowed: true);
    }

    /// <summary>What did not end does now.</summary>
    public void Free()
    {
        foreach (var start in _starts.Values.ToArray()) Free(start);
    }

    /// <summary>A new daemon has to hear what does not end.</summary>
    public void TellStuck()
    {
        foreach (var start in _starts.Values.Where(static start => start.IsStuck)) TellStuck(start);
    }

    /// <summary>How long ago whoever does it was killed; negative: he works.</summary>
    private long LateBy(PowerWork work) => world.Now - Math.Min(work.End, _leaseEnd);

    /// <summary>Who works for this keeper is killed, whatever becomes of the lease after that.</summary>
    private void EndWorks(long at)
    {
        foreach (var work in _works) work.End = Math.Min(work.End, at);
        _works.Clear();
    }

    /// <summary>It feeds while the lease runs; after that only if nothing is left that must never run twice. One that was frozen just before it fed does so when it wakes, whatever has become of the lease.</summary>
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

    /// <summary>Some programs do not end when they are asked to, and cannot be killed: their disk does not answer.</summary>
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
        Do(Habits!.StopMax, () => TellStuck(start));   // not null: who has no habits stops everything at once
    }

    private void TellStuck(Start start)
    {
        if (IsKnown(start) && start.IsStuck) host.TellNode(host.Generation, node => node.OnResourceTroubled(host.Local, new Operation.Troubled(start.Spec.Name, start.Hold, Trouble.Stuck, "it does not end"), host));
    }

    private void Free(Start start)
    {
        if (!IsKnown(start) || !start.IsStuck) return;
        start.IsStuck = false;
        Programs.End(start.Hold);
        Do(0, () => { if (IsKnown(start)) Finish(start, hasFailed: start.IsLetGo, leaseEnded: start.IsLetGo, "it has ended at last"); });
    }
}
