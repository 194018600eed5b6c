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
    /// <summary>Readers take turns, so that many of them use no more processors and memory than one.</summary>
    private readonly Lock _readers = new();

    void IDaemonModule.MapServices(IEndpointRouteBuilder services) => services.MapGrpcService(this);

    IEnumerable<Task> IDaemonModule.Start(CancellationToken cancellationToken) => [recorder.RunAsync(cancellationToken)];

    Task IDaemonModule.HandOverAsync(bool isSigTerm)
    {
        recorder.BeginShutdown();
        return Task.CompletedTask;
    }

    public override Task<GetHistoryResponse> GetHistory(GetHistoryRequest request, ServerCallContext context) =>
        Task.Run(() => ReadEvents(request), context.CancellationToken);

    public override Task<GetStateAtResponse> GetStateAt(GetStateAtRequest request, ServerCallContext context) =>
        Task.Run(() => ReadState(request), context.CancellationToken);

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
        var response = Read(lines => HistoryQuery.ReadEvents(lines, request, recorder.Now));
        response.Node = recorder.LocalNodeName;
        return response;
    }

    /// <summary>Reads the state at an event from disk.</summary>
    public GetStateAtResponse ReadState(GetStateAtRequest request) => Read(lines => HistoryQuery.ReadState(lines, request.Position));

    private T Read<T>(Func<StoredLines, T> query)
    {
        lock (_readers)
        {
            using var lines = file.Open();
            return query(lines);
        }
    }
}
