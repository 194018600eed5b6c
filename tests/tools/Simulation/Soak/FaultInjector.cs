using System.Diagnostics;
using Membership.Virtual;
using Membership.Virtual.Witness;

namespace Membership.Simulation.Soak;

/// <summary>Injects the persistent faults of a soak run at their scheduled times, and repairs them all at the end of the run.</summary>
internal sealed class FaultInjector(World world, SoakSettings settings, VirtualWitness? witness, SeededRandom random)
{
    private const long RestartDelay = 1_000_000_000;
    private const double LossRate = 0.02;

    private bool _isRepaired;

    /// <summary>Schedules all faults.</summary>
    public void Schedule()
    {
        foreach (var fault in settings.Faults) world.ScheduleAt(fault.At, () => InjectFault(fault, world.Hosts[fault.Node]));
    }

    /// <summary>
    /// Repairs all faults and starts every node. May be called repeatedly, because a fencing operation in progress can still power a host off.
    /// </summary>
    public void Repair()
    {
        _isRepaired = true;
        world.Network.HealAll();
        world.EndFencingFaults();
        witness?.RestoreAllConnectivity();
        foreach (var host in world.Hosts)
        {
            host.DiskFails = false;
            host.Keeper.RepairPrograms();
            host.FailProbes([]);
            if (host.IsSwitchedOff) host.SwitchOnByHand();
            host.Start(hasDisk: true);
        }
    }

    private void InjectFault(LastingFault fault, Host host)
    {
        world.Trace(host, $"---- {fault}");
        switch (fault.Kind)
        {
            case LastingFaultKind.FailsEverywhere:
                BreakResource(SoakSettings.Broken, 0, new(fault.Period, random.Chance(0.6), NeverStops: false));
                break;
            case LastingFaultKind.FailsOnSomeNodes:
                BreakResource(SoakSettings.FailsOnSomeNodes, fault.Node, new(fault.Period, RunsFirst: true, NeverStops: false));
                break;
            case LastingFaultKind.StopFails: BreakResource(SoakSettings.Mount, 0, new(fault.Period, RunsFirst: true, NeverStops: true)); break;
            case LastingFaultKind.FlappingProbe:
                Alternate(fault.Period, fault.Period, fails => host.FailProbes(fails ? [SoakSettings.Probe] : []));
                break;
            case LastingFaultKind.DeadFenceDevice: host.DisableFenceDevices(long.MaxValue / 2); break;
            case LastingFaultKind.DeadLink: ChangeConnectivity((from, to, link) => link == 0 && (from == fault.Node || to == fault.Node), 1); break;
            case LastingFaultKind.UnreachableWitness: witness?.SetReachable(fault.Node, false); break;
            case LastingFaultKind.NodeDown: host.LosePower(); break;
            case LastingFaultKind.Partition: ChangeConnectivity((from, to, _) => (from <= fault.Node) != (to <= fault.Node), 1); break;
            case LastingFaultKind.OneWayCut: ChangeConnectivity((from, to, _) => from == fault.Node && to == (from + 1) % world.Hosts.Count, 1); break;
            case LastingFaultKind.FailingDisk: host.DiskFails = true; break;
            case LastingFaultKind.LossyNetwork: world.Network.ExtraLoss = LossRate; break;
            case LastingFaultKind.FlappingNode:
                Alternate(fault.Period, fault.Period, isCut =>
                    ChangeConnectivity((from, to, _) => from == fault.Node || to == fault.Node, isCut ? 1 : -1));
                break;
            case LastingFaultKind.CrashLoop: CrashRepeatedly(host, fault.Period); break;
            default: throw new UnreachableException($"no such fault: {fault.Kind}");
        }
    }

    private void BreakResource(string resource, int firstNode, ProgramDefect defect)
    {
        foreach (var host in world.Hosts.Skip(firstNode)) host.Keeper.InjectDefect(resource, defect);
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
    private void Alternate(long onFor, long offFor, Action<bool> setFault, bool isOn = true)
    {
        if (_isRepaired) return;
        setFault(isOn);
        world.ScheduleAt(world.Now + (isOn ? onFor : offFor), () => Alternate(onFor, offFor, setFault, !isOn));
    }

    private void ChangeConnectivity(Func<int, int, int, bool> isAffected, int change)
    {
        var nodes = Enumerable.Range(0, world.Hosts.Count).ToList();
        var paths = from sender in nodes
                    from receiver in nodes
                    from link in Enumerable.Range(0, settings.World.Links)
                    where sender != receiver && isAffected(sender, receiver, link)
                    select (sender, receiver, link);
        foreach (var (sender, receiver, link) in paths) world.Network.Cut(sender, receiver, link, change);
    }
}
