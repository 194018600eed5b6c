using System.Security.Cryptography;
using Google.Protobuf;
using Grpc.Core;
using Membership.Client.Replicas;
using Membership.Daemon.Streams;
using Membership.Daemon.Views;
using Membership.Grpc.Server;
using Membership.Quorum;
using Membership.V1;
using Microsoft.AspNetCore.Routing;

namespace Membership.Daemon.Replicas;

/// <summary>Implements ParkingService from proto/membership/v1/parking.proto. Callers are authorized before they reach it.</summary>
/// <param name="isRestarting">Returns whether another daemon is certain to follow this one after SIGTERM.</param>
/// <param name="leaving">Canceled at shutdown, after the hand-over.</param>
internal sealed class ParkingApi(
    DaemonContext node, ParkedFileStore store, ParkedFileExchange exchange, ParkedFileUpkeep upkeep, ParkingClock clock,
    Func<Task<bool>> isRestarting, TimeProvider time, CancellationToken leaving) : ParkingService.ParkingServiceBase, IDaemonModule
{
    private const string LeavingMessage = "this node is leaving the cluster.";

    private static readonly TimeSpan HandOverLimit = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(10);

    private readonly TaskCompletionSource _stopping = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _watchers;
    private int _parkers;

    public override async Task ParkCopy(
        IAsyncStreamReader<ParkCopyRequest> requestStream, IServerStreamWriter<ParkCopyResponse> responseStream, ServerCallContext context)
    {
        ThrowIfUnsupported();
        Interlocked.Increment(ref _parkers);
        try
        {
            await RunUntilLeavingAsync(context, async ended =>
            {
                var (first, startedAt) = (await ReadAsync(ended), time.GetTimestamp());
                var state = Printable.Escape(ReplicaNames.GetShortName(first.State));
                if (!ReplicaNames.IsReserved(first.State) || ReplicaNames.Check(first.State[ReplicaNames.Prefix.Length..]) is not null)
                    throw ApiErrors.InvalidArgument("GROUP_NAME", $"{state} is not the name of a replicated state's checkpoint.");
                var file = await StoreAsync(first, state, async () => (await ReadAsync(ended)).Data);
                var elapsedMs = (long)time.GetElapsedTime(startedAt).TotalMilliseconds;
                Log.CopyParked(node.Logger, state, file.Size, elapsedMs);
                var spreading = upkeep.AdoptAsync(file, ended).WithStoppedAsRpcError();
                await Task.WhenAll(responseStream.WriteAsync(new ParkCopyResponse(), ended), spreading);
            });
        }
        finally
        {
            Interlocked.Decrement(ref _parkers);
        }

        async Task<ParkCopyRequest> ReadAsync(CancellationToken ended) => await requestStream.MoveNext(ended)
            ? requestStream.Current
            : throw new RpcException(new Status(StatusCode.Cancelled, "the copy is incomplete."));
    }

    public override async Task<ListParkedCopiesResponse> ListParkedCopies(ListParkedCopiesRequest request, ServerCallContext context)
    {
        ThrowIfUnsupported();
        var survey = await exchange.SurveyAsync(request.State, context.CancellationToken).WithStoppedAsRpcError();
        var configuration = node.CurrentConfiguration;
        return new ListParkedCopiesResponse
        {
            Copies =
            {
                survey.Files.GroupBy(static each => (each.File.State, each.File.Replica)).Select(files => new ParkedCopy
                {
                    State = files.Key.State,
                    Replica = files.Key.Replica,
                    Nodes = { files.Where(static each => !each.File.Pending).Select(each => configuration.GetDisplayName(each.Node)) },
                }),
            },
            Complete = configuration.Value.Nodes.All(each => survey.Answers.Any(answer => answer.Node == each.Id)),
            AwaitsNodes = survey.MissesMember || survey.Answers.All(static each => each.Answer.AwaitsNodes),
        };
    }

    public override Task LoadParkedCopy(
        LoadParkedCopyRequest request, IServerStreamWriter<LoadParkedCopyResponse> responseStream, ServerCallContext context) =>
        RunUntilLeavingAsync(context, async ended =>
        {
            ThrowIfUnsupported();
            var survey = await exchange.SurveyAsync(request.State, ended).WithStoppedAsRpcError();
            var found = survey.Files.Where(each => each.File.Replica == request.Replica && !each.File.Pending).Take(1).ToList();
            if (found is not [var (holder, file)]) throw ParkedFileExchange.CreateMissingError();
            using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
            var readNext = exchange.OpenRead(holder, file, hash, ended);
            ByteString chunk;
            do
            {
                var response = new LoadParkedCopyResponse { Data = chunk = await readNext() };
                if (file.HasAgeMs) response.AgeMs = file.AgeMs;
                await responseStream.WriteAsync(response, ended);
            }
            while (!chunk.IsEmpty);
        });

    public override async Task WatchDaemonStop(
        WatchDaemonStopRequest request, IServerStreamWriter<WatchDaemonStopResponse> responseStream, ServerCallContext context)
    {
        if (_stopping.Task.IsCompleted) throw ApiErrors.NodeLeaving(LeavingMessage);
        Interlocked.Increment(ref _watchers);
        try
        {
            await RunUntilLeavingAsync(context, async ended =>
            {
                await responseStream.WriteAsync(new WatchDaemonStopResponse(), ended);
                await _stopping.Task.WaitAsync(ended);
                await responseStream.WriteAsync(new WatchDaemonStopResponse { Stopping = true }, ended);
                await Task.Delay(Timeout.InfiniteTimeSpan, time, ended);
            });
        }
        finally
        {
            Interlocked.Decrement(ref _watchers);
        }
    }

    void IDaemonModule.MapServices(IEndpointRouteBuilder services) => services.MapGrpcService(this);

    /// <summary>At a host's shutdown, the daemon may stop before the containers that use it. It lets their replicas park first.</summary>
    async Task IDaemonModule.HandOverAsync(bool isSigTerm)
    {
        var isFinal = _watchers > 0 && CanPark && !(isSigTerm && await isRestarting());
        if (isFinal) _stopping.SetResult();
        var startedAt = time.GetTimestamp();
        while (Volatile.Read(ref _parkers) + (isFinal ? Volatile.Read(ref _watchers) : 0) > 0
            && time.GetElapsedTime(startedAt) < HandOverLimit)
        {
            await Task.Delay(PollInterval, time);
        }
    }

    private bool CanPark => node.QuorumHistory.Current?.State.ProtocolVersion >= ProtocolFeatures.Parking;

    private async Task<ParkedFile> StoreAsync(ParkCopyRequest first, string shownName, Func<Task<ByteString>> readNext)
    {
        try
        {
            return await store.StoreAsync(first.State, new ReplicaId(first.Replica), readNext, clock.Date(TimeSpan.Zero));
        }
        catch (RpcException refusal) when (refusal.StatusCode == StatusCode.ResourceExhausted)
        {
            Log.CopyNotParked(node.Logger, shownName, refusal.Status.Detail);
            throw;
        }
    }

    private void ThrowIfUnsupported()
    {
        if (CanPark) return;
        throw new RpcException(node.QuorumHistory.Current?.State.View is null
            ? new Status(StatusCode.Unavailable, "this daemon has no view yet.")
            : new Status(StatusCode.Unimplemented, "the cluster keeps no copies until all its nodes are upgraded; see mbr status."));
    }

    private async Task RunUntilLeavingAsync(ServerCallContext context, Func<CancellationToken, Task> serve)
    {
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(context.CancellationToken, leaving);
        try
        {
            ended.Token.ThrowIfCancellationRequested();
            await serve(ended.Token);
        }
        catch (OperationCanceledException) when (leaving.IsCancellationRequested)
        {
            throw ApiErrors.NodeLeaving(LeavingMessage);
        }
    }
}
