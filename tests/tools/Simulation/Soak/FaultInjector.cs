using System.Diagnostics;
using Membership.Virtual;
using Membership.Virtual.Witness;

namespace Membership.Simulation.Soak;

/// <summary>Injects the persistent faults of a soak run at their scheduled times, and repairs them all at the end of the run.</summary>
internal sealed class FaultInjector(World world, SoakSettings settings, VirtualWitness? witness, SeededRandom random)
{
    private const long RestartDelay = 1_000_000_000;
    private const double Loss = 0.02;

    private bool _isRepaired;

    /// <summary>Schedules all faults.</summary>
    public void Schedule()
    {
        foreach (var fault in settings.Faults) world.At(fault.At, () => Begin(fault, world.Hosts[fault.Node]));
    }

    /// <summary>
    /// Repairs all faults and starts every node. May be called repeatedly, because a fencing operation in progress can still power a host off.
    /// </summary>
    public void Repair()
    {
        _isRepaired = true;
        world.Network.HealAll();
        world.CalmPower();
        witness?.ReachAll();
        foreach (var host in world.Hosts)
        {
            host.DiskFails = false;
            host.Keeper.RepairPrograms();
            host.FailProbes([]);
            if (host.IsSwitchedOff) host.SwitchOnByHand();
            host.Start(hasDisk: true);
        }
    }

    private void Begin(LastingFault fault, Host host)
    {
        world.Trace(host, $"---- {fault}");
        switch (fault.Kind)
        {
            case LastingFaultKind.FailsEverywhere:
                Break(SoakSettings.Broken, 0, new(fault.Period, random.Chance(0.6), NeverStops: false));
                break;
            case LastingFaultKind.FailsOnSomeNodes:
                Break(SoakSettings.Picky, fault.Node, new(fault.Period, RunsFirst: true, NeverStops: false));
                break;
            case LastingFaultKind.StopFails: Break(SoakSettings.Mount, 0, new(fault.Period, RunsFirst: true, NeverStops: true)); break;
            case LastingFaultKind.FlappingProbe:
                Alternate(fault.Period, fault.Period, fails => host.FailProbes(fails ? [SoakSettings.Probe] : []));
                break;
            case LastingFaultKind.DeadFenceDevice: host.LoseDevices(long.MaxValue / 2); break;
            case LastingFaultKind.DeadLink: Cut((from, to, link) => link == 0 && (from == fault.Node || to == fault.Node), 1); break;
            case LastingFaultKind.UnreachableWitness: witness?.Reach(fault.Node, false); break;
            case LastingFaultKind.NodeDown: host.LosePower(); break;
            case LastingFaultKind.Partition: Cut((from, to, _) => (from <= fault.Node) != (to <= fault.Node), 1); break;
            case LastingFaultKind.OneWayCut: Cut((from, to, _) => from == fault.Node && to == (from + 1) % world.Hosts.Count, 1); break;
            case LastingFaultKind.FailingDisk: host.DiskFails = true; break;
            case LastingFaultKind.LossyNetwork: world.Network.ExtraLoss = Loss; break;
            case LastingFaultKind.FlappingNode:
                Alternate(fault.Period, fault.Period, isCut =>
                    Cut((from, to, _) => from == fault.Node || to == fault.Node, isCut ? 1 : -1));
                break;
            case LastingFaultKind.CrashLoop: CrashRepeatedly(host, fault.Period); break;
            default: throw new UnreachableException($"no such fault: {fault.Kind}");
        }
    }

    private void Break(string resource, int firstNode, ProgramDefect defect)
    {
        foreach (var host in world.Hosts.Skip(firstNode)) host.Keeper.Break(resource, defect);
    }

    private void CrashRepeatedly(Host host, long period)
    {
        var (wasRunning, crashedAt) = (false, 0L);
        Alternate(RestartDelay, period, crashes =>
        {
            if (crashes)
            {
                (wasRunning, crashedAt) = (host.IsRunning, world.Now);
                host.Crash();
            }
            else if (wasRunning && !host.WasOffSince(crashedAt)) host.Start(hasDisk: true);
        });
    }

    /// <summary>Turns a fault on and off alternately until the faults are repaired.</summary>
    private void Alternate(long onFor, long offFor, Action<bool> turn, bool isOn = true)
    {
        if (_isRepaired) return;
        turn(isOn);
        world.At(world.Now + (isOn ? onFor : offFor), () => Alternate(onFor, offFor, turn, !isOn));
    }

    private void Cut(Func<int, int, int, bool> isHit, int change)
    {
        var nodes = Enumerable.Range(0, world.Hosts.Count).ToList();
        var paths = from sender in nodes
                    from receiver in nodes
                    from link in Enumerable.Range(0, settings.World.Links)
                    where sender != receiver && isHit(sender, receiver, link)
                    select (sender, receiver, link);
        foreach (var (sender, receiver, link) in paths) world.Network.Cut(sender, receiver, link, change);
    }
}
