using System.Threading.Channels;
using Membership.Daemon.State;
using Membership.Links;
using Membership.Witness;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Witness.Server;

/// <summary>
/// The single loop that owns the state of all clusters of a witness. It handles session input, decides, persists grants and then sends the
/// responses. The writes run on another thread, so that renewals and promises do not wait for the disk.
/// </summary>
internal sealed class WitnessLoop(WitnessGrantStore store, MonotonicClock clock, ILogger logger)
{
    /// <summary>
    /// The capacity of the loop's queue. When it is full, sessions wait, which applies backpressure to their connections.
    /// </summary>
    private const int InboxCapacity = 1024;

    private readonly Channel<Action> _inbox = Channel.CreateBounded<Action>(
        new BoundedChannelOptions(InboxCapacity) { SingleReader = true });
    private readonly Dictionary<string, ServedCluster> _clusters = new(StringComparer.Ordinal);
    private readonly Instant _startedAt = clock.Now;
    private readonly Queue<ServedCluster> _unsaved = new();   // the first one is being written
    private Task<PersistedWitnessGrant>? _write;
    private ulong _lastSessionId;

    /// <summary>Allocates an id for a new session.</summary>
    public ulong NextSessionId() => Interlocked.Increment(ref _lastSessionId);

    /// <summary>Starts a session. Returns null, or the reason for rejecting it.</summary>
    public async Task<string?> ConnectAsync(WitnessSession session, CancellationToken cancellationToken)
    {
        var refusal = new TaskCompletionSource<string?>(TaskCreationOptions.RunContinuationsAsynchronously);
        await _inbox.Writer.WriteAsync(() => refusal.SetResult(Connect(session)), cancellationToken);
        return await refusal.Task.WaitAsync(cancellationToken);
    }

    /// <summary>Queues a node's report for the loop.</summary>
    public ValueTask ReportAsync(
        WitnessSession session, ulong number, WitnessNodeReport report, ulong grantEpoch, CancellationToken cancellationToken) =>
        UpdateClusterAsync(
        session,
        cluster =>
        {
            if (cluster.Core.RecordNodeReport(clock.Now, session.Id, number, report, grantEpoch) is { } violation) session.End(violation);
        },
        cancellationToken);

    /// <summary>Queues a node's release of its grant.</summary>
    public ValueTask ReleaseAsync(WitnessSession session, CancellationToken cancellationToken) =>
        UpdateClusterAsync(session, cluster => cluster.Core.ReleaseGrants(clock.Now, session.Id), cancellationToken);

    /// <summary>Queues the end of a session.</summary>
    public ValueTask DisconnectAsync(WitnessSession session) => UpdateClusterAsync(
        session,
        cluster =>
        {
            cluster.Core.CloseSession(session.Id);
            cluster.Outbox.CloseSession(session.Id);
            cluster.Sessions.Remove(session.Id);
            WitnessLog.SessionEnded(logger, session.Cluster, session.NodeName, session.EndReason ?? "the node closed it or is unreachable");
        },
        CancellationToken.None);

    /// <summary>Runs the loop until cancelled.</summary>
    /// <exception cref="StateDirectoryException">A grant could not be persisted. It was not sent, and the witness must exit.</exception>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            await WaitAsync(cancellationToken);
            while (_inbox.Reader.TryRead(out var handle)) handle();
            var now = clock.Now;
            foreach (var cluster in _clusters.Values)
            {
                if (cluster.Core.NextDeadline <= now) Evaluate(cluster);
            }

