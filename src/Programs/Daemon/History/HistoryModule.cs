using Google.Protobuf;
using Grpc.Core;
using Membership.Daemon.Streams;
using Membership.Failover;
using Membership.Grpc.Server;
using Membership.V1;
using Microsoft.AspNetCore.Routing;

namespace Membership.Daemon.History;

/// <summary>Runs the history recorder and serves the history. Implements HistoryService from proto/membership/v1/history.proto.</summary>
/// <param name="recorder">Writes the history.</param>
/// <param name="file">The file that the recorder writes.</param>
/// <param name="getDecisionLog">Fetches the log of recent decisions from the ring thread.</param>
internal sealed class HistoryModule(
    HistoryRecorder recorder, HistoryFile file, Func<CancellationToken, Task<DecisionLogFile>> getDecisionLog)
    : HistoryService.HistoryServiceBase, IDaemonModule
{
    /// <summary>The maximum number of events in one response.</summary>
    public const int EventsPerResponseMax = 10_000;

    private const int DefaultEventCount = 200;

    void IDaemonModule.MapServices(IEndpointRouteBuilder services) => services.MapGrpcService(this);

    IEnumerable<Task> IDaemonModule.Start(CancellationToken cancellationToken) => [recorder.RunAsync(cancellationToken)];

    Task IDaemonModule.HandOverAsync(bool isSigTerm)
    {
        recorder.BeginShutdown();
        return Task.CompletedTask;
    }

    public override Task<GetHistoryResponse> GetHistory(GetHistoryRequest request, ServerCallContext context) =>
        Task.Run(() => ReadEvents(request), context.CancellationToken);

    public override async Task<GetDecisionsResponse> GetDecisions(GetDecisionsRequest request, ServerCallContext context)
    {
        var log = await getDecisionLog(context.CancellationToken).WithStoppedAsRpcError();
        return await Task.Run(
            () =>
            {
                var steps = request.WithoutText ? DecisionLogAnonymizer.Anonymize(log.Steps) : DecisionLogRedactor.Redact(log.Steps);
                return new GetDecisionsResponse { File = ByteString.CopyFrom((log with { Steps = steps }).ToBytes()) };
            },
            context.CancellationToken);
    }

    /// <summary>Reads the events that match the request from disk.</summary>
    public GetHistoryResponse ReadEvents(GetHistoryRequest request)
    {
        var last = request.Last == 0 ? DefaultEventCount : (int)Math.Min(request.Last, EventsPerResponseMax);
        var found = TransitionFilter.Apply([.. file.Read().OrderBy(static each => each.At)], request, recorder.Now).Where(each =>
            each.At.ToUnixTimeMilliseconds() is var at && at >= request.FromUnixMs && (request.ToUnixMs == 0 || at <= request.ToUnixMs)
            && (request.About.Length == 0 || each.About.Contains(request.About)));
        return new GetHistoryResponse
        {
            Node = recorder.LocalNodeName,
            Events = { found.TakeLast(last).Select(static each => each.ToProto()) },
        };
    }
}
