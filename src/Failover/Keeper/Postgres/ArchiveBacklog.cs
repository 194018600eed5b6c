using System.Diagnostics.CodeAnalysis;
using Membership.Linux;

namespace Membership.Keeper.Postgres;

/// <summary>Closes the gap that a promotion leaves in the WAL archive. Every file is archived from <c>pg_wal</c>.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The cancellation token source has no timer.")]
internal sealed class ArchiveBacklog(PostgresParts parts)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    private CancellationTokenSource _interrupt = new();
    private Task _work = Task.CompletedTask;
    private ulong? _promotedAt;

    /// <summary>Why segments are missing from the archive, or empty.</summary>
    public string Problem { get; private set; } = "";

    private WalArchive Archive => parts.Archive;

    /// <summary>The former primary may never return with the segments that it had not archived.</summary>
    /// <param name="fork">The position at which the copy's own timeline begins.</param>
    public void OnPromoted(ulong fork) => _promotedAt = fork;

    /// <summary>Continues in the background. The server must be on the current timeline, so that it replays no returned file.</summary>
    public void Continue(bool isPrimary)
    {
        if (_work.IsCompleted) _work = RunAsync(isPrimary ? FeedArchiverAsync : ArchiveKeptAsync, _interrupt.Token);
    }

    /// <summary>Ends the work in progress, before the role or the data changes.</summary>
    public async Task InterruptAsync()
    {
        await _interrupt.CancelAsync();
        await _work;
        _interrupt = new CancellationTokenSource();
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
            Problem = $"the WAL archive lacks files from before a promotion: {e.Message}";
        }

        await Task.Delay(Interval, parts.Run.Time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task FeedArchiverAsync(CancellationToken cancellationToken)
    {
        foreach (var name in parts.KeptWal.ListUnarchived())
        {
            parts.KeptWal.Return(name);
            parts.KeptWal.Discard(name);
        }

        var timeline = parts.Data.Timeline;
        var inherited = Archive.ListReady().FindAll(name => LogPositions.GetTimeline(name) < timeline);
        if (inherited.Count == 0 && _promotedAt is null) return;
        if (await Archive.ReadRestoreCommandAsync(cancellationToken) is { } restore)
        {
            if (_promotedAt is { } fork) await MarkMissingAsync(restore, fork, cancellationToken);

            // The other copy may have archived a file meanwhile, and many commands refuse one that exists.
            foreach (var name in inherited)
            {
                if (!await Archive.ContainsAsync(restore, name, cancellationToken)) break;
                Archive.MarkDone(name);
                WakeArchiver();
            }
        }

        _promotedAt = null;
    }

    /// <summary>Marks the received segments after the last one that the archive has. Only a restore can show which that is.</summary>
    private async Task MarkMissingAsync(string restore, ulong fork, CancellationToken cancellationToken)
    {
        if (await parts.Programs.ReadSettingAsync("archive_mode", cancellationToken) == "off") return;
        var bytes = parts.Data.SegmentBytes;
        for (var end = fork - (fork % bytes); end >= bytes && parts.Data.FindSegment(end - 1) is { } name; end -= bytes)
        {
            if (await Archive.ContainsAsync(restore, name, cancellationToken)) return;
            Archive.MarkReady(name);
            WakeArchiver();
        }
    }

    private void WakeArchiver() => parts.Server.Signal(ProcessCalls.SignalHangUp);

    /// <summary>A standby has no archiver.</summary>
    private async Task ArchiveKeptAsync(CancellationToken cancellationToken)
    {
        if (parts.KeptWal.ListUnarchived() is not [_, ..] names) return;
        var restore = await Archive.ReadRestoreCommandAsync(cancellationToken);
        foreach (var name in names)
        {
            parts.KeptWal.Return(name);
            if (restore is null || !await Archive.ContainsAsync(restore, name, cancellationToken))
            {
                var command = await Archive.ReadArchiveCommandAsync(cancellationToken)
                    ?? throw new ResourceException($"there is no archive_command; if that is intended, empty {parts.KeptWal.Unarchived}");
                await Archive.StoreAsync(command, name, cancellationToken);
            }

            Archive.MarkDone(name);
            parts.KeptWal.Discard(name);
        }

        parts.Run.Log($"archived {names.Count} WAL files from before a promotion");
    }
}
