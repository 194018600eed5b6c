using Membership.Cli.Demo;

namespace Membership.Cli.Tests.Demo;

public class DeliveryOrderVerifierTests
{
    private readonly DeliveryOrderVerifier _verifier = new();

    [Fact]
    public void Nodes_that_deliver_the_same_messages_have_no_differences()
    {
        EnterView("1.1", 1, 2);

        Deliver(1, 1, 2, 3);
        Deliver(2, 1, 2, 3);

        var partition = Assert.Single(_verifier.GetPartitions());
        Assert.Equal([1, 2], partition.Nodes);
        Assert.Equal(3, partition.CommonMessages);
        Assert.Equal(3, _verifier.ConfirmedMessageCount);
        Assert.Empty(_verifier.Differences);
    }

    [Fact]
    public void Lagging_node_is_compared_at_the_highest_common_position()
    {
        EnterView("1.1", 1, 2);

        Deliver(1, 1, 2, 3);
        Deliver(2, 1);
        var behind = Assert.Single(_verifier.GetPartitions());
        Deliver(2, 2, 3);
        var caughtUp = Assert.Single(_verifier.GetPartitions());

        Assert.Equal(1, behind.CommonMessages);
        Assert.Equal(3, caughtUp.CommonMessages);
        Assert.NotEqual(behind.Hash, caughtUp.Hash);
    }

    [Fact]
    public void Reordered_messages_are_detected()
    {
        EnterView("1.1", 1, 2);

        _verifier.RecordDelivery(1, new DeliveredMessageKey(1, 0, Sender: 1, Counter: 8, Payload: 0));
        _verifier.RecordDelivery(1, new DeliveredMessageKey(2, 0, Sender: 2, Counter: 9, Payload: 0));
        _verifier.RecordDelivery(2, new DeliveredMessageKey(1, 0, Sender: 2, Counter: 9, Payload: 0));
        _verifier.RecordDelivery(2, new DeliveredMessageKey(2, 0, Sender: 1, Counter: 8, Payload: 0));

        Assert.Equal(2, _verifier.DifferenceCount);
        Assert.Contains("n2 delivered", _verifier.Differences[0], StringComparison.Ordinal);
    }

    [Fact]
    public void Different_payload_at_the_same_position_is_detected()
    {
        EnterView("1.1", 1, 2);

        _verifier.RecordDelivery(1, Message(1) with { Payload = 7 });
        _verifier.RecordDelivery(2, Message(1) with { Payload = 8 });

        Assert.Single(_verifier.Differences);
    }

    [Fact]
    public void Message_skipped_by_one_node_is_detected()
    {
        EnterView("1.1", 1, 2);

        Deliver(1, 1, 2, 3);
        Deliver(2, 1, 3);

        Assert.Equal(1, _verifier.DifferenceCount);
    }

    [Fact]
    public void Each_partition_has_its_own_delivery_history()
    {
        EnterView("1.1", 1, 2, 3, 4);
        Deliver([1, 2, 3, 4], 1, 2);

        EnterView("1.2", 1, 2);
        EnterView("3.2", 3, 4);
        Deliver([1, 2], 1, 2, 3);
        Deliver([3, 4], 1);

        var partitions = _verifier.GetPartitions();
        Assert.Equal(["1.2", "3.2"], partitions.Select(partition => partition.View));
        Assert.Equal([3, 1], partitions.Select(partition => partition.CommonMessages));
        Assert.Empty(_verifier.Differences);
    }

    [Fact]
    public void Nodes_that_move_to_the_same_next_view_must_have_delivered_the_same_set()
    {
        EnterView("1.1", 1, 2);
        Deliver(1, 1, 2);
        Deliver(2, 1);

        EnterView("t:1.2/1.1", 1, 2);

        Assert.Contains("another node had delivered a different set", Assert.Single(_verifier.Differences), StringComparison.Ordinal);
    }

