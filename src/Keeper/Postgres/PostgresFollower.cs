using System.Globalization;
using System.Text.RegularExpressions;
using Membership.Keeper.Fencing;
using Membership.KeeperContract;

namespace Membership.Keeper.Postgres;

/// <summary>Makes a copy stream from one primary: as it is, after a rewind, or after a full copy.</summary>
/// <param name="addresses">The primary's addresses.</param>
/// <param name="report">Reports the progress of a rewind or a full copy.</param>
internal sealed partial class PostgresFollower(
    PostgresSettings settings, DataDirectory data, PostgresServer server, PostgresPrograms programs, ManagedSettings managed,
    IReadOnlyList<string> addresses, Action<string, byte?> report, Action<string> log, TimeProvider time)
{
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan ShutdownTimeout = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>A standby that makes no progress for this long cannot get the WAL that it needs. It exceeds the senders' timeout.</summary>
    private static readonly TimeSpan StreamingTimeout = TimeSpan.FromSeconds(15);

    private Dictionary<string, string> Connection => field ??= new()
    {
        ["PGHOST"] = string.Join(',', addresses),
        ["PGPORT"] = settings.Port.ToString(CultureInfo.InvariantCulture),
        ["PGUSER"] = settings.ReplicationUser,
        ["PGPASSWORD"] = SecretFile.Read(settings.SecretFile),
        ["PGCONNECT_TIMEOUT"] = "3",
        ["PGAPPNAME"] = "membership-keeper",
    };

    public async Task FollowAsync(CopyAction action, ulong branch, CancellationToken cancellationToken)
    {
        var marker = data.ReadMarker();
        if (action != CopyAction.Rebuild && !data.IsEmpty && marker?.Branch != branch)
            throw new ResourceException("the data belongs to another branch or database, and is left as it is");
        var timeline = await WaitForPrimaryAsync(cancellationToken);
        if (action != CopyAction.Rebuild && marker is { IsIncomplete: false, IsPromoting: false } && marker.Node == settings.NodeId)
        {
            if (!server.IsRunning) throw new ResourceException($"PostgreSQL does not start{server.ErrorSuffix}");
            var isOnTimeline = data.Timeline == timeline;
            if (isOnTimeline && await TryStreamAsync(marker, cancellationToken)) return;
            if (!isOnTimeline && action == CopyAction.Follow && await TryRewindAsync(marker, cancellationToken)) return;

            // The failure may only mean that the primary has gone, and then the data must stay.
            await WaitForPrimaryAsync(cancellationToken);
        }

        if (action == CopyAction.Resume) throw new ResourceException($"cannot stream from the primary{server.ErrorSuffix}");
        await CopyAsync(branch, keepsOldData: action == CopyAction.Rebuild, cancellationToken);
    }

    /// <summary>Waits until the primary has this copy's slot and a checkpoint on its timeline. Returns that timeline.</summary>
    private async Task<uint> WaitForPrimaryAsync(CancellationToken cancellationToken)
    {
        var query = "select ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int, timeline_id, "
            + $"exists (select from pg_replication_slots where slot_name = '{ReplicationNames.GetSlot(settings.NodeId)}') from pg_control_checkpoint()";
        while (true)
        {
            string[][] rows;
            try
            {
                rows = await programs.QueryAsync(Connection, [query], ConnectTimeout, cancellationToken);
            }
            catch (ResourceException e)
            {
                throw new ResourceException($"cannot connect to the primary: {e.Message}");
            }

            if (rows is [[var current, var checkpointed, "t"]] && current == checkpointed)
                return (uint)SenderSnapshot.ParsePosition(current);
            await Task.Delay(PollInterval * 2, time, cancellationToken);
        }
    }

    private async Task<bool> TryStreamAsync(CopyMarker marker, CancellationToken cancellationToken)
    {
        managed.SetUpstream(addresses, new CopyReference(marker.Node, marker.Identity));
        if (!server.IsRunning) server.Launch();
        var (position, since) = ("", time.GetTimestamp());
        while (server.IsRunning && time.GetElapsedTime(since) < StreamingTimeout)
        {
            // Until the server is consistent it answers no query, and it may have much WAL to fetch first.
            var now = data.WalProgress;
            if (server.IsReady && await server.QueryAsync([StandbySnapshot.Query], cancellationToken) is var rows
                && StandbySnapshot.Parse(rows) is { } standby)
            {
                if (standby.IsStreaming) return true;
                now = $"{standby.Replayed}";
            }

            if (now != position) (position, since) = (now, time.GetTimestamp());
            await Task.Delay(PollInterval, time, cancellationToken);
        }

        log($"the copy cannot stream from the primary{server.ErrorSuffix}");
        return false;
    }

    private async Task<bool> TryRewindAsync(CopyMarker marker, CancellationToken cancellationToken)
    {
        await server.StopAsync(ShutdownTimeout);
        cancellationToken.ThrowIfCancellationRequested();
        data.PrepareForStart();
        marker = marker with { Identity = CopyMarker.CreateIdentity(), IsIncomplete = true };
        data.WriteMarker(marker);
        try
        {
            await RunWithProgressAsync(
                "rewinding to the primary's timeline", "pg_rewind", ["-D", data.Path, "--source-server=dbname=postgres", "--progress"],
                cancellationToken);
        }
        catch (ResourceException e)
        {
            log($"the rewind has failed, so a full copy is needed: {e.Message}");
            return false;
        }

        // The rewind has brought the primary's marker.
        data.WriteMarker(marker);
        if (!await TryStreamAsync(marker, cancellationToken)) return false;
        data.WriteMarker(marker with { IsIncomplete = false });
        return true;
    }

    private async Task CopyAsync(ulong branch, bool keepsOldData, CancellationToken cancellationToken)
    {
        await server.StopAsync(ShutdownTimeout);
        var staging = data.BeginStaging();
        await RunWithProgressAsync(
            "copying the primary's data", "pg_basebackup",
            ["-D", staging.Path, "--wal-method=stream", $"--slot={ReplicationNames.GetSlot(settings.NodeId)}", "--checkpoint=fast",
                "--progress", "-w"],
            cancellationToken);
        var marker = new CopyMarker(settings.NodeId, staging.Database, branch, CopyMarker.CreateIdentity());
        staging.WriteMarker(marker);
        staging.RequireStandby();
        if (data.CommitStaging(keepsOldData) is { } kept) log($"the earlier data is now in {kept}");
        if (!await TryStreamAsync(marker, cancellationToken))
            throw new ResourceException($"the new copy does not stream{server.ErrorSuffix}");
    }

    private Task<string> RunWithProgressAsync(string activity, string program, string[] arguments, CancellationToken cancellationToken)
    {
        log(activity);
        report(activity, null);
        return programs.RunAsync(program, arguments, Connection, Timeout.InfiniteTimeSpan, cancellationToken, output =>
        {
            if (Percentage().Matches(output) is [.., var last])
                report(activity, byte.Parse(last.Groups[1].Value, CultureInfo.InvariantCulture));
        });
    }

    [GeneratedRegex(@"kB \((100|[0-9]{1,2})%\)")]
    private static partial Regex Percentage();
}
