using Membership.Keeper.Processes;
using Membership.Keeper.Replicas;
using Membership.Keeper.Resources;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Postgres;

/// <summary>One node's copy of a <c>postgresql</c> resource. Every start is a start as standby that would acknowledge nothing.</summary>
internal sealed class PostgresData : IReplicatedData
{
    private static readonly TimeSpan SteadyInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ChangingInterval = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan StartRetryDelay = TimeSpan.FromSeconds(5);

    private readonly HoldContext _hold;
    private readonly Func<KeeperCommand.SetClusterState> _getCluster;
    private readonly PostgresSettings _settings;
    private readonly OwnedFiles _files;
    private readonly DataDirectory _data;
    private readonly PostgresPrograms _programs;
    private readonly PostgresServer _server;
    private readonly ManagedSettings _managed;
    private readonly PostgresObserver _observer;
    private (string Error, long At)? _failedStart;

    /// <exception cref="ResourceException">The settings are invalid.</exception>
    public PostgresData(HoldContext hold, ChildProcesses children, Func<KeeperCommand.SetClusterState> getCluster)
    {
        (_hold, _getCluster, _settings) = (hold, getCluster, PostgresSettings.Parse(hold.Record.Settings));
        _files = new OwnedFiles(_settings.User);
        _data = new DataDirectory(_settings.Data, _files, _hold.Time);
        _programs = new PostgresPrograms(_settings, _data, hold, children);
        _server = new PostgresServer(_settings, _data, _files, _programs, hold, children);
        _managed = new ManagedSettings(_settings, _data, _files, _server);
        _observer = new PostgresObserver(_settings, _data, _server, _hold.Time);
    }

    private TimeSpan StopTimeout => TimeSpan.FromMilliseconds(_hold.Record.StopTimeoutMs);

