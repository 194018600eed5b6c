namespace Membership.Keeper.Postgres;

/// <summary>
/// Judges a standby that has run out of WAL and still admits no client. It may be intact: a transaction that a crash has left open
/// keeps it closed until a promotion, if it has over 64 subtransactions or has locked a catalog.
/// </summary>
internal sealed class ClosedStandby(DataDirectory data, OwnedFiles files, PostgresPrograms programs)
{
    private const string MinimumEnd = "Minimum recovery ending location";

    private (string Progress, ulong? End) _known = ("", null);

    /// <summary>Returns the end of the WAL, or null if it does not suffice to make the data consistent.</summary>
    public async Task<ulong?> FindEndAsync(CancellationToken cancellationToken)
    {
        var progress = data.WalProgress;
        if (progress == _known.Progress) return _known.End;
        var control = await programs.ReadControlFileAsync(cancellationToken);
        var end = new WalScan(data, files).FindEnd(Read("Latest checkpoint's REDO location"), cancellationToken);
        var isConsistent = end > Read("Latest checkpoint location") && end >= Read(MinimumEnd) && Read("Backup start location") == 0;
        _known = (progress, isConsistent ? end : null);
        return _known.End;

        ulong Read(string key) => LogPositions.ParseLsn(control.GetValueOrDefault(key, ""));
    }

    /// <summary>Returns the position that <c>pg_rewind</c> would take for the end of the WAL.</summary>
    public async Task<ulong> ReadRecordedEndAsync(CancellationToken cancellationToken) =>
        LogPositions.ParseLsn((await programs.ReadControlFileAsync(cancellationToken)).GetValueOrDefault(MinimumEnd, ""));
}
