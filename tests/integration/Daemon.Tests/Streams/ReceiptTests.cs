using Membership.Cpg;
using Membership.Daemon.Streams;
using Membership.Links;
using Membership.Requests;
using Membership.Totem;
using Proto = Membership.V1;

namespace Membership.Daemon.Tests.Streams;

public sealed class ReceiptTests
{
    private static readonly RingId Ring = new(new NodeId(1), 4, 1UL << 40);

    private readonly ReceiptTable _table = new(16 * 1024 * 1024);

    [Fact]
    public async Task Receipts_come_in_submission_order_even_if_outcomes_arrive_out_of_order()
    {
        var window = new ReceiptWindow(_table, new BatchSignal());
        for (var i = 0; i < 3; i++)
            window.OnSubmitResult(await window.ReserveAsync(default), new SendResult(GroupRequestStatus.Accepted, (ulong)i + 1));

        _table.OnDelivered(Delivery(2), 20);
        Assert.Empty(DrainReceipts(window));
        _table.OnDelivered(Delivery(1), 10);
        Assert.Equal([1UL, 2UL], DrainReceipts(window).Select(r => r.Counter));
        _table.OnNeverOrdered(3, 30);

        var last = Assert.Single(DrainReceipts(window));
        Assert.Equal((3UL, true), (last.Counter, last.Failure.Contains("left the cluster", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task Receipt_of_an_oversized_message_states_the_limit_and_has_no_counter()
    {
        var window = new ReceiptWindow(_table, new BatchSignal());

        window.OnSubmitResult(await window.ReserveAsync(default), new SendResult(GroupRequestStatus.TooLarge, 0));

        var receipt = Assert.Single(DrainReceipts(window));
        Assert.Equal(0UL, receipt.Counter);
        Assert.Contains("16777216 bytes", receipt.Failure, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Full_receipt_window_blocks_the_client_until_receipts_are_read()
    {
        var window = new ReceiptWindow(_table, new BatchSignal());
        for (var i = 0; i < ReceiptWindow.Capacity; i++)
            window.OnSubmitResult(await window.ReserveAsync(default), new SendResult(GroupRequestStatus.Accepted, (ulong)i + 1));

        var waiting = window.ReserveAsync(default).AsTask();
        Assert.False(waiting.IsCompleted);
        _table.OnDelivered(Delivery(1), 1);
        Assert.False(waiting.IsCompleted);
        Assert.Single(DrainReceipts(window));

        Assert.Equal((ulong)ReceiptWindow.Capacity, await waiting.WaitAsync(TimeSpan.FromSeconds(10)));
    }

    [Fact]
    public async Task Message_delivered_before_its_submit_returns_still_gets_a_receipt()
    {
        var window = new ReceiptWindow(_table, new BatchSignal());
        var tag = await window.ReserveAsync(default);

        _table.OnDelivered(Delivery(1), 5);
        window.OnSubmitResult(tag, new SendResult(GroupRequestStatus.Accepted, 1));

        Assert.Equal(1UL, Assert.Single(DrainReceipts(window)).Counter);
    }

    [Fact]
    public async Task Messages_with_distant_counters_do_not_collide_in_the_receipt_table()
    {
        var (one, other) = (new ReceiptWindow(_table, new BatchSignal()), new ReceiptWindow(_table, new BatchSignal()));
        one.OnSubmitResult(await one.ReserveAsync(default), new SendResult(GroupRequestStatus.Accepted, 1));
        other.OnSubmitResult(await other.ReserveAsync(default), new SendResult(GroupRequestStatus.Accepted, 1 + 4096 * 3));

        _table.OnDelivered(Delivery(1 + 4096 * 3), 2);
        _table.OnDelivered(Delivery(1), 3);

        Assert.Equal(1UL, Assert.Single(DrainReceipts(one)).Counter);
        Assert.Equal(1UL + 4096 * 3, Assert.Single(DrainReceipts(other)).Counter);
    }

    [Fact]
    public async Task Daemon_shutdown_fails_all_pending_receipts_and_ends_the_stream()
    {
        var window = new ReceiptWindow(_table, new BatchSignal());
        window.OnSubmitResult(await window.ReserveAsync(default), new SendResult(GroupRequestStatus.Accepted, 1));
        window.Complete();

        _table.FailAllReceipts("the daemon stopped", 9);

        Assert.True(await window.WaitForResultAsync(default));
        Assert.Equal("the daemon stopped", Assert.Single(DrainReceipts(window)).Failure);
        Assert.False(await window.WaitForResultAsync(default));
    }

    [Fact]
    public async Task Reused_receipt_keeps_no_fields_of_the_previous_message()
    {
        var (window, encoder) = (new ReceiptWindow(_table, new BatchSignal()), new ReceiptEncoder());
        foreach (var status in new[] { GroupRequestStatus.Accepted, GroupRequestStatus.TooLarge, GroupRequestStatus.Accepted })
        {
            var counter = status == GroupRequestStatus.Accepted ? 7UL : 0;
            window.OnSubmitResult(await window.ReserveAsync(default), new SendResult(status, counter));
            if (counter > 0) _table.OnDelivered(Delivery(counter), 10);

            encoder.Add(window);

            var expected = counter > 0
                ? new Proto.Receipt { Counter = 7, RingId = Ring.ToString(), Seq = 7, TNs = 10 }
                : new Proto.Receipt { Failure = _table.TooLargeText };
            Assert.Equal(expected, Assert.Single(Proto.MulticastResponse.Parser.ParseFrom(encoder.Response.Span).Receipts));
            encoder.Clear();
        }
    }

    [Fact]
    public async Task When_the_node_leaves_pending_messages_fail_as_not_sent_or_with_an_unknown_outcome()
    {
        var window = new ReceiptWindow(_table, new BatchSignal());
        for (var i = 0; i < 2; i++)
            window.OnSubmitResult(await window.ReserveAsync(default), new SendResult(GroupRequestStatus.Accepted, (ulong)i + 1));

        _table.OnNeverOrdered(2, 8);
        _table.OnNodeLeft(9);

        var receipts = DrainReceipts(window);
        Assert.Equal(
            [(1UL, ReceiptTable.OrderedButUndeliveredText), (2UL, ReceiptTable.NeverOrderedText)],
            receipts.Select(r => (r.Counter, r.Failure)));
    }

    private static List<Proto.Receipt> DrainReceipts(ReceiptWindow window)
    {
        var encoder = new ReceiptEncoder();
        encoder.Add(window);
        return [.. Proto.MulticastResponse.Parser.ParseFrom(encoder.Response.Span).Receipts];
    }

    private static Delivery Delivery(ulong counter) => new(Ring, new Seq(counter), 0, new NodeId(1), 7, counter, DeliveryLevel.Agreed, 0);
}
