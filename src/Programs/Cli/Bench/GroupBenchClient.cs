using Membership.Client;

namespace Membership.Cli.Bench;

/// <summary>A benchmark client that is a member of a process group. Sends timestamped messages and measures the ones it receives.</summary>
/// <param name="options">The benchmark settings.</param>
/// <param name="group">The joined group. This client must be its only reader.</param>
/// <param name="statistics">Records statistics for the received messages.</param>
internal sealed class GroupBenchClient(BenchOptions options, ProcessGroup group, BenchStatistics statistics)
    : BenchClient(options, statistics)
{
    private readonly BenchOptions _options = options;
    private readonly Queue<Task<GroupReceipt>> _receipts = new();   // Pending receipts, which complete in send order.

    /// <summary>The number of self-deliveries to batch before advancing the send window, while more messages are in flight.</summary>
    private readonly int _settleBatchSize = Math.Clamp(options.Outstanding / 16, 1, 32);

    private int _selfDeliveriesInBatch;   // Self-deliveries since the send window last advanced.
    private ulong _view;

    /// <summary>Waits until every sent message has been delivered locally or has failed.</summary>
    public override async Task WaitForOutstandingMessagesAsync(CancellationToken cancellationToken)
    {
        foreach (var receipt in _receipts)
            await ((Task)receipt).WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        CountFailures();
        await Window.WaitUntilNoneOutstandingAsync(cancellationToken);
    }

    public override async ValueTask DisposeAsync()
    {
        await base.DisposeAsync();
        await group.DisposeAsync();
    }

    protected override async ValueTask SubmitMessageAsync(ReadOnlyMemory<byte> payload, CancellationToken cancellationToken)
    {
        var receipt = await group.PostAsync(payload, _options.Level, cancellationToken);
        // A failed message is never delivered back. If it filled the window, no later delivery would unblock the sender, so its failure
        // must.
        if (Window.IsFull)
            _ = receipt.ContinueWith(
                _ => Window.MarkCompletedUpTo(SentCount), CancellationToken.None, TaskContinuationOptions.OnlyOnFaulted,
                TaskScheduler.Default);
        _receipts.Enqueue(receipt);
        CountFailures();
    }

    protected override async Task ReadAsync(CancellationToken cancellationToken)
    {
        var updates = _options.CopiesMessages
            ? group.ReadAllAsync(cancellationToken)
            : group.ReadInPlaceAsync(message => HandleMessage(message.Payload), cancellationToken);
        await foreach (var update in updates)
        {
            if (update is GroupUpdate.Message message) HandleMessage(message.Payload.Span);
            else if (update is GroupUpdate.MembersChanged change) HandleMembershipChange(change);
        }
    }

    private void HandleMessage(ReadOnlySpan<byte> payload)
    {
        if (!BenchHeader.TryRead(payload, out var stamp)
            || Statistics.RecordDelivery(stamp, payload.Length, _options.Clock.GetTimestamp()) is not (> 0 and var next))
            return;
        if (++_selfDeliveriesInBatch < _settleBatchSize && next != SentCount) return;
        _selfDeliveriesInBatch = 0;
        Window.MarkCompletedUpTo(next);
    }

    private void HandleMembershipChange(GroupUpdate.MembersChanged change)
    {
        MemberCount = change.Members.Count;
        if (_view != 0 && change.ViewNumber != _view) ViewChangeCount++;
        _view = change.ViewNumber;
        if (MemberCount >= _options.RequiredMemberCount) SignalReady();
    }

    private void CountFailures()
    {
        while (_receipts.TryPeek(out var receipt) && receipt.IsCompleted)
        {
            _receipts.Dequeue();
            if (receipt.Exception?.InnerException is GroupSendException { Receipt: { } failedReceipt })
                RecordFailure(failedReceipt.Failure, SentCount);
        }
    }
}
