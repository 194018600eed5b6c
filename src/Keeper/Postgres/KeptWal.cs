using System.Diagnostics.CodeAnalysis;
using System.Globalization;

namespace Membership.Keeper.Postgres;

/// <summary>Saves the WAL that a rewind or a full copy would discard, and archives the segments that a former primary had not.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The cancellation token source has no timer.")]
internal sealed class KeptWal(
    string copyName, DataDirectory data, OwnedFiles files, WalArchive archive, Action<string> log, TimeProvider time)
{
    private const string ReadySuffix = ".ready";
    private const string UnarchivedName = "unarchived";
    private const string RewoundPrefix = "rewound-";
    private const int RewindsKept = 3;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(10);

    private readonly CancellationTokenSource _ended = new();
    private Task _archiving = Task.CompletedTask;
    private ulong? _promotedAt;

    /// <summary>Why segments are missing from the archive, or empty.</summary>
    public string Problem { get; private set; } = "";

    /// <summary>It lies outside the data directory, because a rewind deletes there what the primary lacks.</summary>
    private string Home => files.Exists(InAccountHome) ? InAccountHome : $"{data.Path}.membership-wal";

    private string InAccountHome => Path.Join(files.Home, $"membership-wal-{copyName}");

    private string Unarchived => Path.Join(Home, UnarchivedName);

    /// <summary>A standby archives nothing, so these segments would leave a gap in the archive.</summary>
    public void KeepUnarchived()
    {
        var ready = files.List(data.GetPath("pg_wal/archive_status"))
            .Where(static name => name.EndsWith(ReadySuffix, StringComparison.Ordinal)).Select(static name => name[..^ReadySuffix.Length]);
        Keep([.. ready.Where(name => files.Exists(data.GetPath($"pg_wal/{name}")))], UnarchivedName);
    }

    /// <summary>Keeps the segments with the writes that the new primary lacks. No client was told that those were committed.</summary>
    public void KeepDiverged(ulong fork, ulong end, ulong segmentBytes)
    {
        if (end <= fork) return;
        var target = string.Create(CultureInfo.InvariantCulture, $"{RewoundPrefix}{time.GetUtcNow():yyyyMMdd-HHmmss}");
        var diverged = data.Segments
            .Where(name => LogPositions.GetStart(name, segmentBytes) is var at && at < end && at + segmentBytes > fork);
        Keep([.. diverged], target);
        log($"{end - fork} bytes of WAL that the primary does not have are kept in {Home}/{target}");
        var earlier = files.List(Home).Where(static name => name.StartsWith(RewoundPrefix, StringComparison.Ordinal));
        foreach (var name in earlier.Order(StringComparer.Ordinal).SkipLast(RewindsKept)) files.DeleteDirectory(Path.Join(Home, name));
    }

    /// <summary>The former primary may never return with the segments that it had not archived.</summary>
    /// <param name="fork">The position at which the copy's own timeline begins.</param>
    public void OnPromoted(ulong fork) => _promotedAt = fork;

    /// <summary>Begins to archive the kept segments, unless that is in progress.</summary>
    public void ArchiveInBackground()
    {
        if (!_archiving.IsCompleted) return;
        if (_promotedAt is { } fork)
        {
            (_archiving, _promotedAt) = (RunAsync(() => KeepMissingAsync(fork)), null);
            return;
        }

        var names = files.List(Unarchived).Where(static name => !name.EndsWith(".new", StringComparison.Ordinal));
        if (names.Order(StringComparer.Ordinal).ToList() is [_, ..] waiting) _archiving = RunAsync(() => ArchiveAsync(waiting));
        else Problem = "";
    }

    public async Task EndAsync()
    {
        await _ended.CancelAsync();
        await _archiving;
    }

    private void Keep(List<string> names, string target)
    {
        if (names.Count == 0) return;
        try
        {
            files.CreateDirectory(Path.Join(Home, target));
        }
        catch (UnauthorizedAccessException)
        {
            files.CreateDirectory(Path.Join(InAccountHome, target));
        }

        foreach (var name in names) files.Copy(data.GetPath($"pg_wal/{name}"), Path.Join(Home, target, name));
    }

    /// <summary>Keeps the received segments after the last one that the archive has. Only a restore can show which that is.</summary>
    private async Task KeepMissingAsync(ulong fork)
    {
        if (await archive.ReadRestoreCommandAsync(_ended.Token) is not { } restore
            || await archive.ReadArchiveCommandAsync(_ended.Token) is null)
            return;
        var (bytes, timelines) = (data.SegmentBytes, data.ListAncestry(data.Timeline).ToList());
        for (var end = fork - (fork % bytes); end >= bytes; end -= bytes)
        {
            var name = timelines.Select(timeline => LogPositions.GetSegment(timeline, end - 1, bytes))
                .FirstOrDefault(each => files.Exists(data.GetPath($"pg_wal/{each}")));
            if (name is null || await archive.ContainsAsync(restore, name, _ended.Token)) return;
            try
            {
                Keep([name], UnarchivedName);
            }
            catch (FileNotFoundException)
            {
                return;   // A checkpoint has recycled it, and the earlier ones.
            }

            if (!files.Exists(data.GetPath($"pg_wal/{name}"))) files.Delete(Path.Join(Unarchived, name));
        }
    }

    private async Task ArchiveAsync(List<string> names)
    {
        var command = await archive.ReadArchiveCommandAsync(_ended.Token)
            ?? throw new ResourceException("archiving is off; delete them if that is intended");
        var restore = await archive.ReadRestoreCommandAsync(_ended.Token);
        foreach (var name in names)
        {
            // The other copy may have archived it, and many commands refuse a file that exists.
            if (restore is null || !await archive.ContainsAsync(restore, name, _ended.Token))
                await archive.StoreAsync(command, Path.Join(Unarchived, name), _ended.Token);
            files.Delete(Path.Join(Unarchived, name));
        }

        log($"archived {names.Count} WAL files from before a promotion");
    }

    private async Task RunAsync(Func<Task> work)
    {
        try
        {
            await work();
        }
        catch (OperationCanceledException)
        {
            // The run has ended. The next one continues.
        }
        catch (Exception e) when (e is ResourceException or IOException or UnauthorizedAccessException)
        {
            Problem = $"the WAL archive lacks the files in {Unarchived}: {e.Message}";
            await Task.Delay(RetryDelay, time, _ended.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
