using Membership.Keeper.Copies;
using Membership.Keeper.Resources;
using Membership.KeeperContract;

namespace Membership.Keeper.Postgres;

/// <summary>One node's copy of a <c>postgresql</c> resource. It starts as a standby that would acknowledge nothing.</summary>
/// <exception cref="ResourceException">The settings are invalid.</exception>
internal sealed class PostgresData(RunContext run, KeeperServices services) : IReplicatedData
{
    /// <summary>No shutdown checkpoint is longer, even if it crosses into another segment. Nothing follows it.</summary>
    private const int CheckpointBytesMax = 256;

    private static readonly TimeSpan SteadyInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ChangingInterval = TimeSpan.FromMilliseconds(200);

    private readonly PostgresParts _parts = new(run, services.Children);
    private bool _isClaimed;   // by an operator, and not promoted since
    private long? _archivingSince;   // a demoted server has shut down, except for its archiver

    /// <summary>The end of a database that stays shut down until it is promoted, so that it keeps its unlogged tables.</summary>
    private CopyLogPosition? _unopened;

    private DataDirectory Data => _parts.Data;

    private PostgresServer Server => _parts.Server;

    private PostgresObserver Observer => _parts.Observer;

    private TimeSpan StopTimeout => _parts.StopTimeout;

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
        if (Server.IsKilled) throw new ResourceException("PostgreSQL has been killed, because it hung, lost WAL or its lease expired");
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
        if (Primary is null && await _parts.Starter.EnsureStartedAsync(cancellationToken) is { } failure) return failure;
        var observation = await Observer.ObserveServerAsync(() => Primary ??= CreatePrimary(), cancellationToken);
        if (observation is { Activity: CopyState.Primary or CopyState.Following, IsCold: false, DoCommitsWait: false })
        {
            await _parts.Audit.RunIfDueAsync(cancellationToken);
            _parts.Backlog.Continue(isPrimary: Primary is not null);
        }

