using Membership.Quorum;
using Membership.Virtual;
using Membership.Virtual.Witness;

namespace Membership.Simulation.RideThrough;

/// <summary>Schedules the faults of an ordinary day. One in three stays until <see cref="RepairAll"/>. Times are in nanoseconds.</summary>
internal sealed class Disturbances(SimulatedCluster world, int linkCount, VirtualWitness? witness, SeededRandom random)
{
    private const long Second = 1_000_000_000;
    private const int FaultsPerNodeMax = 3;
    private const int VotesMax = 3;

    private readonly List<ActiveFault> _active = [];

    /// <summary>Applies a fault (+1) or ends it (-1).</summary>
    private delegate void Fault(int change);

    /// <summary>Schedules faults of the given nodes within the next period. They may all begin at once, as when a site is lost.</summary>
    public void ScheduleNodeFaults(IReadOnlyList<SimulatedHost> victims, long period)
    {
        long? together = random.Chance(0.3) ? ChooseTime(period) : null;
        foreach (var victim in victims)
        {
            for (var left = random.Next(FaultsPerNodeMax); left >= 0; left--)
            {
                var (name, fault) = ChooseNodeFault(victim);
                Schedule(left == 0 && together is { } at ? at : ChooseTime(period), victim, name, fault);
            }
        }
    }

    /// <summary>Breaks one of two links between some nodes, in one direction or in both.</summary>
    public void ScheduleLinkFaults(long period)
    {
        if (linkCount < 2 || random.Chance(0.3)) return;
        var link = random.Next(linkCount);
        var paths = world.Hosts.SelectMany(from => world.Hosts, static (from, to) => (From: from.NodeIndex, To: to.NodeIndex))
            .Where(_ => random.Chance(0.6)).ToList();
        Schedule(
            ChooseTime(period), world.Hosts[0], $"link {link} is broken for {string.Join(' ', paths)}",
            change => paths.ForEach(path => world.Network.ChangeLinkBlockCount(path.From, path.To, link, change)));
    }

    public void ScheduleWitnessFaults(long period)
    {
        if (witness is null) return;
        var host = ChooseHost();
        if (random.Chance(0.5))
            Schedule(ChooseTime(period), host, "cannot reach the witness", change => witness.SetReachable(host.NodeIndex, change < 0));
        if (random.Chance(0.3)) world.ScheduleAt(ChooseTime(period), () => witness.StallClient(host.NodeIndex, Second / 2));
        if (random.Chance(0.3)) world.ScheduleAt(ChooseTime(period), () => witness.Restart());
    }

    public void ScheduleVoteChanges(long period)
    {
        for (var left = random.Next(8); left > 0; left--)
        {
            var (host, change) = (ChooseHost(), new QuorumChange.SetVotes(ChooseHost().Id, (ulong)random.Between(0, VotesMax)));
            world.ScheduleAt(ChooseTime(period), () => host.ChangeQuorum(change));
        }
    }

    public void RepairAll()
    {
        foreach (var fault in _active.ToList()) End(fault);
    }

    private (string Name, Fault Fault) ChooseNodeFault(SimulatedHost victim)
    {
        var (delay, other) = ((long)random.NextLogUniform(0.1 * Second, 1.5 * Second), ChooseHost());
        (string, Fault)[] faults =
        [
            ("is without power", change => StopOrStart(victim, change, victim.LosePower)),
            ("has crashed", change => StopOrStart(victim, change, victim.Crash)),
            ("is paused", change => { if (change > 0) victim.PauseDaemon(delay * 5); }),
            ("is slow", change => victim.BatchDelay = change > 0 ? delay / 4 : 0),
            ("is cut off", change => ForEachPeer(victim, (self, peer) => BlockBothWays(self, peer, change))),
            ("receives nothing", change => ForEachPeer(victim, (self, peer) => Block(peer, self, change))),
            ("is not heard", change => ForEachPeer(victim, (self, peer) => Block(self, peer, change))),
            ($"has no path to node {other.Id}", change => BlockBothWays(victim.NodeIndex, other.NodeIndex, change)),
            ($"receives {delay / 1_000_000} ms late",
                change => ForEachPeer(victim, (self, peer) => world.Network.ChangeQueueDelay(peer, self, change * delay))),
            ($"is heard {delay / 1_000_000} ms late",
                change => ForEachPeer(victim, (self, peer) => world.Network.ChangeQueueDelay(self, peer, change * delay))),
        ];
        return faults[random.Next(faults.Length)];
    }

    private void Schedule(long at, SimulatedHost host, string name, Fault apply)
    {
        var fault = new ActiveFault(host, name, apply);
        world.ScheduleAt(at, () =>
        {
            world.WriteTraceLine(host, $"FAULT: {name}");
            _active.Add(fault);
            apply(1);
        });
        if (random.Next(3) > 0) world.ScheduleAt(at + (long)random.NextLogUniform(0.2 * Second, 8 * Second), () => End(fault));
    }

    private void End(ActiveFault fault)
    {
        if (!_active.Remove(fault)) return;
        world.WriteTraceLine(fault.Host, $"REPAIRED: {fault.Name}");
        fault.Apply(-1);
    }

    private static void StopOrStart(SimulatedHost host, int change, Action stop)
    {
        if (change > 0) stop();
        else host.Start(hasDisk: true);
    }

    private void ForEachPeer(SimulatedHost host, Action<int, int> action)
    {
        foreach (var peer in world.Hosts.Where(peer => peer != host)) action(host.NodeIndex, peer.NodeIndex);
    }

    private void BlockBothWays(int one, int other, int change)
    {
        Block(one, other, change);
        Block(other, one, change);
    }

    private void Block(int from, int to, int change)
    {
        for (var link = 0; link < linkCount; link++) world.Network.ChangeLinkBlockCount(from, to, link, change);
    }

    private SimulatedHost ChooseHost() => world.Hosts[random.Next(world.Hosts.Count)];

    /// <summary>Leaves the last third of the period for the consequences.</summary>
    private long ChooseTime(long period) => world.Now + random.Between(0, period * 2 / 3);

    private sealed record ActiveFault(SimulatedHost Host, string Name, Fault Apply);
}
