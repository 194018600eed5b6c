using Membership.KeeperContract;

namespace Membership.Keeper.Postgres;

/// <summary>Describes a PostgreSQL copy, from its files and from its server's answers.</summary>
internal sealed class PostgresObserver(
    PostgresSettings settings, DataDirectory data, PostgresServer server, RecoveryMonitor recovery, TimeProvider time)
{
    private static readonly TimeSpan PostmasterCheckInterval = TimeSpan.FromSeconds(3);

    /// <summary>A standby lags if it has not replayed a position this long after it has received it.</summary>
    private static readonly TimeSpan ReplayDelayMax = TimeSpan.FromSeconds(3);

    private readonly Queue<(ulong Position, long At)> _received = new();
    private CopyObservation? _lastAnswer;
    private long? _silentSince;
    private long? _postmasterAnsweredAt;
    private ulong? _replayedAllAt;

    /// <summary>The next observation is likely to differ in a way that the daemon is waiting for.</summary>
    public bool IsChanging { get; private set; }

    /// <summary>The server has worked since it was started.</summary>
    public bool HasAnswered => _lastAnswer is not null;

    /// <summary>The last reading of a standby.</summary>
    public StandbySnapshot? Standby { get; private set; }

    /// <summary>The server has been silent for the check timeout, so it would not shut down either.</summary>
    public bool HasGivenUp => _silentSince is { } since && time.GetElapsedTime(since).TotalMilliseconds >= settings.CheckTimeoutMs;

    /// <summary>Returns an observation with the marker's facts, of data that cannot be promoted.</summary>
    public CopyObservation Describe(CopyState activity, string detail = "")
    {
        var marker = data.ReadMarker();
        return new CopyObservation(
            activity, marker?.Node == settings.NodeId ? marker.Identity : 0, marker?.Branch ?? 0, Detail: detail,
            HasReplacedData: DataReplacement.HasReplacedData(data));
    }

    /// <summary>Describes data on which no server may run. Returns null for any other.</summary>
    public CopyObservation? ObserveFiles()
    {
        IsChanging = false;
        if (data.IsEmpty) return Describe(CopyState.Empty);
        if (data.Version is null || data.Database == 0)
            return Describe(CopyState.Diverged, $"{data.Path} is not empty, but is not a complete PostgreSQL data directory");
        return data.ReadMarker() switch
        {
            { IsIncomplete: true } =>
                Describe(CopyState.Failed, "a rewind was interrupted, so the copy needs a full copy of the primary"),
            { Node: var node } when node != settings.NodeId =>
                Describe(CopyState.Idle, "the data was copied from another node, and is replaced by a full copy of the primary"),
            _ => null,
        };
    }

    /// <summary>A failed check is reported. Only a server that stays silent has failed.</summary>
    /// <exception cref="ResourceException">The server has not answered for the check timeout.</exception>
    public async Task<CopyObservation> ObserveServerAsync(Func<PostgresPrimary> getPrimary, CancellationToken cancellationToken)
    {
        var wasPrimary = _lastAnswer is { Activity: CopyState.Primary };

        // A cold copy without a position is waited for. Any other that cannot be promoted calls for an operator.
        if (!server.IsReady && !wasPrimary && !server.IsShuttingDown) return await ObserveClosedAsync(cancellationToken);
        string? error = null;
        try
        {
            _lastAnswer = await AskAsync(getPrimary, cancellationToken);
        }
        catch (ResourceException e)
        {
            error = e.Message;
        }

        var silence = await FindSilenceAsync(mustCheck: error is not null, cancellationToken);
        _silentSince = silence is null ? null : _silentSince ?? time.GetTimestamp();
        if (HasGivenUp) throw new ResourceException($"PostgreSQL does not answer: {silence}");
        if (_lastAnswer is null || (silence is not null && !wasPrimary))
            return Describe(CopyState.Idle, $"it cannot be checked: {silence ?? error}") with { NeedsAttention = true };
        if (silence is null && error is null) return _lastAnswer;

        // No answer does not mean that the primary is lost, or that its secondaries are.
        return silence is not null
            ? _lastAnswer with { DoCommitsWait = true, Detail = silence }
            : _lastAnswer with { NeedsAttention = true, IsLagging = !wasPrimary, Detail = $"it cannot be checked: {error}" };
    }

    public void OnPromoted() => (_silentSince, _lastAnswer) = (null, Describe(CopyState.Primary) with { IsUsable = true });

    private async Task<CopyObservation> ObserveClosedAsync(CancellationToken cancellationToken)
    {
        var closed = await recovery.ObserveAsync(cancellationToken);
        (IsChanging, _silentSince) = (closed.IsChanging, null);
        return closed.End is { } end
            ? Describe(CopyState.Idle, closed.Detail) with { IsUsable = true, Position = data.Describe(end) }
            : Describe(closed.AwaitedSegment is null ? CopyState.Idle : CopyState.Failed, closed.Detail);
    }

    private async Task<string?> FindSilenceAsync(bool mustCheck, CancellationToken cancellationToken)
    {
        if (server.Connection.IsSilent) return "a query or a commit does not complete; the disk may hang";
        if (server.IsShuttingDown) return "PostgreSQL is being shut down outside the cluster";
        if (!mustCheck && _postmasterAnsweredAt is { } at && time.GetElapsedTime(at) < PostmasterCheckInterval) return null;
        _postmasterAnsweredAt = await server.Connection.DoesPostmasterAnswerAsync(cancellationToken) ? time.GetTimestamp() : null;
        return _postmasterAnsweredAt is null ? "the postmaster does not react to new connections" : null;
    }

    private async Task<CopyObservation> AskAsync(Func<PostgresPrimary> getPrimary, CancellationToken cancellationToken)
    {
        var rows = await server.Connection.QueryAsync([SenderSnapshot.Query, StandbySnapshot.Query, ClientSlots.Query], cancellationToken);
        Standby = StandbySnapshot.Parse(rows);
        var observation = Standby is { } standby
            ? DescribeStandby(standby)
            : await DescribePrimaryAsync(getPrimary(), rows, cancellationToken);
        var (error, pending) = await ServerFiles.ReadAsync(server.Connection, cancellationToken);
        if (server.IsOutdated) pending = [.. pending, "the upgraded programs"];
        observation = observation with { IsRestartPending = pending.Count > 0, Slots = ClientSlots.Parse(rows) };
        if (error is null)
            return pending.Count == 0 || observation.Detail.Length > 0
                ? observation
                : observation with { Detail = $"the restart is needed for {string.Join(", ", pending)}" };
        return observation with
        {
            NeedsAttention = true,
            Detail = observation.Detail.Length > 0 ? $"{observation.Detail}; {error.Text}" : error.Text,
            IsUsable = observation.IsUsable && (observation.Activity == CopyState.Primary || !error.BlocksReload),
        };
    }

    private async Task<CopyObservation> DescribePrimaryAsync(PostgresPrimary primary, string[][] rows, CancellationToken cancellationToken)
    {
        var senders = primary.Examine(rows) ?? throw new ResourceException("PostgreSQL changed its role during the query");
        var observation = await primary.ObserveAsync(Describe(CopyState.Primary), senders, cancellationToken);
        IsChanging = observation.Connected?.Any(static each => !each.IsCaughtUp) == true;
        return observation with
        {
            IsUsable = observation.Identity != 0,
            Position = primary.Secured == 0 ? null : new CopyLogPosition(data.Database, senders.Timeline, primary.Secured, false),
        };
    }

    private CopyObservation DescribeStandby(StandbySnapshot standby)
    {
        // A standby that tries to reconnect shows only between its attempts that it has replayed everything.
        if (standby.IsWaitingForWal) _replayedAllAt = standby.Replayed;
        var isEndKnown = !standby.IsStreaming && (standby.HasRequestedWal || _replayedAllAt == standby.Replayed);
        var (end, isPaused) = (new WalTail(data).FindEnd(standby), standby.IsPaused);
        IsChanging = !standby.IsStreaming && !isEndKnown && !isPaused;
        var detail = isPaused ? "its replay is paused, so it serves old data and takes over slowly; run pg_wal_replay_resume()" : "";
        return Describe(standby.IsStreaming ? CopyState.Following : CopyState.Idle, detail) with
        {
            IsUsable = true,
            NeedsAttention = isPaused,
            IsLagging = IsLagging(standby.Replayed, end),
            Position = isEndKnown ? data.Describe(end) : null,
        };
    }

    private bool IsLagging(ulong replayed, ulong received)
    {
        _received.Enqueue((received, time.GetTimestamp()));
        while (_received.Count > 1 && time.GetElapsedTime(_received.ElementAt(1).At) >= ReplayDelayMax) _received.Dequeue();
        var (position, at) = _received.Peek();
        return replayed < position && time.GetElapsedTime(at) >= ReplayDelayMax;
    }
}