        if (Primary is null) _parts.Managed.Repair();
        else observation = observation with { IsPreparing = Primary.Checkpoint.IsRunning, NeedsPreparation = !Primary.Checkpoint.IsFresh };
        return AddProblems(observation);
    }

    public async Task WaitForChangeAsync(CancellationToken cancellationToken)
    {
        var isChanging = Observer.IsChanging || Primary is { Checkpoint.IsRunning: true };
        var pause = Task.Delay(isChanging ? ChangingInterval : SteadyInterval, run.Time, cancellationToken);
        await (Server.Exited.IsCompleted ? pause : await Task.WhenAny(pause, Server.Exited));
    }

    public async Task ClaimAsync(KeeperCommand.OrderCopy order, CancellationToken cancellationToken)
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
            _parts.Settings.NodeId, target.Database, order.Branch, CopyMarker.CreateIdentity(),
            target.ReadMarker() is { IsPromoting: true }));
        replacement?.Commit(keepsForGood: false, run.Time.GetUtcNow());
        _parts.Managed.Close();
        _isClaimed = !order.IsContinuation;
    }

    public async Task PromoteAsync(ulong identity, Action<CopyObservation> report, CancellationToken cancellationToken)
    {
        if (Data.ReadMarker() is not { IsIncomplete: false } marker || (marker.Node, marker.Identity) != (_parts.Settings.NodeId, identity))
            throw new ResourceException("the data is no longer the one that was in sync");
        await EndArchivingAsync();
        await _parts.Backlog.InterruptAsync();
        var (promoter, isUnopened) = (new PostgresPromoter(_parts, report) { IsClaimed = _isClaimed }, _unopened is not null);
        _unopened = null;
        await (isUnopened ? promoter.OpenAsync(cancellationToken) : promoter.PromoteAsync(marker, cancellationToken));
        Observer.OnPromoted();
        _isClaimed = false;
    }

    public async Task WaitForAsync(CopyWaitSet waitSet, CancellationToken cancellationToken)
    {
        await (Primary ??= CreatePrimary()).WaitForAsync(waitSet, cancellationToken);
        if (Data.ReadMarker() is { IsPromoting: true } marker) Data.WriteMarker(marker with { IsPromoting = false });
        Data.RecordWrittenTimeline();
    }

    public void Prepare() => Primary?.Checkpoint.Begin();

    /// <summary>The server has to start again, and how far its WAL reaches is not known until then.</summary>
    public CopyObservation Withdraw(CopyObservation observation) =>
        new(CopyState.Idle, observation.Identity, observation.Branch, Connected: observation.Connected) { IsCold = true };

    public Task VerifyAsync(CopyWaitSet waitSet, CopyReference copy, CancellationToken cancellationToken) =>
        (Primary ??= CreatePrimary()).VerifyAsync(waitSet, copy, cancellationToken);

    public Task FollowAsync(
        CopyAction action, uint primary, ulong branch, Action<CopyObservation> report, CancellationToken cancellationToken)
    {
        if (services.Node.Cluster.Nodes.FirstOrDefault(node => node.Id == primary)?.Addresses is not { Count: > 0 } addresses)
            throw new ResourceException($"the address of node {run.GetNodeName(primary)} is not known");
        if (_archivingSince is not null) throw new ResourceException("the former primary is archiving its last WAL");
        (_unopened, _isClaimed) = (null, false);
        return new PostgresFollower(_parts, new Upstream(_parts.Settings, addresses, _parts.Programs, run.Time), branch, report)
            .FollowAsync(action, cancellationToken);
    }

    public Task DiscardReplacedAsync(CancellationToken cancellationToken) =>
        Task.Run(() => DataReplacement.DiscardReplacedData(Data, _parts.Files), cancellationToken);

    /// <summary>PostgreSQL cannot be demoted, so it is shut down. The next observation starts it as a standby.</summary>
    public async Task DemoteAsync(TimeSpan timeout)
    {
        if (Primary is { } primary) await primary.EndAsync();
        var (wasPrimary, ownSenders) = (Primary is not null, Primary?.OwnSenders ?? []);
        (Primary, Observer.IsCold) = (null, true);
        if (Observer.HasGivenUp)
        {
            // A killed process acknowledges nothing, even if a hung disk keeps it from ending. The stop of the copy waits for that.
            Server.Kill();
            return;
        }

        // The next primary must not wait for a slow archive.
        var began = run.Time.GetTimestamp();
        if (wasPrimary && await Server.ShutDownExceptArchiverAsync(ownSenders, timeout)) _archivingSince = began;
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
        services.Node.Cluster.Parameters?.GetValueOrDefault(CopyRegistry.GetResourceName(run.Record.Name));

    /// <summary>Adds the findings that do not come from the server.</summary>
    private CopyObservation AddProblems(CopyObservation observation)
    {
        if (_parts.Parameters.Values is { Count: > 0 } && !Server.ReadsManagedFile)
            observation = observation with { IsRestartPending = true };
        string[] problems = [_parts.Parameters.Problem, _parts.Audit.Problem, _parts.Backlog.Problem, Server.Log.Problem];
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

        // A primary that somebody else has restarted was not compared with the other copies. Only a hold leaves that to the operator.
        if ((Primary is null || run.Hold.IsSet) && Server.Find()) return;
        if (Primary is not null || Observer.HasAnswered) throw new ResourceException($"PostgreSQL has exited{Server.Log.ErrorSuffix}");
        await _parts.StopServerAsync(TimeSpan.Zero);
        _parts.Starter.OnFailed($"PostgreSQL does not start{Server.Log.ErrorSuffix}");
    }

    private async Task FindUnopenedDataAsync(CancellationToken cancellationToken)
    {
        if (Observer.ObserveFiles() is not null || !Data.HasUnloggedTablesToLose) return;
        var control = await _parts.Programs.ReadControlFileAsync(cancellationToken);
        if (control.GetValueOrDefault("Database cluster state") != "shut down") return;
        var end = LogPositions.ParseLsn(control.GetValueOrDefault("Latest checkpoint location", "")) + CheckpointBytesMax;
        _unopened = new CopyLogPosition(Data.Database, Data.Timeline, end, WasSecondary: false);
    }

    private PostgresPrimary CreatePrimary() => new(
        _parts.Settings, Server, _parts.Managed, new PeerAccess(_parts.Settings, _parts.Files, Server, run.Log, run.Time),
        () => CopyRegistry.ListPeers(services.Node.Cluster, run.Record.Name), () => services.Lease.Read().HasLease, run.Log,
        run.GetNodeName, run.Time);
}