    private PostgresPrimary? Primary { get; set; }

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        _ = _programs.Find("postgres");
        _ = ScramVerifier.Create(Fencing.SecretFile.Read(_settings.SecretFile));
        if (!_server.Find()) return;
        _hold.Log("PostgreSQL was started outside the cluster, and is restarted as a standby");
        await _server.StopAsync(StopTimeout);
    }

    /// <summary>A rewind or a copy that the previous keeper began cannot be awaited, so it is killed.</summary>
    public Task AdoptAsync(CancellationToken cancellationToken) => _server.Find() ? Task.CompletedTask : _server.StopAsync(TimeSpan.Zero);

    public async Task<CopyObservation> ObserveAsync(CancellationToken cancellationToken)
    {
        if (_server.IsExpected && !_server.IsRunning && !_server.Find())
            throw new ResourceException($"PostgreSQL has exited{_server.ErrorSuffix}");
        if (_observer.ObserveFiles() is { } unopened && Primary is null)
        {
            if (_server.IsExpected) await _server.StopAsync(TimeSpan.Zero);
            return unopened;
        }

        if (!_server.IsExpected && await TryStartAsync(cancellationToken) is { } error)
            return _observer.Describe(CopyActivity.Failed, error);
        return await _observer.ObserveServerAsync(() => Primary ??= CreatePrimary(), cancellationToken);
    }

    public async Task WaitForChangeAsync(CancellationToken cancellationToken)
    {
        var pause = Task.Delay(_observer.IsChanging ? ChangingInterval : SteadyInterval, _hold.Time, cancellationToken);
        await (_server.Exited.IsCompleted ? pause : await Task.WhenAny(pause, _server.Exited));
    }

    public async Task ClaimAsync(ulong branch, CancellationToken cancellationToken)
    {
        var isNew = _data.IsEmpty;
        var target = isNew ? _data.BeginStaging() : _data;
        if (isNew)
        {
            _hold.Log($"creating a database in {_data.Path}");
            await _programs.RunAsync(
                "initdb",
                ["-D", target.Path, "--data-checksums", "--encoding=UTF8", "--locale=C.UTF-8", "--auth-local=peer",
                    "--auth-host=scram-sha-256"],
                [], Timeout.InfiniteTimeSpan, cancellationToken);
        }

        if (target.Database == 0) throw new ResourceException($"{target.Path} is not a PostgreSQL data directory");
        target.WriteMarker(new CopyMarker(
            _settings.NodeId, target.Database, branch, CopyMarker.CreateIdentity(), target.ReadMarker() is { IsPromoting: true }));
        if (isNew) _data.CommitStaging(keepsForGood: false);
        _managed.Close();
    }

    public async Task PromoteAsync(ulong identity, CancellationToken cancellationToken)
    {
        if (_data.ReadMarker() is not { IsIncomplete: false } marker || (marker.Node, marker.Identity) != (_settings.NodeId, identity))
            throw new ResourceException("the data is no longer the one that was in sync");
        _data.WriteMarker(marker with { IsPromoting = true });
        _managed.Close();
        if (!_server.IsExpected) await _server.StartAsync(cancellationToken);
        _files.Run(() => File.WriteAllBytes(_data.GetPath("promote"), []));
        _server.Signal(ProcessCalls.SignalUser1);

        // The server replays all of its WAL first, however long that takes.
        while (!await _observer.IsPrimaryAsync(cancellationToken))
        {
            if (!_server.IsRunning) throw new ResourceException($"PostgreSQL has exited{_server.ErrorSuffix}");
            await Task.Delay(PostgresServer.PollInterval, _hold.Time, cancellationToken);
        }

        _data.RequireStandby();
    }

    public async Task WaitForAsync(CopyWaitSet waitSet, CancellationToken cancellationToken)
    {
        await (Primary ??= CreatePrimary()).WaitForAsync(waitSet, cancellationToken);
        if (_data.ReadMarker() is { IsPromoting: true } marker) _data.WriteMarker(marker with { IsPromoting = false });
    }

    public Task VerifyAsync(CopyWaitSet waitSet, CopyReference copy, CancellationToken cancellationToken) =>
        (Primary ??= CreatePrimary()).VerifyAsync(waitSet, copy, cancellationToken);

    public Task FollowAsync(
        CopyAction action, uint primary, ulong branch, Action<CopyObservation> report, CancellationToken cancellationToken)
    {
        if (_getCluster().Nodes.FirstOrDefault(node => node.Id == primary)?.Addresses is not { Count: > 0 } addresses)
            throw new ResourceException($"the address of node {primary} is not known");
        void ReportProgress(string activity, byte? progress) =>
            report(_observer.Describe(CopyActivity.Copying, activity) with { Progress = progress });
        _failedStart = null;
        return new PostgresFollower(_settings, _data, _server, _programs, _managed, addresses, ReportProgress, _hold.Log, _hold.Time)
            .FollowAsync(action, branch, cancellationToken);
    }

    public Task DiscardReplacedAsync(CancellationToken cancellationToken) => Task.Run(_data.DiscardReplacedData, cancellationToken);

    /// <summary>PostgreSQL cannot be demoted, so it is shut down. The next observation starts it as a standby.</summary>
    public async Task DemoteAsync(TimeSpan timeout)
    {
        if (Primary is { } primary) await primary.EndAsync();
        Primary = null;
        await _server.StopAsync(timeout);
        _observer.OnStopped();
    }

    public async Task StopAsync(TimeSpan timeout)
    {
        await DemoteAsync(timeout);
        _server.CloseOutput();
    }

    public void ForceStop() => _server.Kill();

    /// <summary>
    /// Returns the error if the server does not start. The hold continues then, so that an operator can rebuild the copy.
    /// </summary>
    private async Task<string?> TryStartAsync(CancellationToken cancellationToken)
    {
        if (_failedStart is var (error, at) && _hold.Time.GetElapsedTime(at) < StartRetryDelay) return error;
        try
        {
            _managed.Close();
            await _server.StartAsync(cancellationToken);
            _failedStart = null;
        }
        catch (ResourceException e)
        {
            if (_failedStart is null) _hold.Log(e.Message);
            _failedStart = (e.Message, _hold.Time.GetTimestamp());
        }

        return _failedStart?.Error;
    }

    private PostgresPrimary CreatePrimary() => new(
        _settings, _server, _managed, new PeerAccess(_settings, _files, _server),
        () => CopyRegistry.ListPeers(_getCluster(), _hold.Record.Name), _hold.Log, _hold.Time);
}
