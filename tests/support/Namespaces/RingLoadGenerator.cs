using System.Diagnostics;
using Google.Protobuf;
using Grpc.Core;
using Membership.V1;

namespace Membership.Namespaces;

/// <summary>
/// A load generator that multicasts through one daemon at a steady rate until stopped, and counts the delivered and rejected messages.
/// </summary>
public sealed class RingLoadGenerator : IAsyncDisposable
{
    private static readonly TimeSpan SendInterval = TimeSpan.FromMilliseconds(5);

    private readonly CancellationTokenSource _stop = new();
    private readonly Task _sendTask;
    private readonly int _perSecond;
    private readonly byte[] _payload;
    private long _delivered;
    private long _rejected;

    /// <summary>Starts sending immediately.</summary>
    /// <param name="node">The node to send through.</param>
    /// <param name="perSecond">Messages per second, 1 or more.</param>
    /// <param name="sizeBytes">The payload size of each message.</param>
    public RingLoadGenerator(ClusterNode node, int perSecond, int sizeBytes)
        : this(node.Api, perSecond, sizeBytes)
    {
    }

    internal RingLoadGenerator(NodeApiClient api, int perSecond, int sizeBytes)
    {
        _perSecond = perSecond;
        _payload = new byte[sizeBytes];
        _sendTask = Task.Run(() => RunAsync(api));
    }

    /// <summary>The number of messages written to the gRPC stream so far.</summary>
    public long SentCount { get; private set; }

    /// <summary>The number of receipts so far that confirm a position in the total order.</summary>
    public long DeliveredCount => Interlocked.Read(ref _delivered);

    /// <summary>The number of receipts so far that report a failure.</summary>
    public long RejectedCount => Interlocked.Read(ref _rejected);

    /// <summary>The error that aborted the gRPC call, or null if there was none.</summary>
    public string? Error { get; private set; }

    /// <summary>Stops sending and waits for the receipts of all sent messages.</summary>
    public async Task StopAsync()
    {
        await _stop.CancelAsync();
        await _sendTask;
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        _stop.Dispose();
    }

    private async Task RunAsync(NodeApiClient api)
    {
        try
        {
            using var call = api.MembershipRpc.Multicast();
            var receipts = Task.Run(async () =>
            {
                while (await call.ResponseStream.MoveNext(CancellationToken.None))
                {
                    var failed = call.ResponseStream.Current.Receipts.Count(receipt => receipt.Failure.Length > 0);
                    Interlocked.Add(ref _rejected, failed);
                    Interlocked.Add(ref _delivered, call.ResponseStream.Current.Receipts.Count - failed);
                }
            });
            var started = Stopwatch.GetTimestamp();
            while (!_stop.IsCancellationRequested)
            {
                var request = new MulticastRequest { Level = DeliveryLevel.Agreed };
                for (var due = (long)(Stopwatch.GetElapsedTime(started).TotalSeconds * _perSecond); SentCount < due; SentCount++)
                    request.Payloads.Add(UnsafeByteOperations.UnsafeWrap(_payload));
                if (request.Payloads.Count > 0) await call.RequestStream.WriteAsync(request);
                await Task.Delay(SendInterval, CancellationToken.None);
            }

            await call.RequestStream.CompleteAsync();
            await receipts;
        }
        catch (RpcException e)
        {
            Error = e.Status.Detail;
        }
    }
}
