using Membership.Failover;
using Membership.Links;
using Membership.Node;
using Membership.Totem;

namespace Membership.Virtual;

/// <summary>The power of a simulated machine, and what its node has its keeper do about that of others.</summary>
public sealed partial class Host
{
    /// <summary>The first rules that know of power: an older daemon asks for nothing of all this.</summary>
    private const uint PowerRules = 2;

    private readonly SortedSet<NodeId> _switchedOffBy = [];   // and it has not met them since
    private long _neededUntil;   // somebody had to be switched off, as its table said

    /// <summary>Null: nothing cuts its power.</summary>
    internal Outlets? Outlets { get; }

    internal Watchdog? Watchdog { get; }

    /// <summary>It gets power, if nobody has switched it off.</summary>
    internal bool HasMains { get; private set; } = true;

    /// <summary>Devices have cut its power: it stays off until somebody switches it on.</summary>
    public bool IsSwitchedOff => Outlets is { AreOff: true };

    /// <summary>How often that happened since the run began.</summary>
    public int TimesSwitchedOff { get; private set; }

    /// <summary>How often its watchdog reset it.</summary>
    public int TimesReset { get; private set; }

    /// <summary>A watchdog resets it.</summary>
    public bool HasWatchdog => Watchdog is not null;

    /// <summary>What its devices would say now.</summary>
    public PowerAnswer PowerStatus => Outlets?.Status ?? PowerAnswer.Unknown;

    /// <summary>Its devices do not answer for a while.</summary>
    public void LoseDevices(long duration) => Outlets?.Die(duration);

    /// <summary>Somebody goes there and switches it on.</summary>
    public void SwitchOnByHand() => Outlets?.SwitchOnByHand();

    /// <summary>When so many nanoseconds have passed by its own clock.</summary>
    internal long In(long nanoseconds) => Global(new Instant(Local.Nanoseconds + nanoseconds));

    /// <summary>It was switched off.</summary>
    internal void SwitchedOff(Host by)
    {
        TimesSwitchedOff++;
        _switchedOffBy.Add(by.Id);
        GoDark();
        _world.CheckSwitchedOff(by, this);
    }

    /// <summary>Its watchdog had no feed in time.</summary>
    internal void Reset()
    {
        _world.Trace(this, "is reset by its watchdog");
        TimesReset++;
        GoDark();
        BootSoon();
    }

    /// <summary>It has power again, and starts all by itself.</summary>
    internal void BootSoon() => _world.At(_world.Now + (long)_random.LogBetween(100e6, _world.Power!.BootMax), () =>   // not null: who asks belongs to it
    {
        if (_isWithoutPower && HasMains) Start(hasDisk: true);
    });

    /// <summary>What the daemon tells its node of the power of machines when it has started.</summary>
    private void TellPlan(MembershipNode node)
    {
        if (_world.Power is not { } power || KnowsRules < PowerRules) return;
        var targets = _world.Hosts.Where(host => host != this && host.Outlets is not null).Select(host => new PowerTarget(host.Id, power.OffWithin, StaysOff: false));
        node.OnPowerPlan(Local, new PowerPlan([.. targets], power.Delay, ForLocks: false), this);
    }

    /// <summary>The keeper answers: it guards the machine from here on, and the others have to know before it is given anything.</summary>
    private void TellWatchdog(MembershipNode node)
    {
        if (Watchdog is null || KnowsRules < PowerRules) return;
        Keeper.Guard(Watchdog);
        node.OnWatchdog(Local, Watchdog.Time, this);
    }

    void INodeObserver.RunFencingAction(PowerOrder order)
    {
        var target = _world.Hosts.First(host => host.Id == order.Node);
        if (_world.TraceSink is not null) _world.Trace(this, $"has its keeper do {order.Deed} to node {order.Node} within {order.Within.TotalMilliseconds:F0} ms");
        if (order.Deed == PowerDeed.SwitchOff) _world.CheckShot(this, target);
        if (!ReachesKeeper || target.Outlets is not { } outlets) return;   // the node goes on when the time of the order is over
        var generation = Generation;
        Keeper.TakePower(order, outlets, Global(Local + order.Within), answer =>
        {
            if (_world.TraceSink is not null) _world.Trace(this, $"hears that node {order.Node} is {answer}");
            TellNode(generation, node => node.OnPower(Local, order.Number, answer, $"the devices say {answer}", this));
        });
    }

    /// <summary>It was switched off by this one, and has not met it since.</summary>
    internal bool HasNotMetSince(Host other) => _switchedOffBy.Contains(other.Id);

    /// <summary>Its table had something, at some time from this one on, for which a machine is switched off.</summary>
    internal bool NeededSince(long instant) => _neededUntil >= instant;

    private void NoteMet(View view) => _switchedOffBy.ExceptWith(view.Members.Select(static member => member.Node));

    private void NoteNeed(FailoverState state)
    {
        if (_world.Power is null) return;
        var isNeeded = state.IsPrimary && state.Resources.Any(static resource => resource is { Spec.Exclusive: true, State: ResourceState.Blocked or ResourceState.Stopping });
        if (isNeeded) _neededUntil = long.MaxValue;
        else if (_neededUntil == long.MaxValue) _neededUntil = _world.Now;
    }
}
