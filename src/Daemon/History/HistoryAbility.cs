using System.Threading.Channels;
using Google.Protobuf;
using Grpc.Core;
using Membership.Daemon.Access;
using Membership.Daemon.Configuration;
using Membership.Daemon.Resources;
using Membership.Daemon.Streams;
using Membership.Failover;
using Membership.Grpc.Server;
using Membership.Links;
using Membership.V1;
using Microsoft.AspNetCore.Routing;
using RingEvent = Membership.Daemon.Ring.RingEvent;

namespace Membership.Daemon.History;

/// <summary>Records cluster events as this node observes them, and serves that history. Implements HistoryService from proto/membership/v1/history.proto.</summary>
/// <param name="self">The id of the local node.</param>
/// <param name="current">The active configuration, used to look up node names.</param>
/// <param name="file">Stores the history on disk.</param>
/// <param name="time">The clock for event timestamps.</param>
internal sealed class HistoryAbility(NodeId self, CurrentConfiguration current, HistoryFile file, TimeProvider time) : HistoryService.HistoryServiceBase, IDaemonModule
{
    /// <summary>The maximum number of events in one response.</summary>
    public const int EventsMax = 10_000;

    private const int DefaultEventCount = 200;

    private const string StopKind = "stop";

    private static readonly TimeSpan FlushInterval = TimeSpan.FromSeconds(1);

    private readonly DateTimeOffset _startedAt = time.GetUtcNow();
    private readonly Channel<(object What, DateTimeOffset At)> _reports = Channel.CreateBounded<(object What, DateTimeOffset At)>(new BoundedChannelOptions(4096) { SingleReader = true, FullMode = BoundedChannelFullMode.DropWrite });   // when the queue is full, new reports are dropped

    private volatile bool _isStopping;

    /// <summary>The source of resource states whose changes are recorded, or null if there is none yet.</summary>
    public ResourceHistory? Resources { get; set; }

    /// <summary>Fetches the log of recent decisions from the ring thread.</summary>
    public Func<CancellationToken, Task<DecisionFile>>? GetDecisionLog { get; set; }

    /// <summary>Queues a ring event if it is relevant to the history. Called on the ring thread; never blocks.</summary>
    public void Add(RingEvent ringEvent)
    {
        if (ringEvent is RingEvent.View or RingEvent.Quorum or RingEvent.FromNode { Fact: Node.NodeLogEvent.Peer or Node.NodeLogEvent.Link or Node.NodeLogEvent.LocksFreed }) Enqueue(ringEvent);
    }

    /// <summary>Reports the active configuration as this node knows it. May be called repeatedly with the same configuration.</summary>
    public void RecordActiveConfiguration(ClusterConfiguration configuration) => Enqueue(configuration);

    /// <summary>Records a state-changing API call made by an operator or a client.</summary>
    public void RecordCommand(string caller, string method, string arguments, string outcome)
    {
        var name = method[(method.LastIndexOf('/') + 1)..];
        Enqueue(new HistoryEntry(time.GetUtcNow(), "operator", $"{caller} asked {LocalNodeName} for {name}", [LocalNodeName]) { Reason = outcome == AuditLog.Done ? arguments : $"{arguments}: {outcome}" });
    }

    void IDaemonModule.MapServices(IEndpointRouteBuilder services) => services.MapGrpcService(this);

    IEnumerable<Task> IDaemonModule.Start(CancellationToken cancellationToken) => [RunAsync(cancellationToken), FollowResourcesAsync(cancellationToken)];

    Task IDaemonModule.HandOverAsync(bool isSigTerm)
    {
        _isStopping = true;
        return Task.CompletedTask;
    }

    public override Task<GetHistoryResponse> GetHistory(GetHistoryRequest request, ServerCallContext context) => Task.Run(() => ReadEvents(request), context.CancellationToken);

    public override async Task<GetDecisionsResponse> GetDecisions(GetDecisionsRequest request, ServerCallContext context)
    {
        var file = await GetDecisionLog!(context.CancellationToken).WithStoppedAsRpcError();   // not null: set before the API starts serving
        return await Task.Run(() => new GetDecisionsResponse { File = ByteString.CopyFrom((request.WithoutText ? file with { Steps = DecisionNames.Hide(file.Steps) } : file).ToBytes()) }, context.CancellationToken);
    }

    /// <summary>Reads the events that match the request from disk.</summary>
    public GetHistoryResponse ReadEvents(GetHistoryRequest request)
    {
        var last = request.Last == 0 ? DefaultEventCount : (int)Math.Min(request.Last, EventsMax);
        var found = file.Read().Where(each => each.At.ToUnixTimeMilliseconds() is var at && at >= request.FromUnixMs && (request.ToUnixMs == 0 || at <= request.ToUnixMs) && (request.About.Length == 0 || each.About.Contains(request.About)));
        return new GetHistoryResponse { Node = LocalNodeName, Events = { found.OrderBy(static each => each.At).TakeLast(last).Select(static each => each.ToProto()) } };
    }

    private string LocalNodeName => current.GetDisplayName(self);

    private async Task RunAsync(CancellationToken cancellationToken)
    {
        await Task.Yield();   // do not delay startup by reading several megabytes of history
        var earlierEntries = file.Read();
        var builder = new HistoryEntryBuilder(self, current, earlierEntries);
        file.Append([CreateStartEntry(earlierEntries is [.., var last] ? last : null)]);
        using var timer = new PeriodicTimer(FlushInterval, time);
        try
        {
            while (await timer.WaitForNextTickAsync(cancellationToken)) Flush(builder);
        }
        catch (OperationCanceledException)
        {
            // The daemon is stopping.
        }

        Flush(builder);
        if (_isStopping) file.Append([new HistoryEntry(time.GetUtcNow(), StopKind, $"the daemon on {LocalNodeName} is stopping", [LocalNodeName])]);   // must be the last line: CreateStartEntry uses it to detect a clean shutdown
    }

    private void Flush(HistoryEntryBuilder builder)
    {
        List<HistoryEntry> entries = [];
        while (_reports.Reader.TryRead(out var report))
        {
            entries.AddRange(report.What switch
            {
                RingEvent ringEvent => builder.CreateEntries(ringEvent, report.At),
                FailoverState state => builder.CreateEntries(state, report.At),
                ClusterConfiguration activeConfiguration => builder.CreateEntries(activeConfiguration, report.At),
                _ => [(HistoryEntry)report.What],
            });
        }

        entries.AddRange(builder.CreateSettledLinkEntries(time.GetUtcNow()));
        file.Append(entries);
    }

    // A node that is leaving sees its peers disappear although they are still up, so only operator commands are recorded during shutdown.
    private void Enqueue(object report)
    {
        if (!_isStopping || report is HistoryEntry) _reports.Writer.TryWrite((report, time.GetUtcNow()));
    }

    /// <summary>Creates the "daemon started" entry, which notes the gap in the history since the previous daemon's last entry.</summary>
    private HistoryEntry CreateStartEntry(HistoryEntry? last)
    {
        var gap = last is null ? "" : $"this node has recorded no events since {last.At:yyyy-MM-dd HH:mm:ss} UTC{(last.Kind == StopKind ? "" : "; the previous daemon did not shut down cleanly")}";
        return new HistoryEntry(_startedAt, "start", $"the daemon on {LocalNodeName} started", [LocalNodeName]) { Reason = gap };
    }

    private Task FollowResourcesAsync(CancellationToken cancellationToken) => Resources?.FollowAsync(Enqueue, cancellationToken) ?? Task.CompletedTask;
}
