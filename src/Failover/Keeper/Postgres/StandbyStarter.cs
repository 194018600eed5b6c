using Membership.Keeper.Resources;
using Membership.KeeperContract;

namespace Membership.Keeper.Postgres;

/// <summary>Starts a copy's server as a standby, and again after a failed start or when the primary's limits have changed.</summary>
internal sealed class StandbyStarter(PostgresServer server, ManagedSettings managed, StandbyLimits limits, RunContext run)
{
    private static readonly TimeSpan LimitsInterval = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(5);

    private (string Error, long At, CopyState State)? _failure;
    private long _limitsComparedAt;

    /// <summary>Describes a server that does not start, also while that is retried. Returns null for any other.</summary>
    /// <param name="isPaused">The replay is paused.</param>
    public async Task<(CopyState State, string Error)?> EnsureStartedAsync(bool isPaused, CancellationToken cancellationToken)
    {
        try
        {
            if (server.IsExpected)
            {
                _ = await RestartForLimitsAsync(isPaused, cancellationToken);
            }
            else if (_failure is not { At: var failedAt } || run.Time.GetElapsedTime(failedAt) >= RetryDelay)
            {
                managed.Close();
                await server.LaunchAsync(asPrimary: false, cancellationToken);
            }
        }
        catch (ResourceException e)
        {
            // The observation that follows reports a server that cannot be asked.
            if (!server.IsExpected) OnFailed($"PostgreSQL does not start: {e.Message}");
        }

        if (server.IsReady) _failure = null;
        return _failure is var (error, at, state) && (!server.IsExpected || run.Time.GetElapsedTime(at) < 2 * RetryDelay)
            ? (state, error)
            : null;
    }

    /// <summary>A failed copy is not asked for its position before a promotion, so one failed attempt does not make it that.</summary>
    public void OnFailed(string error)
    {
        if (error != _failure?.Error) run.Log(error);
        _failure = (error, run.Time.GetTimestamp(), _failure is null ? CopyState.Idle : CopyState.Failed);
    }

    /// <summary>Restarts a standby whose limits differ from those that its WAL requires. Returns true in that case.</summary>
    /// <param name="isPaused">The replay is paused, as it is for good after a change to a higher limit.</param>
    public async Task<bool> RestartForLimitsAsync(bool isPaused, CancellationToken cancellationToken)
    {
        if (!isPaused && run.Time.GetElapsedTime(_limitsComparedAt) < LimitsInterval) return false;
        _limitsComparedAt = run.Time.GetTimestamp();
        var mustRestart = isPaused
            ? await limits.AreExceededAsync(server.Connection, cancellationToken)
            : server is { RaisedLimits: [_, ..] raised, IsReady: true } && await limits.AreLoweredAsync(raised, cancellationToken);
        if (!mustRestart) return false;
        run.Log("restarting the standby, because the primary has changed a limit that a standby must match");
        await server.StopAsync();
        await server.LaunchAsync(asPrimary: false, cancellationToken);
        return true;
    }
}
