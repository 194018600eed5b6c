using System.Diagnostics.CodeAnalysis;
using Membership.Keeper.Resources;
using Membership.Linux;

namespace Membership.Keeper.Postgres;

/// <summary>Closes the gap that a promotion leaves in the WAL archive, in the background. Nothing else waits for it.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The cancellation token source has no timer.")]
internal sealed class ArchiveBacklog(DataDirectory data, PostgresServer server, WalArchive archive, KeptWal kept, RunContext run)
{
    /// <summary>After this many refused files, the archive itself is probably at fault.</summary>
    private const int FailuresMax = 8;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    /// <summary>How long a former primary's archiver may begin further files, and how long it then has for its last one.</summary>
    private static readonly TimeSpan ArchiverGrace = TimeSpan.FromSeconds(2), LastFileGrace = TimeSpan.FromSeconds(5);

    private CancellationTokenSource _interrupt = new();
    private Task _work = Task.CompletedTask;
    private (ulong Fork, string? OldestReady)? _promotion;
    private string? _comparedRetry;

    /// <summary>Why segments are missing from the archive, or empty.</summary>
    public string Problem { get; private set; } = "";

    /// <summary>The former primary may never return with the segments that it had not archived.</summary>
    /// <param name="fork">The position at which the copy's own timeline begins.</param>
    /// <param name="ready">The files that waited for this copy's archiver before. A crash may have interrupted the first.</param>
    public void OnPromoted(ulong fork, List<string> ready) => _promotion = (fork, ready.Find(LogPositions.IsSegment));

    /// <summary>Continues the work of a primary, or of a standby that streams.</summary>
    /// <param name="isCold">The standby may not be on the current timeline yet, and would then replay a returned file.</param>
    public void Continue(PostgresPrimary? primary, bool isCold)
    {
        if (!_work.IsCompleted) return;
        var (refused, retried) = (primary?.Unarchived, primary?.Retried);
        _work = RunAsync(
            token => primary is null ? RescueAsync(isCold, token) : FeedArchiverAsync(refused, retried, token), _interrupt.Token);
    }

    /// <summary>Ends the work in progress, before the role or the data changes.</summary>
    public async Task InterruptAsync()
    {
        await _interrupt.CancelAsync();
        await _work;
        _interrupt = new CancellationTokenSource();
    }

    /// <summary>Ends a former primary's archiver between two files, because many commands refuse to repeat one.</summary>
    /// <param name="since">The time at which the rest of the server had shut down.</param>
    public async Task EndArchiverAsync(long since, CancellationToken cancellationToken)
    {
        await server.WaitForExitAsync(ArchiverGrace - run.Time.GetElapsedTime(since), cancellationToken);
        while (server.IsRunning && run.Time.GetElapsedTime(since) < ArchiverGrace + LastFileGrace)
        {
            archive.PostponeBacklog();
            await server.WaitForExitAsync(PostgresServer.PollInterval, cancellationToken);
        }

        await server.KillArchiverAsync(cancellationToken);
    }

