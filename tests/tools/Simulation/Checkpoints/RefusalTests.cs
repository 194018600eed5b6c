using Membership.Checkpoints;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;
using Membership.Virtual;
using Xunit;

namespace Membership.Simulation.Checkpoints;

/// <summary>Tests a node whose ring delivers agreed messages but no safe ones, as one may that the others have just left behind.</summary>
public sealed class RefusalTests : ICheckpointFacts, ICheckpointEffects
{
    private readonly Queue<(byte[] Payload, DeliveryLevel Level)> _submitted = [];
    private readonly CheckpointNode _node;
    private readonly ViewMember _self;
    private bool _isPersisting;

    public RefusalTests()
    {
        var cluster = new CheckpointCluster(new SimulatedClusterOptions { NodeCount = 1 });
        cluster.StartAll();
        cluster.Advance(10 * CheckpointCluster.Second);
        Quorum = cluster.Hosts[0].Node?.Quorum ?? throw new InvalidOperationException("the node is not running");
        var view = Quorum.View ?? throw new InvalidOperationException("the node has no view");
        _node = new CheckpointNode(_self = view.Members[0], null, isDamaged: false, this, this);
        _node.OnView(view);
    }

    public QuorumState Quorum { get; }

    public LogPosition ResourcePosition => default;

    public IReadOnlyCollection<NodeId>? ConfirmedDown => null;

    public TokenStanding? FindStanding(string name, ulong token) => TokenStanding.Unheld;

    [Fact]
    public void A_change_needs_no_safe_message_but_its_refusal_does()
    {
        List<CheckpointOutcome> outcomes = [];
        for (var attempt = 0; attempt < 2; attempt++)
        {
            _node.Request(default, new CheckpointRequest(CheckpointAction.Put, "a"), result => outcomes.Add(result.Outcome));
            Deliver(DeliveryLevel.Agreed);
        }

        Assert.Equal([CheckpointOutcome.Done], outcomes);
        Deliver(DeliveryLevel.Safe);
        Assert.Equal([CheckpointOutcome.Done, CheckpointOutcome.Conflict], outcomes);
    }

    void ICheckpointEffects.Submit(ReadOnlySpan<byte> payload, DeliveryLevel level) => _submitted.Enqueue((payload.ToArray(), level));

    void ICheckpointEffects.SendTo(NodeId member, ReadOnlySpan<byte> payload) => Assert.Fail("there is no other member");

    void ICheckpointEffects.Persist(StoredCheckpoints stored) => _isPersisting = true;

    void ICheckpointEffects.EraBegan(ulong era) => Assert.Fail("there is no earlier table");

    private void Deliver(DeliveryLevel level)
    {
        while (_node.Settle(default) || _submitted.Any(message => message.Level == level))
        {
            if (Interlocked.Exchange(ref _isPersisting, false)) _node.OnPersisted();
            while (_submitted.TryPeek(out var next) && next.Level == level) _node.OnMessage(_self.Node, _submitted.Dequeue().Payload);
        }
    }
}