    [Fact]
    public void Nodes_that_move_to_different_views_may_have_delivered_different_sets()
    {
        EnterView("1.1", 1, 2);
        Deliver(1, 1, 2);
        Deliver(2, 1);

        EnterView("t:1.2/1.1", 1);
        EnterView("t:2.2/1.1", 2);

        Assert.Empty(_verifier.Differences);
    }

    [Fact]
    public void Stream_that_starts_mid_view_is_aligned_by_its_first_message()
    {
        EnterView("1.1", 1, 2);
        Deliver([1, 2], 1, 2, 3);
        _verifier.StartTracking(3);
        _verifier.EnterView(3, "1.1");

        Deliver(3, 2, 3);
        Deliver([1, 2, 3], 4);

        var partition = Assert.Single(_verifier.GetPartitions());
        Assert.Equal((3, 4L), (partition.LocatedNodes, partition.CommonMessages));
        Assert.Empty(_verifier.Differences);
    }

    [Fact]
    public void Stream_that_starts_ahead_is_aligned_once_the_other_nodes_catch_up()
    {
        EnterView("1.1", 1, 2);
        Deliver([1, 2], 1);
        _verifier.StartTracking(3);
        _verifier.EnterView(3, "1.1");

        Deliver(3, 3, 4);
        var waiting = Assert.Single(_verifier.GetPartitions());
        Deliver([1, 2], 2, 3, 4);
        var located = Assert.Single(_verifier.GetPartitions());

        Assert.Equal((2, 1L), (waiting.LocatedNodes, waiting.CommonMessages));
        Assert.Equal((3, 4L), (located.LocatedNodes, located.CommonMessages));
        Assert.Empty(_verifier.Differences);
    }

    [Fact]
    public void Message_that_only_a_late_starting_stream_delivered_is_detected()
    {
        EnterView("1.1", 1, 2);
        Deliver([1, 2], 1, 2, 4);
        _verifier.StartTracking(3);
        _verifier.EnterView(3, "1.1");

        Deliver(3, 3);

        Assert.Contains("other nodes skipped that message", Assert.Single(_verifier.Differences), StringComparison.Ordinal);
    }

    [Fact]
    public void Killed_node_does_not_affect_the_comparison_of_the_remaining_nodes()
    {
        EnterView("1.1", 1, 2, 3);
        Deliver([1, 2, 3], 1);
        Deliver(3, 2); // Only n3 delivers this message before it is killed.

        _verifier.StopTracking(3);
        EnterView("t:1.2/1.1", 1, 2);
        EnterView("1.2", 1, 2);
        Deliver([1, 2], 1, 2);

        Assert.Equal([1, 2], Assert.Single(_verifier.GetPartitions()).Nodes);
        Assert.Empty(_verifier.Differences);
    }

    [Fact]
    public void Node_that_lags_beyond_the_retained_log_is_realigned()
    {
        EnterView("1.1", 1, 2);

        for (var seq = 1; seq <= (2 * ViewDeliveryLog.EntriesMax) + 10; seq++) Deliver(1, seq);
        Deliver(2, 1, 2, (2 * ViewDeliveryLog.EntriesMax) + 5);

        Assert.Empty(_verifier.Differences);
        Assert.Equal(2, Assert.Single(_verifier.GetPartitions()).LocatedNodes);
    }

    private void EnterView(string view, params int[] nodes)
    {
        foreach (var node in nodes)
        {
            if (!_trackedNodes.Contains(node))
            {
                // Start the node in a singleton view, so that it enters the view under test at that view's first message.
                _verifier.StartTracking(node);
                _verifier.EnterView(node, $"{node}.0");
                _trackedNodes.Add(node);
            }

            _verifier.EnterView(node, view);
        }
    }

    private readonly HashSet<int> _trackedNodes = [];

    private void Deliver(int node, params int[] seqs) => Deliver([node], seqs);

    private void Deliver(int[] nodes, params int[] seqs)
    {
        foreach (var node in nodes)
        {
            foreach (var seq in seqs) _verifier.RecordDelivery(node, Message(seq));
        }
    }

    private static DeliveredMessageKey Message(int seq) => new((ulong)seq, 0, Sender: 1, Counter: (ulong)seq, Payload: 42);
}
