using Membership.Keeper.Copies;
using Membership.Keeper.Resources;
using Membership.KeeperContract;
using static Membership.Keeper.Postgres.PostgresState;

namespace Membership.Keeper.Postgres;

/// <summary>One node's copy of a <c>postgresql</c> resource. It starts as a standby that would acknowledge nothing.</summary>
internal sealed class PostgresData : IReplicatedData
{
    private static readonly TimeSpan SteadyInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ChangingInterval = TimeSpan.FromMilliseconds(200);

    private readonly RunContext _run;
    private readonly KeeperServices _services;
    private readonly PostgresSettings _settings;
    private readonly DataDirectory _data;
    private readonly PostgresPrograms _programs;
    private readonly PostgresServer _server;
    private readonly ClusterParameters _parameters;
    private readonly ManagedSettings _managed;
    private readonly WalArchive _archive;
    private readonly KeptWal _kept;
    private readonly ArchiveBacklog _backlog;
    private readonly StandbyStarter _starter;
    private readonly RecoveryMonitor _recovery;
    private PostgresState _state = new Standby();
    private (PostgresObserver Observer, ServerAudit Audit)? _watchers;   // they last until the server is stopped
    private bool _isCatchingUp;

    /// <exception cref="ResourceException">The settings are invalid.</exception>
    public PostgresData(RunContext run, KeeperServices services)
    {
        (_run, _services, _settings) = (run, services, PostgresSettings.Parse(run.Record.Settings));
        _data = new DataDirectory(_settings.Data, new OwnedFiles(_settings.User), _settings.StateId);
        _programs = new PostgresPrograms(_settings, _data, run, services.Children);
        _server = new PostgresServer(_settings, _data, _programs, run, services.Children, onStopped: () => _watchers = null);
        _parameters = new ClusterParameters(_programs, run.Log, run.Time);
        _managed = new ManagedSettings(_settings, _data, _server, _parameters, () => ListPeers().Count);
        _archive = new WalArchive(_data, _programs);
        _kept = new KeptWal(run.Record.Name, _data, _archive, run.Log, run.Time);
        _backlog = new ArchiveBacklog(_data, _server, _archive, _kept, run);
        _starter = new StandbyStarter(_server, _managed, new StandbyLimits(_programs), run);
        _recovery = new RecoveryMonitor(_data, _programs, _server, run.Time);
    }

    private (PostgresObserver Observer, ServerAudit Audit) Watchers => _watchers ??=
        (new(_settings, _data, _server, _recovery, _run.Time), new(_settings, _data, _server.Connection, _managed, _run.Time));

    private PostgresObserver Observer => Watchers.Observer;

    private bool IsCold => !(_state is Standby { CaughtUp: { } process } && process == _server.Process && _server.IsReady);

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        _ = _programs.Find("postgres");
        _ = ScramVerifier.Create(Fencing.SecretFile.Read(_settings.SecretFile));
        if (_server.Find())
        {
            _run.Log("PostgreSQL was started outside the cluster, and is restarted as a standby");
            await _server.StopAsync();
        }

