using Membership.Checkpoints;
using Membership.Links;
using Membership.Node;
using Membership.Quorum;
using Membership.Replication;
using Membership.Virtual;

namespace Membership.Simulation.Faults;

/// <summary>A process that has the cluster's configuration but not its key.</summary>
internal sealed class Intruder(SimulatedCluster world, int position) : INodeEffects, INodeObserver
{
    private readonly MembershipNode _node = world.CreateNodeWithWrongKey(world.Nodes[position]);
    private long _end;

    public void SendFor(long duration)
    {
        _end = world.Now + duration;
        _node.Start(new Instant(world.Now), this);
        ScheduleNextTick();
    }

    private void ScheduleNextTick()
    {
        var next = Math.Max(_node.NextDeadline.Nanoseconds, world.Now + 1);
        if (next >= _end) return;
        world.ScheduleAt(next, () =>
        {
            _node.OnTick(new Instant(world.Now), this);
            ScheduleNextTick();
        });
    }

    INodeObserver INodeEffects.Observer => this;

    public void Transmit(LinkId link, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes)
    {
        for (var start = 0; start < datagrams.Length; start += segmentBytes)
        {
            var one = datagrams.Slice(start, Math.Min(segmentBytes, datagrams.Length - start));
            foreach (var target in targets) world.Network.Inject(world, position, link.Index, target, one);
        }
    }

    public void PersistCheckpoints(StoredCheckpoints stored)
    {
    }

    public void PersistTables(PersistedTableState record)
    {
    }

    public void PersistQuorum(QuorumRecord record)
    {
    }

    public void ReserveRingSequence(ulong upTo) =>
        world.ScheduleAt(world.Now + 1, () => _node.OnReserved(new Instant(world.Now), upTo, this));

    public void NeighboursChanged(NodeSet neighbours)
    {
    }

    public void DiscardReceivedDatagrams()
    {
    }

    public void LeaveCompleted()
    {
    }
}
