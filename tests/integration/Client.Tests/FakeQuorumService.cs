using Grpc.Core;
using Membership.V1;

namespace Membership.Client.Tests;

/// <summary>A fake quorum service that keeps the quorum states in a list.</summary>
internal sealed class FakeQuorumService(string incarnationId) : QuorumService.QuorumServiceBase
{
    private readonly Lock _gate = new();
    private readonly List<V1.Quorum> _records = [];
    private TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _queryCount;

    public List<WatchQuorumRequest> WatchRequests { get; } = [];

    public bool FailsQueries { get; set; }

    public int QueryCount => Volatile.Read(ref _queryCount);

    public void PublishQuorumState(bool quorate, ulong votes, ulong epoch = 0, long changedAtNs = 0)
    {
        lock (_gate)
        {
            ulong revision = (ulong)_records.Count + 1;
            _records.Add(new V1.Quorum
            {
                Quorate = quorate,
                Votes = votes,
                VotesNeeded = 2,
                VotesExpected = 3,
                Reason = $"{votes} of 3 votes, need 2",
                Revision = revision,
                Epoch = epoch,
                TNs = changedAtNs,
            });
            var changed = _changed;
            _changed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            changed.TrySetResult();
        }
    }

    /// <summary>Sets for how long the latest state stays quorate and when its exclusive time begins, both in milliseconds.</summary>
    public void SetLeaseTimes(long quorateForMs, long exclusiveInMs)
    {
        lock (_gate)
            (_records[^1].QuorateUntilNs, _records[^1].ExclusiveFromNs, _records[^1].QuorateForMs, _records[^1].ExclusiveInMs) =
                (2, 1, quorateForMs, exclusiveInMs);
    }

    public override Task<GetQuorumResponse> GetQuorum(GetQuorumRequest request, ServerCallContext context)
    {
        Interlocked.Increment(ref _queryCount);
        if (FailsQueries) throw new RpcException(new Status(StatusCode.Unavailable, "failed by the test"));
        lock (_gate)
            return Task.FromResult(new GetQuorumResponse { Quorum = _records.LastOrDefault() ?? new V1.Quorum { Reason = "not started" } });
    }

    public override async Task WatchQuorum(
        WatchQuorumRequest request, IServerStreamWriter<WatchQuorumResponse> responseStream, ServerCallContext context)
    {
        lock (_gate) WatchRequests.Add(request);
        bool continues = request.AfterRevision > 0 && (request.Boot.Length == 0 || request.Boot == incarnationId);
        int next = continues ? (int)request.AfterRevision : Math.Max(_records.Count - 1, 0);
        await responseStream.WriteAsync(new WatchQuorumResponse { Boot = incarnationId });
        while (true)
        {
            Task changed;
            List<V1.Quorum> fresh;
            lock (_gate)
            {
                changed = _changed.Task;
                fresh = _records[next..];
                next = _records.Count;
            }
            foreach (var quorum in fresh) await responseStream.WriteAsync(new WatchQuorumResponse { Quorum = quorum.Clone() });
            await changed.WaitAsync(context.CancellationToken);
        }
    }
}
