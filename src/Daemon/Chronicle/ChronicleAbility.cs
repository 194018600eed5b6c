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

namespace Membership.Daemon.Chronicle;

/// <summary>Records cluster events as this node observes them, and serves that history. Implements HistoryService from proto/membership/v1/history.proto.</summary>
/// <param name="self">The id of the local node.</param>
/// <param name="current">The active configuration, used to look up node names.</param>
/// <param name="file">Stores the history on disk.</param>
/// <param name="time">The clock for event timestamps.</param>
internal sealed class ChronicleAbility(NodeId self, CurrentConfiguration current, ChronicleFile file, TimeProvider time) : HistoryService.HistoryServiceBase, IAbility
{
    /// <summary>The maximum number of events in one response.</summary>
    public const int EventsMax = 10_000;

    private const int EventsUsual = 200;

    private const string Stop = "stop";

    private static readonly TimeSpan Pace = TimeSpan.FromSeconds(1);

    private readonly DateTimeOffset _began = time.GetUtcNow();
    private readonly Channel<(object What, DateTimeOffset At)> _reports = Channel.CreateBounded<(object What, DateTimeOffset At)>(new BoundedChannelOptions(4096) { SingleReader = true, FullMode = BoundedChannelFullMode.DropWrite });   // when the queue is full, new reports are dropped

    private volatile bool _isStopping;

    /// <summary>The source of resource states whose changes are recorded, or null if there is none yet.</summary>
    public ResourceHistory? Resources { get; set; }

    /// <summary>Fetches the log of recent decisions from the ring thread.</summary>
    public Func<CancellationToken, Task<DecisionFile>>? Decisions { get; set; }

    /// <summary>Queues a ring event if it is relevant to the history. Called on the ring thread; never blocks.</summary>
    public void Add(RingEvent happened)
    {
        if (happened is RingEvent.View or RingEvent.Quorum or RingEvent.OfNode { Fact: Node.NodeFact.Peer or Node.NodeFact.Link or Node.NodeFact.LocksFreed }) Report(happened);
    }

    /// <summary>Reports the active configuration as this node knows it. May be called repeatedly with the same configuration.</summary>
    public void InForce(ClusterConfiguration configuration) => Report(configuration);

    /// <summary>Records a state-changing API call made by an operator or a client.</summary>
    public void Said(string who, string method, string arguments, string outcome)
    {
        var name = method[(method.LastIndexOf('/') + 1)..];
        Report(new Happening(time.GetUtcNow(), "operator", $"{who} asked {NameOfSelf} for {name}", [NameOfSelf]) { Reason = outcome == AuditLog.Done ? arguments : $"{arguments}: {outcome}" });
    }

    void IAbility.Serve(IEndpointRouteBuilder services) => services.MapGrpcService(this);

    IEnumerable<Task> IAbility.Start(CancellationToken cancellationToken) => [RunAsync(cancellationToken), FollowAsync(cancellationToken)];

    Task IAbility.GiveBackAsync(bool isSignal)
    {
        _isStopping = true;
        return Task.CompletedTask;
    }

    public override Task<GetHistoryResponse> GetHistory(GetHistoryRequest request, ServerCallContext context) => Task.Run(() => Get(request), context.CancellationToken);

    public override async Task<GetDecisionsResponse> GetDecisions(GetDecisionsRequest request, ServerCallContext context)
    {
        var file = await Decisions!(context.CancellationToken).OrStopped();   // not null: set before the API starts serving
        return await Task.Run(() => new GetDecisionsResponse { File = ByteString.CopyFrom((request.WithoutText ? file with { Steps = DecisionNames.Hide(file.Steps) } : file).ToBytes()) }, context.CancellationToken);
    }

    /// <summary>Reads the events that match the request from disk.</summary>
    public GetHistoryResponse Get(GetHistoryRequest request)
    {
        var last = request.Last == 0 ? EventsUsual : (int)Math.Min(request.Last, EventsMax);
        var found = file.Read().Where(each => each.At.ToUnixTimeMilliseconds() is var at && at >= request.FromUnixMs && (request.ToUnixMs == 0 || at <= request.ToUnixMs) && (request.About.Length == 0 || each.About.Contains(request.About)));
        return new GetHistoryResponse { Node = NameOfSelf, Events = { found.OrderBy(static each => each.At).TakeLast(last).Select(static each => each.ToProto()) } };
    }

    private string NameOfSelf => current.NameOrNumberOf(self);

    private async Task RunAsync(CancellationToken cancellationToken)
    {
        await Task.Yield();   // do not delay startup by reading several megabytes of history
        var told = file.Read();
        var chronicler = new Chronicler(self, current, told);
        file.Append([Begin(told is [.., var last] ? last : null)]);
        using var pace = new PeriodicTimer(Pace, time);
        try
        {
            while (await pace.WaitForNextTickAsync(cancellationToken)) Write(chronicler);
        }
        catch (OperationCanceledException)
        {
            // The daemon is stopping.
        }

        Write(chronicler);
        if (_isStopping) file.Append([new Happening(time.GetUtcNow(), Stop, $"the daemon on {NameOfSelf} is stopping", [NameOfSelf])]);   // must be the last line: CreateStartEntry uses it to detect a clean shutdown
    }

    private void Write(Chronicler chronicler)
    {
        List<Happening> happenings = [];
        while (_reports.Reader.TryRead(out var report))
        {
            happenings.AddRange(report.What switch
            {
                RingEvent happened => chronicler.Take(happened, report.At),
                FailoverState state => chronicler.Take(state, report.At),
                ClusterConfiguration inForce => chronicler.Take(inForce, report.At),
                _ => [(Happening)report.What],
            });
        }

        happenings.AddRange(chronicler.Settle(time.GetUtcNow()));
        file.Append(happenings);
    }

    // A node that is leaving sees its peers disappear although they are still up, so only operator commands are recorded during shutdown.
    private void Report(object what)
    {
        if (!_isStopping || what is Happening) _reports.Writer.TryWrite((what, time.GetUtcNow()));
    }

    /// <summary>Creates the "daemon started" entry, which notes the gap in the history since the previous daemon's last entry.</summary>
    private Happening Begin(Happening? last)
    {
        var gap = last is null ? "" : $"this node has recorded no events since {last.At:yyyy-MM-dd HH:mm:ss} UTC{(last.Kind == Stop ? "" : "; the previous daemon did not shut down cleanly")}";
        return new Happening(_began, "start", $"the daemon on {NameOfSelf} started", [NameOfSelf]) { Reason = gap };
    }

    private Task FollowAsync(CancellationToken cancellationToken) => Resources?.FollowAsync(Report, cancellationToken) ?? Task.CompletedTask;
}
