using System.Threading.Channels;
using Grpc.Core;
using Membership.V1;

namespace Membership.Client.Tests;

/// <content>Handles the calls of clients that serve a resource. The test acts as the daemon for each call.</content>
internal sealed partial class FakeResources
{
    /// <summary>Yields each call once its offer has arrived.</summary>
    public Channel<ServeCall> Programs { get; } = Channel.CreateUnbounded<ServeCall>();

    public override async Task Serve(IAsyncStreamReader<ServeRequest> requestStream, IServerStreamWriter<ServeResponse> responseStream, ServerCallContext context)
    {
        if (!await requestStream.MoveNext(context.CancellationToken)) return;
        var offer = requestStream.Current.Offer;
        if (offer.Name != "report") throw new RpcException(new Status(StatusCode.NotFound, $"resource {offer.Name} not found"));
        using var call = new ServeCall(offer, responseStream);
        Programs.Writer.TryWrite(call);
        while (await requestStream.MoveNext(context.CancellationToken)) await call.TakeAsync(requestStream.Current);
        call.End();
    }
}

/// <summary>The daemon's side of one call in which a client serves a resource.</summary>
internal sealed class ServeCall(ServeOffer offer, IServerStreamWriter<ServeResponse> responses) : FakeCall<ServeRequest, ServeResponse>(responses)
{
    public ServeOffer Offer { get; } = offer;

    public Task StartAsync(ulong hold) => WriteAsync(new ServeResponse { Start = new ServeStart { Hold = hold } });

    public Task StopAsync(ulong hold) => WriteAsync(new ServeResponse { Stop = new ServeStop { Hold = hold } });

    public async Task TakeAsync(ServeRequest request)
    {
        if (request.Ask is not { } ask) Keep(request);
        else if (Time is { } time) await WriteAsync(new ServeResponse { Time = new ServeTime { Hold = ask.Hold, Sent = ask.Sent, RunMs = (uint)time.TotalMilliseconds, EndMs = (uint)time.TotalMilliseconds } });
    }
}
