namespace Membership.Keeper.Postgres;

/// <summary>The progress of a server that admits no client.</summary>
/// <param name="AwaitedSegment">The segment for which the replay has waited for so long that it will not continue by itself.</param>
/// <param name="IsChanging">It has made progress a moment ago.</param>
internal sealed record Recovery(string Detail, string? AwaitedSegment, bool IsChanging)
{
    /// <summary>
    /// The end of the WAL of an intact standby that has replayed all of it. A transaction that a crash has left open keeps it closed until
    /// a promotion, if that has over 64 subtransactions or has locked a catalog.
    /// </summary>
    public ulong? End { get; init; }
}

/// <summary>Judges a copy whose server cannot be asked, from its process titles and its files. A recovery may last for hours.</summary>
internal sealed class RecoveryMonitor(DataDirectory data, PostgresPrograms programs, PostgresServer server, TimeProvider time)
{
    private const string MinimumEnd = "Minimum recovery ending location", Redo = "Latest checkpoint's REDO location";

    private static readonly TimeSpan FastPollDuration = TimeSpan.FromSeconds(2);

    /// <summary>It exceeds the senders' timeout.</summary>
    private static readonly TimeSpan MissingSegmentWait = TimeSpan.FromSeconds(15);

    private (string Progress, long Since) _last = ("", 0);
    private (string Progress, ulong? End) _scanned = ("", null);

    public async Task<Recovery> ObserveAsync(CancellationToken cancellationToken)
    {
        var segment = server.FindReplayedSegment();
        var progress = $"{server.Process} {(segment is null ? "" : segment + data.WalProgress)}";
        var isBusy = segment is not null && data.Segments.Contains(segment) && !server.IsReplayAsleep();
        if (_last.Progress != progress || (isBusy && time.GetElapsedTime(_last.Since) < MissingSegmentWait))
            _last = (progress, time.GetTimestamp());
        var wait = time.GetElapsedTime(_last.Since);
        if (segment is null) return new("PostgreSQL is starting", null, wait < FastPollDuration);
        if (wait < MissingSegmentWait) return new($"PostgreSQL is replaying the WAL segment {segment}", null, wait < FastPollDuration);
        return await FindEndAsync(cancellationToken) is { } end
            ? new("an unfinished transaction keeps it closed to readers until there is a primary", segment, false) { End = end }
            : new($"PostgreSQL waits for the WAL segment {segment}, which is missing or damaged", segment, false);
    }

    /// <summary>Returns the end of the WAL in the files, or null if it does not suffice to make the data consistent.</summary>
    public async Task<ulong?> FindEndAsync(CancellationToken cancellationToken)
    {
        var progress = data.WalProgress;
        if (progress == _scanned.Progress) return _scanned.End;
        var control = await programs.ReadControlFileAsync(cancellationToken);
        var end = WalScan.Run(data, Read(control, Redo), cancellationToken).End;
        var isConsistent = end > Read(control, "Latest checkpoint location") && end >= Read(control, MinimumEnd)
            && Read(control, "Backup start location") == 0;
        _scanned = (progress, isConsistent ? end : null);
        return _scanned.End;
    }

    /// <summary>Returns the position that <c>pg_rewind</c> would take for the end of the WAL.</summary>
    public async Task<ulong> ReadRecordedEndAsync(CancellationToken cancellationToken) =>
        Read(await programs.ReadControlFileAsync(cancellationToken), MinimumEnd);

    private static ulong Read(Dictionary<string, string> control, string label) =>
        LogPositions.ParseLsn(control.GetValueOrDefault(label, ""));
}
