using System.Threading.Channels;
using Grpc.Core;
using Membership.V1;

namespace Membership.Client.Tests;

/// <content>Handles the calls of clients that serve a resource. The test acts as the daemon for each call.</content>
internal sealed partial class FakeResourceService
{
    /// <summary>Yields each call once its offer has arrived.</summary>
    public Channel<FakeServeResourceCall> Calls { get; } = Channel.CreateUnbounded<FakeServeResourceCall>();

    public override async Task Serve(
        IAsyncStreamReader<ServeRequest> requestStream, IServerStreamWriter<ServeResponse> responseStream, ServerCallContext context)
    {
        if (!await requestStream.MoveNext(context.CancellationToken)) return;
        var offer = requestStream.Current.Offer;
        if (offer.Name != "report") throw new RpcException(new Status(StatusCode.NotFound, $"resource {offer.Name} not found"));
        using var call = new FakeServeResourceCall(offer, responseStream);
        Calls.Writer.TryWrite(call);
        while (await requestStream.MoveNext(context.CancellationToken)) await call.HandleRequestAsync(requestStream.Current);
        call.Complete();
    }
}

/// <summary>The daemon's side of one call in which a client serves a resource.</summary>
internal sealed class FakeServeResourceCall(ServeOffer offer, IServerStreamWriter<ServeResponse> responses)
    : FakeLeaseRenewingCall<ServeRequest, ServeResponse>(responses)
{
    public ServeOffer Offer { get; } = offer;

    public Task StartAsync(ulong hold) => WriteAsync(new ServeResponse { Start = new ServeStart { Hold = hold } });

    public Task StopAsync(ulong hold) => WriteAsync(new ServeResponse { Stop = new ServeStop { Hold = hold } });

    public async Task HandleRequestAsync(ServeRequest request)
    {
        if (request.Ask is not { } renewal) Enqueue(request);
        else if (LeaseDuration is { } duration)
            await WriteAsync(new ServeResponse
            {
                Time = new ServeTime
                {
                    Hold = renewal.Hold,
                    Sent = renewal.Sent,
                    RunMs = (uint)duration.TotalMilliseconds,
                    EndMs = (uint)duration.TotalMilliseconds,
                },
            });
    }
}
