using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Postgres;

/// <summary>Makes a standby a closed primary, after it has checked that this can succeed.</summary>
/// <param name="report">Reports why the promotion takes long.</param>
internal sealed class PostgresPromoter(PostgresParts parts, Action<CopyObservation> report)
{
    private const string PromoteSignal = "promote";

    /// <summary>Ends the queries that hold the replay up, which <c>max_standby_streaming_delay</c> may allow for ever.</summary>
    private const string EndQueries = """
        select pg_terminate_backend(pid) from pg_stat_activity
        where backend_type = 'client backend' and xact_start is not null and pid <> pg_backend_pid()
        """;

    private static readonly TimeSpan ReportInterval = TimeSpan.FromSeconds(1);

    private PostgresServer Server => parts.Server;

    private TimeProvider Time => parts.Run.Time;

    /// <summary>Opens a database that no cluster has opened yet. It keeps its timeline and its unlogged tables.</summary>
    public async Task OpenAsync(CancellationToken cancellationToken)
    {
        parts.Managed.Close();
        await Server.LaunchAsync(asPrimary: true, cancellationToken);
        await WaitUntilReadyAsync(cancellationToken);
    }

    /// <param name="stopTimeout">The limit for the shutdown that returns the server to its configured limits.</param>
    public async Task PromoteAsync(CopyMarker marker, TimeSpan stopTimeout, CancellationToken cancellationToken)
    {
        if (!Server.IsExpected)
        {
            parts.Managed.Close();
            await Server.LaunchAsync(asPrimary: false, cancellationToken);
        }

        await WaitUntilReadyAsync(cancellationToken);
        if (await ServerFiles.ReadAsync(Server.Connection, cancellationToken) is { Error: { BlocksReload: true } error })
            throw new ResourceException(error.Text);
        parts.Data.WriteMarker(marker with { IsPromoting = true });
        parts.Managed.Close();
        await EndRecoveryAsync(cancellationToken);
        if (await Server.Connection.QueryAsync(["select pg_last_wal_replay_lsn()"], cancellationToken) is [[var end]])
        {
            parts.Run.Log($"promoted at {end}");
            parts.KeptWal.OnPromoted(LogPositions.ParseLsn(end));
        }

        // Only a primary can lower the limits.
        if (Server.RaisedLimits.Count == 0) return;
        await Server.StopAsync(stopTimeout);
        await OpenAsync(cancellationToken);
    }

    private async Task WaitUntilReadyAsync(CancellationToken cancellationToken)
    {
        for (var reportedAt = Time.GetTimestamp(); !Server.IsReady; await PauseAsync(cancellationToken))
        {
            if (Time.GetElapsedTime(reportedAt) < ReportInterval) continue;
            var recovery = parts.Observer.ObserveRecovery();
            if (recovery.Activity == CopyState.Failed) throw new ResourceException(recovery.Detail);
            report(recovery);
            reportedAt = Time.GetTimestamp();
        }
    }

    /// <summary>The server replays all of its WAL first, however long that takes.</summary>
    private async Task EndRecoveryAsync(CancellationToken cancellationToken)
    {
        RequestPromotion();
        for (var requestedAt = Time.GetTimestamp(); ; await PauseAsync(cancellationToken))
        {
            string progress;
            try
            {
                var rows = await Server.Connection.QueryAsync([StandbySnapshot.Query], cancellationToken);
                if (StandbySnapshot.Parse(rows) is not { } standby) break;
                if (standby.IsHeldUp) await Server.Connection.QueryAsync([EndQueries], cancellationToken);
                progress = $"{(standby.Received - standby.Replayed) >> 20} MiB of WAL are left to replay";
            }
            catch (ResourceException e)
            {
                progress = e.Message;
            }

            if (Time.GetElapsedTime(requestedAt) < ReportInterval) continue;
            report(parts.Observer.Describe(CopyState.Idle, $"being promoted: {progress}") with { IsUsable = true });
            RequestPromotion();
            requestedAt = Time.GetTimestamp();
        }

        parts.Files.Delete(parts.Data.GetPath(PromoteSignal));
    }

    /// <summary>It is repeated, because a standby that restarts itself after a crash forgets it.</summary>
    private void RequestPromotion()
    {
        parts.Files.Run(() => File.WriteAllBytes(parts.Data.GetPath(PromoteSignal), []));
        Server.Signal(ProcessCalls.SignalUser1);
    }

    private Task PauseAsync(CancellationToken cancellationToken) => Server.IsRunning
        ? Task.Delay(PostgresServer.PollInterval, Time, cancellationToken)
        : throw new ResourceException($"PostgreSQL has exited{Server.Log.ErrorSuffix}");
}
