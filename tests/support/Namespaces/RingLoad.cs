using System.Diagnostics;
using Google.Protobuf;
using Grpc.Core;
using Membership.V1;

namespace Membership.Namespaces;

/// <summary>A load generator that multicasts through one daemon at a steady rate until stopped, and counts the delivered and rejected messages.</summary>
public sealed class RingLoad : IAsyncDisposable
{
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(5);

    private readonly CancellationTokenSource _stop = new();
    private readonly Task _work;
    private readonly int _perSecond;
    private readonly byte[] _payload;
    private long _delivered;
    private long _refused;

    /// <summary>Starts sending immediately.</summary>
    /// <param name="node">The node to send through.</param>
    /// <param name="perSecond">Messages per second, 1 or more.</param>
    /// <param name="sizeBytes">The payload size of each message.</param>
    public RingLoad(ClusterNode node, int perSecond, int sizeBytes)
        : this(node.Api, perSecond, sizeBytes)
    {
    }

    internal RingLoad(NodeApi api, int perSecond, int sizeBytes)
    {
        _perSecond = perSecond;
        _payload = new byte[sizeBytes];
        _work = Task.Run(() => RunAsync(api));
    }

    /// <summary>The number of messages written to the gRPC stream so far.</summary>
    public long Sent { get; private set; }

    /// <summary>The number of receipts so far that confirm a position in the total order.</summary>
    public long Delivered => Interlocked.Read(ref _delivered);

    /// <summary>The number of receipts so far that report a failure.</summary>
    public long Refused => Interlocked.Read(ref _refused);

    /// <summary>The error that aborted the gRPC call, or null if there was none.</summary>
    public string? Broken { get; private set; }

    /// <summary>Stops sending and waits for the receipts of all sent messages.</summary>
    public async Task StopAsync()
    {
        await _stop.CancelAsync();
        await _work;
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        _stop.Dispose();
    }

    private async Task RunAsync(NodeApi api)
    {
        try
        {
            using var call = api.Ring.Multicast();
            var receipts = Task.Run(async () =>
            {
                while (await call.ResponseStream.MoveNext(CancellationToken.None))
                {
                    var failed = call.ResponseStream.Current.Receipts.Count(receipt => receipt.Failure.Length > 0);
                    Interlocked.Add(ref _refused, failed);
                    Interlocked.Add(ref _delivered, call.ResponseStream.Current.Receipts.Count - failed);
                }
            });
            var started = Stopwatch.GetTimestamp();
            while (!_stop.IsCancellationRequested)
            {
                var request = new MulticastRequest { Level = DeliveryLevel.Agreed };
                for (var due = (long)(Stopwatch.GetElapsedTime(started).TotalSeconds * _perSecond); Sent < due; Sent++)
                    request.Payloads.Add(UnsafeByteOperations.UnsafeWrap(_payload));
                if (request.Payloads.Count > 0) await call.RequestStream.WriteAsync(request);
                await Task.Delay(Pace, CancellationToken.None);
            }

            await call.RequestStream.CompleteAsync();
            await receipts;
        }
        catch (RpcException e)
        {
            Broken = e.Status.Detail;
        }
    }
}
