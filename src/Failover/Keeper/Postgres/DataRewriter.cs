using System.Globalization;
using System.Text.RegularExpressions;
using Membership.Keeper.Resources;

namespace Membership.Keeper.Postgres;

/// <summary>Rewinds a copy or replaces it by a full copy, and saves what either would discard.</summary>
/// <param name="report">Reports the activity, and the percentage done if that is known.</param>
internal sealed partial class DataRewriter(
    PostgresSettings settings, DataDirectory data, PostgresServer server, WalArchive archive, KeptWal kept, StreamingStarter streaming,
    Upstream upstream, RunContext run, Action<string, byte?> report)
{
    public static readonly TimeSpan ShutdownTimeout = TimeSpan.FromMinutes(5);

    private CopyMarker Marker => data.ReadMarker() ?? throw new ResourceException($"the marker in {data.Path} has been removed");

    /// <summary>Returns null when the copy streams. Otherwise returns the evidence that it needs a full copy.</summary>
    public Task<string?> StreamAsync(CancellationToken cancellationToken) =>
        streaming.RunAsync(Marker, wait => report(wait, null), cancellationToken);

    /// <inheritdoc cref="StreamAsync"/>
    /// <param name="isEndRecorded">The control file shows that the WAL passes the fork, or a checkpoint can make it show that.</param>
    /// <param name="isAsync">No commit ever waits for this copy.</param>
    public async Task<string?> RewindAsync(ulong fork, ulong end, bool isEndRecorded, bool isAsync, CancellationToken cancellationToken)
    {
        await upstream.WaitUntilOpenAsync(cancellationToken);
        var obstacle = !isEndRecorded ? "a rewind would overlook the end of its WAL"
            : !await upstream.WaitForSessionAsync(isAsync, wait => report(wait, null), cancellationToken)
                ? "commits that wait for this copy leave no connection for a rewind"
            : null;
        await SaveAsync(cancellationToken);
        kept.KeepDiverged(fork, end);
        if (obstacle is not null) return obstacle;

        // Only a shutdown that needs no restartpoint writes the end of the replay to the control file, where pg_rewind looks for it.
        if (server.IsReady) await server.Connection.QuerySeparatelyAsync(["checkpoint"], [], ShutdownTimeout, cancellationToken);
        string[] restore = data.MajorVersion >= 15 && await archive.ReadRestoreCommandAsync(cancellationToken) is not null
            ? ["--restore-target-wal", $"--config-file={server.Programs.ConfigurationFile}"]
            : [];
        await server.StopAsync(ShutdownTimeout);
        cancellationToken.ThrowIfCancellationRequested();
        data.PrepareForStart(asPrimary: false);
        var marker = Marker with { Identity = CopyMarker.CreateIdentity(), IsIncomplete = true };
        data.WriteMarker(marker);
        var modes = data.Files.MakeWritable(data.Files.List(data.Path).Select(data.GetPath));
        try
        {
            await RunWithProgressAsync(
                "rewinding to the primary's timeline", "pg_rewind",
                ["-D", data.Path, "--source-server=dbname=postgres", "--progress", .. restore], cancellationToken);
        }
        catch (ResourceException e)
        {
            // It connects before it changes anything.
            if (!e.Message.Contains("error: connection to server at", StringComparison.Ordinal))
                return $"the rewind has failed: {e.Message}";
            data.WriteMarker(marker with { IsIncomplete = false });
            throw;
        }
        finally
        {
            data.Files.RestoreModes(modes);
        }

        // The rewind has brought the primary's marker, and its list of the files that it has to archive.
        data.WriteMarker(marker);
        archive.ListReady().ForEach(archive.MarkDone);
        foreach (var name in data.Segments.Where(name => !IsOfPrimary(name))) data.Files.Delete(data.GetPath($"pg_wal/{name}"));
        var evidence = await StreamAsync(cancellationToken);
        if (evidence is null) data.WriteMarker(marker with { IsIncomplete = false });
        return evidence;
    }

    /// <param name="evidence">Why nothing less would do, or empty.</param>
    /// <param name="isRebuild">An operator has asked for the copy, and keeps the old data.</param>
    public async Task CopyAsync(ulong branch, string evidence, bool isRebuild, CancellationToken cancellationToken)
    {
        await upstream.WaitUntilOpenAsync(cancellationToken);
        if (evidence.Length > 0) run.Log($"a full copy is needed: {evidence}");
        if (!isRebuild && data.ReadMarker()?.Node == settings.NodeId) await SaveAsync(cancellationToken);
        var replacement = new DataReplacement(data, await upstream.ListTablespacesAsync(cancellationToken));
        await server.StopAsync(ShutdownTimeout);
        string[] rate = settings.MaxCopyRateKb > 0 ? [string.Create(CultureInfo.InvariantCulture, $"-r{settings.MaxCopyRateKb}k")] : [];
        await RunWithProgressAsync(
            "copying the primary's data", "pg_basebackup",
            [
                .. replacement.Arguments, .. rate, "--wal-method=stream", $"--slot={ReplicationNames.GetSlot(settings.NodeId)}",
                "--checkpoint=fast", "--progress", "-w",
            ],
            cancellationToken);
        var staging = replacement.Staging;
        staging.WriteMarker(new CopyMarker(settings.NodeId, staging.Database, branch, CopyMarker.CreateIdentity()));
        staging.RequireStandby();
        if (replacement.Commit(isRebuild, run.Time.GetUtcNow()) is [_, ..] old)
            run.Log($"the earlier data is now in {string.Join(" and ", old)}");
        data.ForgetWrittenTimeline();
        if (await StreamAsync(cancellationToken) is { } failure) throw new ResourceException($"the new copy does not stream: {failure}");
    }

    /// <summary>Keeps the files that the archive lacks, and the names of the clients' slots that the primary lacks.</summary>
    private async Task SaveAsync(CancellationToken cancellationToken)
    {
        if (!Marker.IsIncomplete) kept.KeepUnarchived(archive.ListReady().FindAll(IsOfPrimary));
        var slots = data.Files.List(data.GetPath("pg_replslot"))
            .Where(static name => !name.StartsWith(ReplicationNames.Prefix, StringComparison.Ordinal)).ToList();
        if (slots.Count > 0 && slots.Except(await upstream.ListSlotsAsync(cancellationToken)).ToList() is [_, ..] lost)
            kept.KeepSlotNames(lost);
    }

    /// <summary>A file of a timeline that the primary never had would pass for the copy's newest.</summary>
    private bool IsOfPrimary(string name) => LogPositions.GetTimeline(name) <= upstream.History.Last.Id;

    private Task<string> RunWithProgressAsync(string activity, string program, string[] arguments, CancellationToken cancellationToken)
    {
        run.Log(activity);
        report(activity, null);
        var connection = server.Programs.AddSessionOptions(upstream.Connection, "");
        return server.Programs.RunAsync(program, arguments, connection, Timeout.InfiniteTimeSpan, cancellationToken, output =>
        {
            if (Percentage().Matches(output) is [.., var last])
                report(activity, byte.Parse(last.Groups[1].Value, CultureInfo.InvariantCulture));
        });
    }

    [GeneratedRegex(@"kB \((100|[0-9]{1,2})%\)")]
    private static partial Regex Percentage();
}
