namespace Membership.Client.Replicas;

// Ends a replica's part in its state, when the replica stops or its daemon does, so that the last copy survives (P1, P5).
internal abstract partial class ReplicaDriver
{
    /// <summary>A replica that cannot retire in this time parks instead, which is always safe.</summary>
    private static readonly TimeSpan RetirePatience = TimeSpan.FromSeconds(3);

    private Suspension? _suspension;
    private Task? _shutdown;

    public ValueTask DisposeAsync() =>
        new(Stop(new MembershipException(MembershipReason.Invalid, $"{Title} was disposed."), static withdrawal => withdrawal));

    /// <summary>Retires or parks the copy, and keeps it under a new id until <see cref="Reconnect"/>. Never fails.</summary>
    public Task SuspendAsync()
    {
        lock (Gate)
        {
            if (StopCause is null && Core.HasCopy && _connection is { } connection)
            {
                var (withdrawal, session, canceling) = (Core.Withdraw(), _session, connection.CancelAsync());
                (Core, _connection, _obstacle) = (Core.Renew(CreateId()), null, (ReplicaPhase.Connecting, "The daemon is stopping."));
                _session = new ReplicaSession(this, _client, Core.Self.Id, _fullName);
                _suspension = new Suspension(withdrawal, Task.Run(async () =>
                {
                    await canceling.ConfigureAwait(false);
                    connection.Dispose();
                    await session.DisposeAsync().ConfigureAwait(false);
                    return await TryHandOverAsync(withdrawal).ConfigureAwait(false);
                }));
            }
            return _suspension?.IsHandedOver ?? _shutdown ?? Task.CompletedTask;
        }
    }

    /// <summary>Ends a suspension whose task has completed. Does nothing otherwise.</summary>
    public void Reconnect()
    {
        lock (Gate)
        {
            if (StopCause is not null || _suspension is null) return;
            _suspension = null;
            Connect();
        }
    }

    private void Fail(Exception failure)
    {
        lock (Gate)
        {
            if (StopCause is not null) return;   // Stopping has canceled the work that failed.
            var cause = new MembershipException(
                (failure as MembershipException)?.Reason ?? MembershipReason.Internal,
                $"{Title} cannot be replicated in this process: {failure.Message}", failure);
            Reporter.OnFailure(cause.Message, failure);
            _ = Stop(cause, static withdrawal => withdrawal with { Copy = null });   // The copy may be damaged.
        }
    }

    private Task Stop(MembershipException cause, Func<Withdrawal, Withdrawal> review)
    {
        lock (Gate)
        {
            if (_shutdown is not null) return _shutdown;
            var withdrawal = review(_suspension is { } earlier ? earlier.Withdrawal with { IsOnline = false } : Core.Withdraw());
            StopCause = cause;
            Core.Stop(cause.Reason, cause.Message);
            _waiters.Fail(cause);
            return _shutdown = BackgroundWork.Start(() => ShutDownAsync(withdrawal));
        }
    }

    private async Task ShutDownAsync(Withdrawal withdrawal)
    {
        try
        {
            // The wait for the daemon's stop lasts until the end, so that a stopping daemon waits for the hand-over.
            if (_connection is { } connection) await connection.CancelAsync().ConfigureAwait(false);
            await _session.DisposeAsync().ConfigureAwait(false);
            if (_suspension is { } earlier && await earlier.IsHandedOver.ConfigureAwait(false)) return;
            if ((!_mayBeListed && !Core.HasState) || await TryHandOverAsync(withdrawal).ConfigureAwait(false)) return;
            using var limit = new CancellationTokenSource(_client.Options.CallTimeout, Time);
            await _checkpoint.RetireAsync(withdrawal, limit.Token).ConfigureAwait(false);
        }
        catch (Exception failure) when (failure is MembershipException or OperationCanceledException)
        {
            Reporter.OnFailure($"{Title} may still list this stopped replica; see mbr state show {ShortName}. {failure.Message}", failure);
        }
        finally
        {
            await _stopping.CancelAsync().ConfigureAwait(false);
            _client.ReplicaDrivers.Remove(this);
            _connection?.Dispose();
            _stopping.Dispose();
        }
    }

    /// <summary>Returns true if the replica had a copy, and the state no longer depends on this process.</summary>
    private async Task<bool> TryHandOverAsync(Withdrawal withdrawal)
    {
        if (withdrawal.Copy is not { } copy) return false;
        using var patience = new CancellationTokenSource(RetirePatience, Time);
        return await _checkpoint.TryRetireAsync(withdrawal, patience.Token).ConfigureAwait(false)
            || await Parking.TryParkAsync(withdrawal.Id, copy).ConfigureAwait(false);
    }

    private sealed record Suspension(Withdrawal Withdrawal, Task<bool> IsHandedOver);
}
