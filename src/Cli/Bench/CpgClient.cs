using Membership.Client;

namespace Membership.Cli.Bench;

/// <summary>A member of one group that sends stamped messages and measures those that come.</summary>
/// <param name="options">What it does.</param>
/// <param name="group">Joined, and read by nobody else.</param>
/// <param name="tally">Measures what is read.</param>
internal sealed class CpgClient(BenchOptions options, ProcessGroup group, BenchTally tally) : BenchClient(options, tally)
{
    private readonly BenchOptions _options = options;
    private readonly Queue<Task<GroupReceipt>> _receipts = new();   // of the sender; they come in its order

    /// <summary>So many own deliveries make room for the sender at once, while more are on their way.</summary>
    private readonly int _settleAtOnce = Math.Clamp(options.Outstanding / 16, 1, 32);

    private int _unsettled;   // own messages that came since the sender was told
    private ulong _view;

    /// <summary>Waits until every message sent was delivered here or has failed.</summary>
    public override async Task CompleteAsync(CancellationToken cancellationToken)
    {
        foreach (var receipt in _receipts) await ((Task)receipt).WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        CountFailures();
        await Window.AllSettledAsync(cancellationToken);
    }

    public override async ValueTask DisposeAsync()
    {
        await base.DisposeAsync();
        await group.DisposeAsync();
    }

    protected override async ValueTask PostAsync(ReadOnlyMemory<byte> payload, CancellationToken cancellationToken)
    {
        var receipt = await group.PostAsync(payload, _options.Level, cancellationToken);
        // What fails is not delivered here. Where nothing follows it the sender would wait for it for ever: only the message that fills the window can be such a one.
        if (Window.IsFull) _ = receipt.ContinueWith(_ => Window.Settle(Sent), CancellationToken.None, TaskContinuationOptions.OnlyOnFaulted, TaskScheduler.Default);
        _receipts.Enqueue(receipt);
        CountFailures();
    }

    protected override async Task ReadAsync(CancellationToken cancellationToken)
    {
        var updates = _options.Copies ? group.ReadAllAsync(cancellationToken) : group.ReadInPlaceAsync(message => Take(message.Payload), cancellationToken);
        await foreach (var update in updates)
        {
            if (update is GroupUpdate.Message message) Take(message.Payload.Span);
            else if (update is GroupUpdate.MembersChanged change) Take(change);
        }
    }

    private void Take(ReadOnlySpan<byte> payload)
    {
        if (!BenchStamp.TryRead(payload, out var stamp) || Tally.Take(stamp, payload.Length, _options.Clock.GetTimestamp()) is not (> 0 and var next)) return;
        if (++_unsettled < _settleAtOnce && next != Sent) return;
        _unsettled = 0;
        Window.Settle(next);
    }

    private void Take(GroupUpdate.MembersChanged change)
    {
        Members = change.Members.Count;
        if (_view != 0 && change.ViewNumber != _view) ViewChanges++;
        _view = change.ViewNumber;
        if (Members >= _options.Members) BecomeReady();
    }

    private void CountFailures()
    {
        while (_receipts.TryPeek(out var receipt) && receipt.IsCompleted)
        {
            _receipts.Dequeue();
            if (receipt.Exception?.InnerException is GroupSendException { Receipt: { } told }) Fail(told.Failure, Sent);
        }
    }
}
