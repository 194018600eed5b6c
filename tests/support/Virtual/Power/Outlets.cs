using Membership.Failover;

namespace Membership.Virtual;

/// <summary>The devices that cut the power of one simulated machine: an outlet for each of its supplies.</summary>
/// <remarks>They are slow at times, say that something is done and have not done it, and are dead for a while, or as long as their machine has no power.</remarks>
internal sealed class Outlets(World world, Host host, PowerHabits habits, int supplies, SeededRandom random)
{
    private const long QuickMax = 300_000_000;

    /// <summary>What a device had taken when its order ended still happens for so long.</summary>
    private const long LateMax = 1_000_000_000;

    private readonly bool[] _isOff = new bool[supplies];
    private long _deadUntil;

    /// <summary>The machine gets no power from any of them.</summary>
    public bool AreOff => !_isOff.Contains(false);

    /// <summary>What they say of the machine.</summary>
    public PowerAnswer Status => IsDead ? PowerAnswer.Unknown : AreOff ? PowerAnswer.Off : host.HasMains ? PowerAnswer.On : habits.OfLost;

    private bool IsDead => world.Now < _deadUntil || (!host.HasMains && habits.OfLost == PowerAnswer.Unknown);

    /// <summary>Nobody answers for a while.</summary>
    public void Die(long duration) => _deadUntil = Math.Max(_deadUntil, world.Now + duration);

    /// <summary>All answer from here on.</summary>
    public void Mend() => _deadUntil = 0;

    /// <summary>Until an answer comes, or something is done.</summary>
    public long DrawTime() => (long)random.LogBetween(5_000_000, world.IsPowerCalm || random.Chance(0.8) ? QuickMax : habits.SwitchMax);

    /// <summary>They are told to switch the machine on or off. Returns how long that takes.</summary>
    /// <param name="isOn">On.</param>
    /// <param name="by">Whose keeper tells them.</param>
    /// <param name="lateBy">How long ago the order has ended; negative: it has not.</param>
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

    /// <summary>Somebody goes there and switches it on.</summary>
    public void SwitchOnByHand()
    {
        world.Trace(host, "is switched on by hand");
        for (var supply = 0; supply < supplies; supply++) Turn(supply, isOn: true, host);
    }

    private void Turn(int outlet, bool isOn, Host by)
    {
        var wasOff = AreOff;
        _isOff[outlet] = !isOn;
        if (AreOff == wasOff) return;
        world.Trace(by, $"has switched node {host.Id} {(isOn ? "on" : "off")}");
        if (isOn) host.BootSoon();
        else host.SwitchedOff(by);
    }
}
