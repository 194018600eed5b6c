namespace Membership.Keeper.Postgres;

/// <summary>Gives a standby the segments from the archive that its primary no longer has, which spares it a full copy.</summary>
/// <remarks>The server's own <c>restore_command</c> stays off, because it would also follow the timeline of a restored backup.</remarks>
internal sealed class ArchiveCatchUp(DataDirectory data, WalArchive archive, Upstream upstream)
{
    /// <summary>Limits the WAL that lies on the disk unreplayed.</summary>
    private const int SegmentsPerBatch = 32;

    /// <summary>A standby that ignores the same segments this often cannot use them.</summary>
    private const int AttemptsMax = 3;

    private (ulong Position, int Attempts) _last;

    public bool HasBegun => _last.Attempts > 0;

    public void Reset() => _last = default;

    public ulong GetStart(string segment) => LogPositions.GetStart(segment, data.SegmentBytes);

    /// <summary>Returns true if the primary no longer has a position.</summary>
    public Task<bool> IsNeededAsync(ulong position, CancellationToken cancellationToken) =>
        upstream.HasRemovedAsync(position, data.SegmentBytes, cancellationToken);

    /// <summary>Restores the next segments. Returns false if the archive cannot help.</summary>
    /// <param name="position">The position at which the standby waits.</param>
    /// <exception cref="ResourceException">The archive gave no answer, which is no reason for a full copy.</exception>
    public async Task<bool> RestoreAsync(ulong position, CancellationToken cancellationToken)
    {
        var attempt = _last.Position == position ? _last.Attempts + 1 : 1;
        if (attempt > AttemptsMax || await archive.ReadRestoreCommandAsync(cancellationToken) is not { } command) return false;
        var count = 0;
        for (var next = position; await IsNeededAsync(next, cancellationToken); next += data.SegmentBytes)
        {
            var names = data.ListSegmentNames(upstream.History.Last.Id, next);
            if (count == SegmentsPerBatch || !await RestoreFirstAsync(command, names, cancellationToken)) break;
            count++;
        }

        _last = (position, attempt);
        return count > 0;
    }

    private async Task<bool> RestoreFirstAsync(string command, IEnumerable<string> names, CancellationToken cancellationToken)
    {
        foreach (var name in names)
        {
            if (await archive.RestoreAsync(command, name, cancellationToken)) return true;
        }

        return false;
    }
}
