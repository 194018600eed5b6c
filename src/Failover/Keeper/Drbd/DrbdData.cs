using Membership.Keeper.Copies;
using Membership.Keeper.Mounts;
using Membership.Keeper.Processes;
using Membership.Keeper.Resources;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Drbd;

/// <summary>One node's copy of a <c>drbd</c> resource.</summary>
/// <remarks>
/// While it is connected, DRBD waits for the peer by itself. When it loses the peer, it freezes writes and calls the fence-peer handler,
/// which returns only with the <see cref="FencePeerPermit"/>. DRBD's own generation identifiers keep diverged copies from synchronizing.
/// </remarks>
internal sealed class DrbdData : IReplicatedData
{
    private static readonly TimeSpan FollowPause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan HandlerAllowance = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan AttachRetryDelay = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(250);

    private readonly RunContext _run;
    private readonly Func<KeeperCommand.SetClusterState> _getCluster;
    private readonly DrbdCommands _drbd;
    private readonly FencePeerPermit _permit;
    private readonly DrbdSettingsGuard _settings;
    private readonly DrbdConnectionKeeper _connection;
    private readonly DrbdChangeMonitor _changes;
    private ulong _identity;
    private ulong _claimedBranch;
    private string? _attachError;
    private long _attachTriedAt;
    private bool _wasBroughtUp;
    private bool _isSteady;
    private long? _frozenSince;
    private volatile bool _hasLeaseEnded;

    /// <exception cref="ResourceException">The settings are invalid.</exception>
    public DrbdData(RunContext run, string keeperDirectory, ChildProcesses children, Func<KeeperCommand.SetClusterState> getCluster)
    {
        var resource = DrbdSettings.Parse(run.Record.Settings).Resource;
        (_run, _getCluster) = (run, getCluster);
        var runner = new MountCommandRunner(
            children, () => run.OpenCommandOutput("drbd"), run.MarkerVariable, ControlGroup.Find(run.Record.Group), _run.Time);
        _drbd = new DrbdCommands(resource, runner);
        _changes = new DrbdChangeMonitor(_run.Time);
        _permit = new FencePeerPermit(keeperDirectory, resource);
        _settings = new DrbdSettingsGuard(_drbd, keeperDirectory, run.Log, _run.Time);
        _connection = new DrbdConnectionKeeper(_drbd, _settings, run.Log, _run.Time);
        _wasBroughtUp = run.Record.State is not RunState.Starting;
    }

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        await _drbd.RequireSupportedVersionAsync(cancellationToken);
        await _settings.RequireSafeFilesAsync(cancellationToken);
        _permit.Remove();
        _wasBroughtUp = true;

        // Without metadata the run continues, so that an operator can rebuild the copy.
        await AttachAsync();

