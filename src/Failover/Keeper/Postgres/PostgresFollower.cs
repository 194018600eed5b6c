using System.Globalization;
using System.Text.RegularExpressions;
using Membership.KeeperContract;

namespace Membership.Keeper.Postgres;

/// <summary>Makes a copy stream from one primary: as it is, after a rewind, or after a full copy.</summary>
/// <param name="branch">The primary's branch.</param>
/// <param name="report">Reports the progress of a rewind or a full copy.</param>
internal sealed partial class PostgresFollower(PostgresParts parts, Upstream upstream, ulong branch, Action<CopyObservation> report)
{
    private static readonly TimeSpan ShutdownTimeout = TimeSpan.FromMinutes(5);

    private DataDirectory Data => parts.Data;

    private PostgresServer Server => parts.Server;

    private ReplayFinisher Replay => field ??= new(parts, wait => report(parts.Observer.Describe(CopyState.Idle, wait)));

    public async Task FollowAsync(CopyAction action, CancellationToken cancellationToken)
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
            var evidence = Data.Timeline == primary.Timeline ? await ResumeAsync(marker, cancellationToken)
                : action == CopyAction.Follow ? await ChangeTimelineAsync(marker, primary, cancellationToken)
                : "it is on another timeline";
            if (evidence is null) return;
            if (action == CopyAction.Resume) throw new ResourceException($"cannot stream from the primary: {evidence}");

            // A rewind also fails if the primary has gone, and then the data must stay.
            await upstream.ReadLogAsync(cancellationToken);
            parts.Run.Log($"a full copy is needed: {evidence}");
        }

        if (action == CopyAction.Resume) throw new ResourceException($"cannot stream from the primary{Server.Log.ErrorSuffix}");
        if (isOwn && Data.ReadMarker() is { IsIncomplete: false }) parts.KeptWal.KeepUnarchived();
        if (isOwn) await ClientSlots.RecordLossAsync(parts, upstream, cancellationToken);
        await CopyAsync(keepsOldData: action == CopyAction.Rebuild, cancellationToken);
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

    /// <summary>A copy that is ahead on the primary's own timeline may have acknowledged commits that the primary has lost.</summary>
    private async Task<string?> ResumeAsync(CopyMarker marker, CancellationToken cancellationToken)
    {
        // The copy may be streaming, so only a later reading of the primary can show that.
        if (!Server.IsReady || await Replay.ReadAsync(cancellationToken) is not { Received: var end } || end <= parts.Observer.CatchUpGoal
            || end <= (await upstream.ReadLogAsync(cancellationToken)).Flushed)
            return await StreamAsync(marker, cancellationToken);
        parts.Managed.Close();
        Data.WriteMarker(marker with { Branch = 0 });
        throw new ResourceException($"its WAL reaches {LogPositions.Format(end)}, beyond the primary's, so only a rebuild overwrites it");
    }

    /// <summary>Returns null when the copy streams. Otherwise returns the evidence that it needs a full copy.</summary>
    private async Task<string?> ChangeTimelineAsync(CopyMarker marker, UpstreamLog primary, CancellationToken cancellationToken)
    {
        if (await Replay.WaitUntilReadyAsync(cancellationToken) is { } failure) return failure;
        var timeline = Math.Max(Data.Timeline, Data.WrittenTimeline);
        var fork = await upstream.FindForkAsync(primary, timeline, cancellationToken);

        // A standby that is known to end before the fork keeps serving its readers. pg_rewind would overlook WAL that is not replayed.
        var isOpen = Server.IsReady;
        var standby = isOpen ? await Replay.ReadAsync(cancellationToken) : null;
        if (standby is not { HasRequestedWal: true } || !(standby.Received <= fork))
            standby = await Replay.RunAsync(cancellationToken);
        if (timeline == Data.WrittenTimeline && standby is { Replayed: var end } && (end < fork || parts.Tail.HasRecordsAfter(end)))
            return "it has lost WAL that it wrote as the primary, so its files may have changes that no rewind would find";
        await parts.Backlog.InterruptAsync();
        parts.KeptWal.KeepUnarchived();
        if (isOpen) await ClientSlots.DropSupersededAsync(parts, upstream, cancellationToken);
        if (standby is { Replayed: var replayed } && replayed == fork && parts.Tail.FillsSegment(replayed))
        {
            // The server would ask for the rest of an incomplete record, in a segment that the new timeline has not reached.
            await parts.StopServerAsync(ShutdownTimeout);
            parts.Tail.EraseFrom(replayed);
            standby = standby with { Received = replayed };
        }

        if (standby?.Received <= fork)
        {
            var evidence = await StreamAsync(marker, cancellationToken);
            if (evidence is null && !isOpen) await ClientSlots.DropSupersededAsync(parts, upstream, cancellationToken);
            return evidence;
        }

        if (fork is { } at) parts.KeptWal.KeepDiverged(at, standby?.Received ?? 0, primary.SegmentBytes);

        // Only a shutdown that needs no restartpoint writes the end of the replay to the control file, where pg_rewind looks for it.
        if (isOpen) await Server.Connection.QuerySeparatelyAsync(["checkpoint"], [], ShutdownTimeout, cancellationToken);
        else if (await parts.Closed.ReadRecordedEndAsync(cancellationToken) <= fork) return "a rewind would overlook the end of its WAL";
        return await RewindAsync(marker, cancellationToken);
    }

    private async Task<string?> RewindAsync(CopyMarker marker, CancellationToken cancellationToken)
    {
        await ClientSlots.RecordLossAsync(parts, upstream, cancellationToken);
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

        // The rewind has brought the primary's marker, and its list of the files that it has to archive.
        Data.WriteMarker(marker);
        parts.Archive.ListReady().ForEach(parts.Archive.MarkDone);
        var evidence = await StreamAsync(marker, cancellationToken);
        if (evidence is null) Data.WriteMarker(marker with { IsIncomplete = false });
        return evidence;
    }

    private async Task CopyAsync(bool keepsOldData, CancellationToken cancellationToken)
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
        report(parts.Observer.Describe(CopyState.Copying, activity) with { Branch = branch, Progress = progress });

    [GeneratedRegex(@"kB \((100|[0-9]{1,2})%\)")]
    private static partial Regex Percentage();
}
