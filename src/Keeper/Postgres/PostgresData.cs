using Membership.Keeper.Processes;
using Membership.Keeper.Replicas;
using Membership.Keeper.Resources;
using Membership.KeeperContract;

namespace Membership.Keeper.Postgres;

/// <summary>One node's copy of a <c>postgresql</c> resource. It starts as a standby that would acknowledge nothing.</summary>
/// <exception cref="ResourceException">The settings are invalid.</exception>
internal sealed class PostgresData(RunContext run, ChildProcesses children, Func<KeeperCommand.SetClusterState> getCluster)
    : IReplicatedData
{
    /// <summary>No shutdown checkpoint is longer, even if it crosses into another segment. Nothing follows it.</summary>
    private const int CheckpointBytesMax = 256;

    private static readonly TimeSpan SteadyInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ChangingInterval = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan LimitsInterval = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan StartRetryDelay = TimeSpan.FromSeconds(5);

    private readonly PostgresParts _parts = new(run, children);
    private (string Error, long At)? _failedStart;
    private long _limitsComparedAt;
    private long? _archivingSince;   // a demoted server has shut down, except for its archiver
    private bool _isStarting;   // launched by an observation, and not yet seen to be ready

    /// <summary>The end of a database that stays shut down until it is promoted, so that it keeps its unlogged tables.</summary>
    private CopyLogPosition? _unopened;

    private DataDirectory Data => _parts.Data;

    private PostgresServer Server => _parts.Server;

    private PostgresObserver Observer => _parts.Observer;

    private TimeSpan StopTimeout => TimeSpan.FromMilliseconds(run.Record.StopTimeoutMs);

    private PostgresPrimary? Primary { get; set; }

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        _ = _parts.Programs.Find("postgres");
        _ = ScramVerifier.Create(Fencing.SecretFile.Read(_parts.Settings.SecretFile));
        if (Server.Find())
        {
            run.Log("PostgreSQL was started outside the cluster, and is restarted as a standby");
            await Server.StopAsync(StopTimeout);
        }

        if (Data.RenewIdentityIfStateWasLost())
            run.Log("the node has lost its state directory, so this data may be a restored backup; it no longer counts as in sync");
        await FindUnopenedDataAsync(cancellationToken);
    }

    /// <summary>A rewind or a copy that the previous keeper began cannot be awaited, so it is killed.</summary>
    public async Task AdoptAsync(CancellationToken cancellationToken)
    {
        if (Server.Find()) return;
        await Server.StopAsync(TimeSpan.Zero);
        await FindUnopenedDataAsync(cancellationToken);
    }

    public async Task<CopyObservation> ObserveAsync(CancellationToken cancellationToken)
    {
        if (Server.IsKilled) throw new ResourceException("PostgreSQL has been killed, because it did not answer or the lease expired");
        if (_archivingSince is { } since && Server.IsRunning && run.Time.GetElapsedTime(since) < StopTimeout)
            return Observer.Describe(CopyState.Idle, "the former primary is archiving its last WAL") with { IsUsable = true };
        await EndArchivingAsync();
        await NoticeExitAsync();
        await _parts.Parameters.UpdateAsync(FindParameters(), cancellationToken);
        if (Observer.ObserveFiles() is { } unusable && Primary is null)
        {
            if (Server.IsExpected) await Server.StopAsync(TimeSpan.Zero);
            return unusable;
        }

        if (_unopened is { } end) return Observer.Describe(CopyState.Idle) with { IsUsable = true, Position = end };
        if (Primary is null && await MustRestartForLimitsAsync(cancellationToken)) await _parts.StopServerAsync(StopTimeout);
        if (!Server.IsExpected) await TryStartAsync(cancellationToken);
        if (Server.IsReady) (_isStarting, _failedStart) = (false, null);

        // A start that fails again and again stays failed while it is retried.
        if (_failedStart is var (error, at) && (!Server.IsExpected || run.Time.GetElapsedTime(at) < 2 * StartRetryDelay))
            return Observer.Describe(CopyState.Failed, error);
        var observation = await Observer.ObserveServerAsync(() => Primary ??= CreatePrimary(), cancellationToken);
        await _parts.Slots.MaintainAsync(observation, cancellationToken);
        if (Primary is null) _parts.Managed.Repair();
        _parts.KeptWal.ArchiveInBackground();
        return AddProblems(observation);
    }

    public async Task WaitForChangeAsync(CancellationToken cancellationToken)
    {
        var pause = Task.Delay(Observer.IsChanging ? ChangingInterval : SteadyInterval, run.Time, cancellationToken);
        await (Server.Exited.IsCompleted ? pause : await Task.WhenAny(pause, Server.Exited));
    }

    public async Task ClaimAsync(ulong branch, CancellationToken cancellationToken)
    {
        var replacement = Data.IsEmpty ? new DataReplacement(Data, _parts.Files, []) : null;
        var target = replacement?.Staging ?? Data;
        if (replacement is not null)
        {
            run.Log($"creating a database in {Data.Path}");
            await _parts.Programs.RunAsync(
                "initdb",
                ["-D", target.Path, "--data-checksums", "--encoding=UTF8", "--locale=C.UTF-8", "--auth-local=peer",
                    "--auth-host=scram-sha-256"],
                [], Timeout.InfiniteTimeSpan, cancellationToken);
        }

        if (target.Database == 0) throw new ResourceException($"{target.Path} is not a PostgreSQL data directory");
        target.WriteMarker(new CopyMarker(
            _parts.Settings.NodeId, target.Database, branch, CopyMarker.CreateIdentity(), target.ReadMarker() is { IsPromoting: true }));
        replacement?.Commit(keepsForGood: false, run.Time.GetUtcNow());
        _parts.Managed.Close();
    }

    public async Task PromoteAsync(ulong identity, Action<CopyObservation> report, CancellationToken cancellationToken)
    {
        if (Data.ReadMarker() is not { IsIncomplete: false } marker || (marker.Node, marker.Identity) != (_parts.Settings.NodeId, identity))
            throw new ResourceException("the data is no longer the one that was in sync");
        await EndArchivingAsync();
        var (promoter, isUnopened) = (new PostgresPromoter(_parts, report), _unopened is not null);
        (_unopened, _isStarting, _failedStart) = (null, false, null);
        await (isUnopened ? promoter.OpenAsync(cancellationToken) : promoter.PromoteAsync(marker, StopTimeout, cancellationToken));
        Observer.OnPromoted();
    }

    public async Task WaitForAsync(CopyWaitSet waitSet, CancellationToken cancellationToken)
    {
        await (Primary ??= CreatePrimary()).WaitForAsync(waitSet, cancellationToken);
        if (Data.ReadMarker() is { IsPromoting: true } marker) Data.WriteMarker(marker with { IsPromoting = false });
        Data.AllowPrimary();
    }

    public Task VerifyAsync(CopyWaitSet waitSet, CopyReference copy, CancellationToken cancellationToken) =>
        (Primary ??= CreatePrimary()).VerifyAsync(waitSet, copy, cancellationToken);

    public Task FollowAsync(
        CopyAction action, uint primary, ulong branch, Action<CopyObservation> report, CancellationToken cancellationToken)
    {
        if (getCluster().Nodes.FirstOrDefault(node => node.Id == primary)?.Addresses is not { Count: > 0 } addresses)
            throw new ResourceException($"the address of node {run.GetNodeName(primary)} is not known");
        if (_archivingSince is not null) throw new ResourceException("the former primary is archiving its last WAL");
        (_unopened, _failedStart, _isStarting) = (null, null, !Server.IsReady);
        return new PostgresFollower(_parts, new Upstream(_parts.Settings, addresses, _parts.Programs, run.Time), report)
            .FollowAsync(action, branch, cancellationToken);
    }

    public Task DiscardReplacedAsync(CancellationToken cancellationToken) =>
        Task.Run(() => DataReplacement.DiscardReplacedData(Data, _parts.Files), cancellationToken);

    /// <summary>PostgreSQL cannot be demoted, so it is shut down. The next observation starts it as a standby.</summary>
    public async Task DemoteAsync(TimeSpan timeout)
    {
        if (Primary is { } primary) await primary.EndAsync();
        var wasPrimary = Primary is not null;
        Primary = null;
        if (Observer.HasGivenUp)
        {
            // A killed process acknowledges nothing, even if a hung disk keeps it from ending. The stop of the copy waits for that.
            Server.Kill();
            return;
        }

        // The next primary must not wait for a slow archive.
        var began = run.Time.GetTimestamp();
        if (wasPrimary && await Server.ShutDownExceptArchiverAsync(timeout)) _archivingSince = began;
        else if (_archivingSince is null) await _parts.StopServerAsync(wasPrimary ? TimeSpan.Zero : timeout);
        try
        {
            if (wasPrimary && !Data.IsEmpty) Data.RequireStandby();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            run.Log($"cannot mark the stopped primary as a standby, which its next start does: {e.Message}");
        }
    }

    public async Task StopAsync(TimeSpan timeout)
    {
        await _parts.KeptWal.EndAsync();
        await DemoteAsync(timeout);
        await _parts.StopServerAsync(Observer.HasGivenUp ? TimeSpan.Zero : timeout);
        Server.Log.Close();
    }

    public void ForceStop() => Server.Kill();

    /// <summary>WAL that is not archived by now is archived before the rewind, or after the next promotion.</summary>
    private async Task EndArchivingAsync()
    {
        if (_archivingSince is null) return;
        await _parts.StopServerAsync(TimeSpan.Zero);
        _archivingSince = null;
    }

    private IReadOnlyDictionary<string, string>? FindParameters() =>
        getCluster().Parameters?.GetValueOrDefault(CopyRegistry.GetResourceName(run.Record.Name));

    /// <summary>Adds the findings that do not come from the server.</summary>
    private CopyObservation AddProblems(CopyObservation observation)
    {
        if (_parts.Parameters.Values is { Count: > 0 } && !Server.ReadsManagedFile)
            observation = observation with { IsRestartPending = true };
        string[] problems = [_parts.Parameters.Problem, _parts.KeptWal.Problem, Server.Log.Problem];
        return observation is { NeedsAttention: false, DoCommitsWait: false }
            && Array.Find(problems, static each => each.Length > 0) is { } problem
                ? observation with { NeedsAttention = true, Detail = problem }
                : observation;
    }

    /// <summary>A server that does not start does not end the run, so that an operator can rebuild the copy.</summary>
    /// <exception cref="ResourceException">A server that had been working has exited.</exception>
    private async Task NoticeExitAsync()
    {
        if (!Server.IsExpected || Server.IsRunning) return;
        Observer.IsCold = true;
        if (Server.Find()) return;
        if (!_isStarting) throw new ResourceException($"PostgreSQL has exited{Server.Log.ErrorSuffix}");
        await _parts.StopServerAsync(TimeSpan.Zero);
        OnStartFailed($"PostgreSQL does not start{Server.Log.ErrorSuffix}");
    }

    private async Task TryStartAsync(CancellationToken cancellationToken)
    {
        if (_failedStart is var (_, at) && run.Time.GetElapsedTime(at) < StartRetryDelay) return;
        try
        {
            _isStarting = true;
            _parts.Managed.Close();
            await Server.LaunchAsync(asPrimary: false, cancellationToken);
        }
        catch (ResourceException e)
        {
            OnStartFailed($"PostgreSQL does not start: {e.Message}");
        }
    }

    private void OnStartFailed(string error)
    {
        if (error != _failedStart?.Error) run.Log(error);
        (_failedStart, Observer.IsCold) = ((error, run.Time.GetTimestamp()), true);
    }

    private async Task<bool> MustRestartForLimitsAsync(CancellationToken cancellationToken)
    {
        if (!Observer.IsPaused && run.Time.GetElapsedTime(_limitsComparedAt) < LimitsInterval) return false;
        var limits = _parts.Limits;
        _limitsComparedAt = run.Time.GetTimestamp();
        try
        {
            var mustRestart = Observer.IsPaused
                ? await limits.AreExceededAsync(Server.Connection, cancellationToken)
                : Server is { RaisedLimits: [_, ..] raised, IsReady: true } && await limits.AreLoweredAsync(raised, cancellationToken);
            if (mustRestart) run.Log("restarting the standby, because the primary has changed a limit that a standby must match");
            return mustRestart;
        }
        catch (ResourceException)
        {
            return false;   // The observation that follows reports a server that cannot be asked.
        }
    }

    private async Task FindUnopenedDataAsync(CancellationToken cancellationToken)
    {
        if (Observer.ObserveFiles() is not null || !Data.HasUnloggedTablesToLose) return;
        var control = await _parts.Programs.ReadControlFileAsync(cancellationToken);
        if (control.GetValueOrDefault("Database cluster state") != "shut down") return;
        var end = LogPositions.ParseLsn(control.GetValueOrDefault("Latest checkpoint location", "")) + CheckpointBytesMax;
        _unopened = new CopyLogPosition(Data.Database, Data.Timeline, end, WasReplica: false);
    }

    private PostgresPrimary CreatePrimary() => new(
        _parts.Settings, Server, _parts.Managed, new PeerAccess(_parts.Settings, _parts.Files, Server, run.Log, run.Time),
        () => CopyRegistry.ListPeers(getCluster(), run.Record.Name), run.Log, run.GetNodeName, run.Time);
}
