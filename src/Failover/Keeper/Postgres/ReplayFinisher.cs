using Membership.Linux;

namespace Membership.Keeper.Postgres;

/// <summary>Disconnects a standby and has it replay all of its WAL. Only then is it known how far its data reaches.</summary>
/// <param name="report">Reports why that takes long.</param>
internal sealed class ReplayFinisher(
    PostgresSettings settings, WalTail tail, PostgresServer server, ManagedSettings managed, StandbyStarter starter,
    RecoveryMonitor recovery, Action<string> report, TimeProvider time)
{
    /// <summary>Ends the queries that hold the replay up, which <c>max_standby_streaming_delay</c> may allow for ever.</summary>
    private const string EndQueries = """
        select pg_terminate_backend(pid) from pg_stat_get_activity(null)
        where backend_type = 'client backend' and xact_start is not null and pid <> pg_backend_pid()
        """;

    /// <summary>A replay also waits once when its receiver ends. It is stuck if it has been woken this often in vain.</summary>
    private const int WakeUpsMax = 3;

    private static readonly TimeSpan ReportInterval = TimeSpan.FromSeconds(1);

    public void Disconnect() => managed.Close();

    /// <summary>Waits until the server accepts connections or has run out of WAL. Returns the evidence of damage, or null.</summary>
    public async Task<string?> WaitUntilReadyAsync(CancellationToken cancellationToken)
    {
        for (var reportedAt = time.GetTimestamp(); !server.IsReady; await server.PauseAsync(cancellationToken))
        {
            if (time.GetElapsedTime(reportedAt) < ReportInterval) continue;
            var closed = await recovery.ObserveAsync(cancellationToken);
            if (closed.AwaitedSegment is not null) return closed.End is null ? closed.Detail : null;
            report(closed.Detail);
            reportedAt = time.GetTimestamp();
        }

        return null;
    }

    /// <summary>Returns the last reading, or null if the server is a primary.</summary>
    public async Task<StandbySnapshot?> RunAsync(CancellationToken cancellationToken)
    {
        Disconnect();
        var (received, wokenAt, wakeUps) = (0UL, 0UL, 0);
        for (var reportedAt = time.GetTimestamp(); ; await server.PauseAsync(cancellationToken))
        {
            if (server is { IsRunning: true, IsReady: false, IsShuttingDown: false }
                && await recovery.FindEndAsync(cancellationToken) is { } end)
                return new(IsStreaming: false, IsWaitingForWal: true, end, Math.Max(received, end), IsPaused: false, IsHeldUp: false);
            if (await ReadAsync(cancellationToken) is not { } standby) return null;
            received = Math.Max(received, standby.Received);
            if (standby.Replayed != wokenAt) wakeUps = 0;
            if (!standby.HasReceiver && (standby.HasRequestedWal || standby.IsWaitingForWal)
                && (wakeUps > WakeUpsMax || tail.HasReplayedAll(standby.Replayed, received)))
                return standby with { Received = received };
            if (standby.IsHeldUp) await server.Connection.QueryAsync([EndQueries], cancellationToken);
            if (standby.IsPaused) await ResumeAsync(cancellationToken);
            if (time.GetElapsedTime(reportedAt) < ReportInterval) continue;
            report($"{(received - standby.Replayed) >> 20} MiB of WAL are left to replay");
            reportedAt = time.GetTimestamp();
            if (!standby.IsWaitingForWal) continue;
            server.Signal(ProcessCalls.SignalHangUp);
            (wokenAt, wakeUps) = (standby.Replayed, wakeUps + 1);
        }
    }

    /// <summary>Returns null for a primary. A conflict with the replay may cancel the query, so it is repeated.</summary>
    public async Task<StandbySnapshot?> ReadAsync(CancellationToken cancellationToken)
    {
        for (var began = time.GetTimestamp(); ; await server.PauseAsync(cancellationToken))
        {
            try
            {
                return StandbySnapshot.Parse(await server.Connection.QueryAsync([StandbySnapshot.Query], cancellationToken));
            }
            catch (ResourceException e) when (time.GetElapsedTime(began).TotalMilliseconds < settings.CheckTimeoutMs)
            {
                report(e.Message);
            }
        }
    }

    private async Task ResumeAsync(CancellationToken cancellationToken)
    {
        if (!await starter.RestartForLimitsAsync(isPaused: true, cancellationToken))
            await server.Connection.QueryAsync(["select pg_wal_replay_resume()"], cancellationToken);
        else if (await WaitUntilReadyAsync(cancellationToken) is { } failure) throw new ResourceException(failure);
    }
}