        // A device that is in use stays primary, and the operator can promote this copy to take it over.
        if ((await _drbd.ReadStateAsync(cancellationToken)).IsPrimary) _ = await _drbd.TryAsync("secondary");
    }

    public Task AdoptAsync(CancellationToken cancellationToken) => _drbd.ReadConfigurationAsync(cancellationToken);

    public async Task<CopyObservation> ObserveAsync(CancellationToken cancellationToken)
    {
        // drbdadm gives each step five seconds, so a failure to attach proves nothing about the disk.
        if (_attachError is not null && _run.Time.GetElapsedTime(_attachTriedAt) >= AttachRetryDelay && !_run.Hold.IsSet)
            await AttachAsync();
        _changes.Mark();
        var state = await _drbd.ReadStateAsync(cancellationToken);
        _isSteady = (state.IsUpToDate && state.IsPeerInSync && FindPeer() is not null)
            || (state is { Connection: "Connecting", IsFrozen: false } && _connection.Refusal is null);
        if (state.Role is null && _attachError is null) throw new ResourceException("the DRBD resource was taken down outside the cluster");
        if (state.HasFailedDisk)
        {
            _identity = 0;
            return new CopyObservation(
                CopyState.Failed, Detail: _attachError ?? "DRBD has detached the disk, probably after an I/O error");
        }

        if (_identity == 0) (_identity, _attachError) = (await _drbd.ReadIdentityAsync(cancellationToken), null);

        state = await GuardSettingsAsync(state, cancellationToken);
        await ResumeAbandonedWritesAsync(state);

        // A closed primary must not connect, because the peer could be the old primary.
        var isClosed = _permit.HasRole && !state.IsPrimary;
        if (!isClosed && !_run.Hold.IsSet) await _connection.KeepUpAsync(state, cancellationToken);
        var observation = DrbdObservations.Describe(
            state, isClosed && state.IsStandAlone, _connection.Refusal, _settings.IsSynchronous ? FindPeer() : null);
        if (_settings.Problem is [_, ..] problem)
            observation = observation with { NeedsAttention = true, Detail = $"{observation.Detail}; {problem}".TrimStart(';', ' ') };
        return observation with { Identity = _identity, Branch = _claimedBranch };
    }

    public Task WaitForChangeAsync(CancellationToken cancellationToken) => _changes.WaitAsync(_isSteady, cancellationToken);

    /// <summary>DRBD declares data up to date only through a forced promotion.</summary>
    public async Task ClaimAsync(KeeperCommand.OrderCopy order, CancellationToken cancellationToken)
    {
        if (!(await _drbd.ReadStateAsync(cancellationToken)).IsUpToDate)
        {
            _permit.Set(mayWriteAlone: true);
            var error = await _drbd.TryAsync("primary", "--force");
            _permit.Remove();
            if (error is not null) throw new ResourceException(error);
            await DemoteAsync(TimeSpan.FromMilliseconds(_run.Record.StopTimeoutMs));
        }

        _claimedBranch = order.Branch;
    }

    /// <summary>Without its peer, DRBD can be promoted only with the permit, so that is left to <see cref="WaitForAsync"/>.</summary>
    public async Task PromoteAsync(ulong identity, Action<CopyObservation> report, CancellationToken cancellationToken)
    {
        var state = await _drbd.ReadStateAsync(cancellationToken);
        if (!state.IsUpToDate || identity != _identity) throw new ResourceException("the disk is no longer the one that was in sync");
        var isPromoted = state.IsPrimary
            || (state is { IsConnected: true, PeerRole: "Secondary" } && await _drbd.TryAsync("primary") is null);

        // DRBD may not have noticed yet that the old primary is gone.
        if (!isPromoted && !state.IsStandAlone) await _drbd.RunAsync("disconnect", "--force");
        _permit.Set(mayWriteAlone: false);
        _connection.Reset();
    }

    public async Task WaitForAsync(CopyWaitSet waitSet, CancellationToken cancellationToken)
    {
        _permit.Set(mayWriteAlone: waitSet.Copies.Count == 0);
        if (!(await _drbd.ReadStateAsync(cancellationToken)).IsPrimary) await _drbd.RunAsync("primary");
    }

    /// <summary>The permit is gone by now, and DRBD ignores a handler that began before the current connection.</summary>
    public async Task VerifyAsync(CopyWaitSet waitSet, CopyReference copy, CancellationToken cancellationToken)
    {
        var state = await _drbd.ReadStateAsync(cancellationToken);
        await _settings.CheckAsync(state, mayRepair: !_run.Hold.IsSet, cancellationToken);
        if (!_settings.IsSynchronous) throw new ResourceException("DRBD does not wait for the peer with its live settings");
        if (state is not { IsPrimary: true, IsUpToDate: true, IsPeerInSync: true })
            throw new ResourceException("the peer fell behind while it was joining the in-sync set");
    }

    public async Task FollowAsync(
        KeeperCommand.OrderCopy order, uint primary, Action<CopyObservation> report, CancellationToken cancellationToken)
    {
        var state = await _drbd.ReadStateAsync(cancellationToken);
        if (order.Action == CopyAction.Rebuild)
        {
            report(new CopyObservation(CopyState.Copying, Detail: "discarding the data"));
            await RebuildAsync(state);
        }

        // The connection is kept up anyway. The pause keeps the daemon from repeating the order at once.
        await Task.Delay(FollowPause, _run.Time, cancellationToken);
    }

    public Task DiscardReplacedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Repeats the demotion until the timeout, because the device's users may still be stopping.</summary>
    public async Task DemoteAsync(TimeSpan timeout)
    {
        for (var began = _run.Time.GetTimestamp(); (await _drbd.ReadStateAsync(CancellationToken.None)).IsPrimary;)
        {
            if (await _drbd.TryAsync("secondary") is not { } error) break;

            // The supervisor passes no time after the lease has expired, but unmounting takes some.
            var limit = timeout > TimeSpan.Zero ? timeout : TimeSpan.FromMilliseconds(_run.Record.StopTimeoutMs);
            if (_run.Time.GetElapsedTime(began) >= limit) throw new ResourceException(error);
            await Task.Delay(RetryInterval, _run.Time);
        }

        _permit.Remove();
    }

    public async Task StopAsync(TimeSpan timeout)
    {
        if (!_wasBroughtUp) return;
        await DemoteAsync(timeout);

        // A secondary that went down without its peer would come up as Consistent, and could not be promoted when quorum returns.
        if (!_hasLeaseEnded && (await _drbd.ReadStateAsync(CancellationToken.None)).Role is not null) await _drbd.RunAsync("down");
    }

    public void ForceStop() => _hasLeaseEnded = true;

    /// <summary>Returns the state afterwards. Nothing delays the report of a lost peer, for which frozen writes are waiting.</summary>
    private async Task<DrbdState> GuardSettingsAsync(DrbdState state, CancellationToken cancellationToken)
    {
        if (state.IsFrozen) return state;
        await _settings.CheckAsync(state, mayRepair: !_run.Hold.IsSet, cancellationToken);
        _isSteady &= _settings.IsSynchronous;

        // Once the peer has left the wait set, losing it freezes no write.
        var mayDisconnect = !_run.Hold.IsSet && (!state.IsPrimary || _permit.MayWriteAlone);
        return mayDisconnect && await _settings.EndUnsafeConnectionAsync(state) ? await _drbd.ReadStateAsync(cancellationToken) : state;
    }

    private async Task AttachAsync() => (_attachError, _attachTriedAt) = (await _drbd.TryAsync("adjust"), _run.Time.GetTimestamp());

    private async Task RebuildAsync(DrbdState state)
    {
        if (state.HasFailedDisk)
        {
            // Existing metadata is kept, so that only the changed blocks are copied.
            if (await _drbd.TryAsync("adjust") is not null) await RecreateMetadataAsync();
            _identity = 0;
        }
        else if (_connection.Refusal is { Kind: DrbdRefusalKind.UnrelatedData })
        {
            // DRBD aborts this handshake before it looks at --discard-my-data.
            await RecreateMetadataAsync();
        }
        else
        {
            if (!state.IsStandAlone) await _drbd.RunAsync("disconnect", "--force");
            await _drbd.RunAsync(["connect", "--discard-my-data", .. _settings.NetworkOverrides]);
        }

        _connection.Reset();
    }

    private async Task RecreateMetadataAsync()
    {
        await _drbd.RunAsync("down");
        (_attachError, _identity) = ("the metadata is being created", 0);
        await _drbd.RunAsync("create-md", "--force");
        await _drbd.RunAsync("adjust");
    }

    /// <summary>Writes stay frozen for good if the handler has not answered, for example because <c>drbdadm</c> has timed it out.</summary>
    private async Task ResumeAbandonedWritesAsync(DrbdState state)
    {
        var isDue = state is { IsPrimary: true, IsFrozen: true, IsConnected: false } && _permit.MayWriteAlone;
        _frozenSince = isDue ? _frozenSince ?? _run.Time.GetTimestamp() : null;
        if (_frozenSince is not { } since || _run.Time.GetElapsedTime(since) < HandlerAllowance) return;
        _run.Log(await _drbd.TryAsync("resume-io") ?? "resumed the writes, which the fence-peer handler had left frozen");
    }

    private uint? FindPeer() => CopyRegistry.ListPeers(_getCluster(), _run.Record.Name) is [var peer] ? peer.Id : null;
}
