using Membership.KeeperContract;

namespace Membership.Virtual;

/// <summary>The fence devices of one simulated host: a switched outlet for each power supply.</summary>
/// <remarks>
/// The devices are sometimes slow, sometimes report success without acting, and can be unresponsive for a while or for as long as their
/// host has no power.
/// </remarks>
internal sealed class SimulatedPowerOutlets(
    SimulatedCluster world, SimulatedHost host, VirtualFencingOptions options, int supplies, SeededRandom random)
{
    private const long MaxNormalDelay = 300_000_000;

    /// <summary>
    /// How long after a fencing action has ended, in nanoseconds, a device may still execute a command that it had accepted.
    /// </summary>
    private const long MaxLateExecutionDelay = 1_000_000_000;

    /// <summary>The fraction of commands that are executed late, if the options allow it.</summary>
    private const double LateSwitchRate = 0.3;

    private readonly SeededRandom _faultRandom = random.Fork(1);
    private readonly bool[] _isOff = new bool[supplies];
    private long _unresponsiveUntil;

    /// <summary>True if all outlets are off.</summary>
    public bool AreAllOff => !_isOff.Contains(false);

    /// <summary>True if a device has executed a command long after its agent was killed, or is going to.</summary>
    public bool HasSwitchedLate { get; private set; }

    /// <summary>The time by which all late commands have been executed.</summary>
    public long LateSwitchesEndAt { get; private set; }

    /// <summary>The power status that the devices report for the host.</summary>
    public PowerStatus Status =>
        IsUnresponsive ? PowerStatus.Unknown
        : AreAllOff ? PowerStatus.Off
        : host.HasMainsPower ? PowerStatus.On
        : StatusWhileDown;

    private PowerStatus StatusWhileDown => host.StatusWhileDown ?? options.StatusAfterPowerLoss;

    private bool IsUnresponsive => world.Now < _unresponsiveUntil || (!host.HasMainsPower && StatusWhileDown == PowerStatus.Unknown);

    /// <summary>Makes the devices unresponsive for the given time in nanoseconds.</summary>
    public void MakeUnresponsive(long duration) => _unresponsiveUntil = Math.Max(_unresponsiveUntil, world.Now + duration);

    /// <summary>Makes the devices respond again.</summary>
    public void Repair() => _unresponsiveUntil = 0;

    /// <summary>Returns a random delay for a device response or a switching operation.</summary>
    public long NextResponseDelay() =>
        (long)random.NextLogUniform(5_000_000, world.AreFencingFaultsOver || random.Chance(0.8) ? MaxNormalDelay : options.MaxSwitchTime);

    /// <summary>Commands the devices to power the host on or off, and returns how long that takes.</summary>
    /// <param name="isOn">True to power on, false to power off.</param>
    /// <param name="sender">The host whose keeper sends the command.</param>
    /// <param name="timeSinceEnd">Returns the time since the fencing action ended, or a negative value if it is still running.</param>
    public long SwitchPower(bool isOn, SimulatedHost sender, Func<long> timeSinceEnd)
    {
        if (TrySwitchLate(isOn, sender) is { } lateDelay) return lateDelay;
        var (totalDelay, failedLevelsDelay) = (0L, NextFailedLevelsDelay());
        var reportsFalseSuccess = !world.AreFencingFaultsOver && random.Chance(options.FalseSuccessRate);
        for (var supply = 0; supply < supplies; supply++)
        {
            var (outlet, delay) = (supply, failedLevelsDelay + NextResponseDelay());
            totalDelay = Math.Max(totalDelay, delay);
            if (reportsFalseSuccess || IsUnresponsive) continue;
            world.ScheduleAt(world.Now + delay, () =>
            {
                if (timeSinceEnd() < MaxLateExecutionDelay) SetOutlet(outlet, isOn, sender);
            });
        }

        return totalDelay;
    }

    /// <summary>Powers the host on manually, as an operator on site would.</summary>
    public void PowerOnManually()
    {
        world.WriteTraceLine(host, "is powered on manually");
        for (var supply = 0; supply < supplies; supply++) SetOutlet(supply, isOn: true, host);
    }

    /// <summary>Returns the time lost on levels that time out before one acts.</summary>
    private long NextFailedLevelsDelay()
    {
        var failedLevels = 0;
        while (failedLevels < options.LevelCount - 1 && !world.AreFencingFaultsOver && _faultRandom.Chance(options.LevelFailureRate))
            failedLevels++;
        return failedLevels * (long)options.PowerOffTimeout.TotalNanoseconds / options.LevelCount;
    }

    /// <summary>Decides at random whether the devices execute a command after its timeout. Returns the delay if they do.</summary>
    private long? TrySwitchLate(bool isOn, SimulatedHost sender)
    {
        if (options.MaxLateSwitchDelay == 0 || world.AreFencingFaultsOver || IsUnresponsive || !_faultRandom.Chance(LateSwitchRate))
            return null;
        var delay = _faultRandom.Between((long)options.PowerOffTimeout.TotalNanoseconds, options.MaxLateSwitchDelay);
        (HasSwitchedLate, LateSwitchesEndAt) = (true, Math.Max(LateSwitchesEndAt, world.Now + delay));
        world.WriteTraceLine(host, $"its devices will switch it {(isOn ? "on" : "off")} in {delay / 1_000_000} ms");
        world.ScheduleAt(world.Now + delay, () =>
        {
            for (var supply = 0; supply < supplies; supply++) SetOutlet(supply, isOn, sender);
        });
        return delay;
    }

    private void SetOutlet(int outlet, bool isOn, SimulatedHost sender)
    {
        var wasOff = AreAllOff;
        _isOff[outlet] = !isOn;
        if (AreAllOff == wasOff) return;
        world.WriteTraceLine(sender, $"powered node {host.Id} {(isOn ? "on" : "off")}");
        if (isOn) host.ScheduleBoot();
        else host.OnFenced(sender);
    }
}
