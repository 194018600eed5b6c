using System.Globalization;
using System.Text.RegularExpressions;
using Membership.KeeperContract;

namespace Membership.Keeper.Postgres;

/// <summary>Makes a copy stream from one primary: as it is, after a rewind, or after a full copy.</summary>
/// <param name="report">Reports the progress of a rewind or a full copy.</param>
internal sealed partial class PostgresFollower(PostgresParts parts, Upstream upstream, Action<CopyObservation> report)
{
    private static readonly TimeSpan ShutdownTimeout = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan RecoveryPollInterval = TimeSpan.FromMilliseconds(200);

    private DataDirectory Data => parts.Data;

    private PostgresServer Server => parts.Server;

    public async Task FollowAsync(CopyAction action, ulong branch, CancellationToken cancellationToken)
    {
        var marker = Data.ReadMarker();
        if (action != CopyAction.Rebuild && !Data.IsEmpty && marker?.Branch != branch)
            throw new ResourceException("the data belongs to another branch or database, and is left as it is");
        var primary = await ConnectAsync(cancellationToken);
        parts.Observer.CatchUpGoal = primary.Flushed;
        var isOwn = action != CopyAction.Rebuild && marker?.Node == parts.Settings.NodeId;
        if (isOwn && marker is { IsIncomplete: false, IsPromoting: false })
        {
            if (!Server.IsRunning) throw new ResourceException($"PostgreSQL does not start{Server.Log.ErrorSuffix}");
            var evidence = Data.Timeline == primary.Timeline ? await StreamAsync(marker, cancellationToken)
                : action == CopyAction.Follow ? await RewindAsync(marker, primary, cancellationToken)
                : "it is on another timeline";
            if (evidence is null) return;
            if (action == CopyAction.Resume) throw new ResourceException($"cannot stream from the primary: {evidence}");

            // A rewind also fails if the primary has gone, and then the data must stay.
            await upstream.ReadLogAsync(cancellationToken);
            parts.Run.Log($"a full copy is needed: {evidence}");
        }

        if (action == CopyAction.Resume) throw new ResourceException($"cannot stream from the primary{Server.Log.ErrorSuffix}");
        if (isOwn && Data.ReadMarker() is { IsIncomplete: false }) parts.KeptWal.KeepUnarchived();
        await CopyAsync(branch, keepsOldData: action == CopyAction.Rebuild, cancellationToken);
    }

    private async Task<UpstreamLog> ConnectAsync(CancellationToken cancellationToken)
    {
        try
        {
            var primary = await upstream.ReadLogAsync(cancellationToken);
            parts.Observer.CannotConnect = false;
            return primary;
        }
        catch (ResourceException)
        {
            parts.Observer.CannotConnect = true;
            throw;
        }
    }

    private Task<string?> StreamAsync(CopyMarker marker, CancellationToken cancellationToken) =>
        new StreamingStarter(parts, upstream, wait => Report(wait, null)).RunAsync(marker, cancellationToken);

