using Membership.KeeperContract;

namespace Membership.Keeper.Postgres;

/// <summary>Describes a PostgreSQL copy, from its files and from its server's answers.</summary>
internal sealed class PostgresObserver(
    PostgresSettings settings, DataDirectory data, OwnedFiles files, PostgresServer server, WalTail tail, ClosedStandby closed,
    TimeProvider time)
{
    private static readonly TimeSpan FastPollDuration = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan PostmasterCheckInterval = TimeSpan.FromSeconds(3);

    /// <summary>A recovery that has waited this long for WAL will not end by itself. It exceeds the senders' timeout.</summary>
    private static readonly TimeSpan MissingSegmentWait = TimeSpan.FromSeconds(15);

    /// <summary>A standby lags if it has not replayed a position this long after it has received it.</summary>
    private static readonly TimeSpan ReplayDelayMax = TimeSpan.FromSeconds(3);

    private readonly Queue<(ulong Position, long At)> _received = new();
    private CopyObservation? _lastAnswer;
    private long? _silentSince;
    private long? _postmasterAnsweredAt;
    private (string Progress, long Since)? _recovery;
    private ulong? _replayedAllAt;

    /// <summary>The next observation is likely to differ in a way that the daemon is waiting for.</summary>
    public bool IsChanging { get; private set; }

    /// <inheritdoc cref="CopyObservation.IsCold"/>
    public bool IsCold { get; set; } = true;

    /// <summary>The position of the primary when the copy began to follow it. A copy that has reached it is no longer cold.</summary>
    public ulong CatchUpGoal { get; set; }

    /// <inheritdoc cref="CopyObservation.CannotConnect"/>
    public bool CannotConnect { get; set; }

    /// <summary>The server has worked since it was started.</summary>
    public bool HasAnswered => _lastAnswer is not null;

    /// <summary>The server is a standby whose replay is paused.</summary>
    public bool IsPaused { get; private set; }

    /// <summary>The server has been silent for the check timeout, so it would not shut down either.</summary>
    public bool HasGivenUp => _silentSince is { } since && time.GetElapsedTime(since).TotalMilliseconds >= settings.CheckTimeoutMs;

    /// <summary>Returns an observation with the marker's facts, of data that cannot be promoted.</summary>
    public CopyObservation Describe(CopyState activity, string detail = "")
    {
        var marker = data.ReadMarker();
        return new CopyObservation(
            activity, marker?.Node == settings.NodeId ? marker.Identity : 0, marker?.Branch ?? 0, Detail: detail,
            HasReplacedData: DataReplacement.HasReplacedData(data, files))
        { IsCold = IsCold };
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

    /// <summary>Describes a server that accepts no connection yet. That may last for hours.</summary>
    public CopyObservation ObserveRecovery()
    {
        var segment = server.FindReplayedSegment();
        var progress = segment is null ? "" : $"{segment} {data.WalProgress}";
        var isBusy = segment is not null && data.Segments.Contains(segment) && !server.IsReplayAsleep();
        if (_recovery is not var (known, since) || known != progress || (isBusy && time.GetElapsedTime(since) < MissingSegmentWait))
            _recovery = (progress, since = time.GetTimestamp());
        IsChanging = time.GetElapsedTime(since) < FastPollDuration;
        return segment is null ? Describe(CopyState.Idle, "PostgreSQL is starting")
            : time.GetElapsedTime(since) < MissingSegmentWait
                ? Describe(CopyState.Idle, $"PostgreSQL is replaying the WAL segment {segment}")
            : Describe(CopyState.Failed, $"PostgreSQL waits for the WAL segment {segment}, which is missing or damaged");
    }

    /// <summary>Like <see cref="ObserveRecovery"/>, but an intact <see cref="ClosedStandby"/> is usable and has a position.</summary>
    public async Task<CopyObservation> ObserveClosedAsync(CancellationToken cancellationToken)
    {
        (IsCold, _silentSince) = (true, null);
        var recovery = ObserveRecovery();
        if (recovery.Activity != CopyState.Failed || await closed.FindEndAsync(cancellationToken) is not { } end) return recovery;
        return Describe(CopyState.Idle, "an unfinished transaction keeps it closed to readers until there is a primary") with
        {
            IsUsable = true,
            Position = new CopyLogPosition(data.Database, data.Timeline, end, data.WasSecondary),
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
            (_lastAnswer, _recovery) = (await AskAsync(getPrimary, cancellationToken), null);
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

    public void OnPromoted()
    {
        (IsCold, _silentSince) = (false, null);
        _lastAnswer = Describe(CopyState.Primary) with { IsUsable = true };
    }

    /// <summary>Forgets the answers of a server that has been stopped.</summary>
    public void OnStopped()
    {
        (_lastAnswer, _silentSince, _recovery, _replayedAllAt, IsPaused, IsCold) = (null, null, null, null, false, true);
        _received.Clear();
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
        var observation = StandbySnapshot.Parse(rows) is { } standby
            ? DescribeStandby(standby)
            : await DescribePrimaryAsync(getPrimary(), rows, cancellationToken);
        var (error, pending) = await ServerFiles.ReadAsync(server.Connection, cancellationToken);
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
        IsCold = false;
        var observation = await primary.ObserveAsync(Describe(CopyState.Primary), senders, cancellationToken);
        IsChanging = observation.Connected?.Any(static each => !each.IsCaughtUp) == true;
        return observation with
        {
            IsUsable = observation.Identity != 0,
            Position = primary.Secured == 0
                ? null
                : new CopyLogPosition(data.Database, data.Timeline, primary.Secured, WasSecondary: false),
        };
    }

    private CopyObservation DescribeStandby(StandbySnapshot standby)
    {
        IsCold &= !standby.IsStreaming || standby.Received < CatchUpGoal;
        IsPaused = standby.IsPaused;

        // A standby that tries to reconnect shows only between its attempts that it has replayed everything.
        if (standby.IsWaitingForWal) _replayedAllAt = standby.Replayed;
        var isEndKnown = !standby.IsStreaming && (standby.HasRequestedWal || _replayedAllAt == standby.Replayed);
        var end = tail.HasReplayedAll(standby.Replayed, standby.Received) ? standby.Replayed : standby.Received;
        IsChanging = (standby.IsStreaming ? IsCold : !isEndKnown) && !IsPaused;
        var detail = IsPaused ? "its replay is paused, so it serves old data and takes over slowly; run pg_wal_replay_resume()" : "";
        return Describe(standby.IsStreaming ? CopyState.Following : CopyState.Idle, detail) with
        {
            IsUsable = true,
            NeedsAttention = IsPaused,
            CannotConnect = CannotConnect &= !standby.IsStreaming,
            IsLagging = IsLagging(standby.Replayed, end),
            Position = isEndKnown ? new CopyLogPosition(data.Database, data.Timeline, end, data.WasSecondary) : null,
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