        if (_data.RenewIdentityIfStateWasLost())
            _run.Log("the node has lost its state directory, so this data may be a restored backup; it no longer counts as in sync");
        await FindUnopenedDataAsync(cancellationToken);
    }

    /// <summary>A rewind or a copy that the previous keeper began cannot be awaited, so it is killed.</summary>
    public async Task AdoptAsync(CancellationToken cancellationToken)
    {
        if (_server.Find()) return;
        await _server.StopAsync(TimeSpan.Zero);
        await FindUnopenedDataAsync(cancellationToken);
    }

    public async Task<CopyObservation> ObserveAsync(CancellationToken cancellationToken)
    {
        var observation = AddState(await ExamineAsync(cancellationToken));
        _isCatchingUp = observation is { Activity: CopyState.Following, IsCold: true, NeedsAttention: false };
        return observation;
    }

    public async Task WaitForChangeAsync(CancellationToken cancellationToken)
    {
        var isChanging = Observer.IsChanging || _isCatchingUp || _state is Primary { Work.Checkpoint.IsRunning: true };
        var pause = Task.Delay(isChanging ? ChangingInterval : SteadyInterval, _run.Time, cancellationToken);
        await (_server.Exited.IsCompleted ? pause : await Task.WhenAny(pause, _server.Exited));
    }

    public async Task ClaimAsync(KeeperCommand.OrderCopy order, CancellationToken cancellationToken)
    {
        await EndArchivingAsync(cancellationToken);
        var replacement = _data.IsEmpty ? new DataReplacement(_data, []) : null;
        var target = replacement?.Staging ?? _data;
        if (replacement is not null)
        {
            _run.Log($"creating a database in {_data.Path}");
            await _programs.RunAsync(
                "initdb",
                ["-D", target.Path, "--data-checksums", "--encoding=UTF8", "--locale=C.UTF-8", "--auth-local=peer",
                    "--auth-host=scram-sha-256"],
                [], Timeout.InfiniteTimeSpan, cancellationToken);
        }

        if (target.Database == 0) throw new ResourceException($"{target.Path} is not a PostgreSQL data directory");
        target.JoinBranch(_settings.NodeId, order.Branch);
        replacement?.Commit(keepsForGood: false, _run.Time.GetUtcNow());
        _managed.Close();
        _state = (_state is Standby standby ? standby with { IsClaimed = !order.IsContinuation } : _state) with { Divergence = null };
    }

    public async Task PromoteAsync(ulong identity, Action<CopyObservation> report, CancellationToken cancellationToken)
    {
        if (_data.ReadMarker() is not { IsIncomplete: false } marker || (marker.Node, marker.Identity) != (_settings.NodeId, identity))
            throw new ResourceException("the data is no longer the one that was in sync");
        await EndArchivingAsync(cancellationToken);
        await _backlog.InterruptAsync();
        var replay = CreateFinisher(wait =>
            report(AddState(Observer.Describe(CopyState.Idle, $"being promoted: {wait}") with { IsUsable = true })));
        var promoter = new PostgresPromoter(_data, _server, _managed, _archive, replay, () => IsCold, _run.Log);
        var ready = _archive.ListReady();
        if (_state is Unopened)
        {
            _state = new Standby();
            await promoter.OpenAsync(cancellationToken);
        }
        else if (await promoter.PromoteAsync(marker, _state is Standby { IsClaimed: true }, cancellationToken) is { } fork)
        {
            _backlog.OnPromoted(fork, ready);
        }

        Observer.OnPromoted();
        _ = BecomePrimary();
    }

    public async Task WaitForAsync(CopyWaitSet waitSet, CancellationToken cancellationToken)
    {
        await BecomePrimary().WaitForAsync(waitSet, cancellationToken);
        if (_data.ReadMarker() is { IsPromoting: true } marker) _data.WriteMarker(marker with { IsPromoting = false });
        _data.RecordWrittenTimeline();
    }

    public void Prepare() => (_state as Primary)?.Work.Checkpoint.Begin();

    /// <summary>The server has to start again, and how far its WAL reaches is not known until then.</summary>
    public CopyObservation Withdraw(CopyObservation observation) =>
        new(CopyState.Idle, observation.Identity, observation.Branch, Connected: observation.Connected) { IsCold = true };

    public Task VerifyAsync(CopyWaitSet waitSet, CopyReference copy, CancellationToken cancellationToken) =>
        BecomePrimary().VerifyAsync(waitSet, copy, cancellationToken);

    public async Task FollowAsync(
        KeeperCommand.OrderCopy order, uint primary, Action<CopyObservation> report, CancellationToken cancellationToken)
    {
        var (action, branch) = (order.Action, order.Branch);
        if (_services.Node.Cluster.Nodes.FirstOrDefault(node => node.Id == primary)?.Addresses is not { Count: > 0 } addresses)
            throw new ResourceException($"the address of node {_run.GetNodeName(primary)} is not known");
        if (_state is Unopened && action != CopyAction.Rebuild) Diverge("it is a database of its own, which no cluster has opened");
        await EndArchivingAsync(cancellationToken);
        await _backlog.InterruptAsync();
        if (_state is Primary { Work: var work }) await work.EndAsync();
        var standby = (_state as Standby ?? new()) with { IsClaimed = false };
        _state = standby with { CannotConnect = true };
        var upstream = await Upstream.ConnectAsync(_settings, addresses, _programs, _data.Timeline, _run.Time, cancellationToken);
        _state = standby = standby with { CannotConnect = false, CatchUpGoal = upstream.History.Last.End };
        if (action != CopyAction.Rebuild && Observer.ObserveFiles() is null)
            _ = await _starter.EnsureStartedAsync(isPaused: false, cancellationToken);

        var streaming = new StreamingStarter(
            _server, _managed, _starter, _recovery, new ArchiveCatchUp(_data, _archive, upstream), upstream, _run.Time);
        var rewriter = new DataRewriter(_settings, _data, _server, _archive, _kept, streaming, upstream, _run, (activity, progress) =>
            report(AddState(Observer.Describe(CopyState.Copying, activity) with { Branch = branch, Progress = progress })));
        var replay = CreateFinisher(wait => report(AddState(Observer.Describe(CopyState.Idle, wait))));
        var follower = new PostgresFollower(_settings.NodeId, branch, _data, _server, _recovery, replay, rewriter, upstream, _run.Log);
        var plan = await follower.PlanAsync(action, cancellationToken);
        if (plan.Step == FollowStep.Stay) Diverge(plan.Reason);
        _state = standby with { Divergence = null };
        await follower.CarryOutAsync(plan, action, order.IsAsync, cancellationToken);
    }

    public Task DiscardReplacedAsync(CancellationToken cancellationToken) =>
        Task.Run(() => DataReplacement.DiscardReplacedData(_data), cancellationToken);

    /// <summary>PostgreSQL cannot be demoted, so it is shut down. The next observation starts it as a standby.</summary>
    public async Task DemoteAsync(TimeSpan timeout)
    {
        var primary = (_state as Primary)?.Work;
        if (primary is not null)
        {
            _state = new Standby();
            await primary.EndAsync();
        }

        if (Observer.HasGivenUp)
        {
            // A killed process acknowledges nothing, even if a hung disk keeps it from ending. The stop of the copy waits for that.
            _server.Kill();
            return;
        }

        if (primary is not null && await _server.ShutDownExceptArchiverAsync(primary.OwnSenders, timeout))
            _state = new Archiving(_run.Time.GetTimestamp());
        await _backlog.InterruptAsync();
        if (_state is not Archiving) await _server.StopAsync(primary is null ? timeout : TimeSpan.Zero);
        try
        {
            if (primary is not null && !_data.IsEmpty) _data.RequireStandby();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            _run.Log($"cannot mark the stopped primary as a standby, which its next start does: {e.Message}");
        }
    }

    public async Task StopAsync(TimeSpan timeout)
    {
        await DemoteAsync(timeout);

        // The archiver gets the whole timeout, because a command that is killed can leave a truncated segment in the archive.
        await _server.StopAsync(Observer.HasGivenUp && _state is not Archiving ? TimeSpan.Zero : timeout);
        _server.Log.Close();
    }

    public void ForceStop() => _server.Kill();

    private async Task<CopyObservation> ExamineAsync(CancellationToken cancellationToken)
    {
        if (_server.IsKilled)
            throw new ResourceException("PostgreSQL has been killed, because it hung, lost WAL, ignored its wait set or its lease expired");
        await EndArchivingAsync(cancellationToken);
        await NoticeExitAsync();
        await _parameters.UpdateAsync(
            _services.Node.Cluster.Parameters?.GetValueOrDefault(CopyRegistry.GetResourceName(_run.Record.Name)), cancellationToken);
        if (_state is not Primary && Observer.ObserveFiles() is { } unusable)
        {
            if (_server.IsExpected) await _server.StopAsync(TimeSpan.Zero);
            return unusable;
        }

        if (_state is Unopened { End: var end }) return Observer.Describe(CopyState.Idle) with { IsUsable = true, Position = end };
        var isPaused = Observer.Standby?.IsPaused == true;
        if (_state is Standby && await _starter.EnsureStartedAsync(isPaused, cancellationToken) is var (state, error))
            return Observer.Describe(state, error) with { NeedsAttention = true };
        var observation = await Observer.ObserveServerAsync(BecomePrimary, cancellationToken);
        if (_state is Standby standby && observation.Activity == CopyState.Following)
            _state = standby with
            {
                CaughtUp = Observer.Standby?.Received >= standby.CatchUpGoal ? _server.Process : standby.CaughtUp,
                CannotConnect = false,
            };
        if (observation is { Activity: CopyState.Primary or CopyState.Following, DoCommitsWait: false })
        {
            if (_state is Primary || !IsCold) await Watchers.Audit.RunIfDueAsync(cancellationToken);
            _backlog.Continue((_state as Primary)?.Work, IsCold);
        }

        if (_state is not Primary { Work.Checkpoint: var checkpoint }) _managed.Repair();
        else observation = observation with { IsPreparing = checkpoint.IsRunning, NeedsPreparation = !checkpoint.IsFresh };
        return AddProblems(observation);
    }

    private CopyObservation AddState(CopyObservation observation)
    {
        observation = observation with
        {
            IsCold = observation.Activity != CopyState.Primary && IsCold,
            CannotConnect = _state is Standby { CannotConnect: true },
        };
        return _state.Divergence is { } reason && observation.Activity == CopyState.Idle
            ? observation with { Activity = CopyState.Diverged, Detail = reason }
            : observation;
    }

    /// <summary>Adds the findings that do not come from the server.</summary>
    private CopyObservation AddProblems(CopyObservation observation)
    {
        if (_parameters.Values is { Count: > 0 } && !_server.ReadsManagedFile) observation = observation with { IsRestartPending = true };
        if (_state is not Primary && (Watchers.Audit.PreventsPromotion || _managed.Problem.Length > 0))
            observation = observation with { IsLagging = true };
        var problem = Array.Find(
            [_parameters.Problem, Watchers.Audit.Problem, _managed.Problem, _kept.LostSlots, _backlog.Problem, _server.Log.Problem],
            static each => each is [_, ..]);
        return problem is not null && observation is { NeedsAttention: false, DoCommitsWait: false }
            ? observation with { NeedsAttention = true, Detail = problem }
            : observation;
    }

    /// <summary>The order fails, so that the comparison is repeated at growing intervals.</summary>
    private void Diverge(string reason)
    {
        _state = _state with { Divergence = reason };
        throw new ResourceException($"the data is left as it is: {reason}");
    }

    private async Task EndArchivingAsync(CancellationToken cancellationToken)
    {
        if (_state is not Archiving { Since: var since }) return;
        await _backlog.EndArchiverAsync(since, cancellationToken);
        _state = new Standby();
    }

    /// <summary>A server that does not start does not end the run, so that an operator can rebuild the copy.</summary>
    /// <exception cref="ResourceException">A server that had been working has exited.</exception>
    private async Task NoticeExitAsync()
    {
        if (!_server.IsExpected || _server.IsRunning) return;

        // A primary that somebody else has restarted was not compared with the other copies. Only a hold leaves that to the operator.
        if ((_state is not Primary || _run.Hold.IsSet) && _server.Find()) return;
        if (_state is Primary || Observer.HasAnswered) throw new ResourceException($"PostgreSQL has exited{_server.Log.ErrorSuffix}");
        await _server.StopAsync(TimeSpan.Zero);
        _starter.OnFailed($"PostgreSQL does not start{_server.Log.ErrorSuffix}");
    }

    private async Task FindUnopenedDataAsync(CancellationToken cancellationToken)
    {
        if (Observer.ObserveFiles() is null && _data.IsShutDown && _data.HasUnloggedTablesToLose
            && await _recovery.FindEndAsync(cancellationToken) is { } end)
            _state = new Unopened(_data.Describe(end));
    }

    private ReplayFinisher CreateFinisher(Action<string> report) =>
        new(_settings, new WalTail(_data), _server, _managed, _starter, _recovery, report, _run.Time);

    private List<ClusterNodeState> ListPeers() => CopyRegistry.ListPeers(_services.Node.Cluster, _run.Record.Name);

    private PostgresPrimary BecomePrimary()
    {
        if (_state is Primary { Work: var known }) return known;
        var work = new PostgresPrimary(
            _settings, _server, _managed, new PeerAccess(_settings, _data, _server, _run.Log, _run.Time),
            ListPeers, () => _services.Lease.Read().HasLease, _run);
        _state = new Primary(work);
        return work;
    }
}
