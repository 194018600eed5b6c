using Membership.Partitions.Actors;
using Membership.Partitions.Engine;
using Membership.Partitions.Monitors;

namespace Membership.Partitions;

/// <summary>Creates the monitors and actors of one iteration. Each actor gets this as its initial event, to find the others.</summary>
internal sealed class TestCluster : Event
{
    private readonly List<(ActorId Id, Type Type)> _actors = [];
    private readonly IActorRuntime _runtime;

    public TestCluster(IActorRuntime runtime, Topology topology, History history)
    {
        (_runtime, Topology, History) = (runtime, topology, history);
        Clock = Add<ClockActor>();
        Network = Add<NetworkActor>();
        Faults = topology.HasSingleFailure ? Add<SingleFailureActor>() : Add<FaultActor>();
        for (var host = 0; host < topology.NodeCount; host++)
        {
            Hosts.Add(Add<NodeActor>());
            if (topology.HasFenceDevices) FenceDevices.Add(Add<FenceDeviceActor>());
        }

        if (topology.HasWitness) Hosts.Add(Add<WitnessActor>());
        Time = new VirtualTime(Actors);
    }

    public Topology Topology { get; }

    public History History { get; }

    public VirtualTime Time { get; }

    public ActorId Clock { get; }

    public ActorId Network { get; }

    public ActorId Faults { get; }

    public List<ActorId> Hosts { get; } = [];

    public List<ActorId> FenceDevices { get; } = [];

    public IEnumerable<ActorId> Actors => _actors.Select(actor => actor.Id);

    public void Start()
    {
        // I31 and I45 do not apply where two partitions can have quorum. Fencing must still protect the owners and the holders.
        if (!Topology.IsFencedPair)
        {
            _runtime.RegisterMonitor<SplitBrainMonitor>();
            _runtime.RegisterMonitor<FencingTokenMonitor>();
        }

        _runtime.RegisterMonitor<AgreedOrderMonitor>();
        _runtime.RegisterMonitor<VirtualSynchronyMonitor>();
        _runtime.RegisterMonitor<LockHolderMonitor>();
        _runtime.RegisterMonitor<ResourceOwnerMonitor>();
        _runtime.RegisterMonitor<OneViewMonitor>();
        _runtime.RegisterMonitor<LockGrantedMonitor>();
        _runtime.RegisterMonitor<ResourcesRunMonitor>();
        _runtime.RegisterMonitor<ReplicaMonitor>();
        _runtime.RegisterMonitor<ReplicasWriteMonitor>();
        if (Topology.HasSingleFailure) _runtime.RegisterMonitor<ServingSideMonitor>();
        foreach (var (id, type) in _actors) _runtime.CreateActor(id, type, this);
        _runtime.SendEvent(Clock, new Tick());
    }

    private ActorId Add<T>()
    {
        _actors.Add((_runtime.CreateActorId(typeof(T)), typeof(T)));
        return _actors[^1].Id;
    }
}
