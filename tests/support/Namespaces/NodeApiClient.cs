using System.Net.Sockets;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Membership.V1;

namespace Membership.Namespaces;

/// <summary>
/// A gRPC client for one daemon that keeps working across daemon restarts. It uses the Unix socket, which is reachable from any network
/// namespace.
/// </summary>
public sealed class NodeApiClient : IDisposable
{
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(5);

    private readonly GrpcChannel _channel;

    internal NodeApiClient(string socketPath)
    {
        // The HTTP handler, not the channel, manages the connection, so that it reconnects after each daemon restart.
        var handler = new SocketsHttpHandler
        {
            ConnectCallback = async (_, cancellationToken) =>
            {
                var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
                try
                {
                    await socket.ConnectAsync(new UnixDomainSocketEndPoint(socketPath), cancellationToken);
                    return new NetworkStream(socket, ownsSocket: true);
                }
                catch
                {
                    socket.Dispose();
                    throw;
                }
            },
        };
        _channel = GrpcChannel.ForAddress("http://localhost", new GrpcChannelOptions { HttpHandler = handler, DisposeHttpClient = true });
        MembershipRpc = new MembershipService.MembershipServiceClient(_channel);
        Quorum = new QuorumService.QuorumServiceClient(_channel);
        Faults = new FaultService.FaultServiceClient(_channel);
    }

    /// <summary>The generated gRPC client of the membership service.</summary>
    public MembershipService.MembershipServiceClient MembershipRpc { get; }

    /// <summary>The generated gRPC client of the quorum service.</summary>
    public QuorumService.QuorumServiceClient Quorum { get; }

    /// <summary>The generated gRPC client of the fault service, which is available only with <c>--allow-fault-injection</c>.</summary>
    public FaultService.FaultServiceClient Faults { get; }

    /// <summary>Returns the daemon's status.</summary>
    /// <exception cref="RpcException">The daemon is unreachable or rejects the call.</exception>
    public async Task<GetStatusResponse> GetStatusAsync() =>
        await MembershipRpc.GetStatusAsync(new GetStatusRequest(), deadline: DateTime.UtcNow + CallTimeout);

    /// <summary>Returns the daemon's status, or null if the daemon is unreachable.</summary>
    public async Task<GetStatusResponse?> TryGetStatusAsync()
    {
        try
        {
            return await GetStatusAsync();
        }
        catch (RpcException e) when (e.StatusCode is StatusCode.Unavailable or StatusCode.DeadlineExceeded)
        {
            return null;
        }
    }

    /// <summary>Multicasts messages in a single streaming call and waits for all receipts.</summary>
    /// <exception cref="RpcException">The call failed.</exception>
    public async Task<IReadOnlyList<Receipt>> SendAsync(IReadOnlyList<byte[]> payloads, DeliveryLevel level = DeliveryLevel.Agreed)
    {
        var (receipts, broken) = await TrySendAsync(payloads, level);
        if (broken is not null) throw broken;
        return receipts.Count == payloads.Count
            ? receipts
            : throw new InvalidOperationException($"{receipts.Count} receipts for {payloads.Count} messages");
    }

    /// <summary>
    /// Multicasts messages in a single streaming call and waits for all receipts. If the call fails, returns the receipts so far and the
    /// error.
    /// </summary>
    public async Task<(IReadOnlyList<Receipt> Receipts, RpcException? Broken)> TrySendAsync(
        IReadOnlyList<byte[]> payloads, DeliveryLevel level = DeliveryLevel.Agreed)
    {
        using var call = MembershipRpc.Multicast();
        var receipts = new List<Receipt>();
        var reading = Task.Run(async () =>
        {
            while (await call.ResponseStream.MoveNext(CancellationToken.None)) receipts.AddRange(call.ResponseStream.Current.Receipts);
        });
        try
        {
            foreach (var batch in payloads.Chunk(MulticastBatchSize))
            {
                var request = new MulticastRequest { Level = level };
                request.Payloads.AddRange(batch.Select(payload => UnsafeByteOperations.UnsafeWrap(payload)));
                await call.RequestStream.WriteAsync(request);
            }

            await call.RequestStream.CompleteAsync();
        }
        catch (Exception e) when (e is RpcException or InvalidOperationException)
        {
            // The call has ended. The reading task reports the cause.
        }

        try
        {
            await reading;
            return (receipts, null);
        }
        catch (RpcException e)
        {
            return (receipts, e);
        }
    }

    private const int MulticastBatchSize = 50;

    /// <summary>Closes the connection.</summary>
    public void Dispose() => _channel.Dispose();
}