            if (_write is { IsCompleted: true }) CompleteWrite(await _write);
            if (_write is null && _unsaved.TryPeek(out var next)) _write = WriteAsync(next);
        }

        if (_write is not null) await _write;
    }

    private Task<PersistedWitnessGrant> WriteAsync(ServedCluster cluster)
    {
        var record = cluster.Outbox.UnsavedRecord!;   // not null while the cluster is queued
        return Task.Factory.StartNew(Save, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

        PersistedWitnessGrant Save()
        {
            store.Save(cluster.Name, record);
            return record;
        }
    }

    private void CompleteWrite(PersistedWitnessGrant record)
    {
        _write = null;
        var cluster = _unsaved.Dequeue();
        cluster.Respond(cluster.Outbox.OnSaved(record));
        if (cluster.Outbox.UnsavedRecord is not null) _unsaved.Enqueue(cluster);
    }

    private async Task WaitAsync(CancellationToken cancellationToken)
    {
        var next = Instant.Never;
        foreach (var cluster in _clusters.Values)
        {
            if (cluster.Core.NextDeadline < next) next = cluster.Core.NextDeadline;
        }

        using var due = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        if (next != Instant.Never)
        {
            var remaining = next - clock.Now;
            // Timers truncate to whole milliseconds.
            due.CancelAfter(remaining > TimeSpan.Zero ? remaining + TimeSpan.FromMilliseconds(1) : TimeSpan.Zero);
        }

        // The caller checks whether input arrived, the write ended, a deadline passed or the loop was cancelled.
        Task input = _inbox.Reader.WaitToReadAsync(due.Token).AsTask();
        await Task.WhenAny(input, _write ?? input);
        await due.CancelAsync();
    }

    // Only for sessions that were admitted, so the cluster exists.
    private ValueTask UpdateClusterAsync(WitnessSession session, Action<ServedCluster> change, CancellationToken cancellationToken) =>
        _inbox.Writer.WriteAsync(
            () =>
            {
                var cluster = _clusters[session.Cluster];
                change(cluster);
                Evaluate(cluster);
            },
            cancellationToken);

    private string? Connect(WitnessSession session)
    {
        ServedCluster? cluster;
        try
        {
            cluster = GetOrLoadCluster(session.Cluster);
        }
        catch (StateDirectoryException unreadable)
        {
            return unreadable.Message;   // keep serving the other clusters
        }

        if (cluster is null) return $"this witness has reached its limit of {WitnessServerConfiguration.ClustersMax} clusters";
        if (cluster.Core.OpenSession(clock.Now, session.Id, session.Hello) is { } refusal) return refusal;
        cluster.Sessions[session.Id] = session;
        Evaluate(cluster);
        WitnessLog.SessionStarted(
            logger, session.Cluster, session.NodeName, session.Hello.Node.Value, WitnessCodec.FormatAlgorithm(session.Hello.Algorithm));
        return null;
    }

    private ServedCluster? GetOrLoadCluster(string name)
    {
        if (_clusters.TryGetValue(name, out var known)) return known;
        if (_clusters.Count >= WitnessServerConfiguration.ClustersMax) return null;
        var record = store.Load(name, out var warning);
        if (warning is not null) WitnessLog.GrantUnreadable(logger, warning);
        return _clusters[name] = new ServedCluster(name, new WitnessClusterState(_startedAt, record));
    }

    private void Evaluate(ServedCluster cluster)
    {
        var before = cluster.Core.HighestGrantNumber;
        var responses = cluster.Core.Evaluate(clock.Now, out var record);
        if (record is not null && cluster.Outbox.UnsavedRecord is null) _unsaved.Enqueue(cluster);
        if (record is not null && cluster.Core.HighestGrantNumber > before)
        {
            var reason = responses.FirstOrDefault(response => response.Verdict is VoteDecision.Granted)?.Reason ?? "";
            WitnessLog.Granted(logger, cluster.Name, record.Epoch, record.Ring.ToString(), reason);
        }

        cluster.Respond(cluster.Outbox.Submit(responses, record));
        foreach (var session in cluster.Sessions.Values)
        {
            if (!cluster.Core.IsSessionCurrent(session.Id))
                session.End("the node sent nothing for a full lease period, or started a newer session");
        }
    }

    /// <summary>The state and the open sessions of one cluster.</summary>
    private sealed record ServedCluster(string Name, WitnessClusterState Core)
    {
        public SortedDictionary<ulong, WitnessSession> Sessions { get; } = [];

        public WitnessOutbox Outbox { get; } = new();

        public void Respond(IReadOnlyList<WitnessSessionResponse> responses)
        {
            foreach (var response in responses)
            {
                if (Sessions.TryGetValue(response.Session, out var session)) session.Respond(response);
            }
        }
    }
}
