using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Postgres;

/// <summary>Disconnects a standby and has it replay all of its WAL. Only then is it known how far its data reaches.</summary>
/// <param name="report">Reports why that takes long.</param>
internal sealed class ReplayFinisher(PostgresParts parts, Action<string> report)
{
    /// <summary>Ends the queries that hold the replay up, which <c>max_standby_streaming_delay</c> may allow for ever.</summary>
    private const string EndQueries = """
        select pg_terminate_backend(pid) from pg_stat_get_activity(null)
        where backend_type = 'client backend' and xact_start is not null and pid <> pg_backend_pid()
        """;

    /// <summary>A replay also waits once when its receiver ends. It is stuck if it has been woken this often in vain.</summary>
    private const int WakeUpsMax = 3;

    private static readonly TimeSpan ReportInterval = TimeSpan.FromSeconds(1);

    private PostgresServer Server => parts.Server;

    private TimeProvider Time => parts.Run.Time;

    /// <summary>Waits until the server accepts connections or has run out of WAL. Returns the evidence of damage, or null.</summary>
    public async Task<string?> WaitUntilReadyAsync(CancellationToken cancellationToken)
    {
        for (var reportedAt = Time.GetTimestamp(); !Server.IsReady; await Server.PauseAsync(cancellationToken))
        {
            if (Time.GetElapsedTime(reportedAt) < ReportInterval) continue;
            var recovery = await parts.Observer.ObserveClosedAsync(cancellationToken);
            if (recovery.IsUsable) break;
            if (recovery.Activity == CopyState.Failed) return recovery.Detail;
            report(recovery.Detail);
            reportedAt = Time.GetTimestamp();
        }

        return null;
    }

    /// <summary>Returns the last reading, or null if the server is a primary.</summary>
    public async Task<StandbySnapshot?> RunAsync(CancellationToken cancellationToken)
    {
        parts.Managed.Close();
        var (received, wokenAt, wakeUps) = (0UL, 0UL, 0);
        for (var reportedAt = Time.GetTimestamp(); ; await Server.PauseAsync(cancellationToken))
        {
            if (Server is { IsRunning: true, IsReady: false, IsShuttingDown: false }
                && await parts.Closed.FindEndAsync(cancellationToken) is { } end)
                return new(IsStreaming: false, IsWaitingForWal: true, end, Math.Max(received, end), IsPaused: false, IsHeldUp: false);
            if (await ReadAsync(cancellationToken) is not { } standby) return null;
            received = Math.Max(received, standby.Received);
            if (standby.Replayed != wokenAt) wakeUps = 0;
            if (!standby.HasReceiver && (standby.HasRequestedWal || standby.IsWaitingForWal)
                && (wakeUps > WakeUpsMax || parts.Tail.HasReplayedAll(standby.Replayed, received)))
                return standby with { Received = received };
            if (standby.IsHeldUp) await Server.Connection.QueryAsync([EndQueries], cancellationToken);
            if (standby.IsPaused) await ResumeAsync(cancellationToken);
            if (Time.GetElapsedTime(reportedAt) < ReportInterval) continue;
            report($"{(received - standby.Replayed) >> 20} MiB of WAL are left to replay");
            reportedAt = Time.GetTimestamp();
            if (!standby.IsWaitingForWal) continue;
            Server.Signal(ProcessCalls.SignalHangUp);
            (wokenAt, wakeUps) = (standby.Replayed, wakeUps + 1);
        }
    }

    /// <summary>Returns null for a primary. A conflict with the replay may cancel the query, so it is repeated.</summary>
    public async Task<StandbySnapshot?> ReadAsync(CancellationToken cancellationToken)
    {
        for (var began = Time.GetTimestamp(); ; await Server.PauseAsync(cancellationToken))
        {
            try
            {
                return StandbySnapshot.Parse(await Server.Connection.QueryAsync([StandbySnapshot.Query], cancellationToken));
            }
            catch (ResourceException e) when (Time.GetElapsedTime(began).TotalMilliseconds < parts.Settings.CheckTimeoutMs)
            {
                report(e.Message);
            }
        }
    }

    private async Task ResumeAsync(CancellationToken cancellationToken)
    {
        if (!await parts.Limits.AreExceededAsync(Server.Connection, cancellationToken))
        {
            await Server.Connection.QueryAsync(["select pg_wal_replay_resume()"], cancellationToken);
            return;
        }

        await parts.StopServerAsync(parts.StopTimeout);
        await Server.LaunchAsync(asPrimary: false, cancellationToken);
        if (await WaitUntilReadyAsync(cancellationToken) is { } failure) throw new ResourceException(failure);
    }
}
