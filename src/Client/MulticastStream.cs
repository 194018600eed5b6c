using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Google.Protobuf;
using Grpc.Core;
using Membership.Grpc;
using Membership.V1;

namespace Membership.Client;

/// <summary>
/// A pipelined sender for the raw ring. A bounded number of messages is outstanding, and receipts are returned in send order.
/// </summary>
/// <remarks>
/// One task may send while another reads the receipts. You must read them, because sends wait once
/// <see cref="MulticastOptions.MaxOutstanding"/> messages have no read receipt. Disposing the stream flushes the accepted messages and
/// waits for their receipts, but reports no failure. Call <see cref="CompleteAsync"/> first to detect failures.
/// </remarks>
/// <example>
/// <code>
/// await using var stream = await client.OpenMulticastAsync(cancellationToken: cancellationToken);
/// var receipts = Task.Run(async () =>
/// {
///     await foreach (var receipt in stream.ReadReceiptsAsync(cancellationToken)) Console.WriteLine(receipt.Seq);
/// });
/// for (int number = 0; number &lt; 1000; number++) await stream.SendAsync(new byte[64], cancellationToken);
/// await stream.CompleteAsync(cancellationToken);
/// await receipts;
/// </code>
/// </example>
public sealed class MulticastStream : IAsyncDisposable
{
    /// <summary>The number of requests that may be prepared before the connection writes them.</summary>
    private const int PreparedRequestsMax = 4;

    private readonly AsyncDuplexStreamingCall<MulticastRequest, MulticastResponse> _call;
    private readonly MulticastOptions _options;
    private readonly TimeProvider _time;
    private readonly OutstandingMessageLimiter _outstanding;
    private readonly ConcurrentQueue<int> _outstandingSizes = new();
    private readonly Channel<ByteString> _acceptedPayloads = Channel.CreateUnbounded<ByteString>(
        new UnboundedChannelOptions { SingleReader = true });
    private readonly Channel<(MulticastReceipt Receipt, int Bytes)> _receipts =
        Channel.CreateUnbounded<(MulticastReceipt, int)>(new UnboundedChannelOptions { SingleWriter = true });
    private readonly Task _sendLoop;
    private readonly Task _receiveLoop;
    private readonly Lock _acceptGate = new();
    private bool _isComplete;
    private long _acceptedCount;
    private long _confirmedCount;
    private MembershipException? _failure;
    private int _disposed;

