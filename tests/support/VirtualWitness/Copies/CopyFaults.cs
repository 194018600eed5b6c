using Membership.Failover;
using Membership.Quorum;

namespace Membership.Virtual.Witness;

/// <summary>The faults, repairs and operator commands of a <see cref="CopyScenario"/>.</summary>
internal sealed class CopyFaults(SimulatedCluster world, ReplicatedDatabase database, VirtualWitness? witness, Func<int, int> choose)
{
    private const long Second = 1_000_000_000;

    public static void PowerOn(SimulatedHost host)
    {
        if (host.IsPoweredOffByFencing) host.PowerOnManually();
        host.Start(hasDisk: true);
    }

    /// <summary>Returns an action after which the cluster must recover by itself.</summary>
    public Action Choose()
    {
        var (host, copy, duration) = (ChooseHost(), ChooseCopy(), (1 + choose(12)) * Second);
        var primary = database.Copies.FirstOrDefault(static each => each.IsPrimary) ?? copy;
        Action[] actions =
        [
            () => Isolate(host),
            () => Isolate(primary.Host),
            Heal,
            Heal,
            host.LosePower,
            primary.Host.LosePower,
            () => PowerOn(host),
            () => PowerOn(host),
            () => RestartAfterPowerCut(host, copy.Host),
            () => Restart(host),
            () => host.LeaveForRestart(duration),
            host.StopCleanly,
            () => host.PauseDaemon(duration / 4),
            () => copy.Host.FreezeKeeper(duration),
            () => primary.Host.FreezeKeeper(duration),
            () => copy.Host.KillKeeper(duration / 10, withProcesses: false),
            () => StallDisk(host, duration),
            () => StallDisk(primary.Host, duration),
            () => copy.DisconnectedUntil = world.Now + (duration / 4),
            () => copy.DisconnectedUntil = world.Now + (duration / 40),
            copy.Crash,
            primary.WithdrawProofs,
            () => host.SubmitOperatorCommand(new Operation.ResourceCommand(ReplicatedDatabase.Name, ResourceAction.Move, copy.Host.Id)),
            () => host.SubmitOperatorCommand(new Operation.Promote(ReplicatedDatabase.Name, copy.Host.Id, MayLoseWrites: false)),
            () => host.SubmitOperatorCommand(new Operation.Rebuild(ReplicatedDatabase.Name, copy.Host.Id)),
            () => host.SubmitOperatorCommand(new Operation.ResourceCommand(ReplicatedDatabase.Name, ResourceAction.Restart, default)),
            () => ConfirmDown(host),
            () => witness?.SetReachable(host.NodeIndex, canReach: false),
        ];
        return actions[choose(actions.Length)];
    }

    /// <summary>
    /// Returns an action after which the cluster may need an operator. It must still lose no acknowledged write silently.
    /// </summary>
    public Action ChooseDestructive()
    {
        var (host, copy) = (ChooseHost(), ChooseCopy());
        Action[] actions =
        [
            copy.Erase,
            () => RestoreSnapshot(copy),
            () => LoseStateDirectory(host),
            () => LoseStateDirectory(copy.Host),
            () => ForceQuorum(host),
            () => ForcePromotion(copy.Host),
            () => witness?.Restart(hasDisk: false),
        ];
        return actions[choose(actions.Length)];
    }

    public void RepairAll()
    {
        Heal();
        foreach (var copy in database.Copies) copy.DisconnectedUntil = 0;
        foreach (var host in world.Hosts)
        {
            host.DiskFails = false;
            host.WakeKeeper();
            host.ResumeDaemon();
        }
    }

    public void LoseStateDirectory(SimulatedHost host)
    {
        // The cluster itself promises mutual exclusion only while enough nodes keep their state.
        world.Exemptions.Begin(Exemption.QuorumForced);
        host.LosePower();
        if (host.IsPoweredOffByFencing) host.PowerOnManually();
        host.Start(hasDisk: false);
    }

    private SimulatedHost ChooseHost() => world.Hosts[choose(world.Hosts.Count)];

    private VirtualCopy ChooseCopy() => database.Copies[choose(database.Copies.Count)];

    private void Isolate(SimulatedHost host)
    {
        world.WriteTraceLine(host, "is partitioned");
        foreach (var other in world.Hosts.Where(other => other != host))
        {
            world.Network.ChangeLinkBlockCount(host.NodeIndex, other.NodeIndex, 0, 1);
            world.Network.ChangeLinkBlockCount(other.NodeIndex, host.NodeIndex, 0, 1);
        }
    }

    private void Heal()
    {
        world.WriteTraceLine(world.Hosts[0], "the network heals");
        world.Network.HealAll();
        witness?.RestoreAllConnectivity();
    }

    /// <summary>All nodes lose power, and all but one of them start again. If that one is the copy, it starts too.</summary>
    private void RestartAfterPowerCut(SimulatedHost missing, SimulatedHost copy)
    {
        foreach (var host in world.Hosts) host.LosePower();
        foreach (var host in world.Hosts.Where(host => host != missing || host == copy)) PowerOn(host);
    }

    /// <summary>After a power cut, one copy gets back a snapshot from before the recorded offset, with the same identity.</summary>
    private void RestoreSnapshot(VirtualCopy copy)
    {
        foreach (var host in world.Hosts) host.LosePower();
        var (log, recorded) = (copy.Data.Log, database.GetRecordedOffset(copy.Data.Branch));
        var length = recorded == 0 ? log.Count : Math.Min(log.Count, choose(recorded));
        world.WriteTraceLine(copy.Host, $"its data is restored to {length} of {log.Count} writes");
        log.RemoveRange(length, log.Count - length);
        foreach (var host in world.Hosts) PowerOn(host);
    }

    private static void Restart(SimulatedHost host)
    {
        host.Crash();
        host.Start(hasDisk: true);
    }

    private void StallDisk(SimulatedHost host, long duration)
    {
        world.WriteTraceLine(host, $"its disk stalls for {duration / Second} s");
        host.DiskFails = true;
        world.ScheduleAt(world.Now + duration, () => host.DiskFails = false);
    }

    private static void ConfirmDown(SimulatedHost host)
    {
        foreach (var node in host.GetConfirmableDownNodes()) host.SubmitOperatorCommand(new Operation.ConfirmDown(node));
    }

    private void ForceQuorum(SimulatedHost host)
    {
        if (host.Node is not { Quorum: { IsQuorate: false, Votes: > 0 } quorum }) return;
        world.Exemptions.Begin(Exemption.QuorumForced);
        host.ChangeQuorum(quorum.Conditions.HasFlag(QuorumConditions.WaitingForAll)
            ? new QuorumChange.CancelWaitForAll()
            : new QuorumChange.SetExpectedVotes(quorum.Votes));
    }

    private void ForcePromotion(SimulatedHost host)
    {
        database.MayLoseWritesOn.Add(host.Id);
        host.SubmitOperatorCommand(new Operation.Promote(ReplicatedDatabase.Name, host.Id, MayLoseWrites: true));
    }
}
