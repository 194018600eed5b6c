using Membership.Keeper.Resources;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Postgres;

/// <summary>The work of one open primary: it sets its wait set, and keeps checking that commits really wait for it.</summary>
/// <param name="getPeers">Returns the other nodes that have a copy.</param>
internal sealed class PostgresPrimary(
    PostgresSettings settings, PostgresServer server, ManagedSettings managed, PeerAccess access,
    Func<IReadOnlyList<ClusterNodeState>> getPeers, Func<bool> hasLease, RunContext run)
{
    private static readonly TimeSpan ReloadTimeout = TimeSpan.FromSeconds(5);

    private readonly SenderMonitor _senders = new(TimeSpan.FromMilliseconds(settings.MaxStallMs), run.Time);
    private readonly CommitMonitor _commits = new(TimeSpan.FromMilliseconds(settings.MaxStallMs), run.GetNodeName, run.Time);
    private readonly ProofMonitor _proofs = new(run.Log, run.GetNodeName, run.Time);
    private readonly ReplayMonitor _replay = new(settings.NodeId, run.Time);
    private CopyWaitSet? _waitSet;   // null until this keeper has set it
    private SenderSnapshot? _last;

    public SwitchoverCheckpoint Checkpoint { get; } = new(server.Connection, run.Log, run.Time);

    /// <inheritdoc cref="SenderSnapshot.Senders"/>
    public IReadOnlyList<int> OwnSenders => _last?.Senders ?? [];

    /// <inheritdoc cref="SenderSnapshot.Unarchived"/>
    public string? Unarchived => _last?.Unarchived;

    /// <inheritdoc cref="SenderSnapshot.Retried"/>
    public string? Retried => _last?.Retried;

    /// <summary>A position that every in-sync copy has; 0 if none is known yet.</summary>
    public ulong Secured => _commits.Secured;

    /// <summary>Adds what a reading says to an observation, and repairs what it calls for.</summary>
    public async Task<CopyObservation> ObserveAsync(
        CopyObservation observation, SenderSnapshot snapshot, CancellationToken cancellationToken)
    {
        if (_waitSet is { } waitSet)
        {
            managed.Repair();
            if (!IsInEffect(snapshot, waitSet))
            {
                if (!managed.HasWaitSet && managed.Problem.Length > 0) throw Kill($"ignores its wait set, and {managed.Problem}");
                server.Signal(ProcessCalls.SignalHangUp);
            }

            _commits.Observe(snapshot, waitSet);
            await access.MaintainAsync(getPeers(), cancellationToken);
            if (_commits.IsCommitDue
                && await server.Connection.QueryAsync([CommitMonitor.Commit], cancellationToken) is [[_, _, var end]])
                _commits.OnCommitted(LogPositions.Parse(end));
        }

        if (!hasLease()) _senders.Excuse();
        var connected = _senders.Judge(snapshot, _waitSet?.Copies ?? []);
        string[] problems =
        [
            _proofs.Problem, access.Problem,
            snapshot.Unarchived is { } segment ? $"archive_command fails for {segment}, so WAL piles up; see the server's log" : "",
        ];
        var problem = Array.Find(problems, static each => each.Length > 0);
        return observation with
        {
            Connected = connected.FindAll(each => _proofs.IsTrusted(new CopyReference(each.Node, each.Identity ?? 0))),
            Unproved = _proofs.Unproved,
            Replay = _replay.Observe(snapshot),
            DoCommitsWait = _commits.Blockage is not null,
            NeedsAttention = problem is not null,
            Detail = _commits.Blockage ?? problem ?? "",
        };
    }

    /// <summary>Parses a reading, and withdraws the proofs that it refutes. Returns null if the rows are those of a standby.</summary>
    public SenderSnapshot? Examine(string[][] rows)
    {
        var snapshot = SenderSnapshot.Parse(rows, getPeers());
        if (snapshot?.Flushed < _last?.Flushed) throw Kill("was restarted outside the cluster and has lost WAL");
        _last = snapshot;
        if (snapshot is null || _waitSet is not { } waitSet) return snapshot;
        if (!IsInEffect(snapshot, waitSet)) _proofs.Doubt(waitSet.Copies, "synchronous_standby_names was changed outside the cluster");
        _proofs.Observe(snapshot, waitSet.Copies);
        return snapshot;
    }

    public async Task WaitForAsync(CopyWaitSet waitSet, CancellationToken cancellationToken)
    {
        // The reading concerns only the copies that stay. A waiting commit may hold a lock that any query needs.
        if (waitSet.Copies.Count > 0) await CheckEarlierWaitSetAsync(waitSet.Copies, cancellationToken);
        await ApplyAsync(waitSet, cancellationToken);
        _waitSet = waitSet;
        _proofs.OnWaitSetApplied(waitSet.Copies);
    }

    /// <summary>Holds commits for a moment, in order to run a <see cref="WaitSetProbe"/> for a copy.</summary>
    public async Task VerifyAsync(CopyWaitSet waitSet, CopyReference copy, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(TimeSpan.FromMilliseconds(settings.MaxStallMs), run.Time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        var probe = new WaitSetProbe(server.Connection, ReadAsync, run.GetNodeName, run.Time);
        try
        {
            await ReadAsync([], limit.Token);
            managed.SetWaitSet(waitSet, holdsCommits: true);
            while (!await probe.RunAsync(waitSet, copy, limit.Token))
                await Task.Delay(PostgresServer.PollInterval, run.Time, limit.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            _senders.Penalize(copy.Node);
            throw new ResourceException(
                $"the copy on node {run.GetNodeName(copy.Node)} did not catch up within max_stall; it is tried again later");
        }
        finally
        {
            managed.SetWaitSet(waitSet);
        }

        await WaitForAsync(waitSet, cancellationToken);
    }

    /// <summary>Ends the work in the background.</summary>
    public Task EndAsync() => access.EndAsync();

    private ResourceException Kill(string reason)
    {
        run.Log($"PostgreSQL is killed, because it {reason}");
        server.Kill();
        return new ResourceException($"the primary {reason}");
    }

    private static bool IsInEffect(SenderSnapshot snapshot, CopyWaitSet waitSet) =>
        snapshot.StandbyNames == ReplicationNames.FormatWaitSet(waitSet)
        || snapshot.StandbyNames == ReplicationNames.FormatWaitSet(waitSet, holdsCommits: true);

    private async Task CheckEarlierWaitSetAsync(IReadOnlyList<CopyReference> staying, CancellationToken cancellationToken)
    {
        try
        {
            var before = await ReadAsync([], cancellationToken);
            if (_waitSet is null && before.StandbyNames != managed.ReadWaitSet())
                _proofs.Doubt(staying, "synchronous_standby_names was changed while no keeper was running");
        }
        catch (ResourceException e)
        {
            _proofs.Doubt(staying, $"the primary cannot be checked: {e.Message}");
        }
    }

    private async Task<SenderSnapshot> ReadAsync(string[] first, CancellationToken cancellationToken) =>
        Examine(await server.Connection.QueryAsync([.. first, SenderSnapshot.Query], cancellationToken))
        ?? throw new ResourceException("PostgreSQL is no longer a primary");

    private async Task ApplyAsync(CopyWaitSet waitSet, CancellationToken cancellationToken)
    {
        var standbyNames = ReplicationNames.FormatWaitSet(waitSet);
        managed.SetWaitSet(waitSet);

        // A sender releases the commits that are waiting only when its secondary reports progress.
        string[] statements = ["select 'names', current_setting('synchronous_standby_names')", CommitMonitor.Commit];
        for (var began = run.Time.GetTimestamp(); run.Time.GetElapsedTime(began) < ReloadTimeout;)
        {
            var rows = await server.Connection.QueryAsync(statements, cancellationToken);
            if (rows is [["names", var active], ..] && active == standbyNames) return;
            await Task.Delay(PostgresServer.PollInterval, run.Time, cancellationToken);
        }

        throw new ResourceException("PostgreSQL does not apply synchronous_standby_names; look for an error in its configuration files");
    }
}
