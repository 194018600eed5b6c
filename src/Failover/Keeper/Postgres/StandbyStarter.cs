using Membership.KeeperContract;

namespace Membership.Keeper.Postgres;

/// <summary>Starts a copy's server as a standby, and again after a failed start or when the primary's limits have changed.</summary>
internal sealed class StandbyStarter(PostgresParts parts)
{
    private static readonly TimeSpan LimitsInterval = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(5);

    private (string Error, long At, CopyState State)? _failure;
    private long _limitsComparedAt;

    private PostgresServer Server => parts.Server;

    private TimeProvider Time => parts.Run.Time;

    /// <summary>Describes a server that does not start, also while that is retried. Returns null for any other.</summary>
    public async Task<CopyObservation?> EnsureStartedAsync(CancellationToken cancellationToken)
    {
        if (await MustRestartForLimitsAsync(cancellationToken)) await parts.StopServerAsync(parts.StopTimeout);
        if (!Server.IsExpected) await TryStartAsync(cancellationToken);
        if (Server.IsReady) _failure = null;
        return _failure is var (error, at, state) && (!Server.IsExpected || Time.GetElapsedTime(at) < 2 * RetryDelay)
            ? parts.Observer.Describe(state, error) with { NeedsAttention = true }
            : null;
    }

    /// <summary>A failed copy is not asked for its position before a promotion, so one failed attempt does not make it that.</summary>
    public void OnFailed(string error)
    {
        if (error != _failure?.Error) parts.Run.Log(error);
        _failure = (error, Time.GetTimestamp(), _failure is null ? CopyState.Idle : CopyState.Failed);
    }

    private async Task TryStartAsync(CancellationToken cancellationToken)
    {
        if (_failure is var (_, at, _) && Time.GetElapsedTime(at) < RetryDelay) return;
        try
        {
            parts.Managed.Close();
            await Server.LaunchAsync(asPrimary: false, cancellationToken);
        }
        catch (ResourceException e)
        {
            OnFailed($"PostgreSQL does not start: {e.Message}");
        }
    }

    private async Task<bool> MustRestartForLimitsAsync(CancellationToken cancellationToken)
    {
        if (!parts.Observer.IsPaused && Time.GetElapsedTime(_limitsComparedAt) < LimitsInterval) return false;
        var limits = parts.Limits;
        _limitsComparedAt = Time.GetTimestamp();
        try
        {
            var mustRestart = parts.Observer.IsPaused
                ? await limits.AreExceededAsync(Server.Connection, cancellationToken)
                : Server is { RaisedLimits: [_, ..] raised, IsReady: true } && await limits.AreLoweredAsync(raised, cancellationToken);
            if (mustRestart) parts.Run.Log("restarting the standby, because the primary has changed a limit that a standby must match");
            return mustRestart;
        }
        catch (ResourceException)
        {
            return false;   // The observation that follows reports a server that cannot be asked.
        }
    }
}
