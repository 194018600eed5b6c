using Membership.Failover;

namespace Membership.Virtual;

/// <summary>The fence devices of one simulated host: a switched outlet for each power supply.</summary>
/// <remarks>The devices are sometimes slow, sometimes report success without acting, and can be unresponsive for a while or for as long as their host has no power.</remarks>
internal sealed class Outlets(World world, Host host, PowerHabits habits, int supplies, SeededRandom random)
{
    private const long QuickMax = 300_000_000;

    /// <summary>How long after a fencing action has ended, in nanoseconds, a device may still execute a command that it had accepted.</summary>
    private const long LateMax = 1_000_000_000;

    private readonly bool[] _isOff = new bool[supplies];
    private long _deadUntil;

    /// <summary>True if all outlets are off.</summary>
    public bool AreOff => !_isOff.Contains(false);

    /// <summary>The power status that the devices report for the host.</summary>
    public PowerAnswer Status => IsDead ? PowerAnswer.Unknown : AreOff ? PowerAnswer.Off : host.HasMains ? PowerAnswer.On : habits.OfLost;

    private bool IsDead => world.Now < _deadUntil || (!host.HasMains && habits.OfLost == PowerAnswer.Unknown);

    /// <summary>Makes the devices unresponsive for the given time in nanoseconds.</summary>
    public void Die(long duration) => _deadUntil = Math.Max(_deadUntil, world.Now + duration);

    /// <summary>Makes the devices respond again.</summary>
    public void Mend() => _deadUntil = 0;

    /// <summary>Returns a random delay for a device response or a switching operation.</summary>
    public long DrawTime() => (long)random.LogBetween(5_000_000, world.IsPowerCalm || random.Chance(0.8) ? QuickMax : habits.SwitchMax);

    /// <summary>Commands the devices to power the host on or off, and returns how long that takes.</summary>
    /// <param name="isOn">True to power on, false to power off.</param>
    /// <param name="by">The host whose keeper sends the command.</param>
    /// <param name="lateBy">Returns the time since the fencing action ended, or a negative value if it is still running.</param>
    public long Switch(bool isOn, Host by, Func<long> lateBy)
    {
        var takes = 0L;
        var isLying = !world.IsPowerCalm && random.Chance(habits.Lies);
        for (var supply = 0; supply < supplies; supply++)
        {
            var (outlet, needs) = (supply, DrawTime());
            takes = Math.Max(takes, needs);
            if (isLying || IsDead) continue;
            world.At(world.Now + needs, () =>
            {
                if (lateBy() < LateMax) Turn(outlet, isOn, by);
            });
        }

        return takes;
    }

    /// <summary>Powers the host on manually, as an operator on site would.</summary>
    public void SwitchOnByHand()
    {
        world.Trace(host, "is powered on manually");
        for (var supply = 0; supply < supplies; supply++) Turn(supply, isOn: true, host);
    }

    private void Turn(int outlet, bool isOn, Host by)
    {
        var wasOff = AreOff;
        _isOff[outlet] = !isOn;
        if (AreOff == wasOff) return;
        world.Trace(by, $"powered node {host.Id} {(isOn ? "on" : "off")}");
        if (isOn) host.BootSoon();
        else host.SwitchedOff(by);
    }
}
