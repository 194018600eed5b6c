using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Requests;
using Proto = Membership.V1;

namespace Membership.Testing;

/// <summary>Runs the daemon's consumer table in virtual time for one incarnation of a node. Accessed under the world's lock.</summary>
internal sealed class TestConsumerHost : IConsumerEffects
{
    /// <summary>The interval of lease renewals and expiry checks, well below the margin that a consumer has to stop.</summary>
    private static readonly TimeSpan TickInterval = TimeSpan.FromMilliseconds(25);

    private readonly TestNode _node;
    private readonly TimeSpan _leaseDuration;
    private readonly ConsumerResourceTable _table;
    private readonly List<TestConsumerCall> _calls = [];

    public TestConsumerHost(TestNode node, TimeSpan leaseDuration)
    {
        (_node, _leaseDuration) = (node, leaseDuration);
        _table = new ConsumerResourceTable(this, [], 0);
        node.Schedule(TimeSpan.Zero, core => core.OnKeeper(Now, [], node));
        node.Schedule(TickInterval, _ => Tick());
    }

    public IReadOnlyList<TestConsumerCall> Calls => _calls;

    /// <summary>The end of the node's lease on its resources.</summary>
    public Instant LeaseExpiry { get; set; }

    private Instant Now => _node.World.Now;

    public void Open(TestConsumerCall call, Proto.ServeOffer offer)
    {
        _calls.Add(call);
        Apply(time => _table.HandleServeOffer(call.Client, offer.Hold, time));
    }

    public void HandleRequest(TestConsumerCall call, Proto.ServeRequest request) =>
        Apply(time => call.HandleRequest(request, _table, time));

    public void Close(TestConsumerCall call)
    {
        _calls.Remove(call);
        _table.RemoveClient(call.Client);
    }

    // Commands are deferred as in the daemon, so that they see a lease that the node renews in the same input.
    public void HandleCommand(KeeperCommand command)
    {
        if (command is KeeperCommand.Start start) _node.Schedule(TimeSpan.Zero, _ => Apply(time => _table.Start(start, time)));
        if (command is KeeperCommand.Stop stop) _node.Schedule(TimeSpan.Zero, _ => Apply(time => _table.Stop(stop, time)));
    }

    /// <summary>Ends all leases, because the node is going down.</summary>
    public void ExpireLeases() => _calls.ForEach(static call => call.ExpireLease());

    // No consumer outlives a test node, so the next incarnation needs no record.
    string? IConsumerEffects.Persist(IReadOnlyList<ConsumerRecord> holds) => null;

    void IConsumerEffects.NotifyNode(KeeperEvent keeperEvent) =>
        _node.Schedule(TimeSpan.Zero, core => core.OnKeeperEvent(Now, keeperEvent, _node));

    void IConsumerEffects.OnOffered(string name) => _node.Schedule(
        TimeSpan.Zero, core => core.Operate(Now, new Operation.ResourceCommand(name, ResourceAction.Clear, _node.Id), _node));

    private void Tick() => Apply(time =>
    {
        foreach (var call in _calls) call.RenewLease(_table, time);
        _table.Tick(time);
        _node.Schedule(TickInterval, _ => Tick());
    });

    private void Apply(Action<LeaseClockReading> input)
    {
        var longest = (Now + _leaseDuration).Nanoseconds;
        input(new LeaseClockReading(Math.Min(LeaseExpiry.Nanoseconds, longest), Now.Nanoseconds, (long)_leaseDuration.TotalNanoseconds));
        foreach (var call in _calls) call.ForwardResponses();
    }
}
