using System.Text;
using Grpc.Core;
using Xunit;

namespace Membership.Client.Tests;

public sealed class MulticastTests
{
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task Messages_are_batched_and_receipts_arrive_in_send_order()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        await using var stream = await client.OpenMulticastAsync(new MulticastOptions { MaxOutstanding = 500 });
        var reading = ReadAsync(stream);

        for (int number = 0; number < 10_000; number++) await stream.SendAsync(new byte[20]).AsTask().WaitAsync(TestTimeout);
        await stream.CompleteAsync().WaitAsync(TestTimeout);
        var receipts = await reading.WaitAsync(TestTimeout);

        Assert.Equal(Enumerable.Range(1, 10_000).Select(number => (long)number), receipts.Select(receipt => receipt.Number));
        Assert.Equal(receipts.Select(receipt => (ulong)receipt.Number), receipts.Select(receipt => receipt.Seq));
        Assert.Equal(10_000, daemon.MembershipFake.MulticastMessageCount);
        Assert.True(
            daemon.MembershipFake.MulticastRequestCount < 5_000,
            $"{daemon.MembershipFake.MulticastRequestCount} requests for 10000 messages");
    }

    [Fact]
    public async Task Send_waits_while_too_many_messages_are_in_flight()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.MembershipFake.ReceiptGate = new TaskCompletionSource();
        await using var client = daemon.CreateClient();
        await using var stream = await client.OpenMulticastAsync(new MulticastOptions { MaxOutstanding = 3 });
        for (int number = 0; number < 3; number++) Assert.True(stream.SendAsync(new byte[1]).AsTask().IsCompletedSuccessfully);

        var fourth = stream.SendAsync(new byte[1]).AsTask();
        Assert.False(fourth.IsCompleted);
        daemon.MembershipFake.ReceiptGate.SetResult();
        await foreach (var _ in stream.ReadReceiptsAsync()) break;

        await fourth.WaitAsync(TestTimeout);
        Assert.Equal(4, stream.AcceptedCount);
    }

    [Fact]
    public async Task Rejected_message_gets_a_receipt_with_the_reason()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.MembershipFake.RejectedPayload = "b";
        await using var client = daemon.CreateClient();
        await using var stream = await client.OpenMulticastAsync();

        foreach (string text in (string[])["a", "b", "c"]) await stream.SendAsync(Encoding.UTF8.GetBytes(text));
        await stream.CompleteAsync().WaitAsync(TestTimeout);
        var receipts = await ReadAsync(stream).WaitAsync(TestTimeout);

        Assert.Equal([true, false, true], receipts.Select(receipt => receipt.IsDelivered));
        Assert.Equal("the message is not wanted", receipts[1].Failure);
    }

    [Fact]
    public async Task Stream_failure_reports_the_numbers_of_confirmed_and_unconfirmed_messages()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.MembershipFake.ReceiptsBeforeStreamFailure = 7;
        await using var client = daemon.CreateClient();
        await using var stream = await client.OpenMulticastAsync();
        for (int number = 0; number < 10; number++) await stream.SendAsync(new byte[1]);

        var receipts = new List<MulticastReceipt>();
        var interrupted = await Assert.ThrowsAsync<MulticastInterruptedException>(async () =>
        {
            await foreach (var receipt in stream.ReadReceiptsAsync()) receipts.Add(receipt);
        });
        var later = await Assert.ThrowsAsync<MulticastInterruptedException>(async () => await stream.SendAsync(new byte[1]));

        Assert.Equal(7, receipts.Count);
        Assert.Equal(7, interrupted.Confirmed);
        Assert.Equal(3, interrupted.Unconfirmed);
        Assert.True(interrupted.IsTransient);
        Assert.Equal(interrupted.Confirmed, later.Confirmed);
    }

    [Fact]
    public async Task Send_waiting_for_capacity_fails_when_the_connection_is_lost()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.MembershipFake.ReceiptGate = new TaskCompletionSource();
        await using var client = daemon.CreateClient();
        await using var stream = await client.OpenMulticastAsync(new MulticastOptions { MaxOutstanding = 1 });
        await stream.SendAsync(new byte[1]);

        var waiting = stream.SendAsync(new byte[1]).AsTask();
        await daemon.StopAsync();

        var interrupted = await Assert.ThrowsAsync<MulticastInterruptedException>(() => waiting.WaitAsync(TestTimeout));
        Assert.Equal(1, interrupted.Unconfirmed);
    }

    [Fact]
    public async Task Disposing_the_stream_flushes_pending_messages()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        var stream = await client.OpenMulticastAsync();
        for (int number = 0; number < 1000; number++) await stream.SendAsync(new byte[100]);

        await stream.DisposeAsync();

        Assert.Equal(1000, daemon.MembershipFake.MulticastMessageCount);
        Assert.Equal(1000, stream.ConfirmedCount);
    }

    [Fact]
    public async Task Single_message_of_the_largest_size_gets_its_receipt()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();

        var receipt = await client.MulticastAsync(new byte[16 << 20]).WaitAsync(TestTimeout);

        Assert.True(receipt.IsDelivered);
        Assert.Equal(1UL, receipt.Seq);
    }

    [Fact]
    public async Task GetStatus_returns_the_status_and_grpc_errors_map_to_typed_reasons()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();

        Assert.Equal("fake", (await client.GetStatusAsync()).Cluster);
        daemon.MembershipFake.StatusFailure = new Status(StatusCode.PermissionDenied, "you are not an operator");
        var denied = await Assert.ThrowsAsync<MembershipException>(() => client.GetStatusAsync());
        var unsupported = await Assert.ThrowsAsync<MembershipException>(() => client.Faults.ClearAsync());

        Assert.Equal(MembershipReason.Denied, denied.Reason);
        Assert.False(denied.IsTransient);
        Assert.Contains("you are not an operator", denied.Message, StringComparison.Ordinal);
        Assert.Equal(MembershipReason.Unsupported, unsupported.Reason);
    }

    private static async Task<List<MulticastReceipt>> ReadAsync(MulticastStream stream)
    {
        var receipts = new List<MulticastReceipt>();
        await foreach (var receipt in stream.ReadReceiptsAsync()) receipts.Add(receipt);
        return receipts;
    }
}
