using System.Globalization;
using Grpc.Core;
using Membership.Daemon.Access;
using Membership.Daemon.Counting;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Grpc.Server;
using Membership.KeeperContract;
using Membership.Totem;
using Microsoft.AspNetCore.Routing;
using Proto = Membership.V1;

namespace Membership.Daemon.Views;

/// <summary>Implements MembershipService (proto/membership/v1/membership.proto): status, views and totally ordered multicast directly on the ring.</summary>
/// <remarks>
/// The server ends all streams with UNAVAILABLE when the daemon stops. Multicast streams end on their own before that, after their last receipt.
/// </remarks>
[BindServiceMethod(typeof(MembershipApiBinding), nameof(MembershipApiBinding.BindService))]
internal sealed class MembershipApi(
    RingHost host,
    DeliveryLog log,
    ViewHistory views,
    QuorumHistory verdicts,
    ReceiptTable receipts,
    Func<CancellationToken, Task<StatusLook>> look,
    StatusReport report,
    ProtoViews protoViews,
    int messageBytesMax,
    ulong boot,
    ClientCuts cuts,
    CancellationToken leaving) : Proto.MembershipService.MembershipServiceBase, IAbility
{
    /// <summary>The maximum number of concurrent Multicast streams.</summary>
    public const int MulticastStreamsMax = 128;

    /// <summary>The maximum combined number of concurrent Subscribe and WatchViews streams.</summary>
    public const int WatchStreamsMax = 1024;

    private readonly string _boot = ProtoViews.Boot(boot);
    private readonly StreamGate _multicasts = new(MulticastStreamsMax, "messages are sent by");
    private readonly StreamGate _watches = new(WatchStreamsMax, "views and messages are watched by");

    /// <summary>Rejects new Multicast calls and completes when all open ones have written their last receipt. Call it after <c>leaving</c> is cancelled and the ring thread has stopped.</summary>
    public Task MulticastsEndAsync() => _multicasts.CloseAsync(ApiErrors.LeavingSentence);

    /// <summary>Statistics about this service's streams, for telemetry.</summary>
    public ClientsNow Clients => new(_multicasts.Count + _watches.Count, 0, _multicasts.Gone + _watches.Gone, _multicasts.Cut + _watches.Cut, cuts.Since);

    /// <summary>The number of open Multicast calls.</summary>
    public int MulticastCount => _multicasts.Count;

    void IAbility.Serve(IEndpointRouteBuilder services) => services.MapGrpcService(this);

    Task IAbility.EndCallsAsync() => MulticastsEndAsync();

    int IAbility.CallsLeft => MulticastCount;

    public override Task<Proto.GetStatusResponse> GetStatus(Proto.GetStatusRequest request, ServerCallContext context) => StatusAsync(context.CancellationToken).OrStopped();

    /// <summary>Returns the current status of the cluster as this node sees it.</summary>
    /// <exception cref="RingStoppedException">The ring thread has stopped.</exception>
    public async Task<Proto.GetStatusResponse> StatusAsync(CancellationToken cancellationToken)
    {
        var (ring, isFresh, problems, nextFailure) = await look(cancellationToken);
        var response = report.Of(ring, isFresh, verdicts.Current, problems, host.Clock.Now, host.Clock.Absolute(host.Clock.Now));
        response.NextFailure = nextFailure;
        response.Counters["watch_streams"] = _watches.Count;
        response.Counters["multicast_streams"] = _multicasts.Count;
        response.Counters["log_position"] = log.LastPosition;
        response.Counters["view_revision"] = (long)views.LastRevision;
        return response;
    }

    public override async Task WatchViews(Proto.WatchViewsRequest request, IServerStreamWriter<Proto.WatchViewsResponse> responseStream, ServerCallContext context)
    {
        using var open = _watches.Enter();
        var after = Revisions.Resume(request.AfterRevision, request.Boot, _boot, views, "views");
        await foreach (var view in Revisions.WatchAsync(after, views, "views", context.CancellationToken))
            await responseStream.WriteAsync(new Proto.WatchViewsResponse { View = view is null ? null : protoViews.Of(view), Boot = _boot }, context.CancellationToken);
    }

    /// <summary>Handles the Subscribe RPC with pre-serialized responses (see <see cref="EventEncoder"/>).</summary>
    public async Task Subscribe(Proto.SubscribeRequest request, IServerStreamWriter<EncodedResponse> responseStream, ServerCallContext context)
    {
        using var open = _watches.Enter();
        var cancellationToken = context.CancellationToken;
        var encoder = new EventEncoder(request.HeadersOnly);
        var isAfterRestart = request.AfterPosition != 0 && request.Boot.Length > 0 && request.Boot != _boot;
        var reader = isAfterRestart ? log.ReadFromNow() : Reader(request.AfterPosition, encoder);
        using var paced = log.Pace.Add(reader);
        var response = new EncodedResponse();
        encoder.Boot(boot);
        for (var isFirst = true; ; isFirst = false)
        {
            var isTooSlow = !isAfterRestart && Fill(encoder, reader, request.ViewsOnly);
            if (isTooSlow) cuts.Add(open, Caller.Of(context).Identity, "its subscription to the ring's messages", ClientCuts.Overtaken, "The client can skip the lost events and continue from the resume position that it was sent");
            if (isAfterRestart || isTooSlow) encoder.Cut(reader.Position, host.Clock.Absolute(host.Clock.Now), isAfterRestart ? CutByRestart() : CutAt(log.OldestResumable()));
            if (isFirst || !encoder.IsEmpty)
            {
                response.Bytes = encoder.Response;
                await responseStream.WriteAsync(response, cancellationToken);
                encoder.Clear();
            }
            if (isAfterRestart || isTooSlow) return;
            if (!await reader.WaitAsync(cancellationToken)) throw ApiErrors.Stopped("the daemon has left the cluster and is shutting down");
        }
    }

    /// <summary>Handles the Multicast RPC with pre-serialized responses.</summary>
    public async Task Multicast(IAsyncStreamReader<Proto.MulticastRequest> requestStream, IServerStreamWriter<EncodedResponse> responseStream, ServerCallContext context)
    {
        using var open = _multicasts.Enter();
        using var abandoned = CancellationTokenSource.CreateLinkedTokenSource(context.CancellationToken, leaving);
        var window = new ReceiptWindow(receipts, new BatchSignal());
        var submitting = SubmitAllAsync(requestStream, window, abandoned.Token);
        var response = new EncodedResponse();
        var encoder = new ReceiptEncoder();
        try
        {
            while (await window.WaitAsync(context.CancellationToken))
            {
                encoder.Add(window);
                response.Bytes = encoder.Response;
                await responseStream.WriteAsync(response, context.CancellationToken);
                encoder.Clear();
            }
        }
        catch
        {
            await abandoned.CancelAsync();
            await ((Task)submitting).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);   // The write error is the one to propagate.
            submitting.LogOnFailure("submitting the messages of a multicast call");
            throw;
        }
        await submitting;
    }

    private static Proto.Cut CutByRestart() =>
        new() { Reason = "the daemon was restarted, so its positions were reset and the events in between are unknown. Start again from the current view." };

    private static Proto.Cut CutAt(long resume) =>
        new() { Resume = (ulong)resume, Reason = $"{ClientCuts.Overtaken} Events after position {resume} are still available." };

    private async Task SubmitAllAsync(IAsyncStreamReader<Proto.MulticastRequest> requests, ReceiptWindow window, CancellationToken cancellationToken)
    {
        try
        {
            while (await requests.MoveNext(cancellationToken))
            {
                await SubmitAsync(requests.Current, window, cancellationToken);
            }
        }
        catch (OperationCanceledException) when (leaving.IsCancellationRequested)
        {
            throw ApiErrors.Leaving(ApiErrors.LeavingSentence);   // The client gets this error after the receipts of all accepted messages.
        }
        finally
        {
            window.Complete();
        }
    }

    // Wakes the ring thread once per request. If the first message woke it, the thread would send that message alone instead of batching it with the rest.
    private async ValueTask SubmitAsync(Proto.MulticastRequest request, ReceiptWindow window, CancellationToken cancellationToken)
    {
        var level = request.Level == Proto.DeliveryLevel.Safe ? DeliveryLevel.Safe : DeliveryLevel.Agreed;
        try
        {
            foreach (var payload in request.Payloads)
            {
                if (window.IsFull) host.WakeForSubmits();   // The window only drains once the ring thread processes the queued messages.
                var tag = await window.TakeAsync(cancellationToken);
                if (payload.Length > messageBytesMax) window.Refuse(tag, receipts.TooLarge, host.Clock.Absolute(host.Clock.Now));
                else
                {
                    await window.WaitForRoomAsync(host, tag, payload.Length, cancellationToken);
                    if (!host.TryQueue(new Submission(payload.Memory, level, Slot: 0, window, tag))) await SubmitAsync(payload.Memory, level, window, tag, cancellationToken);
                }
            }
        }
        finally
        {
            host.WakeForSubmits();
        }
    }

    private async ValueTask SubmitAsync(ReadOnlyMemory<byte> payload, DeliveryLevel level, ReceiptWindow window, ulong tag, CancellationToken cancellationToken)
    {
        try
        {
            await host.SubmitAsync(new Submission(payload, level, Slot: 0, window, tag), cancellationToken);
        }
        catch (RingStoppedException stopped)
        {
            window.Refuse(tag, stopped.Message, host.Clock.Absolute(host.Clock.Now));
        }
        catch (OperationCanceledException)
        {
            window.Refuse(tag, ReceiptTable.NotSent, host.Clock.Absolute(host.Clock.Now));
            throw;
        }
    }

    private DeliveryReader Reader(ulong after, EventEncoder encoder)
    {
        if (after == 0)
        {
            var reader = log.ReadFromNow();
            if (views.At(reader.Position) is { } current) encoder.View(reader.Position, current.Time, protoViews.Of(current));
            return reader;
        }
        if (after > (ulong)log.LastPosition)
        {
            throw ApiErrors.OutOfRange(
                "POSITION_AHEAD",
                $"position {after} is ahead of the last position, {log.LastPosition}. Positions reset when the daemon restarts. Subscribe again with after_position 0.",
                ("last_position", log.LastPosition.ToString(CultureInfo.InvariantCulture)));
        }
        return log.ReadAfter((long)after, out var oldest) ?? throw ApiErrors.OutOfRange(
            "POSITION_GONE",
            $"events after position {after} are no longer available. The oldest resumable position is {oldest}. Subscribe again with after_position {oldest}, or with 0 to start from the current view.",
            ("oldest_position", oldest.ToString(CultureInfo.InvariantCulture)));
    }

    // Fills the next response. Returns true if the reader has fallen behind the retained events.
    private bool Fill(EventEncoder encoder, DeliveryReader reader, bool viewsOnly)
    {
        while (!encoder.IsFull)
        {
            var found = reader.Next(out var record, out var payload);
            if (found == ReadResult.Nothing) return false;
            if (found == ReadResult.Overwritten) return true;
            if (record.IsView)
            {
                if (views.Find(record.Counter) is not { } view) return true;
                encoder.View(record.Position, record.Time, protoViews.Of(view));
            }
            else if (!viewsOnly) encoder.Message(record, payload);
        }
        return false;
    }
}