    internal MulticastStream(
        AsyncDuplexStreamingCall<MulticastRequest, MulticastResponse> call, MulticastOptions options, TimeProvider time)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(options.MaxOutstanding, 1, nameof(options));
        _call = call;
        _options = options;
        _time = time;
        // The channels are unbounded, but this gate limits how many entries they can hold.
        _outstanding = new OutstandingMessageLimiter(options.MaxOutstanding, options.MaxOutstandingBytes);
        _sendLoop = SendAcceptedAsync();
        _receiveLoop = ReceiveAsync();
    }

    /// <summary>The number of messages accepted by <see cref="SendAsync"/> so far.</summary>
    public long AcceptedCount => Interlocked.Read(ref _acceptedCount);

    /// <summary>The number of receipts received so far, including those of rejected messages.</summary>
    public long ConfirmedCount => Interlocked.Read(ref _confirmedCount);

    /// <summary>
    /// Queues a message for sending, and waits if too many are outstanding. The payload is copied before this method returns.
    /// </summary>
    /// <remarks>
    /// If the stream has failed, this throws the same exception as <see cref="CompleteAsync"/>. If the call is canceled, the message was
    /// not accepted.
    /// </remarks>
    public ValueTask SendAsync(ReadOnlyMemory<byte> payload, CancellationToken cancellationToken = default)
    {
        var message = ByteString.CopyFrom(payload.Span);
        bool isAdmitted = !cancellationToken.IsCancellationRequested && _outstanding.TryEnter(message.Length);
        if (!isAdmitted) return SendWhenAdmittedAsync(message, cancellationToken);
        EnqueueMessage(message);
        return ValueTask.CompletedTask;
    }

    /// <summary>
    /// Streams one receipt per message, in send order. After <see cref="CompleteAsync"/>, the sequence ends with the last receipt.
    /// </summary>
    /// <remarks>
    /// If the connection is lost, throws <see cref="MulticastInterruptedException"/> after the last receipt that arrived.
    /// </remarks>
    public async IAsyncEnumerable<MulticastReceipt> ReadReceiptsAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        while (await _receipts.Reader.WaitToReadAsync(cancellationToken).ConfigureAwait(false))
        {
            while (_receipts.Reader.TryRead(out var next))
            {
                _outstanding.Exit(next.Bytes);
                yield return next.Receipt;
            }
        }
    }

    /// <summary>Stops accepting messages and waits until every accepted message has a receipt.</summary>
    /// <remarks>
    /// Throws <see cref="MulticastInterruptedException"/> if the connection is lost first. Cancellation only stops the wait.
    /// </remarks>
    public async Task CompleteAsync(CancellationToken cancellationToken = default)
    {
        StopAccepting();
        await Task.WhenAll(_sendLoop, _receiveLoop).WaitAsync(cancellationToken).ConfigureAwait(false);
        if (Volatile.Read(ref _failure) is { } failure) throw failure;
    }

    /// <summary>
    /// Flushes the accepted messages, waits up to <see cref="MulticastOptions.FlushTimeout"/> for their receipts, and closes the stream.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _disposed, 1) != 0) return;
        StopAccepting();
        var finished = Task.WhenAll(_sendLoop, _receiveLoop);
        try
        {
            await finished.WaitAsync(Delays.ToTimeout(_options.FlushTimeout), _time).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            // The daemon is not responding. Disposing the call below ends both loops, and their failure remains readable.
        }
        _call.Dispose();
        await finished.ConfigureAwait(false);
    }

    private async ValueTask SendWhenAdmittedAsync(ByteString message, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        if (!await _outstanding.EnterAsync(message.Length, cancellationToken).ConfigureAwait(false)) throw CreateClosedException();
        EnqueueMessage(message);
    }

    private void EnqueueMessage(ByteString message)
    {
        // Count the message before the stream can end, so that a failure reports it as unconfirmed.
        lock (_acceptGate)
        {
            if (!_isComplete)
            {
                _acceptedCount++;
                _outstandingSizes.Enqueue(message.Length);
                _acceptedPayloads.Writer.TryWrite(message);   // Always succeeds: the channel is unbounded and still open.
                return;
            }
        }
        _outstanding.Exit(message.Length);
        throw CreateClosedException();
    }

    private void StopAccepting()
    {
        lock (_acceptGate)
        {
            _isComplete = true;
            _acceptedPayloads.Writer.TryComplete();
        }
    }

    private Exception CreateClosedException() =>
        Volatile.Read(ref _failure)
        ?? (Exception)new InvalidOperationException("The multicast stream is completed and accepts no more messages.");

    /// <summary>
    /// Batches the accepted messages into requests. Failures are reported by the receive loop, which gets the call's status.
    /// </summary>
    private async Task SendAcceptedAsync()
    {
        var requests = Channel.CreateBounded<MulticastRequest>(
            new BoundedChannelOptions(PreparedRequestsMax) { SingleReader = true, SingleWriter = true });
        var writing = WriteAsync(requests);
        try
        {
            while (await _acceptedPayloads.Reader.WaitToReadAsync().ConfigureAwait(false))
            {
                if (!await requests.Writer.WaitToWriteAsync().ConfigureAwait(false)) break;
                if (NextRequest() is { } request) await requests.Writer.WriteAsync(request).ConfigureAwait(false);
            }
        }
        catch (ChannelClosedException)
        {
            // The write loop failed, so the receive loop fails too and reports it.
        }
        requests.Writer.TryComplete();
        await writing.ConfigureAwait(false);
    }

    private async Task WriteAsync(Channel<MulticastRequest> requests)
    {
        try
        {
            await _call.RequestStream.WriteAllAsync(requests.Reader, CancellationToken.None).ConfigureAwait(false);
            await _call.RequestStream.CompleteAsync().ConfigureAwait(false);
        }
        catch (Exception ended) when (CallTermination.IsIndicatedBy(ended))
        {
            // The receive loop gets the call's status and reports it to all callers.
            requests.Writer.TryComplete();
        }
    }

    private MulticastRequest? NextRequest()
    {
        if (!_acceptedPayloads.Reader.TryRead(out var first)) return null;
        var request = new MulticastRequest { Level = _options.Level };
        request.Payloads.Add(first);
        int bytes = first.Length;
        while (_acceptedPayloads.Reader.TryPeek(out var next) && bytes + next.Length <= _options.BatchBytes)
        {
            if (!_acceptedPayloads.Reader.TryRead(out next)) break;
            request.Payloads.Add(next);
            bytes += next.Length;
        }
        return request;
    }

    private async Task ReceiveAsync()
    {
        try
        {
            while (await _call.ResponseStream.MoveNext(CancellationToken.None).ConfigureAwait(false))
                PublishReceipts(_call.ResponseStream.Current);
            if (AcceptedCount == ConfirmedCount && _acceptedPayloads.Reader.Completion.IsCompleted) EndStream(null);
            else EndStream(new MembershipException(MembershipReason.Unavailable, "Multicast: the daemon ended the stream."));
        }
        catch (RpcException broken)
        {
            EndStream(MembershipException.From(broken, "Multicast"));
        }
        catch (Exception exception)
        {
            EndStream(MembershipException.Unexpected(exception, "Multicast"));
        }
    }

    private void PublishReceipts(MulticastResponse response)
    {
        foreach (var receipt in response.Receipts)
        {
            long number = Interlocked.Increment(ref _confirmedCount);
            string? failure = receipt.Failure.Length > 0 ? receipt.Failure : null;
            var given = new MulticastReceipt(
                number, receipt.Counter, receipt.RingId, receipt.Seq, receipt.Index, receipt.TNs,
                failure)
            { IsIndeterminate = receipt.InDoubt };
            // An unexpected receipt. It was counted above, so the mismatch is reported when the stream ends.
            if (!_outstandingSizes.TryDequeue(out int bytes)) continue;
            if (_options.DiscardReceipts) _outstanding.Exit(bytes);
            else _receipts.Writer.TryWrite((given, bytes));
        }
    }

    private void EndStream(MembershipException? cause)
    {
        if (cause is not null)
        {
            lock (_acceptGate)
            {
                Volatile.Write(ref _failure, new MulticastInterruptedException(_confirmedCount, _acceptedCount - _confirmedCount, cause));
                _isComplete = true;
                _acceptedPayloads.Writer.TryComplete();
            }
        }
        _receipts.Writer.TryComplete(_failure);
        _outstanding.Close();
    }
}
