using Xunit;

namespace Membership.Client.Tests;

public sealed class OutstandingGateTests
{
    [Fact]
    public void Messages_are_admitted_up_to_the_count_limit_and_the_byte_limit()
    {
        var gate = new OutstandingMessageLimiter(maxMessages: 3, maxBytes: 100);

        Assert.True(gate.TryEnter(60));
        Assert.False(gate.TryEnter(41));
        Assert.True(gate.TryEnter(40));
        Assert.True(gate.TryEnter(0));
        Assert.False(gate.TryEnter(0));
        gate.Exit(60);
        Assert.True(gate.TryEnter(60));
    }

    [Fact]
    public async Task Message_above_the_byte_limit_is_admitted_alone_and_is_not_overtaken()
    {
        var gate = new OutstandingMessageLimiter(maxMessages: 10, maxBytes: 100);
        Assert.True(gate.TryEnter(1));

        var large = gate.EnterAsync(1000, CancellationToken.None).AsTask();
        Assert.False(large.IsCompleted);
        Assert.False(gate.TryEnter(1));
        gate.Exit(1);

        Assert.True(await large);
        Assert.False(gate.TryEnter(1));
        gate.Exit(1000);
        Assert.True(gate.TryEnter(1));
    }

    [Fact]
    public async Task Cancelled_waiter_does_not_block_later_waiters()
    {
        var gate = new OutstandingMessageLimiter(maxMessages: 10, maxBytes: 100);
        Assert.True(gate.TryEnter(90));
        using var cancel = new CancellationTokenSource();

        var first = gate.EnterAsync(50, cancel.Token).AsTask();
        var second = gate.EnterAsync(10, CancellationToken.None).AsTask();
        await cancel.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => first);
        Assert.True(await second);
    }

    [Fact]
    public async Task Closing_the_gate_rejects_waiting_and_new_messages()
    {
        var gate = new OutstandingMessageLimiter(maxMessages: 1, maxBytes: 100);
        Assert.True(gate.TryEnter(1));
        var waiting = gate.EnterAsync(1, CancellationToken.None).AsTask();

        gate.Close();

        Assert.False(await waiting);
        Assert.False(gate.TryEnter(1));
        Assert.False(await gate.EnterAsync(1, CancellationToken.None));
    }
}
