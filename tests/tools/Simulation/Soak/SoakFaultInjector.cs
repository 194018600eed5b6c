using System.Diagnostics;
using Membership.Virtual;
using Membership.Virtual.Witness;

namespace Membership.Simulation.Soak;

/// <summary>Injects the persistent faults of a soak run at their scheduled times, and repairs them all at the end of the run.</summary>
internal sealed class SoakFaultInjector(SimulatedCluster world, SoakSettings settings, VirtualWitness? witness, SeededRandom random)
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
    /// Repairs all faults and starts every node. May be called repeatedly, because a fencing operation in progress can still power a host
    /// off.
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
            if (host.IsPoweredOffByFencing) host.PowerOnManually();
            host.Start(hasDisk: true);
        }
    }

    private void InjectFault(PersistentFault fault, SimulatedHost host)
    {
        world.WriteTraceLine(host, $"---- {fault}");
        switch (fault.Kind)
        {
            case PersistentFaultKind.FailsEverywhere:
                BreakResource(SoakSettings.AlwaysFailingResourceName, 0, new(fault.Period, random.Chance(0.6), NeverStops: false));
                break;
            case PersistentFaultKind.FailsOnSomeNodes:
                BreakResource(SoakSettings.PartlyFailingResourceName, fault.Node, new(fault.Period, RunsFirst: true, NeverStops: false));
                break;
            case PersistentFaultKind.StopFails:
                BreakResource(SoakSettings.StopFailingResourceName, 0, new(fault.Period, RunsFirst: true, NeverStops: true));
                break;
            case PersistentFaultKind.FlappingProbe:
                ToggleFaultRepeatedly(fault.Period, fault.Period, fails => host.FailProbes(fails ? [SoakSettings.ProbeName] : []));
                break;
            case PersistentFaultKind.DeadFenceDevice: host.DisableFenceDevices(long.MaxValue / 2); break;
            case PersistentFaultKind.DeadLink:
                ChangeConnectivity((from, to, link) => link == 0 && (from == fault.Node || to == fault.Node), 1);
                break;
            case PersistentFaultKind.UnreachableWitness: witness?.SetReachable(fault.Node, false); break;
            case PersistentFaultKind.NodeDown: host.LosePower(); break;
            case PersistentFaultKind.Partition: ChangeConnectivity((from, to, _) => (from <= fault.Node) != (to <= fault.Node), 1); break;
            case PersistentFaultKind.OneWayCut:
                ChangeConnectivity((from, to, _) => from == fault.Node && to == (from + 1) % world.Hosts.Count, 1);
                break;
            case PersistentFaultKind.FailingDisk: host.DiskFails = true; break;
            case PersistentFaultKind.LossyNetwork: world.Network.ExtraLossProbability = LossRate; break;
            case PersistentFaultKind.FlappingNode:
                ToggleFaultRepeatedly(fault.Period, fault.Period, isCut =>
                    ChangeConnectivity((from, to, _) => from == fault.Node || to == fault.Node, isCut ? 1 : -1));
                break;
            case PersistentFaultKind.CrashLoop: CrashRepeatedly(host, fault.Period); break;
            default: throw new UnreachableException($"no such fault: {fault.Kind}");
        }
    }

    private void BreakResource(string resource, int firstNode, ProgramDefect defect)
    {
        foreach (var host in world.Hosts.Skip(firstNode)) host.Keeper.InjectDefect(resource, defect);
    }

    private void CrashRepeatedly(SimulatedHost host, long period)
    {
        var (wasRunning, crashedAt) = (false, 0L);
        ToggleFaultRepeatedly(RestartDelay, period, crashes =>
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
    private void ToggleFaultRepeatedly(long onFor, long offFor, Action<bool> setFault, bool isOn = true)
    {
        if (_isRepaired) return;
        setFault(isOn);
        world.ScheduleAt(world.Now + (isOn ? onFor : offFor), () => ToggleFaultRepeatedly(onFor, offFor, setFault, !isOn));
    }

    private void ChangeConnectivity(Func<int, int, int, bool> isAffected, int change)
    {
        var nodes = Enumerable.Range(0, world.Hosts.Count).ToList();
        var paths = from sender in nodes
                    from receiver in nodes
                    from link in Enumerable.Range(0, settings.World.LinkCount)
                    where sender != receiver && isAffected(sender, receiver, link)
                    select (sender, receiver, link);
        foreach (var (sender, receiver, link) in paths) world.Network.ChangeLinkBlockCount(sender, receiver, link, change);
    }
}