    private async Task RunAsync(Func<CancellationToken, Task> work, CancellationToken cancellationToken)
    {
        try
        {
            await Task.Run(() => work(cancellationToken), cancellationToken);
            Problem = "";
        }
        catch (OperationCanceledException)
        {
            return;   // The files show what is left to do.
        }
        catch (Exception e) when (e is ResourceException or IOException or UnauthorizedAccessException)
        {
            Problem = $"the WAL archive lacks files: {e.Message}";
        }

        await Task.Delay(Interval, run.Time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <param name="refused">The file for which the server's archiver keeps failing, or null.</param>
    /// <param name="retried">The file for which it has succeeded after a failure, which may have left a part of it, or null.</param>
    private async Task FeedArchiverAsync(string? refused, string? retried, CancellationToken cancellationToken)
    {
        var timeline = data.Timeline;
        var doubtful = archive.ListReady().FindAll(name => LogPositions.GetTimeline(name) < timeline || name == refused);
        var unverified = retried == _comparedRetry ? null : retried;
        if ((doubtful.Count > 0 || unverified is not null || _promotion is not null)
            && await archive.ReadRestoreCommandAsync(cancellationToken) is { } restore)
        {
            if (unverified is not null) await SettleAsync(restore, unverified, cancellationToken);
            if (_promotion is var (fork, oldestReady)) await MarkMissingAsync(restore, fork, oldestReady, cancellationToken);

            // The archive may have all or a part of a file already, and many commands refuse one that exists.
            foreach (var name in doubtful)
            {
                if (await SettleAsync(restore, name, cancellationToken) == Archived.Nothing) break;
            }
        }

        (_promotion, _comparedRetry) = (null, retried);
        await ArchiveKeptAsync(isPrimary: true, cancellationToken);
    }

    /// <summary>Marks the received segments after the last one that the archive has. Only a restore can show which that is.</summary>
    private async Task MarkMissingAsync(string restore, ulong fork, string? oldestReady, CancellationToken cancellationToken)
    {
        if (await server.Programs.ReadSettingAsync("archive_mode", cancellationToken) == "off") return;
        var bytes = data.SegmentBytes;
        for (var end = fork - (fork % bytes); end >= bytes && data.FindSegment(end - 1) is { } name; end -= bytes)
        {
            var found = await SettleAsync(restore, name, cancellationToken);
            if (found == Archived.Same && string.CompareOrdinal(name, oldestReady ?? name) <= 0) return;
            if (found != Archived.Nothing) continue;
            archive.MarkReady(name);
            server.Signal(ProcessCalls.SignalHangUp);
        }
    }

    /// <summary>Takes a file from the server's archiver if the archive has its name, and keeps it if the content differs.</summary>
    private async Task<Archived> SettleAsync(string restore, string name, CancellationToken cancellationToken)
    {
        var path = data.GetPath($"pg_wal/{name}");
        var found = data.Files.Exists(path) ? await archive.CompareAsync(restore, path, cancellationToken) : Archived.Nothing;
        if (found == Archived.Nothing) return found;
        if (found == Archived.Other) kept.KeepUnarchived([name]);
        else archive.MarkDone(name);
        server.Signal(ProcessCalls.SignalHangUp);
        return found;
    }

    /// <summary>A standby has no archiver, and recycles what it has not archived as the primary.</summary>
    private async Task RescueAsync(bool isCold, CancellationToken cancellationToken)
    {
        var written = data.WrittenTimeline;
        foreach (var name in archive.ListReady().Where(name => LogPositions.GetTimeline(name) <= written))
        {
            cancellationToken.ThrowIfCancellationRequested();
            kept.KeepUnarchived([name]);
        }

        if (!isCold) await ArchiveKeptAsync(isPrimary: false, cancellationToken);
    }

    /// <summary>The keeper runs the command itself, so that a file which is refused holds up no other.</summary>
    private async Task ArchiveKeptAsync(bool isPrimary, CancellationToken cancellationToken)
    {
        if (kept.ListUnarchived() is not [_, ..] names) return;
        var (restore, command) =
            (await archive.ReadRestoreCommandAsync(cancellationToken), await archive.ReadArchiveCommandAsync(cancellationToken));
        var (failure, failures) = ((string?)null, 0);
        foreach (var name in names)
        {
            var (path, found) = (Path.Join(kept.Unarchived, name), Archived.Nothing);
            try
            {
                if (restore is not null) found = await archive.CompareAsync(restore, path, cancellationToken);
                if (found == Archived.Other) throw new ResourceException($"its {name} has other content, so it may be damaged");
                if (found == Archived.Nothing)
                {
                    if (command is null && !isPrimary) throw new ResourceException("there is no archive_command");
                    kept.Return(name);
                    if (command is null) archive.MarkReady(name);   // for an archive_library
                    else await archive.StoreAsync(command, name, cancellationToken);
                    if (command is not null && restore is not null
                        && await archive.CompareAsync(restore, path, cancellationToken) != Archived.Same)
                        throw new ResourceException($"restore_command does not return the {name} that archive_command has stored");
                }

                kept.Discard(name);
            }
            catch (ResourceException e)
            {
                failure ??= found == Archived.Other
                    ? $"{e.Message}; move that file out of the archive, and the keeper archives {path}"
                    : $"{e.Message}; if the archive has or does not need it, delete {path}";
                if (found != Archived.Other && ++failures == FailuresMax) break;
            }
        }

        if (failure is not null) throw new ResourceException(failure);
        run.Log($"archived {names.Count} WAL files that were kept");
    }
}
