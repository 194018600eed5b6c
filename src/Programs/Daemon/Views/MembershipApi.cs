using System.Globalization;
using Grpc.Core;
using Membership.Daemon.Access;
using Membership.Daemon.Metrics;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Grpc.Server;
using Membership.KeeperContract;
using Membership.Requests;
using Membership.Totem;
using Microsoft.AspNetCore.Routing;
using Proto = Membership.V1;

namespace Membership.Daemon.Views;

/// <summary>
/// Implements MembershipService (proto/membership/v1/membership.proto): status, views and totally ordered multicast directly on the ring.
/// </summary>
/// <remarks>
/// The server ends all streams with UNAVAILABLE when the daemon stops. Multicast streams end on their own before that, after their last
/// receipt.
/// </remarks>
[BindServiceMethod(typeof(MembershipApiBinding), nameof(MembershipApiBinding.BindService))]
internal sealed class MembershipApi(
    RingHost host,
    DeliveryLog log,
    ViewHistory views,
    QuorumHistory quorumHistory,
    ReceiptTable receipts,
    Func<CancellationToken, Task<StatusInputs>> getStatusInputs,
    StatusResponseBuilder statusBuilder,
    ViewProtoMapper protoViews,
    int messageBytesMax,
    ulong incarnationId,
    SlowClientLog slowClients,
    CancellationToken leaving) : Proto.MembershipService.MembershipServiceBase, IDaemonModule
{
    /// <summary>The maximum number of concurrent Multicast streams.</summary>
    public const int MulticastStreamsMax = 128;

    /// <summary>The maximum combined number of concurrent Subscribe and WatchViews streams.</summary>
    public const int WatchStreamsMax = 1024;

    private readonly string _incarnationId = ViewProtoMapper.FormatIncarnationId(incarnationId);
    private readonly StreamLimiter _multicasts = new(MulticastStreamsMax, "messages are sent by");
    private readonly StreamLimiter _watches = new(WatchStreamsMax, "views and messages are watched by");

    /// <summary>
    /// Rejects new Multicast calls and completes when all open ones have written their last receipt. Call it after <c>leaving</c> is
    /// cancelled and the ring thread has stopped.
    /// </summary>
    public Task DrainMulticastsAsync() => _multicasts.CloseAndDrainAsync(ApiErrors.LeavingMessage);

    /// <summary>Statistics about this service's streams, for telemetry.</summary>
    public ClientStreamStats StreamStats =>
        new(
            _multicasts.OpenCount + _watches.OpenCount, 0, _multicasts.ClosedCount + _watches.ClosedCount,
            _multicasts.DisconnectedAsSlowCount + _watches.DisconnectedAsSlowCount, slowClients.TimeSinceLastDisconnect);

    /// <summary>The number of open Multicast calls.</summary>
    public int MulticastCount => _multicasts.OpenCount;

    void IDaemonModule.MapServices(IEndpointRouteBuilder services) => services.MapGrpcService(this);

    Task IDaemonModule.DrainCallsAsync() => DrainMulticastsAsync();

    int IDaemonModule.OpenCallCount => MulticastCount;

    public override Task<Proto.GetStatusResponse> GetStatus(Proto.GetStatusRequest request, ServerCallContext context) =>
        BuildStatusAsync(context.CancellationToken).WithStoppedAsRpcError();

    /// <summary>Returns the current status of the cluster as this node sees it.</summary>
    /// <exception cref="RingStoppedException">The ring thread has stopped.</exception>
    public async Task<Proto.GetStatusResponse> BuildStatusAsync(CancellationToken cancellationToken)
    {
        var inputs = await getStatusInputs(cancellationToken);
        var (ring, isFresh, problems, nextFailure) = inputs;
        var response = statusBuilder.Build(
            ring, isFresh, quorumHistory.Current, problems, host.Clock.Now, host.Clock.ToMonotonicNanoseconds(host.Clock.Now));
        response.NextFailure = nextFailure;
        if (response.State == Proto.ClusterState.Degraded) response.DownServices.Add(inputs.DownServices);
        response.Counters["watch_streams"] = _watches.OpenCount;
        response.Counters["multicast_streams"] = _multicasts.OpenCount;
        response.Counters["log_position"] = log.LastPosition;
        response.Counters["view_revision"] = (long)views.LastRevision;
        return response;
    }

    public override async Task WatchViews(
        Proto.WatchViewsRequest request, IServerStreamWriter<Proto.WatchViewsResponse> responseStream, ServerCallContext context)
    {
        using var open = _watches.AdmitStream();
        var after = RevisionWatch.GetStartRevision(request.AfterRevision, request.Boot, _incarnationId, views, "views");
        await foreach (var view in RevisionWatch.WatchAsync(after, views, "views", context.CancellationToken))
            await responseStream.WriteAsync(
                new Proto.WatchViewsResponse { View = view is null ? null : protoViews.ToProto(view), Boot = _incarnationId },
                context.CancellationToken);
    }

    /// <summary>Handles the Subscribe RPC with pre-serialized responses (see <see cref="EventEncoder"/>).</summary>
    public async Task Subscribe(
        Proto.SubscribeRequest request, IServerStreamWriter<EncodedResponse> responseStream, ServerCallContext context)
    {
        using var open = _watches.AdmitStream();
        var cancellationToken = context.CancellationToken;
        var encoder = new EventEncoder(request.HeadersOnly);
        var isAfterRestart = request.AfterPosition != 0 && request.Boot.Length > 0 && request.Boot != _incarnationId;
        var reader = isAfterRestart ? log.CreateReaderFromNow() : CreateReader(request.AfterPosition, encoder);
        using var backpressureRegistration = log.Backpressure.TrackReader(reader);
        var response = new EncodedResponse();
        encoder.WriteIncarnationId(incarnationId);
        for (var isFirst = true; ; isFirst = false)
        {
            var isTooSlow = !isAfterRestart && FillResponse(encoder, reader, request.ViewsOnly);
            if (isTooSlow)
                slowClients.RecordDisconnect(
                    open, ApiCaller.From(context).Identity, "its subscription to the ring's messages", SlowClientLog.OverrunReason,
                    "The client can skip the lost events and continue from the resume position that it was sent");
            if (isAfterRestart || isTooSlow)
                encoder.AddDisconnect(
                    reader.Position, host.Clock.ToMonotonicNanoseconds(host.Clock.Now),
                    isAfterRestart ? CreateRestartDisconnectEvent() : CreateOverrunDisconnectEvent(log.GetOldestResumablePosition()));
            if (isFirst || !encoder.IsEmpty)
            {
                response.Bytes = encoder.Response;
                await responseStream.WriteAsync(response, cancellationToken);
                encoder.Clear();
            }
            if (isAfterRestart || isTooSlow) return;
            if (!await reader.WaitAsync(cancellationToken))
                throw ApiErrors.DaemonStopped("the daemon has left the cluster and is shutting down");
        }
    }

    /// <summary>Handles the Multicast RPC with pre-serialized responses.</summary>
    public async Task Multicast(
        IAsyncStreamReader<Proto.MulticastRequest> requestStream,
        IServerStreamWriter<EncodedResponse> responseStream,
        ServerCallContext context)
    {
        using var open = _multicasts.AdmitStream();
        using var abandoned = CancellationTokenSource.CreateLinkedTokenSource(context.CancellationToken, leaving);
        var window = new ReceiptWindow(receipts, new BatchSignal());
        var submitting = SubmitAllAsync(requestStream, window, abandoned.Token);
        var response = new EncodedResponse();
        var encoder = new ReceiptEncoder();
        try
        {
            while (await window.WaitForResultAsync(context.CancellationToken))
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

    private static Proto.Cut CreateRestartDisconnectEvent() =>
        new()
        {
            Reason = "the daemon was restarted, so its positions were reset and the events in between are unknown. "
                + "Start again from the current view."
        };

    private static Proto.Cut CreateOverrunDisconnectEvent(long resume) =>
        new() { Resume = (ulong)resume, Reason = $"{SlowClientLog.OverrunReason} Events after position {resume} are still available." };

    private async Task SubmitAllAsync(
        IAsyncStreamReader<Proto.MulticastRequest> requests, ReceiptWindow window, CancellationToken cancellationToken)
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
            // The client gets this error after the receipts of all accepted messages.
            throw ApiErrors.NodeLeaving(ApiErrors.LeavingMessage);
        }
        finally
        {
            window.Complete();
        }
    }

    // Wakes the ring thread once per request. If the first message woke it, the thread would send that message alone instead of batching it
    // with the rest.
    private async ValueTask SubmitAsync(Proto.MulticastRequest request, ReceiptWindow window, CancellationToken cancellationToken)
    {
        var level = request.Level == Proto.DeliveryLevel.Safe ? DeliveryLevel.Safe : DeliveryLevel.Agreed;
        try
        {
            foreach (var payload in request.Payloads)
            {
                if (window.IsFull) host.WakeForSubmits();   // The window only drains once the ring thread processes the queued messages.
                var tag = await window.ReserveAsync(cancellationToken);
                if (payload.Length > messageBytesMax)
                    window.MarkRejected(tag, receipts.TooLargeText, host.Clock.ToMonotonicNanoseconds(host.Clock.Now));
                else
                {
                    await window.WaitForByteBudgetAsync(host, tag, payload.Length, cancellationToken);
                    if (!host.TryEnqueueWithoutWake(new Submission(payload.Memory, level, Slot: 0, window, tag)))
                        await SubmitAsync(payload.Memory, level, window, tag, cancellationToken);
                }
            }
        }
        finally
        {
            host.WakeForSubmits();
        }
    }

    private async ValueTask SubmitAsync(
        ReadOnlyMemory<byte> payload, DeliveryLevel level, ReceiptWindow window, ulong tag, CancellationToken cancellationToken)
    {
        try
        {
            await host.SubmitAsync(new Submission(payload, level, Slot: 0, window, tag), cancellationToken);
        }
        catch (RingStoppedException stopped)
        {
            window.MarkRejected(tag, stopped.Message, host.Clock.ToMonotonicNanoseconds(host.Clock.Now));
        }
        catch (OperationCanceledException)
        {
            window.MarkRejected(tag, ReceiptTable.NotSentText, host.Clock.ToMonotonicNanoseconds(host.Clock.Now));
            throw;
        }
    }

    private DeliveryReader CreateReader(ulong after, EventEncoder encoder)
    {
        if (after == 0)
        {
            var reader = log.CreateReaderFromNow();
            if (views.FindAtPosition(reader.Position) is { } current)
                encoder.AddView(reader.Position, current.Time, protoViews.ToProto(current));
            return reader;
        }
        if (after > (ulong)log.LastPosition)
        {
            throw ApiErrors.OutOfRange(
                "POSITION_AHEAD",
                $"position {after} is ahead of the last position, {log.LastPosition}. Positions reset when the daemon restarts. "
                + $"Subscribe again with after_position 0.",
                ("last_position", log.LastPosition.ToString(CultureInfo.InvariantCulture)));
        }
        return log.TryCreateReaderAfter((long)after, out var oldest) ?? throw ApiErrors.OutOfRange(
            "POSITION_GONE",
            $"events after position {after} are no longer available. The oldest resumable position is {oldest}. "
            + $"Subscribe again with after_position {oldest}, or with 0 to start from the current view.",
            ("oldest_position", oldest.ToString(CultureInfo.InvariantCulture)));
    }

    // Fills the next response. Returns true if the reader has fallen behind the retained events.
    private bool FillResponse(EventEncoder encoder, DeliveryReader reader, bool viewsOnly)
    {
        while (!encoder.IsFull)
        {
            var found = reader.ReadNext(out var record, out var payload);
            if (found == LogReadResult.NoData) return false;
            if (found == LogReadResult.Overwritten) return true;
            if (record.IsView)
            {
                if (views.Find(record.CounterOrViewRevision) is not { } view) return true;
                encoder.AddView(record.Position, record.Time, protoViews.ToProto(view));
            }
            else if (!viewsOnly) encoder.AddDelivery(record, payload);
        }
        return false;
    }
}
