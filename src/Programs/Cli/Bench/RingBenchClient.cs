using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Bench;

/// <summary>A benchmark client that sends and receives on the raw ring through one daemon.</summary>
internal sealed class RingBenchClient(BenchOptions options, MembershipClient daemon, BenchStatistics statistics)
    : BenchClient(options, statistics)
{
    private readonly BenchOptions _options = options;
    private MulticastStream? _stream;   // Null until OpenAsync is called.
    private Task _receipts = Task.CompletedTask;
    private uint _selfDeliveredUpTo;   // The last self-delivered sequence number in the current batch, plus 1.
    private bool _hasView;

    public override async Task OpenAsync(CancellationToken cancellationToken)
    {
        // Disable the SDK's limits, because the benchmark limits outstanding messages itself.
        var unbounded = new MulticastOptions
        {
            Level = _options.Level,
            MaxOutstanding = int.MaxValue,
            MaxOutstandingBytes = long.MaxValue,
            FlushTimeout = CommandContext.TimeoutMargin,
        };
        _stream = await daemon.OpenMulticastAsync(unbounded, cancellationToken);
        _receipts = ReadReceiptsAsync(_stream);
    }

    /// <summary>Completes the stream and waits for the receipts of all sent messages.</summary>
    public override async Task WaitForOutstandingMessagesAsync(CancellationToken cancellationToken)
    {
        await _stream!.CompleteAsync(cancellationToken);   // Not null: the stream was opened before sending.
        await _receipts.WaitAsync(cancellationToken);
    }

    public override async ValueTask DisposeAsync()
    {
        if (_stream is not null)
            await _stream.DisposeAsync();
        await _receipts.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // CompleteAsync has already thrown any relevant failure.
        await base.DisposeAsync();
    }

    protected override async ValueTask SubmitMessageAsync(ReadOnlyMemory<byte> payload, CancellationToken cancellationToken) =>
        await _stream!.SendAsync(payload, cancellationToken);   // Not null: the stream is opened before sending.

    protected override async Task ReadAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            await ReadUntilDisconnectedAsync(cancellationToken);

            // Missed messages cannot be recovered. Restart the order check, and stop waiting for sent messages that may have been missed.
            SlowReaderDisconnects++;
            Statistics.ResetOrderCheck();
            Window.MarkCompletedUpTo(SentCount);
        }
    }

    private async Task ReadUntilDisconnectedAsync(CancellationToken cancellationToken)
    {
        _hasView = false;
        try
        {
            await foreach (var events in daemon.SubscribeAsync(cancellationToken: cancellationToken))
            {
                var nowNs = _options.Clock.GetTimestamp();
                _selfDeliveredUpTo = 0;
                foreach (var item in events)
                    HandleEvent(item, nowNs);
                Window.MarkCompletedUpTo(_selfDeliveredUpTo);
            }
        }
        catch (SubscriptionCutException)
        {
            // The caller subscribes again, starting at the current view.
        }
    }

    private void HandleEvent(RingEvent item, long nowNs)
    {
        switch (item.EventCase)
        {
            case RingEvent.EventOneofCase.View:
                if (_hasView && !item.View.Transitional)
                    ViewChangeCount++;
                _hasView = true;
                SignalReady();
                break;
            case RingEvent.EventOneofCase.Message:
                if (BenchHeader.TryRead(item.Message.Payload.Span, out var stamp))
                    _selfDeliveredUpTo = Math.Max(_selfDeliveredUpTo, Statistics.RecordDelivery(stamp, item.Message.Payload.Length, nowNs));
                break;
        }
    }

    private async Task ReadReceiptsAsync(MulticastStream stream)
    {
        await foreach (var receipt in stream.ReadReceiptsAsync())
        {
            if (receipt.Failure is { } failure)
                RecordFailure(failure, (uint)receipt.Number);   // Receipts arrive in send order.
        }
    }
}
