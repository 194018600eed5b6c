using Membership.Daemon.Groups;
using Membership.Daemon.Streams;
using Membership.Daemon.Views;
using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Tests.History;

/// <summary>Tests that nothing is lost between the ring thread and the two histories.</summary>
public sealed class StateDeliveryTests
{
    [Fact]
    public void Recorder_gets_every_state_of_a_batch_and_the_published_state_has_all_their_operations()
    {
        var (self, views) = (new NodeId(1), new ViewHistory());
        var stores = new RingEventStores(
            new DeliveryLog(), views, new QuorumHistory(views), new PendingChanges(), new GroupEventRouter(self, new GroupEventLog()),
            new ReceiptTable(1024), new MembershipStatusTracker(self));
        List<FailoverState> recorded = [];
        var observer = new RingObserver(self, 1, stores, static _ => { }) { RecordResources = recorded.Add };
        AppliedOperation[] applied = [new(self, new Operation.Leaving()), new(self, new Operation.PoweredOn(new NodeId(2)))];
        FailoverState[] states = [.. applied.Select(static each => FailoverState.Unknown with { Applied = [each] }), FailoverState.Unknown];

        foreach (var state in states) observer.ResourcesChanged(state);
        observer.OnBatchEnd();

        Assert.Equal(states, recorded);
        Assert.Equal(applied, stores.Resources.Current?.State.Applied);
    }
}