    /// <summary>Returns null when the copy streams. Otherwise returns the evidence that it needs a full copy.</summary>
    private async Task<string?> RewindAsync(CopyMarker marker, UpstreamLog primary, CancellationToken cancellationToken)
    {
        // pg_rewind needs data whose crash recovery is complete.
        while (!Server.IsReady)
        {
            var recovery = parts.Observer.ObserveRecovery();
            if (recovery.Activity == CopyState.Failed) return recovery.Detail;
            if (!Server.IsRunning) throw new ResourceException($"PostgreSQL does not start{Server.Log.ErrorSuffix}");
            report(recovery);
            await Task.Delay(RecoveryPollInterval, parts.Run.Time, cancellationToken);
        }

        var standby = StandbySnapshot.Parse(await Server.Connection.QueryAsync([StandbySnapshot.Query], cancellationToken));
        if (await upstream.FindForkAsync(primary, Data.Timeline, cancellationToken) is { } fork)
        {
            // A standby whose WAL ends before the fork follows the new timeline by itself, and keeps serving its readers.
            if (standby?.Received <= fork && await HasStreamedAsync(cancellationToken))
                return await StreamAsync(marker, cancellationToken);
            parts.KeptWal.KeepDiverged(fork, standby?.Received ?? 0, primary.SegmentBytes);
        }

        parts.KeptWal.KeepUnarchived();
        string[] restore = Data.MajorVersion >= 15 && await parts.Archive.ReadRestoreCommandAsync(cancellationToken) is not null
            ? ["--restore-target-wal", $"--config-file={parts.Programs.ConfigurationFile}"]
            : [];
        await parts.StopServerAsync(ShutdownTimeout);
        cancellationToken.ThrowIfCancellationRequested();
        Data.PrepareForStart(asPrimary: false);
        marker = marker with { Identity = CopyMarker.CreateIdentity(), IsIncomplete = true };
        Data.WriteMarker(marker);
        try
        {
            await RunWithProgressAsync(
                "rewinding to the primary's timeline", "pg_rewind",
                ["-D", Data.Path, "--source-server=dbname=postgres", "--progress", .. restore], cancellationToken);
        }
        catch (ResourceException e)
        {
            return $"the rewind has failed: {e.Message}";
        }

        // The rewind has brought the primary's marker.
        Data.WriteMarker(marker);
        var evidence = await StreamAsync(marker, cancellationToken);
        if (evidence is null) Data.WriteMarker(marker with { IsIncomplete = false });
        return evidence;
    }

    /// <summary>Only a server that has begun to stream is known to have read all of its own WAL. A former primary has not.</summary>
    private async Task<bool> HasStreamedAsync(CancellationToken cancellationToken) =>
        await Server.Connection.QueryAsync(["select pg_last_wal_receive_lsn() is not null"], cancellationToken) is [["t"]];

    private async Task CopyAsync(ulong branch, bool keepsOldData, CancellationToken cancellationToken)
    {
        var (settings, tablespaces) = (parts.Settings, await upstream.ListTablespacesAsync(cancellationToken));
        var replacement = new DataReplacement(Data, parts.Files, tablespaces);
        await parts.StopServerAsync(ShutdownTimeout);
        string[] rate = settings.MaxCopyRateKb > 0 ? [string.Create(CultureInfo.InvariantCulture, $"-r{settings.MaxCopyRateKb}k")] : [];
        await RunWithProgressAsync(
            "copying the primary's data", "pg_basebackup",
            [
                .. replacement.Arguments, .. rate, "--wal-method=stream", $"--slot={ReplicationNames.GetSlot(settings.NodeId)}",
                "--checkpoint=fast", "--progress", "-w",
            ],
            cancellationToken);
        var staging = replacement.Staging;
        var marker = new CopyMarker(settings.NodeId, staging.Database, branch, CopyMarker.CreateIdentity());
        staging.WriteMarker(marker);
        staging.RequireStandby();
        if (replacement.Commit(keepsOldData, parts.Run.Time.GetUtcNow()) is [_, ..] kept)
            parts.Run.Log($"the earlier data is now in {string.Join(" and ", kept)}");
        if (await StreamAsync(marker, cancellationToken) is { } evidence)
            throw new ResourceException($"the new copy does not stream: {evidence}");
    }

    private Task<string> RunWithProgressAsync(string activity, string program, string[] arguments, CancellationToken cancellationToken)
    {
        parts.Run.Log(activity);
        Report(activity, null);
        return parts.Programs.RunAsync(program, arguments, upstream.Connection, Timeout.InfiniteTimeSpan, cancellationToken, output =>
        {
            if (Percentage().Matches(output) is [.., var last])
                Report(activity, byte.Parse(last.Groups[1].Value, CultureInfo.InvariantCulture));
        });
    }

    private void Report(string activity, byte? progress) =>
        report(parts.Observer.Describe(CopyState.Copying, activity) with { Progress = progress });

    [GeneratedRegex(@"kB \((100|[0-9]{1,2})%\)")]
    private static partial Regex Percentage();
}
